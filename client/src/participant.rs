//! Programs that take part in recovery.

mod connection;
mod phases;
mod program;

use futures_util::future::join;
use tokio::sync::mpsc;

use self::connection::AgentConnection;
pub use self::program::{Notice, Participant, ParticipantOptions, PhaseError};
use crate::client::Client;
use crate::error::Error;

/// Capacity of the queue of events while the program is busy. A full queue makes the agent wait.
const EVENT_QUEUE_CAPACITY: usize = 16;

impl Client {
    /// Makes a program a participant of recovery, through any agent that answers, until the future is dropped.
    ///
    /// With each change of the cluster the agent calls [`prepare`](Participant::prepare), [`recover`](Participant::recover) and
    /// [`resume`](Participant::resume). Each step begins when all participants of the cluster have finished the one before. If
    /// the agent fails, `prepare` is called at once, and the program takes part again through the next agent. The program must
    /// not use shared resources before its first `resume`.
    ///
    /// If the agent's machine is cut off, the program notices after [`idle_timeout`](ParticipantOptions::idle_timeout) at the
    /// latest. The rest of the cluster may have continued by then. So have the protected resource refuse epochs below the
    /// highest one it has seen, or check [`quorum`](Client::quorum) before each use.
    ///
    /// Returns only if no agent can accept the program, after a last `prepare`: because of options that are not allowed, or a
    /// refusal that every agent would repeat (`BAD_REQUEST`). Dropping the future ends the participation without a call.
    ///
    /// ```no_run
    /// use quorate::{Client, Participant, ParticipantOptions, PhaseError};
    ///
    /// struct Store;
    ///
    /// impl Participant for Store {
    ///     async fn prepare(&self, _: Option<u64>) -> Result<(), PhaseError> {
    ///         // Finish or give up what writes to the shared disk.
    ///         Ok(())
    ///     }
    ///
    ///     async fn recover(&self, epoch: u64) -> Result<(), PhaseError> {
    ///         println!("replaying the journal under epoch {epoch}");
    ///         Ok(())
    ///     }
    ///
    ///     async fn resume(&self, _: u64) -> Result<(), PhaseError> {
    ///         // Let requests in again.
    ///         Ok(())
    ///     }
    /// }
    ///
    /// # async fn run() -> Result<(), quorate::Error> {
    /// let client = Client::connect(["127.0.0.1:7401", "127.0.0.1:7402"]).await?;
    /// let options = ParticipantOptions::new("store").level(3).requires(["disk"]);
    /// Err(client.participate(options, &Store).await)
    /// # }
    /// ```
    pub async fn participate(&self, options: ParticipantOptions, program: &impl Participant) -> Error {
        if let Err(error) = options.check() {
            return error.into();
        }
        let (events, queue) = mpsc::channel(EVENT_QUEUE_CAPACITY);
        let connection = AgentConnection { pool: self.pool.clone(), options, events };
        let (error, ()) = join(connection.run(), phases::run(program, queue)).await;
        error
    }
}
