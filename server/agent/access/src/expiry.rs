//! Announces the expiry of access keys and of clients' certificates in status, log and metrics (A16).

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Mutex,
    time::{Duration, UNIX_EPOCH},
};

use quorate_agent_host::{
    clock::wall,
    lock,
    problems::Subject,
    renewal::{renewal_time, warning},
};
use quorate_agent_services::keys::DEFAULT_LIFETIME;
use quorate_core::{
    access::{AccessKey, AccessState},
    types::WallTime,
};
use quorate_tls::{identities, validity};
use rustls::pki_types::CertificateDer;
use tokio::time::sleep;

use super::gate::Gate;

/// Pause between two checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const DAY: Duration = Duration::from_secs(24 * 3600);
/// Maximum number of announced keys. Those that expire first are chosen.
const MAX_ANNOUNCED_KEYS: usize = 20;

/// The last use of each key at this agent.
#[derive(Debug, Default)]
pub(super) struct ExpiryMonitor(Mutex<HashMap<String, WallTime>>);

impl ExpiryMonitor {
    pub(super) fn record_key_use(&self, id: &str) {
        lock(&self.0).insert(id.to_owned(), wall());
    }

    /// Keeps the problems and the metrics up to date. Never ends.
    pub(super) async fn run(&self, gate: &Gate) {
        let (problems, mut announced) = (&gate.options.problems, BTreeSet::new());
        loop {
            let rules = gate.rules.get();
            lock(&self.0).retain(|id, _| rules.keys.contains_key(id));
            let keys = due_keys(&rules, &lock(&self.0), wall());
            gate.metrics.access().expiry(keys.iter().map(|(id, key)| (id.as_str(), &*key.account, key.expires)));
            let previous = std::mem::replace(&mut announced, keys.iter().map(|(id, _)| (*id).clone()).collect());
            previous.difference(&announced).for_each(|id| problems.end(Subject::AccessKey, id));
            for (id, AccessKey { account, expires, .. }) in keys {
                let end = humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(expires.0));
                let verb = if wall() < *expires { "expires" } else { "has expired" };
                let text = format!("the access key {id} of account {account} {verb} at {end}: replace or revoke it");
                problems.begin(Subject::AccessKey, id, text);
            }
            sleep(CHECK_INTERVAL).await;
        }
    }
}

/// Returns the keys that expire soon or have just expired, if this agent sees them in use or their account has no later
/// key. A key valid for a day or less is meant to expire, so it is returned only if in use.
fn due_keys<'a>(
    rules: &'a AccessState,
    uses: &HashMap<String, WallTime>,
    now: WallTime,
) -> Vec<(&'a String, &'a AccessKey)> {
    let mut latest = BTreeMap::new();
    for key in rules.keys.values() {
        latest.entry(&key.account).and_modify(|end| *end = key.expires.max(*end)).or_insert(key.expires);
    }
    let is_due = |(id, key): &(&String, &AccessKey)| {
        let lifetime = key.lifetime.unwrap_or(DEFAULT_LIFETIME);
        let warning_millis = renewal_time(lifetime.as_secs().cast_signed()).cast_unsigned() * 1000;
        let is_in_use =
            uses.get(*id).is_some_and(|time| now.0.saturating_sub(time.0) <= warning_millis.min(DAY.as_secs() * 1000));
        let is_last = lifetime > DAY && latest.get(&key.account) == Some(&key.expires);
        let is_near = key.expires.0.abs_diff(now.0) <= warning_millis;
        is_near && is_last || is_in_use && (is_near || key.expires < now)
    };
    let mut keys: Vec<_> = rules.keys.iter().filter(|(_, key)| !key.is_disabled()).filter(is_due).collect();
    keys.sort_by_key(|(_, key)| key.expires);
    keys.truncate(MAX_ANNOUNCED_KEYS);
    keys
}

/// Announces the expiry of a client's certificate from a file, until that client connects with a renewed one.
pub(super) fn check_certificate(gate: &Gate, certificate: &CertificateDer<'_>) {
    let (Some(name), Some(valid)) = (identities(certificate).into_iter().next(), validity(certificate)) else { return };
    let (problem_key, valid) = (format!("client {name}"), valid.into_inner());
    // A certificate for a day or less is renewed by a program.
    let is_long = valid.1 - valid.0 > DAY.as_secs().cast_signed();
    match warning(&format!("the certificate of the client {name}"), valid, "agents refuse it").filter(|_| is_long) {
        Some(text) => gate.options.problems.begin_for(DAY, Subject::Certificate, &problem_key, text),
        None => gate.options.problems.end(Subject::Certificate, &problem_key),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a16_key_is_announced_while_it_is_in_use_or_has_no_successor() {
        let day = |days: u64| WallTime(days * DAY.as_secs() * 1000);
        let key = |end, lifetime| AccessKey { account: "app".into(), hash: [0; 32], expires: day(end), lifetime };
        let mut rules = AccessState { keys: [("old".to_owned(), key(90, None))].into(), ..AccessState::default() };
        let (unused, used) = (HashMap::new(), HashMap::from([("old".to_owned(), day(80))]));
        assert_eq!([71, 80, 91, 109].map(|now| due_keys(&rules, &unused, day(now)).len()), [0, 1, 1, 0]);
        rules.keys.insert("new".to_owned(), key(170, Some(DAY * 90)));
        assert_eq!(due_keys(&rules, &unused, day(80)), []);
        assert_eq!([80, 82].map(|now| due_keys(&rules, &used, day(now)).len()), [1, 0]);
    }
}
