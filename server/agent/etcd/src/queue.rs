//! The queue of keys behind a lock or an election. Each waiter has the key `NAME/LEASE`, and the oldest key holds. etcd's client
//! libraries keep the same queue.

use std::time::Duration;

use backon::{ConstantBuilder, Retryable};
use quorate_agent_api::{ApiError, WatchSlot};
use quorate_core::values::etcd::KeyRange;
use quorate_proto::etcd::{
    etcdserverpb::{
        self as pb,
        compare::{CompareResult, CompareTarget, TargetUnion},
        range_request::{SortOrder, SortTarget},
        request_op::Request as Op,
        response_op::Response as OpResult,
    },
    mvccpb::{KeyValue, event::EventType},
};
use tonic::{Code, Status};

use crate::{
    Server,
    caller::Call,
    error::{NO_LEADER, status},
    kv::branch,
};

/// Time to live of the lease for a request without one.
const DEFAULT_LEASE_SECONDS: i64 = 60;
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

type Header = Option<pb::ResponseHeader>;

/// Returns a read of the oldest key of a queue.
pub fn oldest(name: &[u8]) -> pb::RangeRequest {
    let (key, range_end) = KeyRange::prefix(&[name, b"/"].concat()).into_bounds();
    let (sort_target, sort_order) = (SortTarget::Create.into(), SortOrder::Ascend.into());
    pb::RangeRequest { key, range_end, limit: 1, sort_target, sort_order, ..<_>::default() }
}

/// Returns a transaction that runs an operation if a key was created at this revision.
pub fn if_created(key: &[u8], revision: i64, operation: Op) -> pb::TxnRequest {
    let target_union = Some(TargetUnion::CreateRevision(revision));
    let compare =
        pb::Compare { key: key.to_vec(), target: CompareTarget::Create.into(), target_union, ..<_>::default() };
    pb::TxnRequest { compare: vec![compare], success: branch([operation]), failure: Vec::new() }
}

pub fn delete(key: &[u8]) -> Op {
    Op::RequestDeleteRange(pb::DeleteRangeRequest { key: key.to_vec(), ..<_>::default() })
}

/// Returns the first key of each read of a transaction.
fn first_keys(response: pb::TxnResponse) -> impl Iterator<Item = Option<KeyValue>> {
    response.responses.into_iter().filter_map(|result| match result.response {
        Some(OpResult::ResponseRange(range)) => Some(range.kvs.into_iter().next()),
        _ => None,
    })
}

/// The key of one call in a queue. It is removed if the call ends before it has won.
struct Place {
    call: Call,
    name: Vec<u8>,
    /// The key as this call wrote it; none once the call has won.
    own: Option<KeyValue>,
    slot: Option<WatchSlot>,
}

impl Drop for Place {
    fn drop(&mut self) {
        let Some(own) = self.own.take() else { return };
        let (call, txn, slot) = (self.call.clone(), withdrawal(&self.name, &own), self.slot.take());
        // An agent that is cut off does this when it is back. The key ends with its lease at the latest.
        tokio::spawn(self.call.caller.stopping.clone().run_until_cancelled_owned(async move {
            let pauses = ConstantBuilder::new().with_delay(RETRY_INTERVAL).without_max_times();
            let _ = (|| call.rerun(&txn)).retry(pauses).when(|error| error.code() == Code::Unavailable).await;
            drop(slot);
        }));
    }
}

/// Returns the transaction that removes a call's key, unless another call with the same lease may rely on it (S1). A later call has
/// written the key again. An earlier call has won only if the key is the oldest.
fn withdrawal(name: &[u8], own: &KeyValue) -> pb::TxnRequest {
    let mut removal = if_created(&own.key, own.create_revision, delete(&own.key));
    let target_union = Some(TargetUnion::ModRevision(own.mod_revision));
    removal.compare.push(pb::Compare {
        key: own.key.clone(),
        target: CompareTarget::Mod.into(),
        target_union,
        ..<_>::default()
    });
    if own.version == 1 {
        return removal;
    }
    let pb::RangeRequest { key, range_end, .. } = oldest(name);
    let is_oldest = pb::Compare {
        key,
        range_end,
        result: CompareResult::Greater.into(),
        target: CompareTarget::Create.into(),
        target_union: Some(TargetUnion::CreateRevision(own.create_revision - 1)),
    };
    pb::TxnRequest { compare: vec![is_oldest], success: Vec::new(), failure: branch([Op::RequestTxn(removal)]) }
}

fn read(key: &[u8]) -> Op {
    Op::RequestRange(pb::RangeRequest { key: key.to_vec(), ..<_>::default() })
}

/// Writes a key. Returns its place, the header, and whether the key is the oldest.
async fn enter(call: Call, name: Vec<u8>, put: pb::PutRequest) -> Result<(Place, Header, bool), Status> {
    let own = read(&put.key);
    let success = branch([Op::RequestPut(put), own, Op::RequestRange(oldest(&name))]);
    let entry = call.txn(&pb::TxnRequest { success, ..<_>::default() }).await;
    // etcd loses the code of this error on the way.
    let entry =
        entry.map_err(|error| if error.code() == Code::NotFound { Status::unknown(error.message()) } else { error })?;
    let (header, mut keys) = (entry.header, first_keys(entry));
    let (own, holder) = (keys.next().flatten(), keys.next().flatten());
    let is_oldest = own == holder;
    Ok((Place { call, name, own, slot: None }, header, is_oldest))
}

impl Server {
    /// Enters a queue, and waits until the key is the oldest. Returns it with the header of that moment; none if the key has ended.
    pub async fn wait_in_queue(
        &self,
        call: &Call,
        name: &[u8],
        (mut lease, value): (i64, Vec<u8>),
    ) -> Result<Option<(Header, KeyValue)>, Status> {
        if lease == 0 {
            lease = call.grant(pb::LeaseGrantRequest { ttl: DEFAULT_LEASE_SECONDS, id: 0 }).await?.id;
        }
        let sign = if lease < 0 { "-" } else { "" };
        let key = [name, format!("/{sign}{:x}", lease.unsigned_abs()).as_bytes()].concat();
        // The task outlives a cancelled call, and then drops the place.
        let entry =
            tokio::spawn(enter(call.clone(), name.to_vec(), pb::PutRequest { key, value, lease, ..<_>::default() }));
        let (mut place, header, is_oldest) = entry.await.map_err(|_| status(ApiError::OutcomeUnknown))??;
        let won = match &place.own {
            Some(own) if !is_oldest => {
                place.slot = Some(call.caller.watch_slot().map_err(status)?);
                // The key was written, which `no leader` would deny (K4).
                let truthful =
                    |error: Status| if error.message() == NO_LEADER { status(ApiError::OutcomeUnknown) } else { error };
                self.wait_for_turn(call, name, own).await.map_err(truthful)?
            }
            _ => Some(header),
        };
        Ok(won.zip(place.own.take()))
    }

    async fn wait_for_turn(&self, call: &Call, name: &[u8], own: &KeyValue) -> Result<Option<Header>, Status> {
        let max_create_revision = own.create_revision - 1;
        let before = pb::RangeRequest { max_create_revision, sort_order: SortOrder::Descend.into(), ..oldest(name) };
        let read = pb::TxnRequest { success: branch([read(&own.key), Op::RequestRange(before)]), ..<_>::default() };
        let mut events = self.feed.reader(&self.context);
        loop {
            let state = call.rerun(&read).await?;
            let (header, mut keys) = (state.header, first_keys(state));
            if keys.next().flatten().is_none_or(|now| now.create_revision != own.create_revision) {
                return Ok(None);
            }
            let Some(predecessor) = keys.next().flatten() else { return Ok(Some(header)) };
            let from = header.unwrap_or_default().revision.unsigned_abs() + 1;
            let deletion =
                events.next_event(KeyRange::key(&predecessor.key), from, |event| event.r#type() == EventType::Delete);
            tokio::select! {
                deletion = deletion => drop(deletion?),
                error = call.end() => return Err(error),
                // Later, the agent could no longer remove the key.
                () = call.departure() => return Err(status(ApiError::Stopping)),
            }
        }
    }
}
