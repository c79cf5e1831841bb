//! `quorate value copy-etcd`. It changes nothing before it has read and checked all keys.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::{Duration, Instant};

use prost::Message;
use quorate::v1::{EtcdKey, EtcdLease, ImportEtcdKeysRequest, ImportEtcdKeysResponse};
use quorate::{Attempt, Error, Reason, Safety};
use quorate_proto::etcd::mvccpb::KeyValue;

use super::source::{Census, Source};
use super::spool::Spool;
use crate::app::App;
use crate::args::etcd::CopyArgs;
use crate::commands::retry::retry_while;
use crate::confirm::confirm;
use crate::failure::Failure;
use crate::formatting::{escape, plural};
use crate::json::EtcdCopy;
use crate::risk::{self, Risk};
use crate::text::etcd::name;

/// Maximum bytes of a key with its value.
const MAX_KEY_BYTES: usize = 1536 * 1024;
/// The quota of a cluster, and the bytes that each key counts in addition to its own.
const QUOTA_BYTES: u64 = 2 * 1024 * 1024 * 1024;
const KEY_OVERHEAD_BYTES: usize = 96;
const MAX_LEASES: usize = 100_000;
/// Bytes after which a batch is sent. One more key of the largest size fits into a request.
const BATCH_BYTES: usize = 256 * 1024;
/// The keys of a shorter lease are stored last, so that its time starts as late as possible.
const SHORT_LEASE_SECONDS: u64 = 900;
/// Revisions that etcd may still make after the copy, for example as leases expire. A watch that has seen one must end as compacted.
const REVISION_MARGIN: u64 = 1_000_000_000;
/// Time for which a batch waits for space. Agents need seconds to free the space of replaced keys.
const SPACE_TIMEOUT: Duration = Duration::from_secs(30);
const SPACE_RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// Another copy may have replaced this one, or its last batch may be stored. A repetition would then delete new writes.
const INTERRUPTED: &str =
    "the copy was interrupted; repeat it with --replace only if `quorate value count --etcd` calls it incomplete";
const LEASES_END_WARNING: &str = "the copied leases cannot be renewed, since clients may have written to this cluster before: \
    their keys go after one time to live, unless the programs take new leases";

/// All that is copied.
struct Snapshot {
    /// The keys without a short lease, and those with one.
    spools: [Spool; 2],
    /// The time to live of each lease that is not stored yet; 0 if it has ended.
    leases: BTreeMap<i64, u64>,
    cluster_id: u64,
    summary: EtcdCopy,
}

pub async fn copy(mut app: App, args: CopyArgs) -> Result<(), Failure> {
    let mut source = Source::connect(&args).await?;
    let (revision, count) = source.state().await?;
    if count == 0 && (args.replace || !args.prefix.is_empty()) {
        return Err(Failure::NotFound(format!(
            "etcd has no key with the prefix '{}'; nothing was changed",
            escape(&args.prefix)
        )));
    }
    if args.replace && !args.dry_run {
        confirm("This deletes all keys, leases and locks that etcd's clients have in this cluster.", args.yes)?;
    }
    let mut census = Census { revision, count, leased: BTreeMap::new() };
    let snapshot =
        read(&mut source, &mut census, args.prefix.is_empty(), &mut Progress::new(&app, "read", count)).await?;
    let mut summary = snapshot.summary;
    summary.source_changed = source.has_changed(&census).await?;
    let change = summary.source_changed.then(|| Risk {
        kind: "changed",
        text: format!("etcd has changes after revision {revision}, which a copy lacks: stop its clients first"),
        flag: "--allow-changed-source",
        // A dry run is meant for an etcd that is still in use.
        is_accepted: args.allow_changed_source || args.dry_run,
    });
    risk::check(&app.out, "nothing was copied", change)?;
    let mut has_late_change = false;
    if !args.dry_run {
        let last = store(&app, snapshot, args.replace).await?;
        summary.revision = last.header.map(|header| header.revision);
        if last.leases_end && summary.lease_count > 0 {
            app.out.warn("leases_end", LEASES_END_WARNING);
        }
        // An etcd that no longer answers may have had changes, too.
        has_late_change = !summary.source_changed && source.has_changed(&census).await.unwrap_or(true);
        summary.source_changed |= has_late_change;
    }
    let (keys, leases) = (plural(summary.key_count, "key"), plural(summary.lease_count, "lease"));
    let result = if args.dry_run { "can be copied; nothing was changed" } else { "copied" };
    let reported = app.report(&summary, &format!("{keys} and {leases} of revision {revision} {result}"));
    if has_late_change {
        let text =
            format!("etcd may have changes after revision {revision}: stop its clients, and copy again with --replace");
        if !args.allow_changed_source {
            return Err(Failure::Incomplete(text));
        }
        app.out.warn("changed", &text);
    }
    reported
}

fn spool_failure(error: io::Error) -> Failure {
    io::Error::other(format!("the keys cannot be kept in {} (TMPDIR): {error}", std::env::temp_dir().display())).into()
}

async fn read(
    source: &mut Source,
    census: &mut Census,
    has_all_leases: bool,
    progress: &mut Progress,
) -> Result<Snapshot, Failure> {
    let revision = census.revision;
    let ids = if has_all_leases { source.lease_ids().await? } else { Vec::new() };
    let mut leases = source.lease_seconds(ids).await?;
    let mut spools = [Spool::new().map_err(spool_failure)?, Spool::new().map_err(spool_failure)?];
    let (mut key_count, mut bytes, mut after) = (0, 0, None);
    loop {
        let page = source.page(revision, after.as_deref()).await?;
        let ids: BTreeSet<i64> =
            page.kvs.iter().map(|key| key.lease).filter(|id| *id != 0 && !leases.contains_key(id)).collect();
        leases.extend(source.lease_seconds(ids).await?);
        page.kvs.iter().filter(|key| key.lease != 0).for_each(|key| *census.leased.entry(key.lease).or_default() += 1);
        after = page.kvs.last().filter(|_| page.more).map(|last| last.key.clone());
        for key in page.kvs.into_iter().filter(|key| leases.get(&key.lease) != Some(&0)) {
            let (size, is_short) =
                (key.key.len() + key.value.len(), leases.get(&key.lease).is_some_and(|ttl| *ttl < SHORT_LEASE_SECONDS));
            if size > MAX_KEY_BYTES {
                return Err(Failure::CannotCopy(format!(
                    "the key '{}' has {size} bytes with its value, and the limit is 1.5 MiB",
                    name(&key.key)
                )));
            }
            (key_count, bytes) = (key_count + 1, bytes + (size + KEY_OVERHEAD_BYTES) as u64);
            spools[usize::from(is_short)].push(&message(key)).map_err(spool_failure)?;
        }
        let lease_count = leases.values().filter(|seconds| **seconds > 0).count();
        if bytes > QUOTA_BYTES || lease_count > MAX_LEASES {
            return Err(Failure::CannotCopy(
                "etcd has more than 2 GiB of keys, or more than 100,000 leases".to_owned(),
            ));
        }
        progress.show(key_count);
        if after.is_none() {
            let summary =
                EtcdCopy { key_count, lease_count, source_revision: revision.unsigned_abs(), ..<_>::default() };
            return Ok(Snapshot { spools, leases, cluster_id: source.cluster_id().await?, summary });
        }
    }
}

fn message(KeyValue { key, create_revision, mod_revision, version, value, lease }: KeyValue) -> EtcdKey {
    let [created_revision, modified_revision, version] =
        [create_revision, mod_revision, version].map(i64::unsigned_abs);
    EtcdKey { key, value, created_revision, modified_revision, version, lease_id: lease }
}

/// Stores all keys, and each lease with its first key. Returns the last response.
async fn store(app: &App, snapshot: Snapshot, replace: bool) -> Result<ImportEtcdKeysResponse, Failure> {
    let Snapshot { spools: [long, short], mut leases, cluster_id: source_cluster_id, summary } = snapshot;
    let keys = long.into_keys().map_err(spool_failure)?.chain(short.into_keys().map_err(spool_failure)?);
    let mut batch = ImportEtcdKeysRequest {
        replace,
        source_cluster_id,
        source_revision: summary.source_revision + REVISION_MARGIN,
        ..<_>::default()
    };
    let (mut progress, mut bytes) = (Progress::new(app, "stored", summary.key_count as i64), 0);
    for (count, key) in keys.enumerate() {
        if bytes > BATCH_BYTES {
            send(app, &mut batch, true).await?;
            progress.show(count);
            bytes = 0;
        }
        let key = key.map_err(spool_failure)?;
        batch.leases.extend(leases.remove_entry(&key.lease_id).map(|(id, ttl_seconds)| EtcdLease { id, ttl_seconds }));
        bytes += key.encoded_len() + 32;
        batch.keys.push(key);
    }
    for (id, ttl_seconds) in leases.into_iter().filter(|(_, seconds)| *seconds > 0) {
        if bytes > BATCH_BYTES {
            send(app, &mut batch, true).await?;
            bytes = 0;
        }
        bytes += 32;
        batch.leases.push(EtcdLease { id, ttl_seconds });
    }
    send(app, &mut batch, false).await
}

/// Sends a batch, and leaves the next one, which is empty.
async fn send(app: &App, batch: &mut ImportEtcdKeysRequest, has_more: bool) -> Result<ImportEtcdKeysResponse, Failure> {
    batch.more = has_more;
    let call = |attempt: Attempt| {
        let request = attempt.request(batch.clone());
        async move { attempt.etcd().import_etcd_keys(request).await }
    };
    let deadline = Instant::now() + SPACE_TIMEOUT;
    let can_retry = |error: &Error| error.reason() == Some(&Reason::LimitReached) && Instant::now() < deadline;
    let result =
        retry_while(SPACE_RETRY_INTERVAL, can_retry, async || app.client.call(Safety::AtMostOnce, call).await).await;
    let response = result.map_err(|error| match batch.expected_revision {
        0 => Failure::Call(error),
        _ => Failure::Partial { done: INTERRUPTED.into(), error },
    })?;
    let expected_revision = response.header.as_ref().map_or(0, |header| header.revision);
    *batch = ImportEtcdKeysRequest { expected_revision, source_revision: batch.source_revision, ..<_>::default() };
    Ok(response)
}

/// Prints the progress of a long step on standard error.
struct Progress {
    /// None with JSON output.
    last: Option<Instant>,
    verb: &'static str,
    total: i64,
}

impl Progress {
    fn new(app: &App, verb: &'static str, total: i64) -> Self {
        Self { last: (!app.out.is_json()).then(Instant::now), verb, total }
    }

    fn show(&mut self, count: usize) {
        if self.last.is_some_and(|last| last.elapsed() >= crate::progress::INTERVAL) {
            self.last = Some(Instant::now());
            eprintln!("{count} of {} keys {}", self.total, self.verb);
        }
    }
}
