//! `attrd_updater`: attributes of nodes that last until a reboot.

use clap::Parser;

use crate::{
    attributes::{self, Scope},
    cluster::Cluster,
    environment::Environment,
    failure::{Code, Failure},
    options,
};

/// The options that select what to do. The last one counts.
const VERBS: [&str; 3] = ["query", "update", "delete"];

#[derive(Parser)]
#[allow(clippy::struct_excessive_bools)]
struct AttrdUpdater {
    #[arg(short, long)]
    name: Option<String>,
    #[arg(id = "query", short = 'Q', long = "query", overrides_with_all = VERBS)]
    _query: bool,
    #[arg(short = 'U', short_aliases = ['v', 'B'], long, alias = "update-both", overrides_with_all = VERBS)]
    update: Option<String>,
    #[arg(short = 'D', long, overrides_with_all = VERBS)]
    delete: bool,
    #[arg(short = 'Y', long)]
    update_delay: bool,
    #[arg(short = 'R', long)]
    refresh: bool,
    #[arg(short = 'N', long)]
    node: Option<String>,
    #[arg(short = 'A', long)]
    all: bool,
    /// A change takes effect at once.
    #[arg(short = 'd', long = "delay")]
    _delay: Option<String>,
    /// A private attribute is stored like any other.
    #[arg(short = 'p', long = "private")]
    _private: bool,
    /// Pacemaker ignores this, too.
    #[arg(short = 'l', short_alias = 'S', long = "lifetime", alias = "section")]
    _lifetime: Option<String>,
    #[arg(short = 's', long = "set")]
    _set: Option<String>,
    #[arg(short = 'q', long = "quiet")]
    _quiet: bool,
}

pub(crate) fn run(arguments: &[String], environment: &Environment, cluster: &dyn Cluster) -> Result<String, Failure> {
    let AttrdUpdater { name, update, delete, update_delay, refresh, node, all, .. } = options::parse(arguments)?;
    if update_delay || refresh {
        return Err(Failure::unsupported("--update-delay and --refresh"));
    }
    let name = name.filter(|name| !name.is_empty()).ok_or_else(|| Failure::usage("--name is required"))?;
    let node = environment.node_or_local(node.as_deref())?;
    let line = |node: &str, value: &str| format!("name=\"{name}\" host=\"{node}\" value=\"{value}\"\n");
    if update.is_some() || delete {
        attributes::write(cluster, Scope::UntilReboot(node), &name, update.as_deref()).map(|()| String::new())
    } else if all {
        match attributes::read_matching(cluster, &name, |attribute| attribute.until_reboot)?.as_slice() {
            [] => Err(Failure::new(Code::NoSuchObject, format!("no node has the attribute {name:?}"))),
            found => Ok(found.iter().map(|attribute| line(&attribute.node_name, &attribute.value)).collect()),
        }
    } else {
        // Pacemaker shows a deleted attribute with an empty value, and pgsqlms waits for that after each deletion.
        let found = attributes::read(cluster, Scope::UntilReboot(node), &name)?;
        Ok(line(node, found.first().map_or("", |attribute| &attribute.value)))
    }
}
