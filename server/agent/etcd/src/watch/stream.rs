//! The state of one watch stream, and its responses.

use std::collections::BTreeMap;

use prost::Message;
use quorate_agent_api::WatchSlot;
use quorate_core::{
    access::PathAccess,
    values::etcd::{EventQuery, KeyRange, Watch, WatchRefusal, Watchers},
};
use quorate_proto::{
    etcd::{
        etcdserverpb::{
            WatchCreateRequest, WatchRequest, WatchResponse, watch_create_request::FilterType,
            watch_request::RequestUnion,
        },
        mvccpb::{Event, event::EventType},
    },
    store::v1::etcd_request::Kind,
};
use tonic::Status;

use super::Found;
use crate::{
    caller::Call,
    error::{COMPACTED, status},
};

/// The id in a response that is for no watcher, or for all.
const NO_ID: i64 = -1;
/// Size from which a response is split, if its watcher allows that.
const FRAGMENT_BYTES: usize = 2 * 1024 * 1024;
/// Memory of watchers that counts as one watch stream of the agent and the account.
const BYTES_PER_SLOT: usize = 32 * 1024;
/// Memory that a watcher takes beside its keys.
const WATCHER_BYTES: usize = 256;

pub struct WatchStream {
    call: Call,
    pub watchers: Watchers,
    /// Whether any watcher so far has asked for periodic progress.
    pub wants_progress: bool,
    slots: Vec<WatchSlot>,
    watcher_bytes: usize,
    /// The revision that was current at the last unanswered request for progress.
    wanted_progress: Option<u64>,
    /// The revision of the access rules that allow all watchers.
    rules_revision: u64,
    responses: Vec<WatchResponse>,
}

fn size(watch: &Watch) -> usize {
    WATCHER_BYTES + 2 * watch.range.start.len() + watch.range.end.as_ref().map_or(0, Vec::len)
}

/// Returns an error as Go prints it. Clients look for this form in the reason of a cancellation.
fn reason(error: &Status) -> String {
    format!("rpc error: code = {:?} desc = {}", error.code(), error.message())
}

impl WatchStream {
    pub fn open(call: Call) -> Result<Self, Status> {
        let (slots, rules_revision) =
            (vec![call.caller.watch_slot().map_err(status)?], call.caller.permit.rules_revision());
        let (watchers, wants_progress, responses) = Default::default();
        Ok(Self {
            call,
            watchers,
            wants_progress,
            slots,
            watcher_bytes: 0,
            wanted_progress: None,
            rules_revision,
            responses,
        })
    }

    /// Learns the current revision and the current rules, before requests are served.
    pub async fn refresh(&mut self) -> Result<(), Status> {
        self.call.caller.read_keys_locally::<()>(Kind::Status(true)).await.map_err(status)?;
        self.check_access().await
    }

    /// Ends the watchers that new rules do not allow (A6).
    pub async fn check_access(&mut self) -> Result<(), Status> {
        let permit = self.call.caller.permit.clone();
        permit.recheck(0).await.map_err(status)?;
        if std::mem::replace(&mut self.rules_revision, permit.rules_revision()) != self.rules_revision {
            let refusal =
                |(id, watch): (i64, &Watch)| Some((id, permit.check(&watch.range.need(PathAccess::See)).err()?));
            for (id, error) in self.watchers.iter().filter_map(refusal).collect::<Vec<_>>() {
                self.cancel(id, WatchResponse { cancel_reason: reason(&status(error)), ..<_>::default() });
            }
        }
        Ok(())
    }

    pub fn on_request(&mut self, request: WatchRequest) {
        match request.request_union {
            Some(RequestUnion::CreateRequest(request)) => {
                if let Err(cancel_reason) = self.create(request) {
                    self.respond(
                        NO_ID,
                        WatchResponse { created: true, canceled: true, cancel_reason, ..<_>::default() },
                    );
                }
            }
            Some(RequestUnion::CancelRequest(request)) => self.cancel(request.watch_id, WatchResponse::default()),
            Some(RequestUnion::ProgressRequest(_)) => {
                self.wanted_progress = Some(self.call.caller.etcd_status().revision)
            }
            None => {}
        }
    }

    fn create(&mut self, request: WatchCreateRequest) -> Result<(), String> {
        let has_filter = |filter: FilterType| request.filters.contains(&filter.into());
        let watch = Watch {
            start: request.start_revision.try_into().map_err(|_| COMPACTED)?,
            skips_puts: has_filter(FilterType::Noput),
            skips_deletions: has_filter(FilterType::Nodelete),
            with_previous: request.prev_kv,
            allows_fragments: request.fragment,
            wants_progress: request.progress_notify,
            range: KeyRange::new(if request.key.is_empty() { vec![0] } else { request.key }, request.range_end),
        };
        self.call.caller.permit.check(&watch.range.need(PathAccess::See)).map_err(|error| reason(&status(error)))?;
        let (known, bytes) = (self.call.caller.etcd_status(), size(&watch));
        while self.slots.len() * BYTES_PER_SLOT < self.watcher_bytes + bytes {
            self.slots.push(self.call.caller.watch_slot().map_err(|error| reason(&status(error)))?);
        }
        let is_compacted = (1..known.oldest_watch).contains(&watch.start);
        let watch = if is_compacted { Watch { start: 0, ..watch } } else { watch };
        let id = self.watchers.create(request.watch_id, watch, known.revision).map_err(|refusal| match refusal {
            WatchRefusal::EmptyRange => "mvcc: watcher range is empty",
            WatchRefusal::DuplicateId => "mvcc: duplicate watch ID provided on the WatchStream",
        })?;
        self.watcher_bytes += bytes;
        self.wants_progress |= request.progress_notify;
        let header = self.call.header(known.revision);
        self.responses.push(WatchResponse { header, watch_id: id, created: true, ..<_>::default() });
        if is_compacted {
            self.cancel(id, WatchResponse { compact_revision: known.oldest_watch.cast_signed(), ..<_>::default() });
        }
        Ok(())
    }

    /// Ends a watcher with this response, if the watcher exists.
    fn cancel(&mut self, id: i64, response: WatchResponse) {
        let Some(watch) = self.watchers.cancel(id) else { return };
        self.watcher_bytes -= size(&watch);
        self.slots.truncate(self.watcher_bytes / BYTES_PER_SLOT + 1);
        self.respond(id, WatchResponse { canceled: true, ..response });
    }

    fn respond(&mut self, watch_id: i64, response: WatchResponse) {
        // A client must not take the revision of a compacted watcher for progress.
        let revision = if response.compact_revision == 0 { self.call.caller.etcd_status().revision } else { 0 };
        self.responses.push(WatchResponse { header: self.call.header(revision), watch_id, ..response });
    }

    pub fn query(&self) -> EventQuery {
        self.watchers.query()
    }

    /// Moves on past the next events, and returns the indices of those that each watcher gets.
    pub fn dispatch(&mut self, found: &Found) -> BTreeMap<i64, Vec<usize>> {
        match found {
            Found::Batch(batch) => {
                let keys = batch.events.iter().filter_map(|event| {
                    let key = event.kv.as_ref()?;
                    Some((key.key.as_slice(), key.mod_revision.unsigned_abs(), event.r#type() == EventType::Delete))
                });
                self.watchers.dispatch(keys, batch.next)
            }
            Found::Unavailable(oldest) => {
                for id in self.watchers.skip_to(*oldest) {
                    self.cancel(id, WatchResponse { compact_revision: oldest.cast_signed(), ..<_>::default() });
                }
                BTreeMap::new()
            }
        }
    }

    /// Returns the responses for dispatched events. Each is built when it is taken, since many watchers may get the same events.
    pub fn responses_for<'a>(
        &'a mut self,
        found: &'a Found,
        selected: BTreeMap<i64, Vec<usize>>,
    ) -> impl Iterator<Item = WatchResponse> + Send + 'a {
        let (events, revision) = match found {
            Found::Batch(batch) => (batch.events.as_slice(), batch.next - 1),
            Found::Unavailable(_) => Default::default(),
        };
        let (earlier, watchers) = (std::mem::take(&mut self.responses), &self.watchers);
        let header = if selected.is_empty() { None } else { self.call.header(revision) };
        earlier.into_iter().chain(selected.into_iter().flat_map(move |(watch_id, indices)| {
            let has = |option: fn(&Watch) -> bool| watchers.get(watch_id).is_some_and(option);
            let copy = |index: usize| {
                let Event { r#type, kv, prev_kv } = &events[index];
                Event {
                    r#type: *r#type,
                    kv: kv.clone(),
                    prev_kv: prev_kv.as_ref().filter(|_| has(|watch| watch.with_previous)).cloned(),
                }
            };
            let limit = if has(|watch| watch.allows_fragments) { FRAGMENT_BYTES } else { usize::MAX };
            fragments(WatchResponse { header, watch_id, ..<_>::default() }, indices.into_iter().map(copy), limit)
        }))
    }

    pub fn end_period(&mut self) {
        let (ids, revision) = self.watchers.end_period();
        let header = self.call.header(revision);
        self.responses.extend(ids.into_iter().map(|watch_id| WatchResponse { header, watch_id, ..<_>::default() }));
    }

    /// Returns the waiting responses. Progress comes last, and only after all events up to its revision.
    pub fn take_responses(&mut self) -> Vec<WatchResponse> {
        let next = self.watchers.next_revision();
        if self.wanted_progress.take_if(|wanted| next.is_none_or(|next| next > *wanted)).is_some()
            && let Some(revision) = self.watchers.progress()
        {
            self.responses.push(WatchResponse {
                header: self.call.header(revision),
                watch_id: NO_ID,
                ..<_>::default()
            });
        }
        std::mem::take(&mut self.responses)
    }
}

/// Puts events into copies of an empty response, each within a limit in bytes unless it has only one event.
fn fragments(empty: WatchResponse, events: impl Iterator<Item = Event>, limit: usize) -> Vec<WatchResponse> {
    /// Room for the header, and for the tag and the length of an event.
    const MARGINS: [usize; 2] = [128, 6];
    let (mut all, mut last, mut bytes) = (Vec::new(), empty.clone(), MARGINS[0]);
    for event in events {
        let size = event.encoded_len() + MARGINS[1];
        if bytes + size >= limit && !last.events.is_empty() {
            all.push(WatchResponse { fragment: true, ..std::mem::replace(&mut last, empty.clone()) });
            bytes = MARGINS[0];
        }
        bytes += size;
        last.events.push(event);
    }
    all.push(last);
    all
}
