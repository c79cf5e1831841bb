//! Calls that must fail, and those that must work when nothing else does.

use quorate_agent_pacemaker::{COMMANDS, Code, Connection, Environment};

use crate::fake::{Fake, call, environment};

#[test]
fn unsupported_call_fails_and_is_named() {
    let cluster = Fake::default();
    for (line, code) in [
        ("crm_attribute -t nodes --node n1 -z -n cpu -v 2", Code::Unimplemented),
        ("crm_attribute -P a.* -l reboot -D", Code::Unimplemented),
        ("crm_attribute -t tickets -n a -G", Code::Unimplemented),
        ("crm_attribute -l reboot -n a -v value++", Code::Unimplemented),
        ("crm_attribute -l never -n a -G", Code::Usage),
        ("crm_attribute -v 1", Code::Usage),
        ("crm_master --unknown", Code::Usage),
        ("attrd_updater -R", Code::Unimplemented),
        ("attrd_updater -U 1", Code::Usage),
        ("crm_node -R n3", Code::Unimplemented),
        ("crm_resource -B -r db -N n1 -Q", Code::Unimplemented),
        ("crm_resource -r db -z -p cpu -v 1", Code::Unimplemented),
        ("crm_resource -r other --meta -g notify", Code::Unimplemented),
        ("crm_resource --list-operations", Code::Usage),
        ("crm_mon -1", Code::Unimplemented),
        ("cibadmin -Q --xpath //primitive", Code::Unimplemented),
        ("cibadmin --erase", Code::Usage),
    ] {
        let failure = cluster.call(line).unwrap_err();
        assert_eq!(failure.code, code, "{line}");
        assert!(failure.message.starts_with(&format!("{line}: ")), "{}", failure.message);
    }
    assert_eq!(cluster.attributes.take(), []);
}

#[test]
fn no_command_is_silent_without_arguments() {
    for command in COMMANDS {
        assert!(Fake::default().call(command).unwrap_err().message.starts_with(command));
    }
}

#[test]
fn unknown_answer_is_neither_missing_nor_a_default() {
    let no_socket = Environment::from_iter([("QUORATE_SOCKETS", concat!(env!("CARGO_TARGET_TMPDIR"), "/no/api.sock"))]);
    for line in [
        "crm_attribute -p -G -q -d 0",
        "crm_master -D",
        "attrd_updater -n a -Q",
        "crm_resource -r db -W",
        "crm_mon -1X",
        "cibadmin -Q",
    ] {
        let failure = Fake { is_cut_off: true, ..Fake::default() }.call(line).unwrap_err();
        assert!(failure.code == Code::Unavailable && failure.message.ends_with("no quorum"), "{line}: {failure:?}");
        let failure = call(line, &environment(), &Connection::new(&no_socket)).unwrap_err();
        assert!(failure.code == Code::NotConnected && failure.message.contains("api.sock"), "{line}: {failure:?}");
    }
}

#[test]
fn local_answers_need_no_agent() {
    let nobody = Connection::new(&Environment::default());
    let stdout = |line| call(line, &environment(), &nobody).unwrap().stdout;
    assert_eq!(stdout("crm_node -n"), "n1\n");
    assert_eq!(stdout("crm_resource --resource db --meta --get-parameter notify"), "true\n");
    assert_eq!(stdout("crm_resource -r db-clone -m -g master-max"), "1\n");
    assert_eq!(stdout("crm_resource -r db:0 -g port"), "5432\n");
    assert!(stdout("pacemakerd --features").ends_with("\n Supporting v3.19.0:\n"));
    let version = stdout("pacemakerd -$");
    assert_eq!(version.lines().filter(|line| line.contains("Pacemaker ")).collect::<Vec<_>>(), ["Pacemaker 2.1.5"]);
}

#[test]
fn change_of_a_file_does_not_change_the_cluster() {
    let offline = Environment::from_iter([("CIB_file", "copy.xml")]);
    assert_eq!(call("crm_attribute -n a -v 1", &offline, &Fake::default()).unwrap_err().code, Code::Unimplemented);
    assert!(call("crm_mon -1 --output-as=xml", &offline, &Fake::default()).is_ok());
}

#[test]
fn only_actions_of_a_stop_or_a_demotion_are_urgent() {
    let is_urgent = |action, interval, operation| {
        let meta = [("name", action), ("interval", interval), ("notify_operation", operation)];
        let variables = meta.into_iter().map(|(name, value)| (format!("OCF_RESKEY_CRM_meta_{name}"), value));
        variables.collect::<Environment>().is_urgent()
    };
    assert!(is_urgent("stop", "0", "") && is_urgent("notify", "0", "demote") && is_urgent("monitor", "0", ""));
    assert!(!is_urgent("promote", "0", "") && !is_urgent("notify", "0", "promote") && !is_urgent("monitor", "10", ""));
}
