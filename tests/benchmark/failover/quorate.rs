//! Address failover with Quorate's example `ip-failover`, which starts the address and the web server on the chosen
//! node.

use quorate_tests::failover::{FailoverSetup, Fault, definitions, quick_definitions, quick_flags};

use super::{Observers, Round, System};

/// Number of restarts of a failed program on its node; the default.
const TRIES: u32 = 3;

/// Starts the example, with the default or the quick settings.
pub(super) async fn start(quick: bool) -> FailoverSetup {
    if quick {
        let flags = quick_flags();
        FailoverSetup::launch(quick_definitions("eth0", TRIES), &flags.iter().map(String::as_str).collect::<Vec<_>>())
            .await
    } else {
        FailoverSetup::launch(definitions("eth0", TRIES), &[]).await
    }
}

/// Runs one round.
pub(super) async fn round(fault: Fault, quick: bool) -> Round {
    let mut setup = start(quick).await;
    let observers = Observers::start(setup.cluster().lab()).await;
    setup.inject(fault, &observers.old_owner);
    observers.finish(if quick { System::QuorateQuick } else { System::Quorate }, fault).await
}
