//! `crm_mon`: nodes, resources and attributes as XML. Resource agents depend on the order of the XML attributes.

use std::collections::BTreeMap;

use clap::Parser;
use quorate_proto::v1::{Attribute, FenceStage, NodeFencing, Recovery, Service, placement::Count, service::Kind};

use crate::{
    attributes::{self, Scope},
    cluster::Cluster,
    failure::Failure,
    nodes::{self, Node},
    options, pacemakerd,
    resources::{self, Instance, Role},
    xml::Element,
};

/// The version of the schema that Pacemaker 2.1 states.
const API_VERSION: &str = "2.25";

#[derive(Parser)]
#[allow(clippy::struct_excessive_bools)]
struct CrmMon {
    #[arg(short = 'X', long)]
    as_xml: bool,
    #[arg(long)]
    output_as: Option<String>,
    /// XML is printed once, and has inactive resources and attributes anyway.
    #[arg(short = '1', long = "one-shot")]
    _one_shot: bool,
    #[arg(short = 'r', long = "inactive")]
    _inactive: bool,
    #[arg(short = 'A', long = "show-node-attributes")]
    _attributes: bool,
}

pub(crate) fn run(arguments: &[String], cluster: &dyn Cluster) -> Result<String, Failure> {
    let CrmMon { as_xml, output_as, .. } = options::parse(arguments)?;
    if !as_xml && output_as.as_deref() != Some("xml") {
        return Err(Failure::unsupported("output other than XML"));
    }
    let (services, recovery) = (cluster.services()?, cluster.recovery()?);
    let attributes = attributes::read_matching(cluster, "", |_| true)?;
    let nodes = nodes::list(cluster, &attributes)?;
    let instances: Vec<_> = services.iter().map(|service| resources::instances(service, &recovery)).collect();
    let running_on = |node: &Node| {
        instances.iter().flatten().filter(|instance| instance.role.is_some() && instance.node == node.name).count()
    };
    let sections = [
        summary(&recovery, nodes.len(), instances.iter().map(|instances| instances.len().max(1)).sum()),
        Element::new("nodes").children(nodes.iter().map(|node| node_status(node, running_on(node), &recovery))),
        Element::new("resources").children(services.iter().zip(&instances).map(|(one, its)| service(one, its))),
        Element::new("node_attributes").children(nodes.iter().filter_map(|node| node_attributes(node, &attributes))),
    ];
    let root = if as_xml {
        Element::new("crm_mon").attribute("version", pacemakerd::VERSION).children(sections)
    } else {
        Element::new("pacemaker-result")
            .attribute("api-version", API_VERSION)
            .attribute("request", format!("crm_mon {}", arguments.join(" ")))
            .children(sections)
            .children([Element::new("status").attribute("code", 0).attribute("message", "OK")])
    };
    Ok(root.to_string())
}

fn summary(recovery: &Recovery, nodes: usize, resources: usize) -> Element {
    Element::new("summary").children([
        Element::new("stack").attribute("type", "quorate"),
        Element::new("current_dc")
            .attribute("present", true)
            .attribute("version", pacemakerd::VERSION)
            .attribute("name", &recovery.leader)
            .attribute("id", nodes::id(&recovery.leader))
            .attribute("with_quorum", true),
        Element::new("nodes_configured").attribute("number", nodes),
        Element::new("resources_configured").attribute("number", resources),
    ])
}

fn node_status(node: &Node, running: usize, recovery: &Recovery) -> Element {
    let is_drained = recovery.nodes.iter().any(|other| other.node_name == node.name && other.drained);
    let stage = recovery.fencing.iter().find(|other| other.node_name == node.name).map(NodeFencing::stage);
    Element::new("node")
        .attribute("name", &node.name)
        .attribute("id", nodes::id(&node.name))
        .attribute("online", node.is_member)
        .attribute("standby", is_drained)
        .attribute("unclean", matches!(stage, Some(FenceStage::Pending | FenceStage::Blocked)))
        .attribute("is_dc", node.name == recovery.leader)
        .attribute("resources_running", running)
        .attribute("type", "member")
}

/// Returns a resource, or a clone if the service has a role or several instances.
fn service(service: &Service, instances: &[Instance<'_>]) -> Element {
    let count = service.placement.as_ref().and_then(|placement| placement.count.as_ref());
    if service.promoted.is_none() && matches!(count, None | Some(Count::Instances(0 | 1))) {
        // An instance that moves is listed on both nodes.
        let shown = instances.iter().find(|instance| instance.role.is_some()).or(instances.first());
        return resource(service, shown.copied().unwrap_or_default());
    }
    let stopped = instances.is_empty().then(Instance::default);
    Element::new("clone")
        .attribute("id", resources::clone_name(&service.name))
        .attribute("multi_state", service.promoted.is_some())
        .attribute("unique", false)
        .attribute("failed", instances.iter().any(|instance| instance.has_failed))
        .children(instances.iter().copied().chain(stopped).map(|instance| resource(service, instance)))
}

fn resource(service: &Service, instance: Instance<'_>) -> Element {
    let agent = match &service.kind {
        Some(Kind::Ocf(ocf)) => format!("ocf:{}", ocf.agent),
        Some(Kind::Systemd(systemd)) => format!("systemd:{}", systemd.unit),
        _ => format!("quorate:{}", service.name),
    };
    let node = |_| Element::new("node").attribute("name", instance.node).attribute("id", nodes::id(instance.node));
    Element::new("resource")
        .attribute("id", &service.name)
        .attribute("resource_agent", agent)
        .attribute("role", instance.role.map_or("Stopped", Role::name))
        .attribute("active", instance.role.is_some())
        .attribute("orphaned", false)
        .attribute("failed", instance.has_failed)
        .attribute("nodes_running_on", u8::from(instance.role.is_some()))
        .children(instance.role.map(node))
}

/// Returns the attributes of a member, if it has any. One that lasts until a reboot hides a permanent one of its name.
fn node_attributes(node: &Node, attributes: &[Attribute]) -> Option<Element> {
    let scopes = [Scope::Forever(&node.name), Scope::UntilReboot(&node.name)];
    let own = scopes.into_iter().flat_map(|scope| attributes.iter().filter(move |attribute| scope.contains(attribute)));
    let values: BTreeMap<_, _> = own.map(|attribute| (&attribute.name, &attribute.value)).collect();
    let element = |(name, value)| Element::new("attribute").attribute("name", name).attribute("value", value);
    (node.is_member && !values.is_empty())
        .then(|| Element::new("node").attribute("name", &node.name).children(values.into_iter().map(element)))
}
