//! Limits each account's share of an agent's connections (A15).

use std::time::Duration;

use futures_util::FutureExt;
use hyper::{HeaderMap, header::AUTHORIZATION};
use quorate_agent_host::clock::wall;
use quorate_agent_transport::SocketInfo;
use quorate_core::access::{AccessMode, Subject};
use tokio::time::sleep;

use super::{error::AccessError, gate::Gate, identity};

/// Time for the response before a connection over the limit is closed.
const CLOSE_DELAY: Duration = Duration::from_millis(500);

impl Gate {
    /// Counts a new connection. Under enforced rules, each account leaves a tenth of all connections to the others.
    pub(super) fn count_connection(
        &self,
        socket: &SocketInfo,
        subject: &Subject,
        mode: AccessMode,
    ) -> Result<(), AccessError> {
        let total = u32::try_from(self.options.max_connections).unwrap_or(u32::MAX);
        let limit = if mode == AccessMode::Enforced && !subject.superuser { total - total.div_ceil(10) } else { 0 };
        let slot = self.usage.count_connection(&subject.account, limit).inspect_err(|_| {
            let cut = socket.cancel.clone();
            tokio::spawn(sleep(CLOSE_DELAY).map(move |()| cut.cancel()));
        })?;
        socket.account_slot.get_or_init(|| slot);
        Ok(())
    }

    /// Counts the connection of a caller that only reads quorum. Keys are not checked here, so a caller with a key is
    /// counted later.
    ///
    /// # Errors
    /// [`AccessError::Limit`].
    pub fn count_quorum_reader(&self, socket: &SocketInfo, headers: &HeaderMap) -> Result<(), AccessError> {
        let (rules, credentials) = (self.rules.get(), identity::cached_credentials(self, socket));
        if socket.account_slot.get().is_some() || headers.contains_key(AUTHORIZATION) || socket.certificate.is_some() {
            return Ok(());
        }
        let subject = rules.identify(&credentials, wall())?;
        self.count_connection(socket, &subject, self.mode(&rules))
    }
}
