use alloc::{string::ToString, vec::Vec};

use super::*;
use crate::types::{Duration, Path, Secret, WallTime};

fn path(text: &str) -> Path {
    Path::new(text).unwrap()
}

fn account(shows: &str, groups: &str, may: &str) -> Account {
    let split = |text: &str| text.split_whitespace().map(ToString::to_string).collect();
    let may = may.split_whitespace().map(|right| right.parse().unwrap()).collect();
    Account { shows: split(shows), groups: split(groups), may, ..Account::default() }
}

fn state() -> AccessState {
    let mut rules = AccessRules::default();
    rules.add("admin", account("os:admin uri:spiffe://x/admin", "", "root"));
    rules.add("alice", account("os:alice", "dba", "see use define:web"));
    rules.add("bob", account("os:bob", "", "see use operate:web define:web"));
    rules.add("service:boss", account("", "", "operate"));
    for (location, owner, group, others) in [
        ("db", "service:db", "dba", PathAccess::Nothing),
        ("db/public", "alice", "", PathAccess::See),
        ("db/public/keys", "alice", "", PathAccess::Nothing),
        ("web", "bob", "", PathAccess::Use),
    ] {
        rules.spaces.insert(path(location), Space { owner: owner.into(), group: group.into(), others });
    }
    assert_eq!(rules.errors(), [""; 0]);
    let key = AccessKey { account: "bob".into(), hash: [0; 32], expires: WallTime(10), lifetime: None };
    AccessState { revision: 1, mode: StoredMode::Enforced, trial: None, rules, keys: [("k".into(), key)].into() }
}

fn credentials(credential: &str) -> Credentials {
    Credentials { shows: [credential.into()].into(), is_unix_socket: true, ..Credentials::default() }
}

fn allows(state: &AccessState, caller: &Credentials, need: &Need) -> bool {
    state.unmet_need(&state.identify(caller, WallTime(0)).unwrap(), need).is_none()
}

#[test]
fn a19_an_agent_is_open_only_if_its_configuration_and_the_cluster_say_so() {
    let is_open = |mode, configured| AccessState { mode, ..state() }.mode_at(configured) == AccessMode::Open;
    let stored = [StoredMode::Open, StoredMode::Guarded, StoredMode::Enforced];
    assert_eq!(stored.map(|mode| is_open(mode, AccessMode::Open)), [true, false, false]);
    assert_eq!(stored.map(|mode| is_open(mode, AccessMode::default())), [false; 3]);
}

#[test]
fn a19_a_caller_has_the_rights_of_its_account_or_else_those_of_its_user() {
    let local = |credential| Credentials { is_local: true, is_unix_socket: false, ..credentials(credential) };
    let needs = [Need::Members, Need::Right(Right::See), Need::Right(Right::Use), Need::Right(Right::Root)];
    for (caller, expected) in [
        (Credentials::default(), [false; 4]),
        (Credentials { proven: true, ..credentials("dns:any") }, [false; 4]),
        (local("os:nobody"), [true, false, false, false]),
        (Credentials { is_in_group: true, ..local("os:carl") }, [true, true, true, false]),
        (Credentials { is_owner: true, ..local("os:root") }, [true; 4]),
        (Credentials { is_owner: true, is_in_group: true, ..local("service:boss") }, [true, false, false, false]),
    ] {
        assert_eq!(needs.each_ref().map(|need| allows(&state(), &caller, need)), expected, "{caller:?}");
    }
}

#[test]
fn a19_a_service_without_an_account_has_only_its_own_paths_and_its_spaces() {
    let may = |state: &AccessState, need| allows(state, &credentials("service:db"), &need);
    let paths = ["services/db", "services/db/a", "db/a", "services/db2", "services/web/a", "services", "a"];
    let writable = |state: &AccessState| paths.map(|text| may(state, Need::Path(path(text), PathAccess::Use)));
    let mut state = state();
    assert_eq!(writable(&state), [true, true, true, false, false, false, false]);
    let prefixes = ["services/db/", "services/db", "services/", ""];
    assert_eq!(prefixes.map(|prefix| may(&state, Need::UseAll(prefix.into()))), [true, false, false, false]);
    assert_eq!(["", "a/"].map(|prefix| may(&state, Need::Prefix(prefix.into()))), [true, false]);
    assert_eq!(["db", "web"].map(|service| may(&state, Need::Output(service.into()))), [true, false]);
    state.rules.add("service:db", account("", "", "use"));
    assert_eq!(writable(&state), [true; 7]);
}

#[test]
fn longest_space_matches_by_whole_segments() {
    let may = |caller, location, reach| allows(&state(), &credentials(caller), &Need::Path(path(location), reach));
    assert!(may("service:db", "db/x", PathAccess::Use) && may("os:alice", "db", PathAccess::Use));
    assert!(!may("os:bob", "db", PathAccess::See) && !may("os:bob", "db/publicity", PathAccess::See));
    assert!(may("os:bob", "dbx", PathAccess::Use) && may("os:bob", "db/public/x", PathAccess::See));
    assert!(!may("os:bob", "db/public/x", PathAccess::Use) && !may("service:db", "db/public/keys/1", PathAccess::See));
}

#[test]
fn a2_lists_show_exactly_what_a_get_may_read() {
    let state = state();
    let paths = [
        "d",
        "db",
        "db-1",
        "db/x",
        "db/pub",
        "db/public",
        "db/public/x",
        "db/public/keys/1",
        "dbx",
        "web/1",
        "services/d",
        "services/db/x",
    ];
    for caller in ["os:admin", "os:alice", "os:bob", "service:db", "os:nobody"].map(credentials) {
        let filter = state.path_filter(&state.identify(&caller, WallTime(0)).unwrap());
        for location in paths {
            let readable = allows(&state, &caller, &Need::Path(path(location), PathAccess::See));
            assert_eq!(filter.is_visible(location), readable, "{caller:?} {location}");
            for prefix in (0..=location.len()).map(|length| &location[..length]) {
                assert!(
                    if readable { !filter.hides_all(prefix) } else { filter.hides_some(prefix) },
                    "{caller:?} {prefix}"
                );
            }
        }
    }
    assert!(!allows(&state, &credentials("os:bob"), &Need::Prefix("db/x".into())));
}

#[test]
fn the_user_of_a_tcp_connection_is_not_enough_for_root() {
    let tcp = |credential| Credentials { is_unix_socket: false, ..credentials(credential) };
    let strong =
        [Need::Right(Right::Root), Need::Right(Right::Define("web".into())), Need::Path(path("db"), PathAccess::See)];
    for need in &strong {
        assert!(
            allows(&state(), &credentials("os:admin"), need) && allows(&state(), &tcp("uri:spiffe://x/admin"), need)
        );
        assert!(!allows(&state(), &Credentials { is_owner: true, ..tcp("os:admin") }, need));
    }
    assert!(allows(&state(), &tcp("os:admin"), &Need::Right(Right::Operate)));
}

#[test]
fn a17_disabled_key_is_rejected_whatever_the_clock_says() {
    let (mut state, key) = (state(), credentials("key:k"));
    state.disable_keys(WallTime(10));
    assert_eq!(state.identify(&key, WallTime(10)), Err(KeyError::Expired), "nobody can enable an expired key");
    state.disable_keys(WallTime(9));
    assert_eq!([0, 9].map(|now| state.identify(&key, WallTime(now)).err()), [Some(KeyError::Disabled); 2]);
}

#[test]
fn key_is_rejected_after_expiry_or_account_removal() {
    let (mut state, key) = (state(), credentials("key:k"));
    assert_eq!(&*state.identify(&key, WallTime(9)).unwrap().account, "bob");
    assert_eq!(state.identify(&key, WallTime(10)), Err(KeyError::Expired));
    let rules = state.rules.clone();
    state.set_rules(AccessRules::default());
    state.set_rules(rules);
    assert_eq!(state.identify(&key, WallTime(0)), Err(KeyError::Unknown));
}

#[test]
fn a_session_works_for_every_credential_of_its_account_and_no_other() {
    let session_of = |account| Need::Session(bind_secret(Secret([7; 16]), account));
    let owners = ["os:bob", "key:k", "os:alice", "os:admin"]
        .map(|caller| allows(&state(), &credentials(caller), &session_of("bob")));
    assert_eq!(owners, [true, true, false, false]);
    assert!(allows(&state(), &credentials("os:bob"), &session_of(ANONYMOUS)));
}

#[test]
fn a13_nobody_gains_access_through_a_service_or_a_space() {
    let can_define = |caller, name: &str| allows(&state(), &credentials(caller), &Need::Service(name.into()));
    assert!(can_define("os:bob", "web") && can_define("os:alice", "db"));
    assert!(!can_define("os:bob", "db") && !can_define("os:bob", "boss"));
    let can_create = |location| allows(&state(), &credentials("os:alice"), &Need::Enclosing(path(location)));
    assert_eq!(
        ["db/public/x", "db/public", "db/x", "web/x", "new"].map(can_create),
        [true, false, false, false, false]
    );
}

#[test]
fn a5_a8_restore_adds_spaces_and_keeps_root() {
    for same_cluster in [true, false] {
        let mut current = AccessState { revision: 7, ..AccessState::default() };
        current.rules.add("chief", account("os:bob", "", "root"));
        current.restore(&state(), same_cluster);
        assert_eq!((current.revision, &current.rules.spaces), (8, &state().rules.spaces));
        assert!(allows(&current, &credentials("os:bob"), &Need::Right(Right::Root)));
        assert_eq!((current.keys.is_empty(), current.mode == StoredMode::Open), (same_cluster, same_cluster));
    }
    let trial = Trial { previous: StoredMode::Open, end: WallTime(1), length: Duration::from_secs(1) };
    let on_trial = AccessState { mode: StoredMode::Enforced, trial: Some(trial), ..AccessState::default() };
    let mut new = AccessState::default();
    new.restore(&on_trial, false);
    assert_eq!(new, AccessState::default());
    assert!(allows(&on_trial, &Credentials { is_owner: true, ..credentials("os:root") }, &Need::Right(Right::Root)));
}

#[test]
fn a13_a_key_of_another_cluster_gets_no_local_account() {
    let mut current = AccessState::default();
    current.rules.add("bob", account("", "", "root"));
    current.restore(&state(), false);
    assert_eq!(current.identify(&credentials("key:k"), WallTime(0)), Err(KeyError::Unknown));
}

#[test]
fn a8_a_restore_does_not_open_a_space_that_was_closed_since() {
    let mut backup = state();
    let open = Space { owner: "bob".into(), others: PathAccess::Use, ..Space::default() };
    backup.rules.spaces.insert(path("db/shared"), open);
    let may_read =
        |rules: &AccessState| allows(rules, &credentials("os:bob"), &Need::Path(path("db/shared/a"), PathAccess::See));
    let mut current = state();
    assert!(may_read(&backup) && !may_read(&current));
    current.restore(&backup, true);
    assert!(!may_read(&current));
}

#[test]
fn errors_name_their_account_or_space() {
    let mut rules = state().rules;
    rules.add(ANONYMOUS, account("", "", "root"));
    rules.add("carl", account("cn:carl", "", ""));
    rules.add("dora", account("os:bob", "", ""));
    rules.spaces.insert(path("x"), Space { owner: "nobody".into(), ..Space::default() });
    let errors = rules.errors();
    let subjects: Vec<_> = errors.iter().map(|error| error.split('"').nth(1).unwrap()).collect();
    assert_eq!(subjects, [ANONYMOUS, "carl", "dora", "x"]);
    assert!(["define:root", "define", "SEE", "operate:"].iter().all(|text| text.parse::<Right>().is_err()));
}

#[test]
fn a_draft_is_valid_and_gives_each_credential_its_own_account() {
    let mut rules = state().rules;
    for credential in ["dns:alice", "dns:root", "uri:x://y/", ""] {
        rules.add_draft_right(ANONYMOUS, credential, Right::Root);
    }
    rules.add_draft_right("service:db", "service:db", Right::Operate);
    assert_eq!(rules.errors(), [""; 0]);
    assert_eq!(["dns:alice", "dns:root"].map(|shown| &**rules.account_of(shown).unwrap()), ["alice-2", "root-2"]);
    assert_eq!(rules.accounts()["service:db"], account("", "", "see use operate"));
}
