//! Address failover with Quorate's example `ip-failover`, which starts the address and the web server on the chosen
//! node.

use quorate::v1;
use quorate_tests::{
    failover::{FailoverSetup, Fault, definitions},
    services::millis,
};

use super::{Observers, Round, System};

/// Number of restarts of a failed program on its node; the default.
const TRIES: u32 = 3;
/// Milliseconds that a service has to end in the quick variant.
const LOSS_TIMEOUT: u64 = 200;

/// Runs one round. With `quick`, services end as soon as their node has lost quorum.
pub(super) async fn round(fault: Fault, quick: bool) -> Round {
    let mut services = definitions("eth0", TRIES);
    if quick {
        for service in &mut services {
            *service = v1::Service { grace: millis(0), loss_timeout: millis(LOSS_TIMEOUT), ..service.clone() };
        }
    }
    let mut setup = FailoverSetup::with_services(services).await;
    let observers = Observers::start(setup.cluster().lab()).await;
    setup.inject(fault, &observers.old_owner);
    observers.finish(if quick { System::QuorateQuick } else { System::Quorate }, fault).await
}
