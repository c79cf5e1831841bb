//! `quorate leave`, `evict` and `readmit`: commands that change the membership.

use quorate::{Error, Reason, v1};

use crate::app::App;
use crate::args::{EvictArgs, LeaveArgs, ReadmitArgs};
use crate::confirm::confirm;
use crate::failure::Failure;
use crate::json::{Change, Header};
use crate::words::{clean, count};

/// Makes the node at the single given endpoint leave the cluster.
pub async fn leave(mut app: App, args: LeaveArgs) -> Result<(), Failure> {
    app.one_endpoint("leaving")?;
    let v1::Agent { node_name: node, boot_count, .. } = app.client.agent().await?.agent.unwrap_or_default();
    let name = clean(&node);
    let loss = lost_quorum(&app, &node, Departure::Leaves).await?;
    let mut question = format!("{name} will leave the cluster, and its agent will stop.");
    let is_above = app.is_above().await;
    if is_above {
        question = format!("{name} will leave the cluster of clusters. Its services without a ticket run on.");
        warn_of_stopped_tickets(&app, &node).await;
    }
    // A node without quorum has no status of services, but may still depart.
    if !args.yes && may_be_fenced(&app.recovery().await.unwrap_or_default(), &node) {
        question += " If a service with fencing fails to stop, a device will switch the node off.";
    }
    let end_quorum = confirm_also(&question, loss, args.yes, args.end_quorum)?;
    let has_restarted = async || {
        app.client.agent().await.is_ok_and(|answer| answer.agent.is_some_and(|now| now.boot_count != boot_count))
    };
    let answer = match app.client.leave_with(v1::LeaveRequest { end_quorum, boot_count }).await {
        Err(error) if error.reason() == Some(&Reason::ClusterState) && has_restarted().await => {
            return Err(error.into());
        }
        answer => answer.map_err(refusal)?,
    };
    let confirmed = Some(answer.confirmed);
    let header = answer.header.as_ref().map(Header::from);
    let change = Change { action: "leave", node_name: node, header, confirmed };
    report(&mut app, &change, &format!("{name} left the cluster"))?;
    match answer.failed_stops {
        _ if !answer.confirmed => Err(Failure::Unconfirmed(name)),
        0 => Ok(()),
        _ if is_above => Err(Failure::Unsound(format!(
            "a service has failed to stop in {name}, so its ticket waits: end it, and run `quorate fence confirm {name}` in another site"
        ))),
        number => Err(Failure::Unsound(format!(
            "{} failed to stop on {name}, and may still be in use there; `quorate fence list` on another node tells whether a device switches {name} off",
            count(number as usize, "instance")
        ))),
    }
}

/// Warns of the tickets of a site that no other site can take. A site without quorum reports no such tickets.
async fn warn_of_stopped_tickets(app: &App, site: &str) {
    let request = v1::ExplainRecoveryRequest { drained_nodes: vec![site.to_owned()], ..<_>::default() };
    let shifts = app.client.explain_recovery(request).await.unwrap_or_default().shifts;
    for shift in shifts.iter().filter(|shift| shift.from_node == site && shift.to_node.is_empty()) {
        app.out.warn("no_standby", &clean(&format!("the ticket {} will run nowhere: {}", shift.service, shift.reason)));
    }
}

/// Evicts a node.
pub async fn evict(mut app: App, args: EvictArgs) -> Result<(), Failure> {
    let name = clean(&args.node);
    let loss = lost_quorum(&app, &args.node, Departure::IsCutOff).await?;
    let mut question = format!("{name} will be removed from the cluster and refused until it is readmitted.");
    let now = if args.yes { v1::Recovery::default() } else { app.recovery().await.unwrap_or_default() };
    if now.instances.iter().any(|one| one.node_name == args.node && one.wanted) {
        let fencing = if may_be_fenced(&now, &args.node) { ", and a device will switch it off" } else { "" };
        question += &format!(
            " It counts as lost: its services may be killed{fencing}. `quorate drain {name} --reason eviction` moves them in order first."
        );
    }
    let end_quorum = confirm_also(&question, loss, args.yes, args.end_quorum)?;
    let request = v1::EvictNodeRequest { node_name: args.node.clone(), reason: args.reason, end_quorum };
    let answer = app.client.evict_with(request).await.map_err(refusal)?;
    let header = answer.header.as_ref().map(Header::from);
    let change = Change { action: "evict", node_name: args.node, header, confirmed: None };
    report(&mut app, &change, &format!("{name} is evicted; a view without {name} follows"))
}

/// Lifts an eviction.
pub async fn readmit(mut app: App, args: ReadmitArgs) -> Result<(), Failure> {
    let name = clean(&args.node);
    let answer = app.client.readmit(&args.node).await?;
    let header = answer.header.as_ref().map(Header::from);
    let change = Change { action: "readmit", node_name: args.node, header, confirmed: None };
    let is_revoked = |answer: v1::GetAdmissionResponse| answer.keys.iter().all(|key| key.node_name != change.node_name);
    let next = if app.client.admission().await.is_ok_and(is_revoked) {
        format!("its key stays revoked, so it needs an invitation: quorate node invite {name}")
    } else {
        "the node rejoins when its agent runs".to_owned()
    };
    report(&mut app, &change, &format!("{name} is readmitted; {next}"))
}

/// Returns whether a node has a fence agent, and instances that need proof that they have ended.
fn may_be_fenced(now: &v1::Recovery, node: &str) -> bool {
    now.fencing.iter().any(|one| one.node_name == node && !one.instances.is_empty() && !one.levels.is_empty())
}

/// Kind of a node's departure.
#[derive(Clone, Copy)]
enum Departure {
    /// The node hands over its vote first.
    Leaves,
    /// The node's vote is lost at once.
    IsCutOff,
}

/// Returns a warning for the confirmation prompt if the remaining nodes would lose quorum without `node`. The cluster
/// decides later.
async fn lost_quorum(app: &App, node: &str, departure: Departure) -> Result<Option<String>, Failure> {
    let gone = vec![node.to_owned()];
    let request = match departure {
        Departure::Leaves => v1::ExplainQuorumRequest { leaving_nodes: gone, ..Default::default() },
        Departure::IsCutOff => v1::ExplainQuorumRequest { failing_nodes: gone, ..Default::default() },
    };
    let after = match app.client.explain_quorum(request).await {
        Ok(after) => after,
        // The node is not a member and does not vote.
        Err(error) if error.reason() == Some(&Reason::NodeNotFound) => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    if after.kept || !app.client.explain_quorum(v1::ExplainQuorumRequest::default()).await?.kept {
        return Ok(None);
    }
    let stays = match app.client.view().await {
        Ok(answer) => answer.view.is_some_and(|view| view.members.iter().any(|member| member.node_name != node)),
        Err(Error::Refused(_)) => false,
        Err(error) => return Err(error.into()),
    };
    let (left, voters, needed) = (after.voters_left.len(), after.voters.len(), after.needed);
    let loss = format!("The remaining nodes will lose quorum: {left} of {voters} voters remain, {needed} are needed.");
    Ok(stays.then_some(loss))
}

/// Asks for confirmation, and returns whether the user accepts the loss of quorum. `--yes` alone does not accept that
/// loss.
fn confirm_also(question: &str, loss: Option<String>, yes: bool, end_quorum: bool) -> Result<bool, Failure> {
    match loss {
        Some(loss) if yes && !end_quorum => Err(Failure::EndsQuorum(loss)),
        Some(loss) => confirm(&format!("{question} {loss}"), yes).map(|()| true),
        None => confirm(question, yes).map(|()| end_quorum),
    }
}

/// Turns the cluster's refusal to end quorum into the failure that names the flag.
fn refusal(error: Error) -> Failure {
    match error.reason() {
        // The SDK does not expose which cluster state caused the refusal.
        Some(Reason::ClusterState) if error.to_string().contains("end_quorum") => {
            Failure::EndsQuorum("The remaining nodes will lose quorum: another voter has gone, is silent, or cannot write. See `quorate status`.".to_owned())
        }
        _ => error.into(),
    }
}

fn report(app: &mut App, change: &Change, text: &str) -> Result<(), Failure> {
    // If the change is unconfirmed, the error message describes the outcome.
    let is_done = change.confirmed != Some(false);
    app.report_with(change, |_| if is_done { format!("{text}\n") } else { String::new() })
}
