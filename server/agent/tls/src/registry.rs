//! The registry of the cluster's own CA as a state machine: node keys, invitations and the certificates of the CA. Reads no
//! clock and no file. `quorate-agent-runtime` applies its changes from the log.

use quorate_proto::store::v1::{
    AdmissionRefusal as Refusal, KnownSecret, NewAuthority, OpenInvitation, RecordedKey, Registry,
    registry_change::Kind,
};

/// Maximum number of keys and invitations together (L1).
const MAX_ENTRIES: usize = 10_000;
/// Maximum number of stored CA certificates: webpki follows no longer chain.
const MAX_AUTHORITIES: usize = 6;
/// Maximum time by which a leader's clock may lag behind the clock of the leader that made an invitation.
const MAX_SKEW_MILLIS: u64 = 5 * 60 * 1000;
/// Number of revisions that a forced new cluster skips, so that its registry replaces every copy.
const REVISIONS_SKIPPED: u64 = 1_000_000_000;

/// Returns the recorded key of a node.
#[must_use]
pub fn recorded_key<'a>(registry: &'a Registry, node: &str) -> Option<&'a RecordedKey> {
    registry.keys.binary_search_by(|key| key.node.as_str().cmp(node)).ok().map(|index| &registry.keys[index])
}

/// Whether this key is recorded for this node.
#[must_use]
pub fn has_key(registry: &Registry, node: &str, fingerprint: &[u8]) -> bool {
    recorded_key(registry, node).is_some_and(|key| key.fingerprint == fingerprint)
}

/// Checks that a node may get a certificate for this key.
///
/// # Errors
/// The reason for the refusal.
pub fn check_certifiable(registry: &Registry, node: &str, fingerprint: &[u8], is_evicted: bool) -> Result<(), Refusal> {
    if is_evicted {
        return Err(Refusal::Evicted);
    }
    if has_key(registry, node, fingerprint) { Ok(()) } else { Err(Refusal::UnknownKey) }
}

/// Whether an eviction has ended the secret with this id. One counts from the moment it is known (A11).
pub fn is_secret_ended(registry: &Registry, id: &[u8], is_evicted: impl Fn(&str) -> bool) -> bool {
    registry.secrets.iter().any(|known| known.ended && known.id == id) || mentions(registry, is_evicted)
}

/// Returns the expiry time of an invitation, in milliseconds of Unix time.
#[must_use]
pub fn expiry(invitation: &OpenInvitation) -> u64 {
    invitation.unix_millis.saturating_add(invitation.ttl_millis)
}

/// Whether an invitation can be used at this time. A clock that was set back does not prolong it.
#[must_use]
pub fn is_valid(invitation: &OpenInvitation, unix_millis: u64) -> bool {
    (invitation.unix_millis.saturating_sub(MAX_SKEW_MILLIS)..expiry(invitation)).contains(&unix_millis)
}

/// Returns whether a change would alter the registry. A change that was already made does not, so changes are
/// idempotent.
///
/// # Errors
/// The reason why the change is refused.
pub fn check(registry: &Registry, change: &Kind, is_evicted: impl Fn(&str) -> bool) -> Result<bool, Refusal> {
    let check_not_evicted = |node: &str| if is_evicted(node) { Err(Refusal::Evicted) } else { Ok(()) };
    let check_capacity = |now| {
        let open = registry.invitations.iter().filter(|open| is_valid(open, now)).count();
        if registry.keys.len() + open < MAX_ENTRIES { Ok(()) } else { Err(Refusal::Full) }
    };
    let check_unique = |new: &RecordedKey| {
        let is_taken = registry.keys.iter().any(|key| key.fingerprint == new.fingerprint && key.node != new.node);
        if is_taken { Err(Refusal::KeyInUse) } else { Ok(()) }
    };
    let spent_on = |node, hash: &[u8]| recorded_key(registry, node).filter(|key| key.secret_hash == hash);
    match change {
        Kind::Invite(new) => {
            check_not_evicted(&new.node).and(check_capacity(new.unix_millis))?;
            Ok(spent_on(&new.node, &new.secret_hash).is_none())
        }
        Kind::Cancel(node) => Ok(registry.invitations.iter().any(|open| open.node == *node)),
        Kind::Join(new) => {
            check_not_evicted(&new.node)?;
            if let Some(admitted) = spent_on(&new.node, &new.secret_hash) {
                return if admitted.fingerprint == new.fingerprint { Ok(false) } else { Err(Refusal::Spent) };
            }
            let is_match = |open: &&OpenInvitation| open.node == new.node && open.secret_hash == new.secret_hash;
            let open = registry.invitations.iter().find(is_match).ok_or(Refusal::UnknownInvitation)?;
            if !is_valid(open, new.unix_millis) {
                return Err(Refusal::Expired);
            }
            check_unique(new).map(|()| true)
        }
        Kind::Enrol(new) => {
            check_not_evicted(&new.node).and(check_unique(new)).and(check_capacity(new.unix_millis))?;
            Ok(!has_key(registry, &new.node, &new.fingerprint))
        }
        Kind::Rotate(new) => check_not_evicted(&new.holder).map(|()| new.generation == registry.generation + 1),
        Kind::Share(node) => check_not_evicted(node).map(|()| !registry.holders.contains(node)),
        Kind::Secret(id) if registry.secrets.iter().any(|known| known.id == *id) => Ok(false),
        Kind::Secret(_) => {
            if registry.secrets.len() < MAX_ENTRIES {
                Ok(true)
            } else {
                Err(Refusal::Full)
            }
        }
    }
}

/// Makes a change, and returns whether it altered the registry.
///
/// # Errors
/// The reason why the change is refused; nothing was changed.
pub fn apply(registry: &mut Registry, change: Kind, is_evicted: impl Fn(&str) -> bool) -> Result<bool, Refusal> {
    if !check(registry, &change, is_evicted)? {
        return Ok(false);
    }
    registry.revision += u64::from(!matches!(change, Kind::Secret(_)));
    let is_by_secret = matches!(&change, Kind::Enrol(new) if !new.secret_hash.is_empty());
    match change {
        Kind::Invite(new) => {
            registry.invitations.retain(|open| open.node != new.node && is_valid(open, new.unix_millis));
            let index = registry.invitations.partition_point(|open| open.node < new.node);
            registry.invitations.insert(index, new);
        }
        Kind::Cancel(node) => registry.invitations.retain(|open| open.node != node),
        Kind::Join(new) | Kind::Enrol(new) => {
            match recorded_key(registry, &new.node) {
                None => {}
                // The lost disk has the secret too, so a new CA would keep nobody out. The node stays a holder until it is evicted.
                Some(_) if is_by_secret => {
                    registry.keys.retain(|key| key.node != new.node);
                    registry.least_revision = registry.revision;
                }
                Some(_) => remove(registry, |node| node == new.node),
            }
            registry.invitations.retain(|open| open.node != new.node);
            let index = registry.keys.partition_point(|key| key.node < new.node);
            registry.keys.insert(index, new);
        }
        Kind::Rotate(NewAuthority { generation, certificate, holder }) => {
            registry.authorities.insert(0, certificate);
            registry.authorities.truncate(MAX_AUTHORITIES);
            (registry.generation, registry.holders, registry.exposed) = (generation, vec![holder], false);
            registry.least_revision = registry.revision;
            // The invitations name a CA whose key may be compromised.
            registry.invitations.clear();
        }
        Kind::Share(node) => registry.holders.push(node),
        Kind::Secret(id) => registry.secrets.push(KnownSecret { id, ended: false }),
    }
    Ok(true)
}

/// Whether the registry still has a key, an invitation or a holder among these nodes.
pub fn mentions(registry: &Registry, is_selected: impl Fn(&str) -> bool) -> bool {
    let (keys, invited) = (registry.keys.iter().map(|key| &key.node), registry.invitations.iter());
    keys.chain(invited.map(|open| &open.node)).chain(&registry.holders).any(|node| is_selected(node))
}

/// Records the nodes that are evicted now, in the order of their names, and revokes their keys and invitations. A further
/// eviction also ends the secrets, since that machine may have any of them (A11).
pub fn revoke(registry: &mut Registry, evicted: Vec<String>) {
    let is_evicted = |node: &str| evicted.binary_search_by(|name| name.as_str().cmp(node)).is_ok();
    let is_further = evicted.iter().any(|name| registry.evicted.binary_search(name).is_err());
    if mentions(registry, is_evicted) || is_further && registry.secrets.iter().any(|known| !known.ended) {
        registry.revision += 1;
        registry.secrets.iter_mut().for_each(|known| known.ended = true);
        remove(registry, is_evicted);
    }
    registry.evicted = evicted;
}

/// Skips revisions when a cluster continues from a copy that may lack the last changes.
pub fn skip_revisions(registry: &mut Registry) {
    if registry.generation > 0 {
        registry.revision += REVISIONS_SKIPPED;
        registry.least_revision = registry.revision;
        // The invitations may have been spent (A9), and the CA key may have holders that this copy does not name.
        registry.invitations.clear();
        registry.exposed = true;
    }
}

fn remove(registry: &mut Registry, is_selected: impl Fn(&str) -> bool) {
    registry.keys.retain(|key| !is_selected(&key.node));
    registry.invitations.retain(|open| !is_selected(&open.node));
    registry.exposed |= registry.holders.iter().any(|node| is_selected(node));
    registry.holders.retain(|node| !is_selected(node));
    registry.least_revision = registry.revision;
}
