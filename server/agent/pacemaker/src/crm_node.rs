//! `crm_node`: the local node, its partition and its quorum. All of it works without quorum.

use clap::Parser;

use crate::{
    cluster::Cluster,
    environment::Environment,
    failure::{Code, Failure},
    nodes::{self, Node},
    options,
};

/// The options that select what to do. The last one counts.
const VERBS: [&str; 7] = ["name", "cluster_id", "list", "partition", "quorum", "name_for_id", "remove"];

#[derive(Parser)]
#[allow(clippy::struct_excessive_bools)]
struct CrmNode {
    #[arg(short, long, overrides_with_all = VERBS)]
    name: bool,
    #[arg(short = 'i', long, overrides_with_all = VERBS)]
    cluster_id: bool,
    #[arg(short, long, overrides_with_all = VERBS)]
    list: bool,
    #[arg(short, long, overrides_with_all = VERBS)]
    partition: bool,
    #[arg(short, long, overrides_with_all = VERBS)]
    quorum: bool,
    #[arg(short = 'N', long, overrides_with_all = VERBS)]
    name_for_id: Option<u32>,
    #[arg(short = 'R', long, overrides_with_all = VERBS)]
    remove: Option<String>,
    #[arg(short = 'Q', long = "quiet")]
    _quiet: bool,
}

pub(crate) fn run(arguments: &[String], environment: &Environment, cluster: &dyn Cluster) -> Result<String, Failure> {
    let text = match options::parse(arguments)? {
        CrmNode { name: true, .. } => environment.node()?.to_owned(),
        CrmNode { cluster_id: true, .. } => nodes::id(environment.node()?).to_string(),
        CrmNode { quorum: true, .. } => u8::from(cluster.has_quorum()?).to_string(),
        CrmNode { partition: true, .. } => {
            let mut members = cluster.members()?;
            members.sort_unstable();
            members.join(" ")
        }
        CrmNode { list: true, .. } => nodes::list(cluster, &[])?.iter().map(list_line).collect::<Vec<_>>().join("\n"),
        CrmNode { name_for_id: Some(id), .. } => {
            let name = cluster.known_nodes()?.into_iter().find(|name| nodes::id(name) == id);
            name.ok_or_else(|| Failure::new(Code::NoSuchObject, format!("no node has the number {id}")))?
        }
        CrmNode { remove: Some(_), .. } => return Err(Failure::unsupported("the removal of nodes")),
        _ => return Err(Failure::usage("one of -n, -i, -l, -p, -q and -N is required")),
    };
    Ok(text + "\n")
}

fn list_line(node: &Node) -> String {
    format!("{} {} {}", nodes::id(&node.name), node.name, if node.is_member { "member" } else { "lost" })
}
