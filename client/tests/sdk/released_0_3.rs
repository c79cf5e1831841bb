//! A program that uses what 0.2.0 and 0.3.0 added to the API, with the types that it had. When it does not compile, a change has
//! broken programs that were written for these releases.

#![allow(dead_code)]

use std::time::Duration;

use quorate::{
    Attempt, AttemptReport, BackupReader, Cause, Client, ClientOptions, Error, Held, OptionsError, Reason, Session,
    ValueWatchOptions, Watch, v1,
};
use tonic::transport::Channel;

const SECOND: Duration = Duration::from_secs(1);
const REASONS: [Reason; 3] = [Reason::ValueChanged, Reason::AccessDenied, Reason::BadKey];

fn options(options: ClientOptions) -> ClientOptions {
    options.key("a").key_file("a").at("a").observer(|report: &AttemptReport<'_>| {
        let _: (&str, &str, Duration, Option<&Cause>) = (report.method, report.endpoint, report.took, report.failure);
    })
}

fn stubs(attempt: &Attempt) {
    let _: v1::access_service_client::AccessServiceClient<Channel> = attempt.access();
    let _: v1::admission_service_client::AdmissionServiceClient<Channel> = attempt.admission();
    let _: v1::hierarchy_service_client::HierarchyServiceClient<Channel> = attempt.hierarchy();
    let _: v1::value_service_client::ValueServiceClient<Channel> = attempt.values();
}

fn watches(client: &Client) -> Result<(), OptionsError> {
    let options = ValueWatchOptions::new("a").cursor("a").idle_timeout(SECOND).give_up_after(SECOND);
    let _: Watch<v1::WatchValuesResponse> = client.watch_values(options)?;
    let _: Watch<v1::WatchSitesResponse> = client.watch_sites();
    Ok(())
}

async fn held(held: Held) -> Result<(), Error> {
    let _: (&str, v1::Token, bool, v1::ValueCondition) = (held.path(), held.token(), held.is_valid(), held.condition());
    held.release().await
}

async fn backups(client: &Client, mut reader: BackupReader) -> Result<(), Error> {
    let _: (u64, Option<Vec<u8>>) = (reader.total_bytes(), reader.next().await?);
    let _: v1::RestoreResponse = client.restore_from(futures_util::stream::empty, Some("a"), true).await?;
    Ok(())
}

async fn calls(client: &Client, session: &Session) -> Result<(), Error> {
    let _: Session = session.keeping_places();
    let _: Held = session.lock(v1::LockClaim::default()).await?;
    let _: v1::GetCallerResponse = client.caller().await?;
    let _: v1::GetAccessResponse = client.access().await?;
    let _: v1::ApplyAccessRulesResponse = client.apply_access_rules(v1::ApplyAccessRulesRequest::default()).await?;
    let _: v1::SetSpaceResponse = client.set_space(v1::SetSpaceRequest::default()).await?;
    let _: v1::SetAccessModeResponse = client.set_access_mode(v1::AccessMode::default(), Some(SECOND)).await?;
    let _: v1::ConfirmAccessModeResponse = client.confirm_access_mode().await?;
    let _: v1::CreateAccessKeyResponse = client.create_access_key("a", SECOND).await?;
    let _: v1::RevokeAccessKeyResponse = client.revoke_access_key("a").await?;
    let _: v1::GetAccessReportResponse = client.access_report().await?;
    let _: v1::ExplainAccessResponse = client.explain_access(v1::ExplainAccessRequest::default()).await?;
    let _: v1::InviteNodeResponse = client.invite_node("a", SECOND).await?;
    let _: v1::CancelInvitationResponse = client.cancel_invitation("a").await?;
    let _: v1::GetAdmissionResponse = client.admission().await?;
    let _: BackupReader = client.read_backup().await?;
    let _: v1::EnterBarrierResponse = session.enter_barrier_with(v1::EnterBarrierRequest::default()).await?;
    let _: Vec<String> = client.levels().await?;
    let _: v1::ListSitesResponse = client.sites().await?;
    let _: Held = session.lead("a", "a").await?;
    let _: v1::EndReservationResponse = client.end_reservation(Some("a")).await?;
    let _: v1::ControlServiceResponse = client.maintain(v1::Maintenance::default()).await?;
    let _: v1::ControlServiceResponse = client.end_maintenance(v1::Maintenance::default()).await?;
    let _: v1::ControlServiceResponse = client.confirm_stopped("a").await?;
    let _: v1::ReadServiceOutputResponse = client.service_output(v1::ReadServiceOutputRequest::default()).await?;
    let _: v1::ListServiceAgentsResponse = client.service_agents("a").await?;
    let _: v1::EndSessionResponse = client.end_session("a", true).await?;
    let _: v1::GetUpgradeResponse = client.programs(Some("a")).await?;
    let _: v1::RestartAgentResponse = client.restart_agent("a", "a").await?;
    let _: Option<v1::Value> = client.value("a").await?;
    let _: v1::PutValueResponse = client.put_value("a", "a").await?;
    let _: v1::PutValueResponse = client.put_value_if("a", "a", vec![v1::ValueCondition::default()]).await?;
    let _: v1::DeleteValueResponse = client.delete_value("a").await?;
    let _: v1::ChangeValuesResponse = client.change_values(v1::ChangeValuesRequest::default()).await?;
    // Programs name all fields of these two messages.
    let _ = v1::ValueEdit { path: String::new(), edit: None };
    let _ = v1::ValueCondition { path: String::new(), condition: None };
    let _: v1::ListValuesResponse = client.values("a").await?;
    let _: v1::ListValuesResponse = client.value_paths("a").await?;
    let _: bool = client.first_in_period("a", SECOND, "a").await?;
    Ok(())
}
