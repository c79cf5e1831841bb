//! The access rules that operators write: accounts and spaces.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::{String, ToString},
    sync::Arc,
    vec::Vec,
};
use core::fmt;

use super::need::{PathAccess, Right};
use crate::types::{Path, ServiceName};

/// The account of callers that the rules do not know.
pub const ANONYMOUS: &str = "anonymous";
/// The group of the operating system whose members may see and use, on their own machine.
pub const LOCAL_GROUP: &str = "quorate";
/// The account of root and of the agent's own user on their machine, unless the rules name another one.
pub(super) const ROOT_ACCOUNT: &str = "root";
/// Prefix of the credentials and accounts of services.
pub(super) const SERVICE_PREFIX: &str = "service:";
/// The path below which each service has one of its own, with its name.
pub(super) const SERVICE_PATHS: &str = "services";
/// The rights that services and the members of [`LOCAL_GROUP`] have without an account.
pub(super) static DEFAULT_RIGHTS: [Right; 2] = [Right::See, Right::Use];
/// Maximum number of accounts, of spaces, and of keys.
pub const MAX_ENTRIES: usize = 2000;
/// Maximum length of a name, in bytes.
const MAX_NAME_BYTES: usize = 64;
/// Maximum length of a credential, in bytes.
const MAX_CREDENTIAL_BYTES: usize = 512;
/// Error text that describes a valid name.
const NAME_HINT: &str = "use 1 to 64 letters, digits, '.', '_', '-' or '@'";

/// A person or a program.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Account {
    /// The credentials that identify the account, such as `os:alice`. `shows` is their key in the rules file.
    pub shows: BTreeSet<String>,
    /// Its groups.
    pub groups: BTreeSet<String>,
    /// The rights of the account. `may` is their key in the rules file.
    pub may: BTreeSet<Right>,
    /// Its limits.
    pub limits: AccountLimits,
}

/// Resource limits of an account. Zero means no limit.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct AccountLimits {
    /// Sessions in the cluster.
    pub sessions: u32,
    /// Names, places in queues, and barriers in the cluster.
    pub names: u32,
    /// Durable values whose last writer is the account.
    pub values: u32,
    /// Bytes of these values and their paths.
    pub value_bytes: u64,
    /// Watch streams at each agent.
    pub watches: u32,
    /// Calls per second at each agent.
    pub requests_per_second: u32,
}

impl AccountLimits {
    /// Returns whether no limit is looser than that of `other`.
    #[must_use]
    pub fn are_within(&self, other: &Self) -> bool {
        let as_list = |&Self { sessions, names, values, value_bytes, watches, requests_per_second }: &Self| {
            [sessions, names, values, watches, requests_per_second].map(u64::from).into_iter().chain([value_bytes])
        };
        as_list(self).zip(as_list(other)).all(|(own, limit)| limit == 0 || (1..=limit).contains(&own))
    }
}

/// Protects a path and all paths below it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Space {
    /// The account that may use the space, and create spaces inside it.
    pub owner: String,
    /// The group that may use the space; empty for none.
    pub group: String,
    /// Access level of other accounts.
    pub others: PathAccess,
}

/// All accounts and spaces.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct AccessRules {
    accounts: BTreeMap<Arc<str>, Account>,
    /// The account of each credential.
    by_credential: BTreeMap<String, Arc<str>>,
    /// The spaces by their paths.
    pub spaces: BTreeMap<Path, Space>,
}

impl Space {
    /// Returns this space, limited to the access that the enclosing space gives.
    pub(super) fn limited_by(&self, enclosing: &Self) -> Self {
        if enclosing.others == PathAccess::Use {
            return self.clone();
        }
        let group = if self.group == enclosing.group { self.group.clone() } else { String::new() };
        Self { owner: enclosing.owner.clone(), group, others: self.others.min(enclosing.others) }
    }
}

impl AccessRules {
    /// The accounts by their names.
    #[must_use]
    pub fn accounts(&self) -> &BTreeMap<Arc<str>, Account> {
        &self.accounts
    }

    /// The account that a credential identifies.
    #[must_use]
    pub fn account_of(&self, credential: &str) -> Option<&Arc<str>> {
        self.by_credential.get(credential)
    }

    /// Adds an account. Returns false, and changes nothing, if the name is taken.
    pub fn add(&mut self, name: &str, account: Account) -> bool {
        if self.accounts.contains_key(name) {
            return false;
        }
        let name = Arc::<str>::from(name);
        for credential in &account.shows {
            self.by_credential.entry(credential.clone()).or_insert_with(|| name.clone());
        }
        self.accounts.insert(name, account);
        true
    }

    /// Gives a caller a right, for a draft of rules. An anonymous caller with a credential gets an account of its own.
    pub fn add_draft_right(&mut self, account: &str, credential: &str, right: Right) {
        let name = match self.account_of(credential) {
            Some(name) => name.to_string(),
            None if account == ANONYMOUS && is_credential(credential) => {
                let name = self.unused_name(credential);
                self.add(&name, Account { shows: [credential.into()].into(), ..Account::default() });
                name
            }
            None if account == ANONYMOUS && is_privileged(&right) => return,
            None => account.into(),
        };
        self.add(&name, Account { may: implicit_rights(&name).iter().cloned().collect(), ..Account::default() });
        if let Some(account) = self.accounts.get_mut(name.as_str()) {
            account.may.insert(right);
        }
    }

    fn unused_name(&self, credential: &str) -> String {
        let last = credential.rsplit([':', '/']).next().unwrap_or_default();
        let base: String = last.chars().filter(|character| is_name_char(*character)).take(32).collect();
        let numbered = (2..).map(|number| format!("{base}-{number}"));
        let mut names = core::iter::once(base.clone()).chain(numbered);
        // The account "root" exists without being listed, and must not go to a certificate that happens to have this name.
        let is_reserved = |name: &str| name == ANONYMOUS || name == ROOT_ACCOUNT && credential != "os:root";
        let is_free = |name: &String| is_name(name) && !is_reserved(name) && !self.accounts.contains_key(name.as_str());
        names.find(is_free).unwrap_or_default()
    }

    /// The space that protects a path.
    #[must_use]
    pub fn space_of(&self, path: &str) -> Option<(&Path, &Space)> {
        longest_match(&self.spaces, path)
    }

    /// Validates the rules, and returns all errors.
    #[must_use]
    pub fn errors(&self) -> Vec<String> {
        if self.accounts.len().max(self.spaces.len()) > MAX_ENTRIES {
            return [format!("at most {MAX_ENTRIES} accounts and {MAX_ENTRIES} spaces are allowed")].into();
        }
        let accounts = self.accounts.iter();
        let accounts = accounts
            .filter_map(|(name, account)| Some(format!("account {name:?}: {}", self.account_error(name, account)?)));
        accounts.chain(self.spaces.iter().filter_map(|(path, space)| self.space_error(path, space))).collect()
    }

    fn account_error(&self, name: &str, account: &Account) -> Option<String> {
        if !is_name(name) && !is_service(name) {
            return Some(format!("not a valid name: {NAME_HINT}"));
        }
        if name == ANONYMOUS && !(account.shows.is_empty() && account.groups.is_empty()) {
            return Some("it can have neither credentials nor groups".into());
        }
        if name == ANONYMOUS && account.may.iter().any(is_privileged) {
            return Some("everybody has its rights, so it can have neither root nor define".into());
        }
        if let Some(group) = account.groups.iter().find(|group| !is_name(group)) {
            return Some(format!("{group:?} is not a valid group: {NAME_HINT}"));
        }
        account.shows.iter().find_map(|credential| match self.account_of(credential) {
            _ if !is_credential(credential) => Some(format!(
                "{credential:?} is not a credential: write os:USER, uri:URI, dns:NAME (lower case), sha256:FINGERPRINT (64 \
                 lower-case hex digits), service:NAME, site:SITE/ACCOUNT or account:ACCOUNT"
            )),
            Some(other) if **other != *name => Some(format!("{credential} already identifies account {other:?}")),
            _ => None,
        })
    }

    /// Validates a space under these rules, and returns the error, if any.
    #[must_use]
    pub fn space_error(&self, path: &Path, Space { owner, group, .. }: &Space) -> Option<String> {
        let is_account = self.accounts.contains_key(owner.as_str()) || is_service(owner) || owner == ROOT_ACCOUNT;
        let error = match self.account_of(owner).filter(|account| ***account != **owner) {
            Some(account) => format!("{owner} identifies account {account:?}: name that account as the owner"),
            None if !is_account || owner == ANONYMOUS => {
                format!("the owner {owner:?} is neither an account nor service:NAME")
            }
            None if !group.is_empty() && !is_name(group) => format!("{group:?} is not a valid group: {NAME_HINT}"),
            None => return None,
        };
        Some(format!("space {:?}: {error}", path.as_str()))
    }
}

/// The entry for a path, or for the nearest path above it. Only whole segments match: `db` does not match `dbx`.
pub(super) fn longest_match<'a, T>(entries: &'a BTreeMap<Path, T>, path: &str) -> Option<(&'a Path, &'a T)> {
    core::iter::successors(Some(path), |path| parent(path)).find_map(|path| entries.get_key_value(path))
}

pub(super) fn parent(path: &str) -> Option<&str> {
    path.rsplit_once('/').map(|(parent, _)| parent)
}

/// The rights of an account that the rules do not list.
fn implicit_rights(account: &str) -> &'static [Right] {
    if account.starts_with(SERVICE_PREFIX) { &DEFAULT_RIGHTS } else { &[] }
}

fn is_privileged(right: &Right) -> bool {
    matches!(right, Right::Root | Right::Define(_))
}

fn is_name_char(character: char) -> bool {
    character.is_ascii_alphanumeric() || "._-@".contains(character)
}

pub(super) fn is_name(text: &str) -> bool {
    (1..=MAX_NAME_BYTES).contains(&text.len()) && text.chars().all(is_name_char)
}

fn is_service(text: &str) -> bool {
    text.strip_prefix(SERVICE_PREFIX).is_some_and(|name| ServiceName::new(name).is_ok())
}

fn is_credential(text: &str) -> bool {
    let is_plain = text.len() <= MAX_CREDENTIAL_BYTES
        && !text.chars().any(|character| character.is_control() || character.is_whitespace());
    match text.split_once(':').filter(|(_, rest)| is_plain && !rest.is_empty()) {
        Some(("os" | "uri" | "account", _)) => true,
        Some(("dns", name)) => !name.chars().any(char::is_uppercase),
        Some(("sha256", hash)) => hash.len() == 64 && hash.chars().all(|digit| matches!(digit, '0'..='9' | 'a'..='f')),
        Some(("site", rest)) => rest.contains('/'),
        _ => is_service(text),
    }
}

fn join<T: ToString>(items: &BTreeSet<T>) -> String {
    items.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
}

impl fmt::Display for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "may {}", if self.may.is_empty() { "nothing".into() } else { join(&self.may) })?;
        for (label, items) in [("shows", &self.shows), ("groups", &self.groups)] {
            if !items.is_empty() {
                write!(f, ", {label} {}", join(items))?;
            }
        }
        if self.limits == AccountLimits::default() { Ok(()) } else { f.write_str(", with limits") }
    }
}

impl fmt::Display for Space {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "owner {}", self.owner)?;
        if !self.group.is_empty() {
            write!(f, ", group {}", self.group)?;
        }
        write!(f, ", others {}", self.others)
    }
}
