//! Converts access rules, their stored state and the authors of changes to and from protobuf.

use std::time::Duration;

use prost::Message;
use quorate_core::{
    access::{
        AccessKey, AccessMode, AccessRules, AccessState, Account, AccountLimits, Author, PathAccess, Space, StoredMode,
        Trial,
    },
    database::RecordKind,
    types::{Path, WallTime},
};
use quorate_proto::{store::v1 as pb, v1};

/// Reads rules. Does not check whether their parts fit together.
///
/// # Errors
/// A text that names the first entry that cannot be read.
pub fn rules(from: v1::AccessRules) -> Result<AccessRules, String> {
    let mut rules = AccessRules::default();
    for v1::Account { name, shows, groups, may, limits } in from.accounts {
        let may = may.iter().map(|right| right.parse()).collect::<Result<_, String>>();
        let v1::AccountLimits { sessions, names, values, value_bytes, watches, requests_per_second } =
            limits.unwrap_or_default();
        let account = Account {
            shows: shows.into_iter().collect(),
            groups: groups.into_iter().collect(),
            may: may.map_err(|error| format!("account {name:?}: {error}"))?,
            limits: AccountLimits { sessions, names, values, value_bytes, watches, requests_per_second },
        };
        if !rules.add(&name, account) {
            return Err(format!("account {name:?} appears twice"));
        }
    }
    for entry in from.spaces {
        let (path, entry) = space(entry)?;
        if rules.spaces.insert(path.clone(), entry).is_some() {
            return Err(format!("space {:?} appears twice", path.as_str()));
        }
    }
    Ok(rules)
}

/// Reads a space.
///
/// # Errors
/// A text that says what is wrong with its path.
pub fn space(from: v1::Space) -> Result<(Path, Space), String> {
    let others = match from.others() {
        v1::SpaceAccess::Unspecified | v1::SpaceAccess::Nothing => PathAccess::Nothing,
        v1::SpaceAccess::See => PathAccess::See,
        v1::SpaceAccess::Use => PathAccess::Use,
    };
    let path = Path::new(&from.path).map_err(|error| format!("space {error}"))?;
    Ok((path, Space { owner: from.owner, group: from.group, others }))
}

/// Converts rules to protobuf.
#[must_use]
pub fn rules_to_pb(rules: &AccessRules) -> v1::AccessRules {
    let accounts = rules.accounts().iter().map(|(name, Account { shows, groups, may, limits })| {
        let AccountLimits { sessions, names, values, value_bytes, watches, requests_per_second } = *limits;
        v1::Account {
            name: name.to_string(),
            shows: shows.iter().cloned().collect(),
            groups: groups.iter().cloned().collect(),
            may: may.iter().map(ToString::to_string).collect(),
            limits: Some(v1::AccountLimits { sessions, names, values, value_bytes, watches, requests_per_second }),
        }
    });
    let spaces = rules.spaces.iter().map(|(path, Space { owner, group, others })| {
        let others = match others {
            PathAccess::Nothing => v1::SpaceAccess::Nothing,
            PathAccess::See => v1::SpaceAccess::See,
            PathAccess::Use => v1::SpaceAccess::Use,
        };
        v1::Space { path: path.to_string(), owner: owner.clone(), group: group.clone(), others: others.into() }
    });
    v1::AccessRules { accounts: accounts.collect(), spaces: spaces.collect() }
}

/// Converts a mode to its protobuf number.
#[must_use]
pub fn mode_to_pb(mode: AccessMode) -> i32 {
    i32::from(match mode {
        AccessMode::Open => v1::AccessMode::Open,
        AccessMode::Enforced => v1::AccessMode::Enforced,
    })
}

fn stored_mode(number: i32) -> Result<StoredMode, String> {
    let mut all = [StoredMode::Open, StoredMode::Guarded, StoredMode::Enforced].into_iter();
    all.find(|mode| stored_mode_to_pb(*mode) == number).ok_or_else(|| format!("{number} is not an access mode"))
}

fn stored_mode_to_pb(mode: StoredMode) -> i32 {
    i32::from(match mode {
        StoredMode::Open => v1::AccessMode::Open,
        StoredMode::Guarded => v1::AccessMode::Guarded,
        StoredMode::Enforced => v1::AccessMode::Enforced,
    })
}

/// Reads the whole state.
///
/// # Errors
/// A text that names the first part that cannot be read.
pub fn state(from: pb::Access) -> Result<AccessState, String> {
    let trial = from.trial.map(|pb::Trial { before, end_unix_millis, millis }| {
        let (end, length) = (WallTime(end_unix_millis), Duration::from_millis(millis));
        stored_mode(before).map(|before| Trial { previous: before, end, length })
    });
    let key = |pb::StoredKey { id, account, hash, expire_unix_millis, lifetime_millis }| {
        let hash = hash.try_into().map_err(|_| format!("the hash of key {id} has the wrong length"))?;
        let lifetime = (lifetime_millis > 0).then(|| Duration::from_millis(lifetime_millis));
        Ok((id, AccessKey { account: account.into(), hash, expires: WallTime(expire_unix_millis), lifetime }))
    };
    Ok(AccessState {
        revision: from.revision,
        mode: stored_mode(from.mode)?,
        trial: trial.transpose()?,
        rules: rules(v1::AccessRules::decode(from.rules.as_slice()).map_err(|error| error.to_string())?)?,
        keys: from.keys.into_iter().map(key).collect::<Result<_, String>>()?,
    })
}

/// Converts the whole state to protobuf.
#[must_use]
pub fn state_to_pb(AccessState { revision, mode, trial, rules, keys }: &AccessState) -> pb::Access {
    let trial = trial.map(|Trial { previous: before, end, length }| pb::Trial {
        before: stored_mode_to_pb(before),
        end_unix_millis: end.0,
        millis: length.as_millis() as u64,
    });
    let keys = keys.iter().map(|(id, AccessKey { account, hash, expires, lifetime })| pb::StoredKey {
        id: id.clone(),
        account: account.to_string(),
        hash: hash.to_vec(),
        expire_unix_millis: expires.0,
        lifetime_millis: lifetime.map_or(0, |time| time.as_millis().try_into().unwrap_or(u64::MAX)),
    });
    pb::Access {
        revision: *revision,
        mode: stored_mode_to_pb(*mode),
        trial,
        rules: rules_to_pb(rules).encode_to_vec(),
        keys: keys.collect(),
    }
}

/// Reads an author.
#[must_use]
pub fn author(pb::Author { account, credential, address, node, .. }: pb::Author) -> Author {
    Author { account: account.into(), credential: credential.into(), address: address.into(), node: node.into() }
}

/// Converts an author to protobuf for the log.
#[must_use]
pub fn author_to_pb(author: &Author) -> pb::Author {
    let v1::Caller { account, credential, address, node_name } = caller(author);
    pb::Author { account, credential, address, node: node_name, rules_revision: 0 }
}

/// Converts an author to protobuf for the public API.
#[must_use]
pub fn caller(Author { account, credential, address, node }: &Author) -> v1::Caller {
    v1::Caller {
        account: account.to_string(),
        credential: credential.to_string(),
        address: address.to_string(),
        node_name: node.to_string(),
    }
}

/// Reads an audit text as an action or a refusal.
#[must_use]
pub fn audit_record(pb::AuditText { text, refused }: pb::AuditText) -> RecordKind {
    if refused == 0 { RecordKind::Action(text) } else { RecordKind::Refused { text, count: refused } }
}
