//! Reads the metadata of OCF resource agents: their descriptions, parameters and action timeouts.

use std::{fs, os::unix::fs::PermissionsExt, process::Stdio, time::Duration};

use quorate_agent_definition::ocf::{ActionTimes, MAX_ADVISED_TIME, path, root};
use quorate_proto::v1::{AgentAction, AgentParameter, OcfAgent, ServiceAgent};
use roxmltree::{Document, Node, ParsingOptions};
use tokio::{process::Command, time::timeout};

/// Timeout for the metadata of a resource agent.
const METADATA_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the times that a resource agent on this node advises. They are empty if it gives no metadata.
///
/// # Errors
/// There is no such agent here.
pub(super) async fn advised_times(name: &str, has_role: bool) -> Result<ActionTimes, String> {
    let metadata = describe(name).await?;
    Ok(metadata.map(|metadata| times(&metadata, has_role)).unwrap_or_default())
}

/// Returns the metadata of a resource agent on this node, or `None` if they are invalid.
///
/// # Errors
/// There is no such agent here.
pub async fn describe(name: &str) -> Result<Option<ServiceAgent>, String> {
    let path = path(name).map_err(|(_, reason)| reason)?;
    if !fs::metadata(&path).is_ok_and(|file| file.is_file()) {
        return Err(format!("resource agent {name} is not installed on this node: {} is missing", path.display()));
    }
    let mut command = Command::new(&path);
    command.arg("meta-data").env_clear().env("OCF_ROOT", root()).env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
    command.stdin(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true);
    let result = timeout(METADATA_TIMEOUT, command.output()).await.ok().and_then(Result::ok);
    Ok(result.and_then(|output| read(name, &String::from_utf8_lossy(&output.stdout))))
}

/// Returns the sorted names of all resource agents on this node.
#[must_use]
pub fn installed() -> Vec<String> {
    let entries = |folder: &str| {
        let visible_name =
            |entry: fs::DirEntry| entry.file_name().into_string().ok().filter(|name| !name.starts_with('.'));
        fs::read_dir(folder).into_iter().flatten().flatten().filter_map(visible_name).collect::<Vec<_>>()
    };
    let folder = format!("{}/resource.d", root());
    let mut names = Vec::new();
    for provider in entries(&folder) {
        let is_executable = |kind: &String| {
            let file = fs::metadata(format!("{folder}/{provider}/{kind}"));
            file.is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
        };
        let kinds = entries(&format!("{folder}/{provider}")).into_iter().filter(is_executable);
        names.extend(kinds.map(|kind| format!("{provider}:{kind}")));
    }
    names.sort();
    names
}

/// Returns a text for each given parameter that the metadata of a resource agent lack.
#[must_use]
pub fn unknown_parameters(agent: &OcfAgent, metadata: &ServiceAgent) -> Vec<String> {
    // The library of the resource agents takes this parameter for all of them.
    let is_known =
        |name: &str| name == "OCF_CHECK_LEVEL" || metadata.parameters.iter().any(|parameter| parameter.name == name);
    let mut given: Vec<&String> = agent.parameters.keys().collect();
    given.sort();
    let unknown = given.into_iter().filter(|name| !is_known(name)).map(|name| {
        let names = metadata.parameters.iter().map(|parameter| &parameter.name);
        let closest = names.map(|known| (strsim::damerau_levenshtein(name, known), known)).min();
        let closest =
            closest.filter(|(distance, _)| *distance <= 2).map(|(_, known)| format!(": did you mean {known}?"));
        format!("{} has no parameter {name:?}{}", agent.agent, closest.unwrap_or_default())
    });
    unknown.collect()
}

/// Returns a text for each required parameter that is not given.
#[must_use]
pub fn missing_parameters(agent: &OcfAgent, metadata: &ServiceAgent) -> Vec<String> {
    let is_missing = |parameter: &&AgentParameter| {
        parameter.required && parameter.default_value.is_empty() && !agent.parameters.contains_key(&parameter.name)
    };
    let missing = metadata.parameters.iter().filter(is_missing);
    missing.map(|parameter| format!("{} needs the parameter {:?}", agent.agent, parameter.name)).collect()
}

/// Returns whether a resource agent has a promoted role.
#[must_use]
pub fn can_promote(metadata: &ServiceAgent) -> bool {
    metadata.actions.iter().any(|action| action.name == "promote")
}

/// Returns the advised times. Monitor actions after the first are for roles, which all get the shortest interval.
fn times(agent: &ServiceAgent, has_role: bool) -> ActionTimes {
    let action_time = |name: &str, time: fn(&AgentAction) -> Option<prost_types::Duration>| {
        let action = agent.actions.iter().find(|action| action.name == name)?;
        let time = Duration::try_from(time(action)?).ok()?;
        Some(time.min(MAX_ADVISED_TIME)).filter(|time| !time.is_zero())
    };
    let monitors = agent.actions.iter().filter(|action| has_role && action.name == "monitor");
    let intervals =
        monitors.filter_map(|action| Duration::try_from(action.interval?).ok()).filter(|time| !time.is_zero());
    ActionTimes {
        start: action_time("start", |action| action.timeout),
        stop: action_time("stop", |action| action.timeout),
        monitor: action_time("monitor", |action| action.timeout),
        interval: intervals.chain(action_time("monitor", |action| action.interval)).min(),
        promote: action_time("promote", |action| action.timeout),
        demote: action_time("demote", |action| action.timeout),
        notify: action_time("notify", |action| action.timeout),
    }
}

pub(super) fn read(name: &str, metadata: &str) -> Option<ServiceAgent> {
    let options = ParsingOptions { allow_dtd: true, ..<_>::default() };
    let document = Document::parse_with_options(metadata, options).ok()?;
    let agent = document.root_element();
    let elements = |tag: &'static str| agent.descendants().filter(move |node| node.has_tag_name(tag));
    Some(ServiceAgent {
        name: name.to_owned(),
        summary: text(agent, "shortdesc"),
        description: text(agent, "longdesc"),
        parameters: elements("parameter").map(parameter).collect(),
        actions: elements("action").map(action).collect(),
    })
}

fn parameter(node: Node<'_, '_>) -> AgentParameter {
    let content = node.children().find(|child| child.has_tag_name("content"));
    let attribute = |name: &str| content.and_then(|content| content.attribute(name)).unwrap_or_default().to_owned();
    AgentParameter {
        name: node.attribute("name").unwrap_or_default().to_owned(),
        summary: text(node, "shortdesc"),
        description: text(node, "longdesc"),
        r#type: attribute("type"),
        default_value: attribute("default"),
        required: node.attribute("required").is_some_and(|required| matches!(required, "1" | "true" | "yes")),
    }
}

fn action(node: Node<'_, '_>) -> AgentAction {
    let attribute = |name: &str| {
        node.attribute(name).and_then(quorate_text::pacemaker::duration).and_then(|time| time.try_into().ok())
    };
    AgentAction {
        name: node.attribute("name").unwrap_or_default().to_owned(),
        timeout: attribute("timeout"),
        interval: attribute("interval"),
    }
}

fn text(node: Node<'_, '_>, tag: &str) -> String {
    let text = node.children().find(|child| child.has_tag_name(tag)).and_then(|child| child.text());
    text.unwrap_or_default().trim().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    const DB: &str = r#"<?xml version="1.0"?><!DOCTYPE resource-agent SYSTEM "ra-api-1.dtd">
<resource-agent name="db"><shortdesc lang="en">A database</shortdesc><parameters>
<parameter name="folder" required="1"><shortdesc>Where it is</shortdesc><content type="string"/></parameter>
<parameter name="port" required="1"><content type="integer" default="5432"/></parameter>
</parameters><actions>
<action name="start" timeout="120s"/><action name="stop" timeout="2min"/>
<action name="monitor" depth="0" timeout="30" interval="10s"/><action name="monitor" timeout="7s" role="Promoted"/>
</actions></resource-agent>"#;

    #[test]
    fn advised_times_are_read_from_metadata() {
        let seconds = |seconds| Some(Duration::from_secs(seconds));
        let expected = ActionTimes {
            start: seconds(120),
            stop: seconds(120),
            monitor: seconds(30),
            interval: seconds(10),
            ..<_>::default()
        };
        assert_eq!(times(&read("test:db", DB).unwrap(), false), expected);
        assert_eq!(read("test:db", "usage: db start|stop"), None);
    }

    #[test]
    fn unknown_and_missing_parameters_are_reported() {
        let metadata = read("test:db", DB).unwrap();
        assert_eq!((metadata.summary.as_str(), metadata.parameters[0].summary.as_str()), ("A database", "Where it is"));
        let errors = |parameters: &[&str]| {
            let parameters = parameters.iter().map(|name| ((*name).to_owned(), "x".to_owned())).collect();
            let agent = OcfAgent { agent: "test:db".to_owned(), parameters };
            [unknown_parameters(&agent, &metadata), missing_parameters(&agent, &metadata)].concat()
        };
        assert_eq!(errors(&["folder"]), [""; 0]);
        let expected =
            ["test:db has no parameter \"fodler\": did you mean folder?", "test:db needs the parameter \"folder\""];
        assert_eq!(errors(&["fodler"]), expected);
    }
}
