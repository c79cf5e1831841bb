//! A program that uses the whole API of the released baseline (tests/released), with the types that it had. When it does not
//! compile, a change has broken programs that were written for that release.

#![allow(dead_code)]

use std::{error::Error as StdError, fmt::Debug, path::PathBuf, time::Duration};

use futures_util::Stream;
use quorate::{
    Attempt, Cause, Client, ClientOptions, Code, ERROR_DOMAIN, Error, EventWatchOptions, Fault, FileError, Loss,
    MembershipWatchOptions, NameWatchOptions, Notice, OptionsError, Participant, ParticipantOptions, PhaseError,
    Reason, Refusal, Safety, Session, SessionOptions, TlsOptions, Tried, Watch, WatchStatus, v1,
};
use tonic::transport::Channel;

type CallResult = Result<(), Error>;

const SECOND: Duration = Duration::from_secs(1);

fn is_shared<T: Clone + Debug + Send + Sync + 'static>() {}
fn is_error<T: StdError + Clone + PartialEq + Send + Sync + 'static>() {}
fn has_type<T>(_: T) {}
fn is_stream<M: Send + 'static>(_: Watch<M>)
where
    Watch<M>: Stream<Item = Result<M, Error>> + Debug + Send + Unpin,
{
}

#[test]
fn types_have_their_traits() {
    is_shared::<(Client, Session, Attempt, ClientOptions, TlsOptions, SessionOptions, ParticipantOptions)>();
    is_shared::<(MembershipWatchOptions, EventWatchOptions, NameWatchOptions, Reason, Safety, WatchStatus)>();
    is_error::<Error>();
    is_error::<OptionsError>();
    is_error::<Refusal>();
    is_error::<Loss>();
    is_error::<Cause>();
    is_error::<FileError>();
    is_error::<Fault>();
}

fn options() -> Result<Client, OptionsError> {
    let tls = TlsOptions::new("ca.pem").certificate("a.pem", PathBuf::from("a.key")).server_name("a");
    let options: ClientOptions = ClientOptions::new(["127.0.0.1:7401"])
        .tls(tls)
        .connect_timeout(SECOND)
        .call_timeout(SECOND)
        .attempt_timeout(SECOND)
        .leave_timeout(SECOND)
        .rounds(1_u32)
        .max_message_size(1_usize)
        .keep_alive_interval(SECOND)
        .keep_alive_timeout(SECOND);
    Client::new(options)
}

async fn client(client: &Client) -> CallResult {
    let _: Client = Client::connect(vec![String::new()]).await?;
    let _: Vec<&str> = client.endpoints().collect();
    let _: Option<Client> = client.at("a");
    let _: Vec<Client> = client.each().collect();
    let _: v1::GetViewResponse = client.view().await?;
    let _: v1::ListNodesResponse = client.nodes().await?;
    let _: v1::GetNodeResponse = client.node("n1").await?;
    let _: v1::GetQuorumResponse = client.quorum().await?;
    let _: v1::ListVotersResponse = client.voters().await?;
    let _: v1::SetVotersResponse = client.set_voters(v1::SetVotersRequest::default()).await?;
    let _: v1::ExplainQuorumResponse = client.explain_quorum(v1::ExplainQuorumRequest::default()).await?;
    let _: v1::GetAgentResponse = client.agent().await?;
    let _: v1::LeaveResponse = client.leave().await?;
    let _: v1::EvictNodeResponse = client.evict("n1", "reason").await?;
    let _: v1::ReadmitNodeResponse = client.readmit("n1").await?;
    let _: v1::ListEventsResponse = client.list_events(v1::ListEventsRequest::default()).await?;
    let _: v1::ListHistoryResponse = client.list_history(v1::ListHistoryRequest::default()).await?;
    let _: v1::ListSettingsResponse = client.settings().await?;
    let _: v1::SetSettingResponse = client.set_setting("name", "value").await?;
    let _: Vec<u8> = client.backup().await?;
    let _: v1::RestoreResponse = client.restore(&[0_u8], Some("uid"), true).await?;
    let _: v1::ForceNewClusterResponse = client.force_new_cluster("uid", true).await?;
    Ok(())
}

async fn calls(client: &Client) -> CallResult {
    let get_view = async |attempt: Attempt| {
        let _: Channel = attempt.channel();
        let request: tonic::Request<v1::GetViewRequest> = attempt.request(v1::GetViewRequest::default());
        attempt.membership().get_view(request).await
    };
    let _: v1::GetViewResponse = client.call(Safety::Idempotent, get_view).await?;
    let stubs = async |attempt: Attempt| {
        let _ = attempt.quorum().get_quorum(v1::GetQuorumRequest::default()).await?;
        let _ = attempt.events().list_events(v1::ListEventsRequest::default()).await?;
        let _ = attempt.barriers().list_barriers(v1::ListBarriersRequest::default()).await?;
        let _ = attempt.elections().get_leader(v1::GetLeaderRequest::default()).await?;
        let _ = attempt.locks().get_lock(v1::GetLockRequest::default()).await?;
        let _ = attempt.names().get_name(v1::GetNameRequest::default()).await?;
        let _ = attempt.recovery().get_recovery(v1::GetRecoveryRequest::default()).await?;
        let _ = attempt.sessions().list_sessions(v1::ListSessionsRequest::default()).await?;
        attempt.admin().get_agent(v1::GetAgentRequest::default()).await
    };
    let _: v1::GetAgentResponse = client.call(Safety::AtMostOnce, stubs).await?;
    Ok(())
}

async fn watches(client: &Client) -> CallResult {
    let membership = MembershipWatchOptions::new().figures_interval(SECOND).cursor("c");
    let membership = client.watch_membership(membership.idle_timeout(SECOND).give_up_after(SECOND))?;
    let events = EventWatchOptions::new().kinds([v1::EventKind::View]).path_prefix("p").cursor("c");
    let events = client.watch_events(events.idle_timeout(SECOND).give_up_after(SECOND))?;
    let names = NameWatchOptions::new("p").cursor("c").idle_timeout(SECOND).give_up_after(SECOND);
    match membership.status() {
        WatchStatus::Connecting { since, failed } => has_type::<(tokio::time::Instant, Option<Tried>)>((since, failed)),
        WatchStatus::Connected { endpoint } => has_type::<String>(endpoint),
        _ => {}
    }
    is_stream::<v1::WatchMembershipResponse>(membership);
    is_stream::<v1::WatchEventsResponse>(events);
    is_stream::<v1::WatchNamesResponse>(client.watch_names(names)?);
    is_stream::<v1::WatchBarrierResponse>(client.watch_barrier("b"));
    is_stream::<v1::ObserveLeaderResponse>(client.observe_leader("e"));
    is_stream::<v1::WatchRecoveryResponse>(client.watch_recovery());
    Ok(())
}

async fn coordination(client: &Client) -> CallResult {
    let options = SessionOptions::new().ttl(SECOND).label("l").group("g").tied_to_process(1_u32);
    let session: Session = client.open_session(options).await?;
    let _: SessionOptions = SessionOptions::default();
    let _: Session = client.resume_session(session.token()).await?;
    let _: v1::GetSessionResponse = client.session(session.id()).await?;
    let _: v1::ListSessionsResponse = client.sessions().await?;
    let _: (Duration, Duration, bool) = (session.ttl(), session.left(), session.is_live());
    match session.lost(SECOND).await {
        Loss::Ended(error) => has_type::<Error>(error),
        Loss::Silent => {}
        _ => {}
    }
    let _: v1::AcquireLockResponse = session.acquire(v1::LockClaim::default()).await?;
    let _: v1::ReleaseLockResponse = session.release("l").await?;
    let _: v1::GetLockResponse = client.lock("l").await?;
    let _: v1::CampaignResponse = session.campaign("e", "value").await?;
    let _: v1::ProclaimResponse = session.proclaim("e", vec![0_u8]).await?;
    let _: v1::ResignResponse = session.resign("e").await?;
    let _: v1::GetLeaderResponse = client.leader("e").await?;
    let _: v1::BindNameResponse = session.bind("n", "value").await?;
    let _: v1::BindNameResponse = session.bind_name(v1::BindNameRequest::default()).await?;
    let _: v1::UnbindNameResponse = session.unbind("n").await?;
    let _: v1::GetNameResponse = client.name("n").await?;
    let _: v1::ListNamesResponse = client.names("p").await?;
    let _: v1::EnterBarrierResponse = session.enter_barrier("b", v1::BarrierPlan::default()).await?;
    let _: v1::LeaveBarrierResponse = session.leave_barrier("b").await?;
    let _: v1::AbortBarrierResponse = session.abort_barrier("b", "reason").await?;
    let _: v1::GetBarrierResponse = client.barrier("b").await?;
    let _: v1::ListBarriersResponse = client.barriers("p").await?;
    session.close().await
}

async fn services(client: &Client) -> CallResult {
    let _: v1::ApplyServicesResponse = client.apply_services(v1::ApplyServicesRequest::default()).await?;
    let _: v1::ListServicesResponse = client.services().await?;
    let _: v1::ControlServiceResponse = client.start_service("s").await?;
    let _: v1::ControlServiceResponse = client.stop_service("s").await?;
    let _: v1::ControlServiceResponse = client.restart_service("s").await?;
    let _: v1::ControlServiceResponse = client.move_service("s", 0_u32, "n1").await?;
    let _: v1::ControlServiceResponse = client.disable_service("s", "reason").await?;
    let _: v1::ControlServiceResponse = client.enable_service("s").await?;
    let _: v1::ControlServiceResponse = client.drain_node("n1", "reason").await?;
    let _: v1::ControlServiceResponse = client.undrain_node("n1").await?;
    let _: v1::GetRecoveryResponse = client.recovery().await?;
    let _: v1::ExplainRecoveryResponse = client.explain_recovery(v1::ExplainRecoveryRequest::default()).await?;
    Ok(())
}

struct Program;

impl Participant for Program {
    async fn prepare(&self, _epoch: Option<u64>) -> Result<(), PhaseError> {
        Err("not ready".into())
    }

    async fn recover(&self, _epoch: u64) -> Result<(), PhaseError> {
        Ok(())
    }

    async fn resume(&self, _epoch: u64) -> Result<(), PhaseError> {
        Ok(())
    }

    fn notice(&self, notice: Notice) {
        let _: String = notice.to_string();
        match notice {
            Notice::Joined { endpoint } => has_type::<String>(endpoint),
            Notice::Away(tried) => has_type::<Tried>(tried),
            Notice::Isolated(phase) => has_type::<v1::Phase>(phase),
            Notice::Failed { phase, epoch, error } => {
                has_type::<(v1::Phase, Option<u64>, PhaseError)>((phase, epoch, error))
            }
            _ => {}
        }
    }
}

async fn participation(client: &Client) -> Error {
    let options = ParticipantOptions::new("p").level(1_u32).requires(["s"]).deadline(SECOND);
    client.participate(options.late(v1::LatePolicy::Wait).idle_timeout(SECOND), &Program).await
}

fn errors(error: Error) {
    let _: (Option<&Reason>, &str) = (error.reason(), ERROR_DOMAIN);
    match error {
        Error::Options(OptionsError::Endpoint { value, why }) => has_type::<(String, &'static str)>((value, why)),
        Error::Options(OptionsError::Tls(error)) => has_type::<FileError>(error),
        Error::Options(OptionsError::ServerName(name)) => has_type::<String>(name),
        Error::Options(OptionsError::OutOfRange { name, value, allowed }) => {
            has_type::<(&'static str, String, String)>((name, value, allowed));
        }
        Error::SeveralEndpoints(count) => has_type::<usize>(count),
        Error::Unavailable { tried } => has_type::<Vec<Tried>>(tried),
        Error::Deadline { limit, tried } => has_type::<(Duration, Vec<Tried>)>((limit, tried)),
        Error::Lost(Tried { endpoint, cause }) => has_type::<(String, Cause)>((endpoint, cause)),
        Error::Refused(Refusal { endpoint, code, reason, message }) => {
            has_type::<(String, Code, Option<Reason>, String)>((endpoint, code, reason, message));
        }
        Error::Contract { endpoint, what } => has_type::<(String, &'static str)>((endpoint, what)),
        _ => {}
    }
}

fn causes(cause: Cause) {
    let _: Option<&Reason> = cause.reason();
    match cause {
        Cause::Connect(text) | Cause::Lost(text) => has_type::<String>(text),
        Cause::Untrusted(fault) => has_type::<Fault>(fault),
        Cause::Silent(time) => has_type::<Duration>(time),
        Cause::Refused(refusal) => has_type::<Refusal>(refusal),
        Cause::Ended => {}
        _ => {}
    }
}

fn reasons() -> Vec<Reason> {
    let _: &str = Reason::BadRequest.as_str();
    vec![
        Reason::BadRequest,
        Reason::NodeNotFound,
        Reason::NoView,
        Reason::Stopping,
        Reason::BadCursor,
        Reason::BadPageToken,
        Reason::LimitReached,
        Reason::EvictionState,
        Reason::ViewChanged,
        Reason::Internal,
        Reason::QuorumLost,
        Reason::OutcomeUnknown,
        Reason::ClusterState,
        Reason::BadBackup,
        Reason::Conflict,
        Reason::NotServed,
        Reason::SessionRequired,
        Reason::SessionUnknown,
        Reason::SessionEnded,
        Reason::SessionLost,
        Reason::SessionTokenWrong,
        Reason::NameHeld,
        Reason::NameDelayed,
        Reason::NameNotHeld,
        Reason::NameChanged,
        Reason::NameMismatch,
        Reason::BarrierMismatch,
        Reason::BarrierNotThere,
        Reason::BarrierBroken,
        Reason::RequestIdUsed,
        Reason::ServiceInvalid,
        Reason::ServiceNotFound,
        Reason::CannotMove,
        Reason::Unknown(String::new()),
    ]
}
