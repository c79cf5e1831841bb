//! `crm_attribute`, and `crm_master`, which is its older form for promotion scores.

use clap::{Args, Parser, ValueEnum};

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
struct CrmAttribute {
    #[arg(short, long, alias = "attr-name")]
    name: Option<String>,
    /// The resource whose score is meant; empty for the caller.
    #[arg(short, long, num_args = 0..=1, default_missing_value = "")]
    promotion: Option<String>,
    #[arg(short = 'P', long)]
    pattern: Option<String>,
    #[arg(short = 'z', long)]
    utilization: bool,
    /// Attributes are not grouped in sets.
    #[arg(short = 's', long = "set-name")]
    _set: Option<String>,
    #[command(flatten)]
    access: Access,
}

#[derive(Parser)]
struct CrmMaster {
    #[arg(short, long)]
    resource: Option<String>,
    #[command(flatten)]
    access: Access,
}

/// The options of both commands.
#[derive(Args)]
struct Access {
    #[arg(id = "query", short = 'G', long = "query", alias = "get-value", overrides_with_all = VERBS)]
    _query: bool,
    #[arg(short = 'v', long, alias = "attr-value", overrides_with_all = VERBS)]
    update: Option<String>,
    #[arg(short = 'D', long, alias = "delete-attr", overrides_with_all = VERBS)]
    delete: bool,
    #[arg(short = 'N', short_alias = 'U', long, aliases = ["uname", "node-uname"])]
    node: Option<String>,
    #[arg(short = 'l', short_alias = 't', long = "lifetime", alias = "type")]
    section: Option<Section>,
    #[arg(short, long)]
    default: Option<String>,
    #[arg(short, short_alias = 'Q', long)]
    quiet: bool,
    /// Attributes have no identity besides their name.
    #[arg(short = 'i', long = "id", alias = "attr-id")]
    _id: Option<String>,
}

#[derive(Clone, Copy, ValueEnum)]
#[value(rename_all = "snake_case")]
enum Section {
    #[value(alias = "reboot")]
    Status,
    #[value(alias = "forever")]
    Nodes,
    CrmConfig,
    #[value(aliases = ["op_defaults", "tickets"])]
    RscDefaults,
}

pub(crate) fn run(arguments: &[String], environment: &Environment, cluster: &dyn Cluster) -> Result<String, Failure> {
    let CrmAttribute { name, promotion, pattern, utilization, access, .. } = options::parse(arguments)?;
    if pattern.is_some() {
        return Err(Failure::unsupported("patterns"));
    } else if utilization {
        return Err(Failure::unsupported("utilization attributes"));
    }
    let (name, section) = match promotion {
        Some(resource) => (score_name(&resource, environment)?, Section::Status),
        None if access.node.is_some() => (name.unwrap_or_default(), Section::Nodes),
        None => (name.unwrap_or_default(), Section::CrmConfig),
    };
    access.run(&name, section, environment, cluster)
}

pub(crate) fn run_crm_master(
    arguments: &[String],
    environment: &Environment,
    cluster: &dyn Cluster,
) -> Result<String, Failure> {
    let CrmMaster { resource, access } = options::parse(arguments)?;
    access.run(&score_name(&resource.unwrap_or_default(), environment)?, Section::Nodes, environment, cluster)
}

/// Returns the name of the attribute with the score of a resource, or of the caller if `resource` is empty.
fn score_name(resource: &str, environment: &Environment) -> Result<String, Failure> {
    let resource = Some(resource).filter(|name| !name.is_empty()).or(environment.resource());
    let resource =
        resource.ok_or_else(|| Failure::usage("no resource is named, and OCF_RESOURCE_INSTANCE is not set"))?;
    Ok(format!("master-{resource}"))
}

impl Access {
    fn run(
        &self,
        name: &str,
        default_section: Section,
        environment: &Environment,
        cluster: &dyn Cluster,
    ) -> Result<String, Failure> {
        let node = || environment.node_or_local(self.node.as_deref());
        let scope = match self.section.unwrap_or(default_section) {
            Section::Status => Scope::UntilReboot(node()?),
            Section::Nodes => Scope::Forever(node()?),
            Section::CrmConfig => Scope::Cluster,
            Section::RscDefaults => return Err(Failure::unsupported("defaults and tickets")),
        };
        if self.update.is_none() && !self.delete {
            return self.query(name, scope, cluster);
        } else if name.is_empty() {
            return Err(Failure::usage("an update or a deletion needs --name"));
        }
        attributes::write(cluster, scope, name, self.update.as_deref()).map(|()| String::new())
    }

    fn query(&self, name: &str, scope: Scope<'_>, cluster: &dyn Cluster) -> Result<String, Failure> {
        let line = |name: &str, value: &str| {
            if self.quiet {
                format!("{value}\n")
            } else {
                format!("scope={}  name={name} value={value}\n", scope.section())
            }
        };
        match (attributes::read(cluster, scope, name)?.as_slice(), &self.default) {
            ([], Some(default)) => Ok(line(name, default)),
            ([], None) if self.quiet => Err(Failure::new(Code::NoSuchObject, "")),
            ([], None) => {
                Err(Failure::new(Code::NoSuchObject, format!("no attribute {name:?} in {}", scope.section())))
            }
            (found, _) => Ok(found.iter().map(|attribute| line(&attribute.name, &attribute.value)).collect()),
        }
    }
}
