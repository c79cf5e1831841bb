//! `crm_attribute`, `crm_master` and `attrd_updater`.

use quorate_agent_pacemaker::{Code, Failure};
use quorate_proto::v1::Attribute;

use crate::fake::Fake;

#[test]
fn updates_of_resource_agents_reach_their_attribute() {
    for (line, name, node, until_reboot, value) in [
        ("crm_attribute --promotion -v 5", "master-db", "n1", true, "5"),
        ("crm_attribute -p -v -INFINITY", "master-db", "n1", true, "-INFINITY"),
        ("crm_attribute -p -N n2 -v 100", "master-db", "n2", true, "100"),
        ("crm_attribute -p web -l forever -v 1", "master-web", "n1", false, "1"),
        ("crm_attribute --promotion=web --update=-1", "master-web", "n1", true, "-1"),
        ("crm_master -v 3", "master-db", "n1", false, "3"),
        ("crm_master -Q -l reboot -v 10", "master-db", "n1", true, "10"),
        ("crm_master --lifetime forever --node n2 --quiet --update -1000", "master-db", "n2", false, "-1000"),
        ("crm_master -r web -U n2 --attr-value 2", "master-web", "n2", false, "2"),
        ("crm_attribute --type crm_config --name db_INFO -s replication -v n1|7 -q", "db_INFO", "", false, "n1|7"),
        ("crm_attribute -n a -v 1", "a", "", false, "1"),
        ("crm_attribute -N n2 -n a -v 1", "a", "n2", false, "1"),
        ("crm_attribute -N n1 -l reboot -N n2 --name a -v 1 -VV", "a", "n2", true, "1"),
        ("crm_attribute -l reboot -t nodes -n a -v 1", "a", "n1", false, "1"),
        ("crm_attribute --life=reboot --na=a -G --upd 1", "a", "n1", true, "1"),
        ("crm_attribute -t status -n a -v ", "a", "n1", true, ""),
        ("attrd_updater --private --lifetime reboot --name a --update 0/3000", "a", "n1", true, "0/3000"),
        ("attrd_updater -d 5s -S status -n #health -v -1", "#health", "n1", true, "-1"),
        ("attrd_updater -n a -B 2 -d 5s -N n2", "a", "n2", true, "2"),
    ] {
        let cluster = Fake::default();
        assert_eq!(cluster.stdout(line), "", "{line}");
        let expected = Attribute { name: name.into(), node_name: node.into(), until_reboot, value: value.into() };
        assert_eq!(cluster.attributes.take(), [expected], "{line}");
    }
}

#[test]
fn query_reads_one_lifetime_of_one_node() {
    let cluster = Fake::default();
    cluster.stdout("crm_master -v 1");
    cluster.stdout("crm_master -l reboot -v 2");
    cluster.stdout("crm_master -N n2 -v 3");
    assert_eq!(cluster.stdout("crm_master --quiet --get-value"), "1\n");
    assert_eq!(cluster.stdout("crm_attribute -p -G"), "scope=status  name=master-db value=2\n");
    assert_eq!(cluster.stdout("crm_attribute -N n2 -n master-db"), "scope=nodes  name=master-db value=3\n");
    assert_eq!(cluster.stdout("crm_attribute -N n2 -v 9 -Gq"), "3\n", "the last command counts");
    assert_eq!(cluster.code("crm_attribute -n master-db -G"), Code::NoSuchObject);
}

#[test]
fn deleted_attribute_is_missing_or_has_its_default() {
    let cluster = Fake::default();
    for line in ["crm_attribute -p -v 1", "crm_attribute -p -D", "crm_master -l reboot --delete-attr"] {
        cluster.stdout(line);
    }
    assert_eq!(cluster.call("crm_attribute -p -G -q"), Err(Failure::new(Code::NoSuchObject, "")));
    assert_eq!(cluster.stdout("crm_attribute -p --query --quiet --default=-1"), "-1\n");
}

#[test]
fn attrd_updater_prints_name_host_and_value() {
    let cluster = Fake::default();
    assert_eq!(cluster.code("attrd_updater -n a -Q -A"), Code::NoSuchObject);
    cluster.stdout("attrd_updater -p -n a -U 1");
    cluster.stdout("attrd_updater -p -n a -U 2 -N n2");
    let [first, second] = ["name=\"a\" host=\"n1\" value=\"1\"\n", "name=\"a\" host=\"n2\" value=\"2\"\n"];
    assert_eq!(cluster.stdout("attrd_updater -p -N n2 -n a -Q"), second);
    assert_eq!(cluster.stdout("attrd_updater --name a --query --all"), [first, second].concat());
    cluster.stdout("attrd_updater -n a -D");
    assert_eq!(cluster.stdout("attrd_updater -n a -Q"), "name=\"a\" host=\"n1\" value=\"\"\n");
}

#[test]
fn lost_node_shows_only_its_permanent_attributes() {
    let cluster = Fake::default();
    cluster.stdout("crm_master -N n3 -l reboot -v 100");
    cluster.stdout("crm_master -N n3 -l forever -v 7");
    assert_eq!(cluster.code("crm_attribute -p -G -N n3"), Code::NoSuchObject);
    assert_eq!(cluster.code("attrd_updater -n master-db -QA"), Code::NoSuchObject);
    assert_eq!(cluster.stdout("crm_master -N n3 -Gq"), "7\n");
}
