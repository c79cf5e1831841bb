//! `cibadmin --query`: the nodes and the attributes, in the form of Pacemaker's configuration.

use clap::Parser;
use quorate_proto::v1::Attribute;

use crate::{
    attributes::{self, Scope},
    cluster::Cluster,
    environment::Environment,
    failure::{Code, Failure},
    nodes::{self, Node},
    options,
    xml::Element,
};

#[derive(Parser)]
struct Cibadmin {
    #[arg(short = 'Q', long)]
    query: bool,
    #[arg(short = 'A', long)]
    xpath: Option<String>,
    #[arg(short = 'l', long = "local")]
    _local: bool,
}

pub(crate) fn run(arguments: &[String], environment: &Environment, cluster: &dyn Cluster) -> Result<String, Failure> {
    match options::parse(arguments)? {
        Cibadmin { query: false, .. } => Err(Failure::unsupported("commands other than --query")),
        Cibadmin { xpath: Some(path), .. } => search(&path, cluster),
        _ => whole(environment, cluster),
    }
    .map(|root| root.to_string())
}

fn whole(environment: &Environment, cluster: &dyn Cluster) -> Result<Element, Failure> {
    let attributes = attributes::read_matching(cluster, "", |_| true)?;
    let nodes = nodes::list(cluster, &attributes)?;
    let set = |name, scope: Scope<'_>| {
        Element::new(name).children(attributes.iter().filter(|attribute| scope.contains(attribute)).map(pair))
    };
    let named =
        |name, node: &Node| Element::new(name).attribute("id", nodes::id(&node.name)).attribute("uname", &node.name);
    let configured =
        |node: &Node| named("node", node).children([set("instance_attributes", Scope::Forever(&node.name))]);
    let state = |node: &Node| {
        let values = set("instance_attributes", Scope::UntilReboot(&node.name));
        named("node_state", node)
            .attribute("in_ccm", node.is_member)
            .attribute("crmd", if node.is_member { "online" } else { "offline" })
            .children([Element::new("transient_attributes").children([values])])
    };
    let configuration = Element::new("configuration").children([
        Element::new("crm_config").children([set("cluster_property_set", Scope::Cluster)]),
        Element::new("nodes").children(nodes.iter().map(configured)),
    ]);
    Ok(Element::new("cib")
        .attribute("crm_feature_set", environment.feature_set().unwrap_or_default())
        .attribute("validate-with", "none")
        .attribute("have-quorum", 1)
        .children([configuration, Element::new("status").children(nodes.iter().map(state))]))
}

/// Answers the one kind of path that resource agents use: an attribute in the status of all nodes.
fn search(path: &str, cluster: &dyn Cluster) -> Result<Element, Failure> {
    let name = searched_name(path).ok_or_else(|| Failure::unsupported("this XPath expression"))?;
    match attributes::read_matching(cluster, name, |attribute| attribute.until_reboot)?.as_slice() {
        [] => Err(Failure::new(Code::NoSuchObject, format!("no node has the attribute {name:?}"))),
        [only] => Ok(pair(only)),
        several => Ok(Element::new("xpath-query").children(several.iter().map(pair))),
    }
}

fn searched_name(path: &str) -> Option<&str> {
    let rest = path.strip_prefix("//node_state")?;
    // Only members have a status.
    let rest = rest.strip_prefix("[@crmd='online']").unwrap_or(rest);
    rest.strip_prefix("//nvpair[@name='")?.strip_suffix("']").filter(|name| !name.is_empty() && !name.contains('\''))
}

fn pair(attribute: &Attribute) -> Element {
    Element::new("nvpair").attribute("name", &attribute.name).attribute("value", &attribute.value)
}
