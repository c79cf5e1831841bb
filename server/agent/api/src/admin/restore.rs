//! Restores a backup. The values are staged as they arrive, and nothing takes effect before the whole file is checked
//! (D3).

use std::time::Duration;

use quorate_agent_host::clock::wall;
use quorate_agent_runtime::{
    consensus::{
        Proposal, backup,
        backup::{Backup, DISCARD},
    },
    members::is_any_voter_full,
    values::read_blocking,
};
use quorate_backup::{Decoder, Part};
use quorate_core::{
    access::{AccessKey, AccessState},
    database::{Applied, delay_before_skip},
    recovery::removes_maintained_role,
    types::{ClusterUid, Features},
    values::check_piece,
};
use quorate_proto::{
    store::v1::{StagedValues, change::Kind},
    v1::{RestoreRequest, RestoreResponse},
};
use quorate_values::Store;
use tokio::time::{sleep, timeout};
use tonic::{Status, Streaming};
use uuid::Uuid;

use crate::shared::{context::Caller, error::ApiError, map};

/// How long the next message of a restore may take.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Pieces between two checks of the disks. Every voter must apply the pieces before it can apply the entry that discards them.
const PIECES_PER_SPACE_CHECK: u64 = 4;
/// Bytes of values that a dry run accepts on any disk, since a restore stages them before its first check.
const UNCHECKED_BYTES: u64 = 1024 * 1024;

/// An incoming restore stream.
#[derive(Debug)]
pub struct Restore {
    messages: Streaming<RestoreRequest>,
    decoder: Decoder,
    from_cluster_uid: String,
    dry_run: bool,
}

impl Restore {
    /// Reads the first message.
    ///
    /// # Errors
    /// Those of the stream.
    pub async fn start(messages: Streaming<RestoreRequest>) -> Result<Self, Status> {
        let mut restore =
            Self { messages, decoder: Decoder::default(), from_cluster_uid: String::new(), dry_run: false };
        let first = restore.receive().await?.unwrap_or_default();
        Ok(Self { from_cluster_uid: first.from_cluster_uid, dry_run: first.dry_run, ..restore })
    }

    async fn receive(&mut self) -> Result<Option<RestoreRequest>, Status> {
        let timed_out = |_| ApiError::bad_request("chunk", "the next chunk did not arrive within 1 min");
        Ok(timeout(IDLE_TIMEOUT, self.messages.message())
            .await
            .map_err(timed_out)??
            .inspect(|message| self.decoder.push(&message.chunk)))
    }

    async fn next_part(&mut self) -> Result<Option<Part>, Status> {
        loop {
            let part = self.decoder.next_part().map_err(bad_backup)?;
            if part.is_some() || self.receive().await?.is_none() {
                return Ok(part);
            }
        }
    }

    /// Checks the backup, and restores it.
    ///
    /// # Errors
    /// [`ApiError::BadBackup`], [`ApiError::Conflict`], [`ApiError::LimitReached`], and those of [`Caller::request_leader`].
    pub async fn execute(mut self, caller: &Caller) -> Result<RestoreResponse, Status> {
        let local_uid = caller.handle.cluster().ok_or_else(ApiError::unformed)?;
        let Some(Part::Head(head)) = self.next_part().await? else {
            return Err(bad_backup(self.decoder.finish().err().unwrap_or(quorate_backup::Error::Foreign)).into());
        };
        let backup = self.check_head(&head, &caller.info.cluster, local_uid)?;
        let rules = &backup.database.rules;
        caller.check_features(rules.features).await?;
        // A dry run needs no quorum.
        let current = if self.dry_run { caller.database().await.ok() } else { Some(caller.latest_database().await?) };
        let (mut disabled_services, mut policy) =
            (Vec::new(), caller.handle.quorum().await.map_err(ApiError::from)?.policy);
        if let Some(current) = current {
            policy.clone_from(&current.rules.policy);
            disabled_services.extend(current.rules.catalog.unlocated_replicas(&rules.catalog).map(ToString::to_string));
            caller.check_open_probes(&current.rules.catalog, &rules.catalog)?;
            caller.check_roles(&current.rules.catalog, &rules.catalog, self.dry_run).await?;
            if removes_maintained_role(&current.rules.catalog, &rules.catalog) {
                let text =
                    "a restore would remove a promoted role whose service is in maintenance: end the maintenance first";
                return Err(ApiError::ClusterState { state: "maintenance", text }.into());
            }
            if caller.info.level > 0 && !current.rules.catalog.in_maintenance.is_empty() {
                let text = "a restore would end the maintenance, and its tickets could move: end the maintenance first";
                return Err(ApiError::ClusterState { state: "maintenance", text }.into());
            }
        }
        if !self.dry_run {
            caller.require_features(rules.features | Features::VALUE_HISTORY).await?;
        }
        let mut staging = Staging { caller, restore_id: Uuid::new_v4().as_u64_pair().0, pieces: 0 };
        // The last piece waits for the end of the file, so a small file that is damaged adds nothing to the log.
        let (mut last, mut bytes) = (None, 0);
        while let Some(Part::Piece(piece)) = self.next_part().await? {
            check_piece(&piece).map_err(|reason| bad_backup(format!("it is damaged: {reason}")))?;
            bytes += piece.len() as u64;
            if let Some(piece) = last.replace(piece).filter(|_| !self.dry_run) {
                staging.add(piece).await?;
            }
        }
        let summary = self.decoder.finish().map_err(bad_backup)?;
        let values = summary.value_count;
        let voter_policy_differs = policy != rules.policy;
        let has_etcd_clients =
            values.is_some() && (summary.etcd_lease_count > 0 || caller.may_have_etcd_clients().await?);
        let present = caller.gate.rules.get();
        let access = restored_access(&backup, local_uid, &present);
        let is_new = |key: &&AccessKey| key.is_disabled() && !present.rules.accounts().contains_key(&key.account);
        let disabled_key_count = u32::try_from(access.keys.values().filter(is_new).count()).unwrap_or(u32::MAX);
        if self.dry_run {
            check_space(caller, bytes).await?;
        } else {
            if let Some(piece) = last {
                staging.add(piece).await?;
            }
            sleep(delay_before_skip(backup.database.epoch.max(caller.database().await?.epoch), wall())).await;
            let head = backup::with_access(&head, access).map_err(bad_backup)?;
            for piece in
                backup::restore_proposals(&head, staging.restore_id, (backup.uid == local_uid, values.is_some()))
            {
                propose(caller, piece).await?;
            }
            staging.pieces = 0;
            caller.audit("restore requested");
            // The backup may have brought spaces back.
            if rules.access.revision > 0 {
                caller.gate.rules.refresh().await;
                caller.await_rules_committed(caller.gate.rules.get().revision).await?;
            }
        }
        Ok(RestoreResponse {
            header: caller.header(),
            made_time: Some(map::timestamp(backup.created)),
            cluster_uid: backup.uid.to_string(),
            epoch: backup.database.epoch.0,
            record_count: u32::try_from(backup.database.history.iter().count()).unwrap_or(u32::MAX),
            program_version: backup.program,
            value_count: values.unwrap_or_default(),
            values_kept: values.is_none(),
            voter_policy_differs,
            disabled_services,
            has_etcd_clients,
            disabled_key_count,
        })
    }

    fn check_head(&self, head: &[u8], cluster: &str, local_uid: ClusterUid) -> Result<Backup, ApiError> {
        let backup = backup::read(head).map_err(bad_backup)?;
        if backup.cluster != cluster {
            return Err(bad_backup(format!("it belongs to cluster '{}', not to '{cluster}'", backup.cluster)));
        }
        let backup_uid = backup.uid;
        if backup_uid != local_uid && self.from_cluster_uid != backup_uid.to_string() {
            return Err(bad_backup(format!(
                "it belongs to another cluster of the same name, with uid {backup_uid} instead of {local_uid}: to restore it anyway, \
                 confirm the uid of the backup (--from-cluster, in the API from_cluster_uid)"
            )));
        }
        Ok(backup)
    }
}

/// Returns the part of a backup's access rules that a restore may add to the `present` ones. No revoked key works again (A17).
fn restored_access(backup: &Backup, local_uid: ClusterUid, present: &AccessState) -> AccessState {
    let mut access = AccessState::clone(&backup.database.rules.access);
    // A forced cluster has the rules of its predecessor, with all revocations since the backup (D4).
    if local_uid == backup.uid || local_uid.has_origin_of(backup.uid) && present.revision > 0 {
        let mut only_spaces = AccessState { revision: access.revision, ..AccessState::default() };
        only_spaces.rules.spaces = access.rules.spaces;
        return only_spaces;
    }
    access.disable_keys(wall());
    access
}

/// The staged values of a restore. They are discarded if it fails or is cancelled, so that their space returns.
struct Staging<'a> {
    caller: &'a Caller,
    restore_id: u64,
    pieces: u64,
}

impl Staging<'_> {
    fn entry(&self, number: u64, bytes: Vec<u8>) -> Proposal {
        Kind::StagedValues(StagedValues { restore_id: self.restore_id, number, bytes }).into()
    }

    async fn add(&mut self, piece: Vec<u8>) -> Result<(), ApiError> {
        if self.pieces > 0
            && self.pieces.is_multiple_of(PIECES_PER_SPACE_CHECK)
            && is_any_voter_full(&self.caller.handle).await
        {
            return Err(ApiError::DISK_FULL);
        }
        self.pieces += 1;
        propose(self.caller, self.entry(self.pieces - 1, piece)).await
    }
}

impl Drop for Staging<'_> {
    fn drop(&mut self) {
        if self.pieces > 0 {
            let (handle, discard) = (self.caller.handle.clone(), self.entry(DISCARD, Vec::new()));
            tokio::spawn(async move { handle.request(None, discard).await });
        }
    }
}

/// Fails if this voter has no space for `bytes` of values, or another voter is nearly full already.
async fn check_space(caller: &Caller, bytes: u64) -> Result<(), ApiError> {
    let spare = match caller.handle.store().await? {
        Some(store) => read_blocking(&store, Store::available_bytes).await,
        None => u64::MAX,
    };
    let is_full = bytes > UNCHECKED_BYTES && (bytes > spare || is_any_voter_full(&caller.handle).await);
    if is_full { Err(ApiError::DISK_FULL) } else { Ok(()) }
}

async fn propose(caller: &Caller, piece: Proposal) -> Result<(), ApiError> {
    match caller.request_leader(piece).await? {
        Applied::Unknown => Err(ApiError::Conflict("another restore started at the same time")),
        _ => Ok(()),
    }
}

fn bad_backup(reason: impl std::fmt::Display) -> ApiError {
    ApiError::BadBackup(reason.to_string())
}
