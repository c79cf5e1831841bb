//! The agent's interface to an instance: a handle for orders, and a stream of events.

mod adopt;
mod connect;
mod launch;

pub use adopt::{AdoptError, AdoptOutcome, adopt, restore_end_record};
pub use launch::LaunchError;

use std::time::Duration;

use tokio::sync::{
    mpsc::{self, error::TrySendError},
    watch,
};

use crate::{
    moment::RightToRun,
    process::ProcessId,
    program::{Kind, Program},
    signal::SignalName,
    snapshot::Snapshot,
    wire::Order,
};

/// Maximum number of dependents that fit into one protocol line.
const MAX_DEPENDENTS: usize = 400;

/// Handle to one run of a service. Dropping the last clone closes the connection, and the runner then applies the
/// program's `orphan` policy.
///
/// Orders are queued without waiting. Events report their results.
#[derive(Clone, Debug)]
pub struct Instance {
    orders: mpsc::Sender<Order>,
    maintenance: watch::Receiver<bool>,
    snapshot: Snapshot,
}

/// The reason why an order was not queued.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum InstanceError {
    /// The connection is closed.
    #[error("the connection to the runner is lost")]
    Lost,
    /// The runner does not keep up: it is suspended, or starved.
    #[error("the runner accepts no orders at the moment")]
    Busy,
}

impl Instance {
    /// Returns the process of the runner.
    #[must_use]
    pub fn runner(&self) -> ProcessId {
        self.snapshot.runner
    }

    /// Returns the state of the instance at the time when this handle was created.
    #[must_use]
    pub fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    /// Sets the time until which the instance may run. Replaces the previous right, even if that lasted longer.
    ///
    /// # Errors
    /// [`InstanceError`].
    pub fn renew(&self, right: RightToRun) -> Result<(), InstanceError> {
        self.send(Order::Renew(right))
    }

    /// Stops the instance, and kills it after `timeout` (default: the program's timeout). A repeated call can only
    /// shorten the time.
    ///
    /// # Errors
    /// [`InstanceError`].
    pub fn stop(&self, timeout: Option<Duration>) -> Result<(), InstanceError> {
        self.send(Order::Stop { timeout })
    }

    /// Freezes all processes of the instance. If it must end while frozen, they resume in order to exit; if its right
    /// to run has expired, they are killed.
    ///
    /// # Errors
    /// [`InstanceError`].
    pub fn freeze(&self) -> Result<(), InstanceError> {
        self.send(Order::Freeze)
    }

    /// Resumes the frozen processes. If the right to run has expired, they resume only after its renewal.
    ///
    /// # Errors
    /// [`InstanceError`].
    pub fn thaw(&self) -> Result<(), InstanceError> {
        self.send(Order::Thaw)
    }

    /// Sends a signal to the program, or, if no program runs, to the processes that it has left.
    ///
    /// # Errors
    /// [`InstanceError`].
    pub fn signal(&self, signal: SignalName) -> Result<(), InstanceError> {
        self.send(Order::Signal(signal))
    }

    /// Turns maintenance on or off. In maintenance the instance keeps running without monitoring, regardless of its
    /// right to run and of this agent. A runner of an earlier version lacks this feature, and is not sent the order.
    ///
    /// # Errors
    /// [`InstanceError`].
    pub fn set_maintenance(&self, enabled: bool) -> Result<(), InstanceError> {
        self.send(Order::Keep(enabled))
    }

    /// Watches the last maintenance flag that was sent to the runner. The runner reads it even if this agent has exited
    /// since.
    #[must_use]
    pub fn maintenance(&self) -> watch::Receiver<bool> {
        self.maintenance.clone()
    }

    /// Sets the sibling folders whose instances end before this one when the agent is gone. Only the first 400 are
    /// used.
    ///
    /// # Errors
    /// [`InstanceError`].
    pub fn set_dependents(&self, folders: &[String]) -> Result<(), InstanceError> {
        self.send(Order::Dependents(folders.iter().take(MAX_DEPENDENTS).cloned().collect()))
    }

    /// Makes the runner monitor the instance as this program says. Other kinds than commands have no monitor.
    ///
    /// # Errors
    /// [`InstanceError`].
    pub fn set_monitor(&self, kind: &Kind) -> Result<(), InstanceError> {
        let Kind::Commands { monitor, interval, monitor_timeout, .. } = kind else { return Ok(()) };
        self.send(Order::Monitor { command: monitor.clone(), interval: *interval, timeout: *monitor_timeout })
    }

    /// Raises the stop timeout to that of `program`, if that is longer. A stop command that is also the kill command is
    /// replaced, since its arguments may contain the timeout.
    ///
    /// # Errors
    /// [`InstanceError`].
    pub fn extend_stop(&self, program: &Program) -> Result<(), InstanceError> {
        let command = match &program.kind {
            Kind::Commands { stop, kill, .. } => kill.clone().filter(|kill| *kill == *stop),
            Kind::Daemon { .. } | Kind::Task { .. } => None,
        };
        self.send(Order::ExtendStop { timeout: program.stop_timeout, command })
    }

    /// Lets the runner exit as soon as no process of the instance is left.
    ///
    /// # Errors
    /// [`InstanceError`].
    pub fn release(&self) -> Result<(), InstanceError> {
        self.send(Order::Bye)
    }

    fn send(&self, order: Order) -> Result<(), InstanceError> {
        self.orders.try_send(order).map_err(|error| match error {
            TrySendError::Full(_) => InstanceError::Busy,
            TrySendError::Closed(_) => InstanceError::Lost,
        })
    }
}
