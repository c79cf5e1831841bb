use alloc::{string::ToString, vec::Vec};

use super::*;
use crate::types::{Duration, Path, Secret, WallTime};

fn path(text: &str) -> Path {
    Path::new(text).unwrap()
}

fn account(shows: &str, groups: &str, may: &str) -> Account {
    let words = |text: &str| text.split_whitespace().map(ToString::to_string).collect();
    let may = may.split_whitespace().map(|right| right.parse().unwrap()).collect();
    Account { shows: words(shows), groups: words(groups), may, ..Account::default() }
}

fn state() -> AccessState {
    let mut rules = AccessRules::default();
    rules.add("admin", account("os:admin uri:spiffe://x/admin", "", "root"));
    rules.add("alice", account("os:alice", "dba", "see use define:web"));
    rules.add("bob", account("os:bob", "", "see use operate:web define:web"));
    rules.add("service:boss", account("", "", "operate"));
    for (at, owner, group, others) in [
        ("db", "service:db", "dba", Reach::Nothing),
        ("db/public", "alice", "", Reach::See),
        ("db/public/keys", "alice", "", Reach::Nothing),
        ("web", "bob", "", Reach::Use),
    ] {
        rules.spaces.insert(path(at), Space { owner: owner.into(), group: group.into(), others });
    }
    assert_eq!(rules.faults(), [""; 0]);
    let key = AccessKey { account: "bob".into(), hash: [0; 32], expires: WallTime(10), lifetime: None };
    AccessState { revision: 1, mode: AccessMode::Enforced, trial: None, rules, keys: [("k".into(), key)].into() }
}

fn shown(credential: &str) -> Credentials {
    Credentials { shows: [credential.into()].into(), socket: true, ..Credentials::default() }
}

fn allows(state: &AccessState, who: &Credentials, need: &Need) -> bool {
    state.lacks(&state.identify(who, WallTime(0)).unwrap(), need).is_none()
}

#[test]
fn a15_guarded_holds_a_caller_with_an_account_to_its_rights() {
    let refused = |state: &AccessState, who: &Credentials| {
        let subject = state.identify(who, WallTime(0)).unwrap();
        [Right::Operate, Right::Root].map(|right| {
            let lack = state.lacks(&subject, &Need::Right(right));
            lack.is_some_and(|lack| state.refuses(AccessMode::Guarded, who, &subject, &lack))
        })
    };
    let caller = |credential, owner, proven| Credentials { owner, proven, socket: false, ..shown(credential) };
    for (who, expected) in [
        (caller("key:k", false, true), [true, true]),
        (caller("os:bob", false, false), [true, true]),
        (caller("service:web", false, false), [true, true]),
        (caller("uri:spiffe://x/admin", false, true), [false, false]),
        (caller("dns:removed", false, true), [false, true]),
        (caller("os:nobody", false, false), [false, true]),
        (caller("os:bob", true, false), [false, false]),
        (caller("service:web", true, false), [false, false]),
    ] {
        assert_eq!(refused(&state(), &who), expected, "{who:?}");
    }
    assert_eq!(refused(&AccessState::default(), &caller("dns:any", false, true)), [false, false]);
}

#[test]
fn the_longest_space_decides_by_whole_segments() {
    let may = |who, at, reach| allows(&state(), &shown(who), &Need::Path(path(at), reach));
    assert!(may("service:db", "db/x", Reach::Use) && may("os:alice", "db", Reach::Use));
    assert!(!may("os:bob", "db", Reach::See) && !may("os:bob", "db/publicity", Reach::See));
    assert!(may("os:bob", "dbx", Reach::Use) && may("os:bob", "db/public/x", Reach::See));
    assert!(!may("os:bob", "db/public/x", Reach::Use) && !may("service:db", "db/public/keys/1", Reach::See));
}

#[test]
fn a2_lists_show_exactly_what_a_get_may_read() {
    let state = state();
    let paths = ["d", "db", "db-1", "db/x", "db/pub", "db/public", "db/public/x", "db/public/keys/1", "dbx", "web/1"];
    for who in ["os:admin", "os:alice", "os:bob", "service:db", "os:nobody"].map(shown) {
        let sight = state.sight(&state.identify(&who, WallTime(0)).unwrap());
        for at in paths {
            let readable = allows(&state, &who, &Need::Path(path(at), Reach::See));
            assert_eq!(sight.shows(at), readable, "{who:?} {at}");
            for prefix in (0..=at.len()).map(|length| &at[..length]) {
                assert!(if readable { !sight.hides_all(prefix) } else { sight.hides_some(prefix) }, "{who:?} {prefix}");
            }
        }
    }
    assert!(!allows(&state, &shown("os:bob"), &Need::Prefix("db/x".into())));
}

#[test]
fn the_user_of_a_tcp_connection_is_not_enough_for_root() {
    let tcp = |credential| Credentials { socket: false, ..shown(credential) };
    let strong =
        [Need::Right(Right::Root), Need::Right(Right::Define("web".into())), Need::Path(path("db"), Reach::See)];
    for need in &strong {
        assert!(allows(&state(), &shown("os:admin"), need) && allows(&state(), &tcp("uri:spiffe://x/admin"), need));
        assert!(!allows(&state(), &Credentials { owner: true, ..tcp("os:admin") }, need));
    }
    assert!(allows(&state(), &tcp("os:admin"), &Need::Right(Right::Operate)));
}

#[test]
fn a_key_ends_with_its_time_and_with_its_account() {
    let (mut state, key) = (state(), shown("key:k"));
    assert_eq!(&*state.identify(&key, WallTime(9)).unwrap().account, "bob");
    assert_eq!(state.identify(&key, WallTime(10)), Err(KeyError::Expired));
    let rules = state.rules.clone();
    state.set_rules(AccessRules::default());
    state.set_rules(rules);
    assert_eq!(state.identify(&key, WallTime(0)), Err(KeyError::Unknown));
}

#[test]
fn a_session_works_for_every_credential_of_its_account_and_no_other() {
    let of = |account| Need::Session(bind_secret(Secret([7; 16]), account));
    let owners = ["os:bob", "key:k", "os:alice", "os:admin"].map(|who| allows(&state(), &shown(who), &of("bob")));
    assert_eq!(owners, [true, true, false, false]);
    assert!(allows(&state(), &shown("os:bob"), &of(ANONYMOUS)));
}

#[test]
fn a13_nobody_gains_access_through_a_service_or_a_space() {
    let defines = |who, name: &str| allows(&state(), &shown(who), &Need::Service(name.into()));
    assert!(defines("os:bob", "web") && defines("os:alice", "db"));
    assert!(!defines("os:bob", "db") && !defines("os:bob", "boss"));
    let makes = |at| allows(&state(), &shown("os:alice"), &Need::Enclosing(path(at)));
    assert_eq!(["db/public/x", "db/public", "db/x", "web/x", "new"].map(makes), [true, false, false, false, false]);
}

#[test]
fn a5_a8_a_restore_brings_spaces_back_and_takes_no_root_away() {
    for own in [true, false] {
        let mut now = AccessState { revision: 7, ..AccessState::default() };
        now.rules.add("chief", account("os:bob", "", "root"));
        now.restore(&state(), own);
        assert_eq!((now.revision, &now.rules.spaces), (8, &state().rules.spaces));
        assert!(allows(&now, &shown("os:bob"), &Need::Right(Right::Root)));
        assert_eq!((now.keys.is_empty(), now.mode == AccessMode::Open), (own, own));
    }
    let (mut on_trial, mut new) = (AccessState::default(), AccessState::default());
    on_trial.set_mode(AccessMode::Enforced, WallTime(0), Duration::from_secs(1));
    new.restore(&on_trial, false);
    assert_eq!(new, AccessState::default());
    assert!(allows(&on_trial, &Credentials { owner: true, ..shown("os:root") }, &Need::Right(Right::Root)));
}

#[test]
fn a13_a_key_of_another_cluster_gets_no_local_account() {
    let mut now = AccessState::default();
    now.rules.add("bob", account("", "", "root"));
    now.restore(&state(), false);
    assert_eq!(now.identify(&shown("key:k"), WallTime(0)), Err(KeyError::Unknown));
}

#[test]
fn a8_a_restore_does_not_open_a_space_that_was_closed_since() {
    let mut backup = state();
    let open = Space { owner: "bob".into(), others: Reach::Use, ..Space::default() };
    backup.rules.spaces.insert(path("db/shared"), open);
    let may_read = |rules: &AccessState| allows(rules, &shown("os:bob"), &Need::Path(path("db/shared/a"), Reach::See));
    let mut now = state();
    assert!(may_read(&backup) && !may_read(&now));
    now.restore(&backup, true);
    assert!(!may_read(&now));
}

#[test]
fn faults_name_their_place() {
    let mut rules = state().rules;
    rules.add(ANONYMOUS, account("", "", "root"));
    rules.add("carl", account("cn:carl", "", ""));
    rules.add("dora", account("os:bob", "", ""));
    rules.spaces.insert(path("x"), Space { owner: "nobody".into(), ..Space::default() });
    let faults = rules.faults();
    let places: Vec<_> = faults.iter().map(|fault| fault.split('"').nth(1).unwrap()).collect();
    assert_eq!(places, [ANONYMOUS, "carl", "dora", "x"]);
    assert!(["define:root", "define", "SEE", "operate:"].iter().all(|text| text.parse::<Right>().is_err()));
}

#[test]
fn a_draft_is_valid_and_gives_each_credential_its_own_account() {
    let mut rules = state().rules;
    for credential in ["dns:alice", "dns:root", "uri:x://y/", ""] {
        rules.draft(ANONYMOUS, credential, Right::Root);
    }
    rules.draft("service:db", "service:db", Right::Operate);
    assert_eq!(rules.faults(), [""; 0]);
    assert_eq!(["dns:alice", "dns:root"].map(|shown| &**rules.account_of(shown).unwrap()), ["alice-2", "root-2"]);
    assert_eq!(rules.accounts()["service:db"], account("", "", "see use operate"));
}
