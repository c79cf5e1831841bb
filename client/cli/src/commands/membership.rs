//! `quorate leave`, `evict` and `readmit`: commands that change the membership.

use quorate::{Error, Reason, v1};

use crate::app::App;
use crate::args::{EvictArgs, LeaveArgs, ReadmitArgs};
use crate::confirm::confirm;
use crate::failure::Failure;
use crate::formatting::{escape, plural};
use crate::json::{Header, MembershipChange};

/// Makes the node at the single given endpoint leave the cluster.
pub async fn leave(mut app: App, args: LeaveArgs) -> Result<(), Failure> {
    app.require_one_endpoint("leaving")?;
    let v1::Agent { node_name: node, boot_count, .. } = app.client.agent().await?.agent.unwrap_or_default();
    let name = escape(&node);
    let loss = quorum_loss_warning(&app, &node, Departure::Leave).await?;
    let mut question = format!("{name} will leave the cluster, and its agent will stop.");
    let is_above = app.is_cluster_of_clusters().await;
    if is_above {
        question = format!("{name} will leave the cluster of clusters. Its services without a ticket run on.");
        warn_of_stopped_tickets(&app, &node).await;
    }
    // A node without quorum has no status of services, but may still depart.
    if !args.yes && may_be_fenced(&app.recovery().await.unwrap_or_default(), &node) {
        question += " If a service with fencing fails to stop, a device will switch the node off.";
    }
    let end_quorum = confirm_departure(&question, loss, args.yes, args.end_quorum)?;
    let has_restarted = async || {
        app.client
            .agent()
            .await
            .is_ok_and(|response| response.agent.is_some_and(|agent| agent.boot_count != boot_count))
    };
    let response = match app.client.leave_with(v1::LeaveRequest { end_quorum, boot_count }).await {
        Err(error) if error.reason() == Some(&Reason::ClusterState) && has_restarted().await => {
            return Err(error.into());
        }
        response => response.map_err(map_quorum_refusal)?,
    };
    let confirmed = Some(response.confirmed);
    let header = response.header.as_ref().map(Header::from);
    let change = MembershipChange { action: "leave", node_name: node, header, confirmed };
    report(&mut app, &change, &format!("{name} left the cluster"))?;
    match response.failed_stops {
        _ if !response.confirmed => Err(Failure::LeaveUnconfirmed(name)),
        0 => Ok(()),
        _ if is_above => Err(Failure::ServiceDown(format!(
            "a service has failed to stop in {name}, so its ticket waits: end it, and run `quorate fence confirm {name}` in another site"
        ))),
        number => Err(Failure::ServiceDown(format!(
            "{} failed to stop on {name}, and may still be in use there; `quorate fence list` on another node tells whether a device switches {name} off",
            plural(number as usize, "instance")
        ))),
    }
}

/// Warns of the tickets of a site that no other site can take. A site without quorum reports no such tickets.
async fn warn_of_stopped_tickets(app: &App, site: &str) {
    let request = v1::ExplainRecoveryRequest { drained_nodes: vec![site.to_owned()], ..<_>::default() };
    let shifts = app.client.explain_recovery(request).await.unwrap_or_default().shifts;
    for shift in shifts.iter().filter(|shift| shift.from_node == site && shift.to_node.is_empty()) {
        app.out
            .warn("no_standby", &escape(&format!("the ticket {} will run nowhere: {}", shift.service, shift.reason)));
    }
}

/// Evicts a node.
pub async fn evict(mut app: App, args: EvictArgs) -> Result<(), Failure> {
    let name = escape(&args.node);
    let loss = quorum_loss_warning(&app, &args.node, Departure::Eviction).await?;
    let mut question = format!("{name} will be removed from the cluster and refused until it is readmitted.");
    let recovery = if args.yes { v1::Recovery::default() } else { app.recovery().await.unwrap_or_default() };
    if recovery.instances.iter().any(|instance| instance.node_name == args.node && instance.wanted) {
        let fencing = if may_be_fenced(&recovery, &args.node) { ", and a device will switch it off" } else { "" };
        question += &format!(
            " It counts as lost: its services may be killed{fencing}. `quorate drain {name} --reason eviction` moves them in order first."
        );
    }
    // Without quorum there is no answer, and an eviction must not wait for that.
    let has_authority = tokio::time::timeout(std::time::Duration::from_secs(1), app.client.admission())
        .await
        .is_ok_and(|answer| answer.is_ok());
    let secret = if has_authority {
        "\nThe cluster's secret ends: further machines need an invitation, or a new secret."
    } else {
        ""
    };
    question += secret;
    let end_quorum = confirm_departure(&question, loss, args.yes, args.end_quorum)?;
    let view = app.client.view().await.ok().and_then(|response| response.view).unwrap_or_default();
    let is_member = view.members.iter().any(|member| member.node_name == args.node);
    let result =
        if is_member { format!("a view without {name} follows") } else { "it was no member, so the view stays".into() };
    let request = v1::EvictNodeRequest { node_name: args.node.clone(), reason: args.reason, end_quorum };
    let response = app.client.evict_with(request).await.map_err(map_quorum_refusal)?;
    let header = response.header.as_ref().map(Header::from);
    let change = MembershipChange { action: "evict", node_name: args.node, header, confirmed: None };
    report(&mut app, &change, &format!("{name} is evicted; {result}{secret}"))
}

/// Lifts an eviction.
pub async fn readmit(mut app: App, args: ReadmitArgs) -> Result<(), Failure> {
    let name = escape(&args.node);
    let response = app.client.readmit(&args.node).await?;
    let header = response.header.as_ref().map(Header::from);
    let change = MembershipChange { action: "readmit", node_name: args.node, header, confirmed: None };
    let is_revoked =
        |response: v1::GetAdmissionResponse| response.keys.iter().all(|key| key.node_name != change.node_name);
    let next_step = if app.client.admission().await.is_ok_and(is_revoked) {
        format!("its key stays revoked, so it needs an invitation: quorate node invite {name}")
    } else {
        "the node rejoins when its agent runs".to_owned()
    };
    report(&mut app, &change, &format!("{name} is readmitted; {next_step}"))
}

/// Returns whether a node has a fence agent, and instances that need proof that they have ended.
fn may_be_fenced(recovery: &v1::Recovery, node: &str) -> bool {
    recovery
        .fencing
        .iter()
        .any(|fencing| fencing.node_name == node && !fencing.instances.is_empty() && !fencing.levels.is_empty())
}

/// Kind of a node's departure.
#[derive(Clone, Copy)]
enum Departure {
    /// The node hands over its vote first.
    Leave,
    /// The node's vote is lost at once.
    Eviction,
}

/// Returns a warning for the confirmation prompt if the remaining nodes would lose quorum without `node`. The cluster
/// decides later.
async fn quorum_loss_warning(app: &App, node: &str, departure: Departure) -> Result<Option<String>, Failure> {
    let nodes = vec![node.to_owned()];
    let request = match departure {
        Departure::Leave => v1::ExplainQuorumRequest { leaving_nodes: nodes, ..Default::default() },
        Departure::Eviction => v1::ExplainQuorumRequest { failing_nodes: nodes, ..Default::default() },
    };
    let forecast = match app.client.explain_quorum(request).await {
        Ok(forecast) => forecast,
        // The node is not a member and does not vote.
        Err(error) if error.reason() == Some(&Reason::NodeNotFound) => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    if forecast.kept || !app.client.explain_quorum(v1::ExplainQuorumRequest::default()).await?.kept {
        return Ok(None);
    }
    let has_other_members = match app.client.view().await {
        Ok(response) => response.view.is_some_and(|view| view.members.iter().any(|member| member.node_name != node)),
        Err(Error::Refused(_)) => false,
        Err(error) => return Err(error.into()),
    };
    let (remaining, voters, needed) = (forecast.voters_left.len(), forecast.voters.len(), forecast.needed);
    let loss =
        format!("The remaining nodes will lose quorum: {remaining} of {voters} voters remain, {needed} are needed.");
    Ok(has_other_members.then_some(loss))
}

/// Asks for confirmation, and returns whether the user accepts the loss of quorum. `--yes` alone does not accept that
/// loss.
fn confirm_departure(question: &str, loss: Option<String>, yes: bool, end_quorum: bool) -> Result<bool, Failure> {
    match loss {
        Some(loss) if yes && !end_quorum => Err(Failure::EndsQuorum(loss)),
        Some(loss) => confirm(&format!("{question} {loss}"), yes).map(|()| true),
        None => confirm(question, yes).map(|()| end_quorum),
    }
}

/// Turns the cluster's refusal to end quorum into the failure that names the flag.
fn map_quorum_refusal(error: Error) -> Failure {
    match error.reason() {
        // The SDK does not expose which cluster state caused the refusal.
        Some(Reason::ClusterState) if error.to_string().contains("end_quorum") => {
            Failure::EndsQuorum("The remaining nodes will lose quorum: another voter has gone, is silent, or cannot write. See `quorate status`.".to_owned())
        }
        _ => error.into(),
    }
}

fn report(app: &mut App, change: &MembershipChange, text: &str) -> Result<(), Failure> {
    // If the change is unconfirmed, the error message describes the outcome.
    let is_done = change.confirmed != Some(false);
    app.report_with(change, |_| if is_done { format!("{text}\n") } else { String::new() })
}
