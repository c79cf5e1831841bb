//! The task that notifies a replica, reads its score, and corrects its role. It does one thing at a time, so the core
//! gets a score before the end of the notification that has asked for it.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

use quorate_core::{
    recovery::{Notification, ProcessEventKind},
    types::NodeName,
};
use quorate_processes::{Action, PROMOTED_VARIABLE, lacks_action_socket, run_action};
use tokio::{
    sync::mpsc,
    time::{Instant, sleep, sleep_until},
};
use tokio_util::task::AbortOnDropHandle;

use super::notification::NodeLists;
use crate::unit::{ReplicaOrder, Unit};

/// The variable that tells a score command in an election which node is about to be promoted.
const CANDIDATE_VARIABLE: &str = "QUORATE_CANDIDATE";
/// The variable that tells it that an operator forces this promotion.
const FORCED_VARIABLE: &str = "QUORATE_FORCED";
/// Time in which a cancelled notification may still end by itself.
const CANCEL_GRACE: Duration = Duration::from_secs(3);

/// The handle of a replica's task, which ends with it.
#[derive(Debug)]
pub(crate) struct ReplicaTask {
    /// The core orders one notification at a time, and a demotion for each check, so the queue stays short.
    orders: mpsc::UnboundedSender<ReplicaOrder>,
    _task: AbortOnDropHandle<()>,
}

struct Replica {
    unit: Unit,
    has_score_command: bool,
    /// The reason why the last run of each command has failed.
    failures: BTreeMap<Action, String>,
}

impl ReplicaTask {
    /// Starts the task of an instance whose service has a promoted role.
    pub(crate) fn start(unit: &Unit, is_ready: bool) -> Option<Self> {
        let has_score_command = unit.service.role()?.as_role()?.1.has_score_command;
        let (orders, receiver) = mpsc::unbounded_channel();
        let replica = Replica { unit: unit.without_key(), has_score_command, failures: BTreeMap::new() };
        Some(Self { orders, _task: AbortOnDropHandle::new(tokio::spawn(replica.run(receiver, is_ready))) })
    }

    pub(crate) fn send(&self, order: ReplicaOrder) {
        let _ = self.orders.send(order);
    }
}

impl Replica {
    async fn run(mut self, mut orders: mpsc::UnboundedReceiver<ReplicaOrder>, mut is_ready: bool) {
        let (mut interval, mut checked_at, mut is_outdated) = (None, Instant::now(), false);
        let (mut reported_failure, mut backlog) = (None, VecDeque::new());
        loop {
            let failure = [(Action::Score, "score"), (Action::CheckRole, "is_promoted")]
                .into_iter()
                .find_map(|(action, key)| Some(format!("its {key} command fails: {}", self.failures.get(&action)?)));
            if is_ready && failure != reported_failure {
                self.unit.report(ProcessEventKind::CheckFailure(failure.clone().unwrap_or_default())).await;
                reported_failure = failure;
            }
            let pause = interval.filter(|_| !is_outdated).unwrap_or_default();
            let order = tokio::select! {
                order = next_order(&mut orders, &mut backlog) => order,
                () = sleep_until(checked_at + pause), if is_ready && interval.is_some() => {
                    self.check().await;
                    (checked_at, is_outdated) = (Instant::now(), false);
                    continue;
                }
            };
            match order {
                None => return,
                Some(ReplicaOrder::Ready) => {
                    self.check().await;
                    is_ready = true;
                    self.unit.report(ProcessEventKind::Ready).await;
                }
                Some(ReplicaOrder::Notify(notification)) => {
                    tokio::select! {
                        () = self.notify(&notification) => {}
                        () = cancellation(&mut orders, &mut backlog) => {
                            tracing::warn!(instance = %self.unit.slot, "an outdated notification was cancelled");
                        }
                    }
                    self.unit.report(ProcessEventKind::Notified).await;
                    // `follow` may have begun to replace the data, so the last score is outdated.
                    is_outdated |= notification.is_done && !self.unit.service.safeguards.is_resource;
                }
                Some(ReplicaOrder::CancelNotification) => {}
                Some(ReplicaOrder::Demote) => match self.execute(Action::Correct, BTreeMap::new()).await {
                    Ok(_) => self.unit.report(ProcessEventKind::RoleCorrected).await,
                    Err(reason) => {
                        self.unit
                            .report_unhealthy(format!("it is promoted without the role, and demote failed: {reason}"))
                            .await;
                    }
                },
                Some(ReplicaOrder::CheckEvery(time)) => interval = time,
            }
        }
    }

    /// Checks the role and the score. A resource agent reports its role in its `monitor`.
    async fn check(&mut self) {
        if !self.unit.service.safeguards.is_resource {
            let _ = self.execute(Action::CheckRole, BTreeMap::new()).await;
        }
        self.report_score(BTreeMap::new()).await;
    }

    async fn report_score(&mut self, variables: BTreeMap<String, String>) {
        if !self.has_score_command {
            return;
        }
        let output = self.execute(Action::Score, variables).await.ok();
        self.unit.report(ProcessEventKind::Score(output.and_then(|text| text.trim().parse().ok()))).await;
    }

    async fn notify(&mut self, notification: &Notification) {
        let Notification { is_done, is_forced, promote, promoted, .. } = notification;
        let holders = if *is_done { promoted | promote } else { promoted.clone() };
        let variable = (PROMOTED_VARIABLE.to_owned(), Vec::from_iter(names(&holders)).join(" "));
        if self.unit.service.safeguards.is_resource {
            self.notify_resource_agent(notification, variable).await;
        } else if *is_done && !holders.contains(self.unit.node.as_str()) {
            self.follow([variable].into()).await;
        }
        if !is_done {
            let candidate = promote.first().map(|node| (CANDIDATE_VARIABLE.to_owned(), node.to_string()));
            let forced = is_forced.then(|| (FORCED_VARIABLE.to_owned(), "1".to_owned()));
            self.report_score(candidate.into_iter().chain(forced).collect()).await;
        }
    }

    /// Runs the `notify` actions. `holders` is the variable with the promoted nodes.
    async fn notify_resource_agent(&mut self, notification: &Notification, holders: (String, String)) {
        let Notification { is_done, active, promote, demote, promoted, .. } = notification;
        let former = promoted | demote;
        let (active, promoted, promote, demote) = (names(active), names(&former), names(promote), names(demote));
        // Without any promoted instance, the last one was demoted or lost, perhaps under an earlier primary.
        let has_demotion = !is_done && (promoted.is_empty() || !demote.is_empty());
        let lists = NodeLists { active, promoted, promote, demote, ..NodeLists::default() };
        let steps =
            [has_demotion.then_some(("post", "demote")), Some((if *is_done { "post" } else { "pre" }, "promote"))];
        for (kind, operation) in steps.into_iter().flatten() {
            let mut variables = lists.notification(self.unit.slot.service.as_str(), kind, operation);
            variables.extend([holders.clone()]);
            // Pacemaker ignores the result too.
            let _ = self.execute(Action::Notify, variables).await;
        }
    }

    /// Runs the `follow` command of a program. An instance that does not replicate must not count as ready.
    async fn follow(&mut self, variables: BTreeMap<String, String>) {
        if let Err(reason) = self.execute(Action::Notify, variables).await {
            self.unit.report_unhealthy(format!("follow failed: {reason}")).await;
        }
    }

    /// Executes an action, and logs a failure unless it is that of the last run.
    async fn execute(&mut self, action: Action, variables: BTreeMap<String, String>) -> Result<String, String> {
        let result = run_action(&self.unit.folder, action, variables).await.and_then(|output| match action {
            Action::Score if output.trim().parse::<i64>().is_err() => Err(format!("{output:?} is no whole number")),
            _ => Ok(output),
        });
        if result.is_err() && lacks_action_socket(&self.unit.folder) {
            self.unit.report_unhealthy(format!("files in {} were removed", self.unit.folder.display())).await;
        }
        match &result {
            Ok(_) => drop(self.failures.remove(&action)),
            Err(why) if self.failures.insert(action, why.clone()).as_ref() == Some(why) => {}
            Err(why) => {
                tracing::warn!(instance = %self.unit.slot, ?action, why, "a command of a promoted role has failed")
            }
        }
        result
    }
}

async fn next_order(
    orders: &mut mpsc::UnboundedReceiver<ReplicaOrder>,
    backlog: &mut VecDeque<ReplicaOrder>,
) -> Option<ReplicaOrder> {
    if backlog.is_empty() { orders.recv().await } else { backlog.pop_front() }
}

/// Waits until the running notification has to end. Other orders go into the backlog.
async fn cancellation(orders: &mut mpsc::UnboundedReceiver<ReplicaOrder>, backlog: &mut VecDeque<ReplicaOrder>) {
    while let Some(order) = orders.recv().await.filter(|order| !matches!(order, ReplicaOrder::CancelNotification)) {
        backlog.push_back(order);
    }
    sleep(CANCEL_GRACE).await;
}

fn names(nodes: &BTreeSet<NodeName>) -> BTreeSet<&str> {
    nodes.iter().map(NodeName::as_str).collect()
}
