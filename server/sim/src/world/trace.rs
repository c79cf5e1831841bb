//! Formats the publications and process orders of agents as lines of a trace.

use quorate_core::{Publication, recovery::ProcessOrder};

pub(super) fn describe(publication: &Publication) -> String {
    match publication {
        Publication::TransitionStarted { left, controller, summary } => {
            let left = left.as_ref().map_or("nothing".to_owned(), ToString::to_string);
            let controller = controller.as_ref().map_or("?", |name| name.as_str());
            format!("leaves {left} for {controller}: {summary}")
        }
        Publication::View { view, installed } => {
            let members: Vec<_> = view.members.iter().map(|member| format!("{:?}", member.identity)).collect();
            let verb = if *installed { "INSTALLS" } else { "learns of (missed)" };
            format!("{verb} {} {{{}}}", view.id, members.join(" "))
        }
        Publication::Stable { id, .. } => format!("knows that {id} is stable"),
        Publication::Quorum { granted: Some((epoch, view)), .. } => format!("HAS QUORUM: epoch {epoch}, {view}"),
        Publication::Quorum { granted: None, lack } => format!("has no quorum: {lack:?}"),
        Publication::Coordination(update) => format!("tells of {update:?}"),
        Publication::NodeChanged { name } => format!("sees a change of {name}"),
        Publication::Recovery(change) => format!("recovers: {change:?}"),
    }
}

pub(super) fn describe_order(order: &ProcessOrder) -> String {
    match order {
        ProcessOrder::Launch { slot, run, service, level, token, epoch, .. } => {
            let version = service.version;
            format!("STARTS {slot}, run {run}, version {version}, level {level}, token {token:?}, epoch {epoch}")
        }
        ProcessOrder::Stop { slot, run, timeout: within } => format!("ends {slot}, run {run}, within {within:?}"),
        ProcessOrder::Freeze { slot, run } => format!("freezes {slot}, run {run}"),
        ProcessOrder::Thaw { slot, run } => format!("thaws {slot}, run {run}"),
        ProcessOrder::Redefine { slot, run, service } => {
            format!("redefines {slot}, run {run}, revision {}", service.revision)
        }
        ProcessOrder::Keep { slot, run, keep: true } => format!("keeps {slot}, run {run}, in maintenance"),
        ProcessOrder::Keep { slot, run, .. } => format!("attends to {slot}, run {run}, again"),
        ProcessOrder::Probe { service, .. } => format!("probes {}", service.name),
        ProcessOrder::StopStray { slot, .. } => format!("cleans {slot}"),
        ProcessOrder::RequireFencing { slot } => format!("requires fencing for {slot}"),
        ProcessOrder::Dependents { slot, dependents, .. } => format!("has {slot} end after {dependents:?}"),
        ProcessOrder::StopTimeout { slot, timeout, .. } => format!("gives {slot} {timeout:?} to stop"),
        ProcessOrder::Notify { slot, notification, .. } => format!("notifies {slot}: {notification:?}"),
        ProcessOrder::CancelNotification { slot, .. } => format!("cancels the notification of {slot}"),
        ProcessOrder::Demote { slot, run } => format!("demotes {slot}, run {run}"),
        ProcessOrder::Signal { slot, run } => format!("signals {slot}, run {run}"),
    }
}
