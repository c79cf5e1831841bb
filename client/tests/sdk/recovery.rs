//! Tests of services and recovery: retries, the watch, and participants.

use std::time::Duration;

use crate::calls::client;
use crate::support::{self, MockAgent, MockReply, Step, TIMEOUT, data, refusal};
use futures_util::StreamExt;
use quorate::v1::{self, Phase, participate_response::Message as ResponseMessage, watch_recovery_response::Message};
use quorate::{Code, Error, Notice, Participant, ParticipantOptions, PhaseError, Reason};
use tokio::sync::watch::Sender;

fn apply(expected_revision: u64) -> v1::ApplyServicesRequest {
    let services = vec![data::service("api", &["web"])];
    v1::ApplyServicesRequest { services, expected_revision, ..v1::ApplyServicesRequest::default() }
}

fn unavailable() -> MockReply {
    MockReply::Refuse(refusal(Code::Unavailable, "QUORUM_LOST", "no leader"))
}

#[tokio::test]
async fn every_call_reaches_an_agent() {
    let agent = MockAgent::start("n1").await;
    let client = client(&[&agent.address]);
    let plan = client.apply_services(v1::ApplyServicesRequest { dry_run: true, ..apply(0) }).await.unwrap();
    assert_eq!((plan.revision, plan.changes[0].kind()), (7, v1::ChangeKind::Added));
    assert_eq!(client.apply_services(apply(7)).await.unwrap().revision, 8);
    assert_eq!(client.services().await.unwrap().services.len(), 3);
    client.start_service("web").await.unwrap();
    client.stop_service("web").await.unwrap();
    client.restart_service("web").await.unwrap();
    client.move_service("web", 1, "n3").await.unwrap();
    client.disable_service("web", "broken").await.unwrap();
    client.enable_service("web").await.unwrap();
    client.drain_node("n1", "new disk").await.unwrap();
    assert_eq!(client.undrain_node("n1").await.unwrap().revision, 8);
    assert_eq!(client.recovery().await.unwrap().recovery.unwrap(), data::recovery());
    let failed_nodes = vec!["n1".to_owned()];
    let request = v1::ExplainRecoveryRequest { failed_nodes, ..v1::ExplainRecoveryRequest::default() };
    assert_eq!(client.explain_recovery(request).await.unwrap().shifts, data::shifts());
    let expected = [
        "ApplyServices api true 0",
        "ApplyServices api false 7",
        "ListServices",
        "Start web",
        "Stop web",
        "Restart web",
        "Move web/1 n3",
        "Disable web broken",
        "Enable web",
        "Drain n1 new disk",
        "Undrain n1",
        "GetRecovery",
        "Explain n1 ",
    ];
    assert_eq!(agent.calls(), expected);
}

#[tokio::test]
async fn stop_fails_over_but_restart_does_not() {
    let (first, second) = (MockAgent::start("n1").await, MockAgent::start("n2").await);
    first.script_replies([unavailable()]);
    client(&[&first.address, &second.address]).stop_service("web").await.unwrap();
    assert_eq!((first.calls(), second.calls()), (vec!["Stop web".to_owned()], vec!["Stop web".to_owned()]));

    first.script_replies([unavailable()]);
    let error = client(&[&first.address, &second.address]).restart_service("web").await.unwrap_err();
    assert_eq!(error.reason(), Some(&Reason::QuorumLost));
    assert_eq!(second.calls().len(), 1);
}

#[tokio::test]
async fn reasons_are_typed() {
    let agent = MockAgent::start("n1").await;
    let client = client(&[&agent.address]);
    for (code, reason, expected) in [
        (Code::InvalidArgument, "SERVICE_INVALID", Reason::ServiceInvalid),
        (Code::NotFound, "SERVICE_NOT_FOUND", Reason::ServiceNotFound),
        (Code::FailedPrecondition, "CANNOT_MOVE", Reason::CannotMove),
    ] {
        agent.script_replies([MockReply::Refuse(refusal(code, reason, "no"))]);
        let error = client.move_service("web", 0, "n9").await.unwrap_err();
        assert_eq!(error.reason(), Some(&expected));
    }
}

#[tokio::test]
async fn conflict_with_own_lost_attempt_is_success() {
    let (closing, _) = support::closing_address().await;
    let agent = MockAgent::start("n1").await;
    let conflict = || MockReply::Refuse(refusal(Code::Aborted, "CONFLICT", "another revision"));
    agent.script_replies([conflict()]);
    agent.services(|catalog| {
        let service = Some(data::service("api", &["web"]));
        catalog.services.push(v1::DefinedService { service, ..v1::DefinedService::default() });
    });
    let response = client(&[&closing, &agent.address]).apply_services(apply(7)).await.unwrap();
    assert!(response.changes.is_empty());
    assert_eq!(agent.calls(), ["ApplyServices api false 7", "ApplyServices api true 0"]);

    // Another client's change may have followed the lost attempt. Without a lost attempt, a conflict is a real
    // conflict.
    agent.services(|catalog| drop(catalog.services.pop()));
    agent.script_replies([conflict()]);
    let error = client(&[&closing, &agent.address]).apply_services(apply(7)).await.unwrap_err();
    assert_eq!(error.reason(), Some(&Reason::OutcomeUnknown));
    agent.script_replies([conflict()]);
    assert!(client(&[&agent.address]).apply_services(apply(7)).await.is_err());
    assert_eq!(agent.calls().len(), 5);
}

#[tokio::test]
async fn recovery_watch_resumes_at_next_agent() {
    let (first, second) = (MockAgent::start("n1").await, MockAgent::start("n2").await);
    first.watch_recovery(vec![Step::Send(data::recovery_message(data::recovery())), Step::End]);
    let no_recovery = v1::WatchRecoveryResponse { header: None, message: Some(Message::NoRecovery(v1::NoRecovery {})) };
    let recovered = Step::Send(data::recovery_message(data::recovered()));
    second.watch_recovery(vec![Step::Send(no_recovery), recovered, Step::Hang]);
    let mut watch = client(&[&first.address, &second.address]).watch_recovery();
    for expected in [
        Message::Recovery(data::recovery()),
        Message::NoRecovery(v1::NoRecovery {}),
        Message::Recovery(data::recovered()),
    ] {
        let response = tokio::time::timeout(TIMEOUT, watch.next()).await.unwrap().unwrap().unwrap();
        assert_eq!(response.message, Some(expected));
    }
    assert_eq!((first.calls().len(), second.calls().len()), (1, 1));
}

/// A participant that records its calls.
#[derive(Default)]
struct Program {
    calls: Sender<Vec<String>>,
}

impl Program {
    fn record(&self, call: String) {
        self.calls.send_modify(|calls| calls.push(call));
    }

    fn calls(&self) -> Vec<String> {
        self.calls.borrow().clone()
    }
}

impl Participant for Program {
    async fn prepare(&self, epoch: Option<u64>) -> Result<(), PhaseError> {
        self.record(format!("prepare {epoch:?}"));
        Ok(())
    }

    async fn recover(&self, epoch: u64) -> Result<(), PhaseError> {
        self.record(format!("recover {epoch}"));
        if epoch == 9 { Err("no disk".into()) } else { Ok(()) }
    }

    async fn resume(&self, epoch: u64) -> Result<(), PhaseError> {
        self.record(format!("resume {epoch}"));
        Ok(())
    }

    fn notice(&self, notice: Notice) {
        match notice {
            Notice::Joined { .. } => self.record("joined".to_owned()),
            Notice::Away(_) => self.record("away".to_owned()),
            other => self.record(other.to_string()),
        }
    }
}

fn send(message: ResponseMessage) -> Step<v1::ParticipateResponse> {
    Step::Send(v1::ParticipateResponse { header: Some(data::header("n1")), message: Some(message) })
}

fn order(epoch: u64, phase: Phase) -> Step<v1::ParticipateResponse> {
    send(ResponseMessage::Order(v1::PhaseOrder { epoch, phase: phase.into() }))
}

#[tokio::test]
async fn participant_runs_phases_and_fails_over() {
    let (first, second) = (MockAgent::start("n1").await, MockAgent::start("n2").await);
    let phases = [Phase::Prepare, Phase::Recover, Phase::Resume];
    let mut script: Vec<_> = phases.into_iter().flat_map(|phase| [order(8, phase), Step::Receive]).collect();
    script.push(send(ResponseMessage::Bookmark(v1::Bookmark {})));
    script.push(Step::Fail(refusal(Code::Unavailable, "STOPPING", "stopping")));
    first.participate(script);
    let isolated = send(ResponseMessage::Isolated(v1::Isolated { phase: Phase::Recover.into() }));
    second.participate(vec![
        order(9, Phase::Prepare),
        Step::Receive,
        order(9, Phase::Recover),
        isolated,
        Step::Receive,
    ]);

    let program = Program::default();
    let client = client(&[&first.address, &second.address]);
    let options = ParticipantOptions::new("store").level(3);
    let all_calls_made = async {
        let mut calls = program.calls.subscribe();
        let is_complete = tokio::time::timeout(TIMEOUT, calls.wait_for(|calls| calls.len() >= 11)).await.is_ok();
        assert!(is_complete, "{:?}", program.calls());
        // No acknowledgement of the failed phase may arrive in this time.
        tokio::time::sleep(Duration::from_millis(20)).await;
    };
    tokio::select! {
        () = all_calls_made => {}
        error = client.participate(options, &program) => panic!("{error}"),
    }
    let mut events = program.calls();
    let after = events.split_off(8);
    assert_eq!(
        events,
        ["joined", "prepare Some(8)", "recover 8", "resume 8", "away", "prepare None", "joined", "prepare Some(9)"]
    );
    assert!(after.contains(&"recover 9".to_owned()), "{after:?}");
    assert!(after.contains(&"failed to recover: no disk".to_owned()), "{after:?}");
    assert!(after.contains(&"was late: recover".to_owned()), "{after:?}");
    assert_eq!(first.calls(), ["Participate store", "Done 8 Prepare", "Done 8 Recover", "Done 8 Resume"]);
    assert_eq!(second.wait_for_calls(2).await[..2], ["Participate store", "Done 9 Prepare"]);
    assert_eq!(second.calls().len(), 2, "a failure is not acknowledged");
}

#[tokio::test]
async fn final_refusal_ends_participation() {
    let agent = MockAgent::start("n1").await;
    let refused = Step::Fail(refusal(Code::InvalidArgument, "BAD_REQUEST", "1 to 128 bytes are allowed"));
    agent.participate(vec![order(8, Phase::Prepare), Step::Receive, refused]);
    let program = Program::default();
    let sdk = client(&[&agent.address]);
    let participation = sdk.participate(ParticipantOptions::new(""), &program);
    let error = tokio::time::timeout(TIMEOUT, participation).await.unwrap();
    assert_eq!(error.reason(), Some(&Reason::BadRequest));
    assert_eq!(program.calls(), ["joined", "prepare Some(8)", "away", "prepare None"]);
    let bad = ParticipantOptions::new("store").deadline(Duration::ZERO);
    assert!(matches!(sdk.participate(bad, &program).await, Error::Options(_)));
}

#[tokio::test]
async fn participant_leaves_silent_agent_after_idle_timeout() {
    let (first, second) = (MockAgent::start("n1").await, MockAgent::start("n2").await);
    first.participate(vec![order(8, Phase::Prepare), Step::Receive, Step::Hang]);
    second.participate(vec![order(8, Phase::Prepare), Step::Receive, Step::Hang]);
    let program = Program::default();
    let client = client(&[&first.address, &second.address]);
    let options = ParticipantOptions::new("store").idle_timeout(Duration::from_secs(2));
    tokio::select! {
        _ = second.wait_for_calls(2) => {}
        error = client.participate(options, &program) => panic!("{error}"),
    }
    assert_eq!(program.calls()[..4], ["joined", "prepare Some(8)", "away", "prepare None"]);
}
