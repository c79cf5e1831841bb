//! `crm_resource`: where a resource runs, and the parameters of the calling one.

use clap::Parser;

use crate::{
    Output,
    cluster::Cluster,
    environment::Environment,
    failure::{Code, Failure},
    options,
    resources::{self, Role, clone_name, without_number},
};

#[derive(Parser)]
#[allow(clippy::struct_excessive_bools)]
struct CrmResource {
    #[arg(short, long)]
    resource: Option<String>,
    #[arg(short = 'W', long)]
    locate: bool,
    #[arg(short, long, conflicts_with = "locate")]
    get_parameter: Option<String>,
    #[arg(short, long)]
    meta: bool,
    #[arg(short = 'z', long)]
    utilization: bool,
    #[arg(short = 'Q', long)]
    quiet: bool,
    /// The commands that change a resource or its placement.
    #[arg(short = 'B', short_aliases = ['M', 'U', 'C', 'F'], long = "ban")]
    #[arg(aliases = ["move", "clear", "cleanup", "fail", "refresh", "restart"])]
    control: bool,
    #[arg(short = 'p', short_alias = 'd', long, alias = "delete-parameter")]
    set_parameter: Option<String>,
    #[arg(short = 'v', long = "parameter-value")]
    _value: Option<String>,
    #[arg(short = 'N', short_alias = 'H', long = "node")]
    _node: Option<String>,
}

pub(crate) fn run(arguments: &[String], environment: &Environment, cluster: &dyn Cluster) -> Result<Output, Failure> {
    let call: CrmResource = options::parse(arguments)?;
    if call.utilization {
        return Err(Failure::unsupported("utilization attributes"));
    } else if call.control || call.set_parameter.is_some() {
        return Err(Failure::unsupported("changes of resources"));
    } else if !call.locate && call.get_parameter.is_none() {
        return Err(Failure::unsupported("commands other than --locate and --get-parameter"));
    }
    let resource = without_number(call.resource.as_deref().ok_or_else(|| Failure::usage("--resource is required"))?);
    match &call.get_parameter {
        Some(name) => parameter(resource, name, call.meta, environment),
        None => locate(resource, call.quiet, cluster),
    }
}

/// Answers from the environment, so that `validate-all` and `stop` work without quorum.
fn parameter(resource: &str, name: &str, is_meta: bool, environment: &Environment) -> Result<Output, Failure> {
    if !environment.resource().map(without_number).is_some_and(|own| resource == own || resource == clone_name(own)) {
        return Err(Failure::unsupported("parameters of another resource than the calling one"));
    }
    Ok(match if is_meta { environment.meta(name) } else { environment.parameter(name) } {
        Some(value) => format!("{value}\n").into(),
        None => remark(format!("Attribute '{name}' not found for '{resource}'\n")),
    })
}

fn locate(resource: &str, is_quiet: bool, cluster: &dyn Cluster) -> Result<Output, Failure> {
    let services = cluster.services()?;
    let service = services.iter().find(|service| service.name == resource);
    let service = service.or_else(|| services.iter().find(|service| clone_name(&service.name) == resource));
    let service =
        service.ok_or_else(|| Failure::new(Code::NoSuchObject, format!("Resource '{resource}' not found")))?;
    let recovery = cluster.recovery()?;
    let lines = resources::instances(service, &recovery).into_iter().filter_map(|instance| {
        Some(match instance.role? {
            _ if is_quiet => format!("{}\n", instance.node),
            Role::Promoted => format!("resource {resource} is running on: {} Promoted\n", instance.node),
            _ => format!("resource {resource} is running on: {}\n", instance.node),
        })
    });
    let text: String = lines.collect();
    Ok(if text.is_empty() { remark(format!("resource {resource} is NOT running\n")) } else { text.into() })
}

/// Returns a negative answer, which Pacemaker prints to standard error, with the exit code 0.
fn remark(stderr: String) -> Output {
    Output { stdout: String::new(), stderr }
}
