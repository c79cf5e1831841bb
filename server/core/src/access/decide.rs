//! Access decisions: finds the account of a caller, and the permissions (*needs*) that the caller lacks.
//! A *space* is a path prefix with an owner and permissions.

use alloc::{collections::BTreeSet, format, sync::Arc, vec::Vec};
use core::hash::Hasher;

use siphasher::sip::SipHasher13;

use super::{
    need::{Need, PathAccess, Right},
    path_filter::PathFilter,
    rules::{ANONYMOUS, AccountLimits, DEFAULT_RIGHTS, ROOT_ACCOUNT, SERVICE_PATHS, SERVICE_PREFIX, Space, parent},
    state::{AccessMode, AccessState},
};
use crate::types::{Path, Secret, WallTime};

/// Bytes of a session's secret that stay random.
const RANDOM_BYTES: usize = 12;

/// Credentials that a caller has proved to an agent.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Credentials {
    /// The credentials that the caller presented, such as `os:alice`. The first one that has an account counts.
    pub shows: Vec<Arc<str>>,
    /// Address of the caller.
    pub address: Arc<str>,
    /// Whether the caller is root or the agent's own user, on the agent's machine.
    pub is_owner: bool,
    /// Whether the caller is on the agent's machine.
    pub is_local: bool,
    /// Whether the caller's user is in the [group](super::LOCAL_GROUP) of that machine.
    pub is_in_group: bool,
    /// Whether the caller used a Unix socket.
    pub is_unix_socket: bool,
    /// Whether the caller presented a certificate or an access key.
    pub proven: bool,
    /// Whether the caller's site (its own cluster) identified it only by the user of a TCP connection.
    pub weak: bool,
    /// Whether the rules are enforced for this caller, whatever the access mode.
    pub strict: bool,
}

impl Credentials {
    /// Whether the caller has `root` whatever the rules say, so that nobody is locked out (A5).
    #[must_use]
    pub fn is_superuser(&self) -> bool {
        self.is_owner && self.is_unix_socket
    }

    /// Whether an agent in this mode refuses the caller what the rules do not allow.
    #[must_use]
    pub fn is_held_to_rules(&self, mode: AccessMode) -> bool {
        self.strict || mode == AccessMode::Enforced
    }
}

/// A caller under one revision of the rules.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Subject {
    /// The caller's account.
    pub account: Arc<str>,
    /// The credential that identified the caller. For an anonymous caller, its first credential, if any.
    pub credential: Arc<str>,
    /// Whether the caller may do everything: the owner of the agent, on its socket or without an account.
    pub superuser: bool,
    /// Whether the caller is on the agent's machine.
    pub is_local: bool,
    /// Whether the caller has no account, and has the rights of the [group](super::LOCAL_GROUP).
    pub is_in_group: bool,
    /// Whether only the user of a TCP connection identified the caller. The clients of a local proxy appear as the
    /// proxy's user, so this is not enough for `root`.
    pub weak: bool,
}

/// Reason why an access key is rejected.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum KeyError {
    /// The rules have no such key.
    #[error("the access key is unknown or was revoked")]
    Unknown,
    /// The key has expired.
    #[error("the access key has expired")]
    Expired,
    /// See [`AccessKey::is_disabled`](super::AccessKey::is_disabled).
    #[error("the access key is from the backup of another cluster, and disabled: run `quorate access key enable ID`")]
    Disabled,
    /// The key came without TLS, so others may have read it.
    #[error("the access key came from another machine without TLS: revoke it, and use TLS")]
    PlainText,
    /// The cluster's own CA serves the API, and the certificate is not an access key.
    #[error("this agent accepts only client certificates that its cluster has issued")]
    ForeignCertificate,
    /// The caller is not a service, and uses plain text on an API with TLS.
    #[error("this port speaks TLS: only the services of this node may call it in plain text, with their keys")]
    NotService,
}

/// Ties the random secret of a new session to an account. The primary checks the whole secret, so its holder cannot
/// change the tie, and each agent can check the account without looking up the session.
#[must_use]
pub fn bind_secret(Secret(mut bytes): Secret, account: &str) -> Secret {
    let mut hasher = SipHasher13::new();
    hasher.write(&bytes[..RANDOM_BYTES]);
    hasher.write(account.as_bytes());
    bytes[RANDOM_BYTES..].copy_from_slice(&(hasher.finish() as u32).to_be_bytes());
    Secret(bytes)
}

impl AccessState {
    /// Finds the account of a caller. A caller with an account has only its rights; the others have those of their user (A19).
    ///
    /// # Errors
    /// [`KeyError`] when the caller presents a key that was revoked, is disabled or has expired.
    pub fn identify(&self, credentials: &Credentials, now: WallTime) -> Result<Subject, KeyError> {
        let Credentials { is_owner, is_local, is_in_group, .. } = *credentials;
        for credential in &credentials.shows {
            let account = match credential.strip_prefix("key:").map(|id| self.keys.get(id)) {
                Some(None) => return Err(KeyError::Unknown),
                Some(Some(key)) if key.is_disabled() => return Err(KeyError::Disabled),
                Some(Some(key)) if key.expires <= now => return Err(KeyError::Expired),
                Some(Some(key)) => Some(&key.account),
                None => {
                    self.rules.account_of(credential).or(credential.starts_with(SERVICE_PREFIX).then_some(credential))
                }
            };
            if let Some(account) = account {
                let is_weak = credentials.weak || credential.starts_with("os:") && !credentials.is_unix_socket;
                return Ok(Subject {
                    account: account.clone(),
                    credential: credential.clone(),
                    superuser: credentials.is_superuser(),
                    is_local,
                    is_in_group: false,
                    weak: is_weak,
                });
            }
        }
        let credential = credentials.shows.first().cloned().unwrap_or_default();
        let account = if is_owner { ROOT_ACCOUNT } else { ANONYMOUS }.into();
        Ok(Subject { account, credential, superuser: is_owner, is_local, is_in_group, weak: false })
    }

    /// Returns the part of a need that a caller lacks; none if the caller has everything. A missing path is named by
    /// its space.
    #[must_use]
    pub fn unmet_need(&self, subject: &Subject, need: &Need) -> Option<Need> {
        let is_met = match need {
            Need::Key => false,
            // A client may get an account after it opened its session, so a session of `anonymous` matches, too.
            Need::Session(secret) => {
                subject.superuser
                    || [&*subject.account, ANONYMOUS].iter().any(|name| bind_secret(*secret, name) == *secret)
            }
            _ if self.is_root(subject) => true,
            Need::Right(right) => self.has_right(subject, right),
            Need::Members => subject.is_local || self.has_right(subject, &Right::See),
            Need::Output(service) => {
                self.common_access(subject, &format!("{SERVICE_PATHS}/{service}")) >= PathAccess::See
            }
            Need::AnyOperate => self
                .listed_rights(subject)
                .any(|right| matches!(right, Right::Operate | Right::OperateService(_) | Right::Root)),
            Need::AnyDefine => self.listed_rights(subject).any(|right| matches!(right, Right::Define(_))),
            Need::Path(path, required) => match self.rules.space_of(path.as_str()) {
                Some((path, space)) => {
                    return (self.space_access(subject, space) < *required)
                        .then(|| Need::Path(path.clone(), *required));
                }
                None => self.common_access(subject, path.as_str()) >= *required,
            },
            Need::Prefix(prefix) => match parent(prefix).and_then(|parent| self.rules.space_of(parent)) {
                Some((path, _)) => {
                    return self
                        .path_filter(subject)
                        .hides_all(prefix)
                        .then(|| Need::Path(path.clone(), PathAccess::See));
                }
                None => self.own_path(subject).is_none() || !self.path_filter(subject).hides_all(prefix),
            },
            Need::SeeAll(prefix) | Need::UseAll(prefix) => {
                let required = if matches!(need, Need::SeeAll(_)) { PathAccess::See } else { PathAccess::Use };
                let parent = parent(prefix).unwrap_or_default();
                let enclosing = match self.rules.space_of(parent) {
                    Some((_, space)) => self.space_access(subject, space),
                    None => self.common_access(subject, parent),
                };
                let mut inside = self.rules.spaces.iter().filter(|(path, _)| path.as_str().starts_with(prefix));
                enclosing >= required && inside.all(|(_, space)| self.space_access(subject, space) >= required)
            }
            Need::Enclosing(path) => {
                let enclosing = parent(path.as_str()).and_then(|parent| self.rules.space_of(parent));
                enclosing.is_some_and(|(_, space)| *space.owner == *subject.account)
            }
            Need::Service(name) => self.covers_service(subject, name),
        };
        (!is_met).then(|| need.clone())
    }

    /// Whether enforced rules are certain to refuse the account of a session. The agents' own sessions have no account, and a
    /// session of `anonymous` may belong to a client that has got an account since.
    #[must_use]
    pub fn refuses_account(&self, account: &Arc<str>, need: &Need) -> bool {
        let subject = Subject { account: account.clone(), ..Subject::default() };
        !["", ANONYMOUS, ROOT_ACCOUNT].contains(&&**account) && self.unmet_need(&subject, need).is_some()
    }

    /// The paths that a caller may see.
    #[must_use]
    pub fn path_filter(&self, subject: &Subject) -> PathFilter {
        if self.is_root(subject) {
            return PathFilter::default();
        }
        let own = self.own_path(subject).filter(|path| self.rules.space_of(path.as_str()).is_none());
        let spaces = self.rules.spaces.iter();
        let spaces = spaces.map(|(path, space)| (path, self.space_access(subject, space) >= PathAccess::See));
        let hides_rest = self.common_access(subject, "") < PathAccess::See;
        PathFilter::from_spaces(own.iter().map(|path| (path, true)).chain(spaces), hides_rest)
    }

    /// The rights of a caller.
    #[must_use]
    pub fn rights(&self, subject: &Subject) -> BTreeSet<Right> {
        let basic = [Right::See, Right::Use, Right::Operate, Right::Root];
        let candidates = basic.iter().chain(self.listed_rights(subject));
        candidates.filter(|right| self.is_root(subject) || self.has_right(subject, right)).cloned().collect()
    }

    /// The limits of an account.
    #[must_use]
    pub fn limits(&self, account: &str) -> AccountLimits {
        self.rules.accounts().get(account).map(|account| account.limits).unwrap_or_default()
    }

    /// Whether a caller has `root`.
    #[must_use]
    pub fn is_root(&self, subject: &Subject) -> bool {
        subject.superuser || !subject.weak && self.listed_rights(subject).any(|right| *right == Right::Root)
    }

    /// Returns the path of a service that the rules do not list. Outside spaces, its rights count only there.
    #[must_use]
    pub fn own_path(&self, subject: &Subject) -> Option<Path> {
        let name = subject.account.strip_prefix(SERVICE_PREFIX).filter(|_| self.is_unlisted_service(subject))?;
        Path::new(&format!("{SERVICE_PATHS}/{name}")).ok()
    }

    fn is_unlisted_service(&self, subject: &Subject) -> bool {
        subject.account.starts_with(SERVICE_PREFIX) && !self.rules.accounts().contains_key(&subject.account)
    }

    /// Returns how far the rights of a caller count for a path outside all spaces.
    fn common_access(&self, subject: &Subject, path: &str) -> PathAccess {
        let is_inside =
            |own: Path| path.strip_prefix(own.as_str()).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
        let everybody_may = |right| self.rules.accounts().get(ANONYMOUS).is_some_and(|all| all.may.contains(&right));
        if !self.is_unlisted_service(subject)
            || self.own_path(subject).is_some_and(is_inside)
            || everybody_may(Right::Use)
        {
            PathAccess::Use
        } else if everybody_may(Right::See) {
            PathAccess::See
        } else {
            PathAccess::Nothing
        }
    }

    /// The rights that the rules list for the account and for everybody, and those that the caller has without an account.
    fn listed_rights<'a>(&'a self, subject: &Subject) -> impl Iterator<Item = &'a Right> + use<'a> {
        let accounts = [&*subject.account, ANONYMOUS].map(|name| self.rules.accounts().get(name));
        let defaults: &[Right] =
            if subject.is_in_group || self.is_unlisted_service(subject) { &DEFAULT_RIGHTS } else { &[] };
        accounts.into_iter().flatten().flat_map(|account| &account.may).chain(defaults)
    }

    /// Whether a caller without `root` has a right.
    fn has_right(&self, subject: &Subject, required: &Right) -> bool {
        self.listed_rights(subject).any(|right| match (right, required) {
            (Right::Root, Right::Root | Right::Define(_)) => false,
            (Right::Root, _) | (Right::Operate, Right::OperateService(_)) => true,
            _ => right == required,
        })
    }

    fn space_access(&self, subject: &Subject, space: &Space) -> PathAccess {
        let account = self.rules.accounts().get(&subject.account);
        let is_member = account.is_some_and(|account| account.groups.contains(&space.group));
        if is_member || *space.owner == *subject.account { PathAccess::Use } else { space.others }
    }

    /// Whether a caller without `root` has all the access that a service has.
    fn covers_service(&self, subject: &Subject, service: &str) -> bool {
        let credential = format!("{SERVICE_PREFIX}{service}");
        let account = self.rules.account_of(&credential).cloned().unwrap_or_else(|| credential.into());
        let service = Subject { account, ..Subject::default() };
        self.listed_rights(&service).all(|right| self.has_right(subject, right))
            && self.limits(&service.account).are_within(&self.limits(&subject.account))
            && self
                .rules
                .spaces
                .values()
                .all(|space| self.space_access(subject, space) >= self.space_access(&service, space))
    }
}
