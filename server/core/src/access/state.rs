//! Access control state in the cluster database: mode, rules and keys.

use alloc::{collections::BTreeMap, format, string::String, sync::Arc, vec::Vec};
use core::fmt::{self, Display};

use super::rules::{ANONYMOUS, AccessRules};
use crate::types::{Duration, WallTime};

/// Whether an agent applies the rules.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum AccessMode {
    /// Everybody may do everything.
    Open,
    /// The rules decide.
    #[default]
    Enforced,
}

/// The mode as the cluster database stores it. A later one is stricter.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub enum StoredMode {
    /// The configuration of each agent decides.
    #[default]
    Open,
    /// Written by 0.4.0, and in effect the same as `Enforced`.
    Guarded,
    /// All agents enforce the rules.
    Enforced,
}

/// A time limit that 0.4.0 stored with `Enforced`. It has no effect, but old log entries must be applied as they were.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Trial {
    /// The mode before.
    pub previous: StoredMode,
    /// The end.
    pub end: WallTime,
    /// The length.
    pub length: Duration,
}

/// An access key without its secret.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct AccessKey {
    /// The account that the key identifies.
    pub account: Arc<str>,
    /// SHA-256 of the key's text, or of the public key of its certificate.
    pub hash: [u8; 32],
    /// When it expires.
    pub expires: WallTime,
    /// The lifetime that the key was created with; none for a key of data format 2.
    pub lifetime: Option<Duration>,
}

impl AccessKey {
    /// The value of `expires` in a disabled key. Agents that know no disabled keys refuse it as expired.
    const DISABLED: WallTime = WallTime(0);

    /// Whether the key came from the backup of another cluster, and nobody has enabled it since.
    #[must_use]
    pub fn is_disabled(&self) -> bool {
        self.expires == Self::DISABLED
    }
}

/// The caller that asked for a change.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Author {
    /// Its account.
    pub account: Arc<str>,
    /// The credential that identified it.
    pub credential: Arc<str>,
    /// Address of the caller.
    pub address: Arc<str>,
    /// The agent that it called.
    pub node: Arc<str>,
}

/// The mode, the rules and the keys.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct AccessState {
    /// Rises with each change.
    pub revision: u64,
    /// The mode of the cluster. [`Self::mode_at`] returns the one in effect.
    pub mode: StoredMode,
    /// See [`Trial`].
    pub trial: Option<Trial>,
    /// Accounts and spaces.
    pub rules: AccessRules,
    /// The keys by their ids.
    pub keys: BTreeMap<String, AccessKey>,
}

impl AccessState {
    /// Replaces the rules. The keys of removed accounts go too, or a later account of the same name would inherit them.
    pub fn set_rules(&mut self, rules: AccessRules) {
        self.keys.retain(|_, key| rules.accounts().contains_key(&key.account));
        self.rules = rules;
    }

    /// Disables the keys that have not expired. A backup cannot know which of them were revoked after it was made (A17).
    pub fn disable_keys(&mut self, now: WallTime) {
        self.keys.values_mut().filter(|key| key.expires > now).for_each(|key| key.expires = AccessKey::DISABLED);
    }

    /// Returns the mode in effect at an agent with this configuration. It is open only if both say so (A19).
    #[must_use]
    pub fn mode_at(&self, configured: AccessMode) -> AccessMode {
        if self.mode == StoredMode::Open { configured } else { AccessMode::Enforced }
    }

    /// Changes the mode of the cluster.
    pub fn set_mode(&mut self, mode: AccessMode) {
        self.trial = None;
        self.mode = match mode {
            AccessMode::Open => StoredMode::Open,
            AccessMode::Enforced => StoredMode::Enforced,
        };
    }

    /// Adds the entries that a backup has and this state lacks. Nobody loses an account (A5), and restored values are
    /// in their spaces (A8). A backup of this cluster (`same_cluster`) adds only spaces, so that revoked access stays revoked.
    pub fn restore(&mut self, backup: &Self, same_cluster: bool) {
        let previous = self.clone();
        for (path, space) in &backup.rules.spaces {
            let enclosing = previous.rules.space_of(path.as_str()).filter(|_| same_cluster);
            let space = enclosing.map_or_else(|| space.clone(), |(_, enclosing)| space.limited_by(enclosing));
            self.rules.spaces.entry(path.clone()).or_insert(space);
        }
        if !same_cluster {
            // Everybody has the rights of `anonymous`, so a cluster that enforces its rules does not import them.
            let should_import = |name: &str| name != ANONYMOUS || previous.mode != StoredMode::Enforced;
            for (name, account) in backup.rules.accounts().iter().filter(|(name, _)| should_import(name)) {
                let mut account = account.clone();
                account.shows.retain(|credential| self.rules.account_of(credential).is_none());
                self.rules.add(name, account);
            }
            // A local account of the same name is another account, so it gets no keys from the backup (A13).
            for (id, key) in backup.keys.iter().filter(|(_, key)| !previous.rules.accounts().contains_key(&key.account))
            {
                self.keys.entry(id.clone()).or_insert_with(|| key.clone());
            }
            self.mode = self.mode.max(backup.trial.map_or(backup.mode, |trial| trial.previous));
        }
        self.revision += u64::from(*self != previous);
    }

    /// Describes the differences to a later state, for the history.
    #[must_use]
    pub fn changes_to(&self, next: &Self) -> Vec<String> {
        let mut changes = Vec::new();
        match (self.mode == next.mode, self.trial, next.trial) {
            (false, _, Some(_)) => changes.push(format!("mode {}, on trial", next.mode)),
            (false, _, None) => changes.push(format!("mode {}", next.mode)),
            (true, Some(_), None) => changes.push(format!("mode {} confirmed", next.mode)),
            (true, ..) => {}
        }
        describe_changes("account", self.rules.accounts(), next.rules.accounts(), &mut changes);
        describe_changes("space", &self.rules.spaces, &next.rules.spaces, &mut changes);
        describe_changes("key", &self.keys, &next.keys, &mut changes);
        changes
    }
}

fn describe_changes<K: Ord + Display, V: PartialEq + Display>(
    kind: &str,
    old: &BTreeMap<K, V>,
    new: &BTreeMap<K, V>,
    out: &mut Vec<String>,
) {
    out.extend(old.keys().filter(|name| !new.contains_key(name)).map(|name| format!("{kind} {name} removed")));
    for (name, entry) in new.iter().filter(|(name, entry)| old.get(name) != Some(entry)) {
        out.push(format!("{kind} {name} {}: {entry}", if old.contains_key(name) { "changed" } else { "added" }));
    }
}

impl Display for AccessMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Open => "open",
            Self::Enforced => "enforced",
        })
    }
}

impl Display for StoredMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Open => "open",
            Self::Guarded => "guarded",
            Self::Enforced => "enforced",
        })
    }
}

impl Display for AccessKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "account {}", self.account)
    }
}
