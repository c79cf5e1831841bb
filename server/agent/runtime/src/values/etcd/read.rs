//! Reads of keys and events from the copy of this node.

use prost::Message;
use quorate_agent_config::memory::max_response_bytes;
use quorate_agent_wire::etcd as wire;
use quorate_consensus::Machine;
use quorate_core::values::etcd::{Error, EventQuery, Events, KeyRange, Operation, Reader, Verdict};
use quorate_proto::{
    etcd::etcdserverpb::WatchResponse,
    store::v1::{self as pb, etcd_request::Kind},
};
use tokio::time::timeout;

use crate::{
    requests::{RequestError, unexpected},
    values::{
        LocalValues,
        local::{POLL_TIMEOUT, read_error},
        read_blocking,
    },
};

/// The revision and the payload of an answer, or the refusal.
pub type Found = Result<(u64, Vec<u8>), Error>;

pub fn payload(revision: u64, message: &impl Message) -> (u64, Vec<u8>) {
    (revision, message.encode_to_vec())
}

impl<M: Machine> LocalValues<M> {
    pub(super) async fn find(&self, kind: Kind) -> Result<Found, RequestError> {
        match kind {
            Kind::Read(read) => self.read_txn(&read).await,
            Kind::Events(query) => self.key_events(query).await,
            Kind::Status(_) => Ok(Ok((self.store().usage().etcd.revision, Vec::new()))),
            _ => Err(unexpected()),
        }
    }

    async fn read_txn(&self, read: &pb::EtcdRead) -> Result<Found, RequestError> {
        let mut txn = wire::encoded_txn(&read.txn).filter(|txn| !txn.may_write()).ok_or_else(unexpected)?;
        if let [Operation::Range(query)] = txn.success.as_mut_slice() {
            query.page_bytes = read.page_bytes;
        }
        let max_bytes = read.max_bytes;
        self.read_keys(move |reader| {
            if max_bytes > 0 {
                reader.limit_to(max_bytes);
            }
            Ok(reader.read(&txn)?.map(|result| payload(reader.head().revision, &wire::txn_result_to_pb(result))))
        })
        .await
    }

    async fn key_events(&self, query: pb::EtcdEventQuery) -> Result<Found, RequestError> {
        let pb::EtcdEventQuery { from, key, range_end, with_previous } = query;
        let _ = timeout(POLL_TIMEOUT, self.store().watch().wait_for(|usage| usage.etcd.revision >= from)).await;
        let query = EventQuery { from, range: KeyRange::new(key, range_end), with_previous };
        self.read_keys(move |reader| {
            Ok(Ok(match reader.events(&query)? {
                Events::Batch { events, next } => {
                    let events = events.into_iter().map(wire::event_to_pb).collect();
                    payload(next.saturating_sub(1), &WatchResponse { events, ..<_>::default() })
                }
                Events::Unavailable(oldest) => {
                    payload(0, &WatchResponse { compact_revision: oldest.cast_signed(), ..<_>::default() })
                }
            }))
        })
        .await
    }

    pub(super) async fn read_keys(
        &self,
        read: impl FnOnce(&mut Reader<'_>) -> Verdict<(u64, Vec<u8>)> + Send + 'static,
    ) -> Result<Found, RequestError> {
        read_blocking(self.store(), |store| store.view()?.read_keys(max_response_bytes() as u64, read))
            .await
            .map_err(read_error)
    }
}
