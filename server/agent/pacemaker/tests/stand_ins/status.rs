//! `crm_node`, `crm_resource --locate`, `crm_mon` and `cibadmin`.

use quorate_agent_pacemaker::{Cluster, Code};
use quorate_proto::v1::{
    Attribute, InstanceState, OcfAgent, Promotion, Recovery, Replica, Service, ServiceInstance, service::Kind,
};

use crate::fake::Fake;

/// Returns a cluster in which `db` is promoted on n1 and in this state on n2, and `web` is stopped.
fn cluster(second: InstanceState) -> Fake {
    let kind = Some(Kind::Ocf(OcfAgent { agent: "heartbeat:redis".into(), ..OcfAgent::default() }));
    let db = Service { name: "db".into(), kind, promoted: Some(Promotion::default()), ..Service::default() };
    let instance = |service: &str, node: &str, state: InstanceState| ServiceInstance {
        service: service.into(),
        node_name: node.into(),
        state: state.into(),
        ..ServiceInstance::default()
    };
    let ready = InstanceState::Ready;
    let recovery = Recovery {
        leader: "n2".into(),
        instances: vec![
            instance("db", "n1", ready),
            instance("db", "n2", second),
            instance("db:promoted", "n1", ready),
        ],
        replicas: vec![Replica { service: "db".into(), node_name: "n1".into(), promoted: true, ..Replica::default() }],
        ..Recovery::default()
    };
    Fake { services: vec![db, Service { name: "web".into(), ..Service::default() }], recovery, ..Fake::default() }
}

fn lines_with<'a>(text: &'a str, part: &str) -> Vec<&'a str> {
    text.lines().filter(|line| line.contains(part)).map(str::trim).collect()
}

#[test]
fn crm_node_works_without_quorum() {
    let cluster = Fake { is_cut_off: true, ..Fake::default() };
    assert_eq!([cluster.stdout("crm_node -q"), Fake::default().stdout("crm_node --quorum")], ["0\n", "1\n"]);
    assert_eq!(cluster.stdout("crm_node -l -p"), "n1 n2\n");
    // The numbers are keys of SCSI reservations, so they must be the same in every release.
    assert_eq!(cluster.stdout("crm_node -i"), "3950597356\n");
    assert_eq!(cluster.stdout("crm_node --list"), "3950597356 n1 member\n1919944022 n2 member\n91698624 n3 lost\n");
    assert_eq!(cluster.stdout("crm_node -N 1919944022"), "n2\n");
}

#[test]
fn locate_lists_running_instances() {
    let both = cluster(InstanceState::Ready);
    let expected = "resource db is running on: n1 Promoted\nresource db is running on: n2\n";
    assert_eq!(both.stdout("crm_resource --resource db --locate"), expected);
    assert_eq!(cluster(InstanceState::Starting).stdout("crm_resource -r db-clone -W -Q"), "n1\n");
    let stopped = both.call("crm_resource -r web -W").unwrap();
    assert_eq!([stopped.stdout, stopped.stderr], ["", "resource web is NOT running\n"]);
    assert_eq!(both.code("crm_resource -r other -W"), Code::NoSuchObject);
}

#[test]
fn crm_mon_has_the_lines_that_resource_agents_search() {
    for (line, root) in [("crm_mon -1 --output-as=xml", "pacemaker-result"), ("crm_mon -1X", "crm_mon")] {
        let xml = cluster(InstanceState::Backoff).stdout(line);
        assert_eq!(roxmltree::Document::parse(&xml).unwrap().root_element().tag_name().name(), root);
        let start = r#"<resource id="db" resource_agent="ocf:heartbeat:redis""#;
        assert_eq!(
            lines_with(&xml, r#"id="db""#),
            [
                format!(
                    r#"{start} role="Promoted" active="true" orphaned="false" failed="false" nodes_running_on="1">"#
                ),
                format!(
                    r#"{start} role="Stopped" active="false" orphaned="false" failed="true" nodes_running_on="0"/>"#
                ),
            ]
        );
        assert_eq!(lines_with(&xml, r#"<resource id="web" resource_agent="quorate:web" role="Stopped""#).len(), 1);
        assert_eq!(lines_with(&xml, r#" online="true" standby="false" unclean="false""#).len(), 2);
        assert!(lines_with(&xml, r#"<node name="n3" "#)[0].contains(r#" online="false""#));
    }
}

#[test]
fn values_stay_text_in_xml() {
    let (cluster, value) = (Fake::default(), "\"/>\n<resource id='x'/> &amp;\t");
    let attribute =
        Attribute { name: "<a>".into(), node_name: "n1".into(), until_reboot: true, value: format!("{value}\u{1}") };
    cluster.set_attribute(attribute, false).unwrap();
    for line in ["crm_mon --as-xml", "cibadmin -Q"] {
        let xml = cluster.stdout(line);
        let document = roxmltree::Document::parse(&xml).unwrap();
        let element = document.descendants().find(|element| element.attribute("name") == Some("<a>")).unwrap();
        assert_eq!(element.attribute("value").unwrap(), format!("{value}\u{fffd}"));
    }
}

#[test]
fn cibadmin_finds_an_attribute_of_all_members() {
    let cluster = Fake::default();
    let query = "cibadmin -Q --xpath //node_state[@crmd='online']//nvpair[@name='a']";
    assert_eq!(cluster.code(query), Code::NoSuchObject);
    cluster.stdout("attrd_updater -n a -U 1");
    cluster.stdout("attrd_updater -n a -U 3 -N n3");
    assert_eq!(cluster.stdout(query), "<nvpair name=\"a\" value=\"1\"/>\n");
    cluster.stdout("attrd_updater -n a -U 2 -N n2");
    assert_eq!(lines_with(&cluster.stdout("cibadmin -Q -A //node_state//nvpair[@name='a']"), "<nvpair").len(), 2);
}
