//! Converts a primitive to a service: its agent, parameters and meta attributes.

use std::time::Duration;

use super::defaults::Subject;
use super::pairs::Pairs;
use super::properties::UNFENCED;
use super::resources::{CONTAINER_KEYS, Scope};
use super::values::{Role, boolean, duration, refuse_value, role, score};
use super::{Converter, is_listed, refused};
use crate::corosync::mark_name;
use crate::model::{Count, Fencing, Kind, Parameters, Service};
use crate::names::{has_secret_option, is_parameter, is_secret};
use crate::tree::Element;

/// Agents that work only inside Corosync or Pacemaker.
const BOUND_AGENTS: &str = "remote controld o2cb clvm clvmd cmirrord lvmlockd ClusterMon NodeUtilization booth-site";
/// Agents of the provider `heartbeat` that call Pacemaker's commands. Those of other providers may do so too.
const CALLING_AGENTS: &str = "SAPInstance Stateful SysInfo VirtualDomain Xen azure-events azure-events-az conntrackd \
    db2 ethmonitor galera lxd-info machine-info mariadb mpathpersist mysql openstack-cinder-volume openstack-floating-ip \
    openstack-info openstack-virtual-ip ovsmonitor pgsql pgsqlms pingd rabbitmq-cluster rabbitmq-server-ha redis \
    sg_persist storage-mon";
const UNIT_TYPES: &str = "service socket mount swap target timer path";
const MAX_DESCRIPTION_BYTES: usize = 256;
const MAX_RESOURCE_NAME_BYTES: usize = 128;
const MAX_SECRETS: usize = 16;
/// Maximum size of all parameters. It leaves room for the other keys of a service or a device.
const MAX_PARAMETER_BYTES: usize = 16 * 1024;

/// A primitive with its template.
pub struct Primitive<'a> {
    pub element: &'a Element,
    pub template: Option<&'a Element>,
    pub scope: Scope<'a>,
}

impl<'a> Primitive<'a> {
    /// Returns the template, if there is one, and then the primitive.
    pub fn elements(&self) -> impl Iterator<Item = &'a Element> + use<'a> {
        self.template.into_iter().chain([self.element])
    }

    pub fn read(&self, name: &str) -> &'a str {
        self.elements().filter_map(|element| element.read(name)).last().unwrap_or_default()
    }

    /// Returns the class, the provider and the type.
    pub fn agent(&self) -> [&'a str; 3] {
        ["class", "provider", "type"].map(|name| self.read(name))
    }

    /// Returns the reason why the primitive is not fully converted, if there is one.
    pub fn refusal(&self) -> Option<String> {
        let is_set = |child: &Element| matches!(child.tag.as_str(), "meta_attributes" | "instance_attributes");
        let is_converted = |element: &Element| {
            element.is_head_accepted() && element.children.iter().all(|child| is_set(child) || child.is_all_accepted())
        };
        let own = self.elements().find(|element| !is_converted(element)).map(refused);
        self.scope.parameters.refusal().or_else(|| self.scope.meta.refusal()).or(own)
    }
}

impl<'a> Converter<'a> {
    /// Returns the index of the new service. A fence device has none.
    pub(super) fn read_primitive(&mut self, element: &'a Element, parent: &Scope<'a>) -> Option<usize> {
        let template = element.read("template").and_then(|id| self.elements.get(&("template", id)).copied());
        let template = template.filter(|template| self.spend(20 * template.size()));
        if let Some(template) = template {
            template.take("copied into its resources");
            self.aliases.entry(&template.id).or_default().push(&element.id);
        }
        let scope = self.scope(&Vec::from_iter(template.into_iter().chain([element])), parent);
        let mut from = Primitive { element, template, scope };
        from.scope.meta.inherit(&self.defaults(Subject { agent: from.agent(), operation: None }));
        from.elements().for_each(|element| self.read_utilization(element));
        let name = self.names.assign(&element.id);
        if from.read("class") == "stonith" {
            mark_name(element, "fence device", &element.id, &name);
            self.read_device(&from, name);
            return None;
        }
        mark_name(element, "service", &element.id, &name);
        let fencing = match parent.count {
            Count::EveryMember => Fencing::Needless,
            _ if self.properties.is_fencing_off => Fencing::None,
            _ => Fencing::Required,
        };
        let mut service =
            Service { name, fencing, count: parent.count, promoted: parent.promoted, ..Service::default() };
        read_description(&from, &mut service);
        read_kind(&from, &mut service);
        self.keep_names(&from, &mut service);
        let mut meta = from.scope.meta.clone();
        read_failures(&mut meta, self.properties.repeats_starts, &mut service);
        for (name, value, pair) in meta.iter() {
            read_meta(name, value, pair, &mut service);
        }
        let operations_fault = self.read_operations(&from, &mut service);
        if let Some(reason) = from.refusal().or(operations_fault) {
            service.inactive = Some(reason);
        }
        self.cluster.services.push(service);
        self.primitives.push(element);
        Some(self.cluster.services.len() - 1)
    }

    /// Lets a resource agent see the names that it saw in Pacemaker, or refuses. It derives serial numbers, containers and
    /// files from its own name, and compares its parameters with the name of its node.
    fn keep_names(&mut self, from: &Primitive<'a>, to: &mut Service) {
        let (id, Kind::Ocf(_)) = (&from.element.id, &to.kind) else { return };
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte);
        if *id != to.name && to.promoted.is_none() && id.len() <= MAX_RESOURCE_NAME_BYTES && id.bytes().all(is_allowed)
        {
            to.resource_name = Some(id.clone());
        } else if *id != to.name {
            self.role_names.insert(id, to.name.clone());
            from.element.refuse(format!(
                "its resource agent would see the name {} in OCF_RESOURCE_INSTANCE: check that no file or attribute depends on the old one",
                to.name
            ));
        }
        let cost = self.cluster.nodes.len() + self.renamed_nodes().count() * from.scope.parameters.cost();
        for node in self.renamed_nodes().take(if self.spend(cost) { usize::MAX } else { 0 }) {
            let name = &node.name;
            if to.promoted.is_some() && !node.original.eq_ignore_ascii_case(name) {
                from.element.refuse(format!("replicas would look for their primary at {name}: make that name resolve"));
            }
            for (.., pair) in from.scope.parameters.iter().filter(|(_, value, _)| has_word(value, &node.original)) {
                pair.refuse(format!("it has the old name of the node {name}: write the new one if it means the node"));
            }
        }
    }
}

/// Returns whether a text has a host name, and not only as a part of a longer one.
fn has_word(text: &str, word: &str) -> bool {
    text.split(|c: char| !c.is_ascii_alphanumeric() && !"-_.".contains(c)).any(|part| part.eq_ignore_ascii_case(word))
}

fn read_description(from: &Primitive, to: &mut Service) {
    let text = from.read("description");
    to.description = text[..text.floor_char_boundary(MAX_DESCRIPTION_BYTES)].to_owned();
    if text.len() > MAX_DESCRIPTION_BYTES {
        from.elements()
            .filter_map(|element| element.attribute("description"))
            .for_each(|text| text.change("cut to 256 bytes"));
    }
}

fn read_kind(from: &Primitive, to: &mut Service) {
    let [class, provider, kind] = from.agent();
    let is_plain = |text: &str, more: &[u8]| {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte) || more.contains(&byte);
        (1..=200).contains(&text.len()) && !text.starts_with('.') && text.bytes().all(is_allowed)
    };
    let mut parameters = Parameters::default();
    read_parameters(&from.scope.parameters, &mut parameters);
    match class {
        "ocf" if is_listed(BOUND_AGENTS, kind) || provider == "pacemaker" && kind.starts_with("Health") => {
            from.element.refuse("this resource agent works only with Corosync or Pacemaker");
        }
        "ocf" if is_plain(provider, b"") && is_plain(kind, b"") => {
            to.kind = Kind::Ocf(format!("{provider}:{kind}"));
            to.pacemaker_commands = is_listed(CALLING_AGENTS, kind) || provider != "heartbeat" && kind != "Dummy";
            to.parameters = parameters;
            if matches!(from.scope.parameters.get("fstype"), Some("gfs2" | "ocfs2")) {
                from.element.refuse("this file system needs the DLM, which needs Corosync");
            }
        }
        "systemd" | "service" | "lsb" if is_plain(kind, b"@:\\") && !kind.ends_with('@') => {
            let has_type = class != "lsb" && kind.rsplit_once('.').is_some_and(|(_, end)| is_listed(UNIT_TYPES, end));
            to.kind = Kind::Systemd(if has_type {
                kind.to_owned()
            } else {
                format!("{}.service", kind.trim_end_matches(".sh"))
            });
            from.scope.parameters.iter().for_each(|(.., pair)| pair.change("not needed: a unit takes no parameters"));
            for class in from.elements().filter_map(|element| element.attribute("class")).filter(|_| class != "systemd")
            {
                class.change("the systemd unit of this name: check that it exists and notices a crash");
            }
        }
        "ocf" | "systemd" | "service" | "lsb" => from.element.refuse("the name of the agent or the unit is invalid"),
        _ => from.element.refuse("only the classes ocf, systemd, service, lsb and stonith are imported"),
    }
}

/// Copies parameters, and separates the secrets.
pub fn read_parameters(from: &Pairs, to: &mut Parameters) {
    let mut bytes = 0;
    for (name, value, pair) in from.iter() {
        bytes += name.len() + value.len() + 8;
        let is_secret = is_secret(name) || has_secret_option(value);
        if !is_parameter(name) {
            pair.refuse("the name of a parameter has only letters, digits, - and _");
        } else if value == "lrm://" {
            pair.refuse("cibsecret has the value: name its file in secrets");
        } else if bytes > MAX_PARAMETER_BYTES || is_secret && to.secret.len() >= MAX_SECRETS {
            pair.refuse("the parameters exceed 16 KiB, or 16 secrets");
        } else if is_secret && !value.is_empty() {
            to.secret.insert(name.to_owned(), value.to_owned());
            pair.change("a file in secrets/: copy it to /etc/quorate/secrets on each node");
        } else {
            to.plain.insert(name.to_owned(), value.to_owned());
            pair.take("a parameter");
        }
    }
}

fn read_meta(name: &str, value: &str, pair: &Element, to: &mut Service) {
    match (name, boolean(value), value) {
        ("target-role", ..) => match role(value) {
            Some(Role::Started | Role::Promoted) => pair.take("the service runs"),
            Some(Role::Stopped) => pair.refuse("a file cannot say that a service is stopped"),
            Some(Role::Unpromoted) => pair.refuse("a promotion cannot be switched off"),
            None => refuse_value(pair),
        },
        ("is-managed", Some(false), _) | ("maintenance", Some(true), _) => {
            pair.refuse("a file cannot say that a service is unmanaged");
        }
        ("resource-stickiness", ..) if score(value) >= Some(0) => {
            to.stickiness = score(value);
            pair.change("placement.failback if the best location score leads by more; otherwise the service stays");
        }
        ("requires", _, "nothing") => pair.refuse("services stop without quorum"),
        ("requires", _, "quorum" | "fencing") if to.fencing != Fencing::Required => {
            pair.take_unused("no effect: the service has no fencing anyway");
        }
        ("requires", _, "quorum") => {
            to.fencing = Fencing::None;
            pair.change(UNFENCED);
        }
        ("requires", _, "fencing") => pair.take("fencing = \"required\""),
        ("requires" | "provides", _, "unfencing") => pair.refuse("there is no unfencing"),
        ("is-managed" | "critical", Some(true), _)
        | ("maintenance" | "allow-migrate" | "allow-unhealthy-nodes", Some(false), _)
        | ("priority", _, "0") => pair.take("Quorate does the same"),
        ("multiple-active", _, "stop_start" | "stop_unexpected") => pair.change("probes stop the surplus instances"),
        ("multiple-active", ..) => pair.refuse("probes always stop the surplus instances"),
        ("allow-migrate", Some(true), _) => {
            pair.refuse("there is no live migration: a move stops and starts the service")
        }
        ("priority", ..) => pair.change("if apart leaves too few nodes, level and name decide"),
        ("description" | "comment", ..) => pair.change("not needed: it is a comment"),
        _ if name.starts_with("remote-") || name.starts_with("container") => pair.refuse("there are no guest nodes"),
        _ if is_listed(CONTAINER_KEYS, name) => pair.take_unused("no effect: only a group or a clone reads it"),
        _ => pair.refuse("Quorate has no such meta attribute, or not this value"),
    }
}

/// Reads after how many failures a resource moves, and when they are forgotten.
fn read_failures(meta: &mut Pairs, repeats_starts: bool, to: &mut Service) {
    const MAX_TRIES: i64 = 1000;
    /// Stands for "never".
    const YEAR: Duration = Duration::from_hours(365 * 24);
    // Otherwise Pacemaker moves a resource at its first failed start. Here such starts count as tries, with growing pauses.
    let max_failures = if repeats_starts { MAX_TRIES + 1 } else { 10 };
    to.tries = repeats_starts.then_some(MAX_TRIES);
    if let Some((value, pair)) = meta.remove("migration-threshold") {
        match score(value) {
            Some(failures) if (1..=max_failures).contains(&failures) => {
                (to.tries, to.window) = (Some(failures - 1), Some(YEAR));
                pair.change("restart.tries, which is one less; it counts failed starts too");
            }
            Some(0..) if repeats_starts => pair.change("restart.tries has its maximum"),
            Some(0..) => pair.change("the default of restart.tries, so that a service that cannot start moves soon"),
            _ => refuse_value(pair),
        }
    }
    if let Some((value, pair)) = meta.remove("failure-timeout") {
        match duration(value) {
            Some(time) => {
                to.window = to.window.map(|never| if time.is_zero() { never } else { time });
                pair.change("restart.window, for a service with a migration-threshold; it counts while that is ready");
            }
            None => refuse_value(pair),
        }
    }
}
