//! The TOML tables of a service definition. The keys are the fields of the message `Service`, plus a few short forms.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::value::{Bytes, FlagOr, FlagOrSpan, Short, Span, TextOr};

/// A whole file.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct File {
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub services: BTreeMap<String, Definition>,
    /// Short for services with `site_group`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub tickets: BTreeMap<String, Ticket>,
    /// Short for `requires` and `placement.with`: each service of a list follows the one before it.
    #[serde(default, skip_serializing)]
    pub groups: BTreeMap<String, Vec<String>>,
    /// The fence devices. An empty table removes all.
    pub fencing: Option<BTreeMap<String, Device>>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub fencing_levels: BTreeMap<String, Vec<Vec<String>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fencing_options: Option<FencingOptions>,
}

/// The right to run a group of services in one site at a time.
#[derive(Debug, Default, Clone, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Ticket {
    #[serde(skip_serializing_if = "is_default")]
    pub description: String,
    /// The sites that may hold the ticket, the best first; empty means all.
    #[serde(skip_serializing_if = "is_default")]
    pub sites: Vec<String>,
    pub failover: Option<Failover>,
    #[serde(skip_serializing_if = "is_default")]
    pub failback: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub needs: Vec<String>,
    pub stop_within: Option<Span>,
}

impl From<Ticket> for Definition {
    fn from(from: Ticket) -> Self {
        let Ticket { description, sites, failover, failback, needs, stop_within } = from;
        let only_preferred = !sites.is_empty();
        let placement = Placement { preferred: sites, only_preferred, failback, ..Placement::default() };
        let placement = Some(placement).filter(|placement| *placement != Placement::default());
        Self {
            description,
            placement,
            failover,
            loss_timeout: stop_within,
            site_group: Some(SiteGroup { needs }),
            ..Self::default()
        }
    }
}

impl Definition {
    /// Returns the definition as a ticket, if a ticket can express all of it.
    pub fn to_ticket(&self) -> Option<Ticket> {
        let placement = self.placement.clone().unwrap_or_default();
        let ticket = Ticket {
            description: self.description.clone(),
            sites: placement.preferred,
            failover: self.failover,
            failback: placement.failback,
            needs: self.site_group.clone()?.needs,
            stop_within: self.loss_timeout,
        };
        Some(ticket).filter(|ticket| Self::from(ticket.clone()) == *self)
    }
}

/// Services in the sites of a cluster of clusters.
#[derive(Debug, Default, Clone, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct SiteGroup {
    #[serde(skip_serializing_if = "is_default")]
    pub needs: Vec<String>,
}

/// Whether a value equals the default for an omitted key.
fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// A service, without its name.
#[derive(Debug, Default, Clone, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Definition {
    #[serde(skip_serializing_if = "is_default")]
    pub description: String,
    /// Short for `program.command`, or for `task.command` with `task = true`.
    #[serde(skip_serializing_if = "is_default")]
    pub command: Option<Vec<String>>,
    #[serde(skip_serializing_if = "is_default")]
    pub user: String,
    #[serde(skip_serializing_if = "is_default")]
    pub group: String,
    #[serde(skip_serializing_if = "is_default")]
    pub folder: String,
    #[serde(skip_serializing_if = "is_default")]
    pub task: Option<FlagOr<Program>>,
    #[serde(skip_serializing_if = "is_default")]
    pub after: Vec<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub requires: Vec<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub level: u32,
    #[serde(skip_serializing_if = "is_default")]
    pub without_quorum: Option<WithoutQuorum>,
    #[serde(skip_serializing_if = "is_default")]
    pub grace: Option<Span>,
    #[serde(skip_serializing_if = "is_default")]
    pub loss_timeout: Option<Span>,
    #[serde(skip_serializing_if = "is_default")]
    pub failover: Option<Failover>,
    #[serde(skip_serializing_if = "is_default")]
    pub fencing: Option<Fencing>,
    #[serde(skip_serializing_if = "is_default")]
    pub fence_on_stop_failure: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub probe: Option<bool>,
    #[serde(skip_serializing_if = "is_default")]
    pub in_transition: Option<InTransition>,
    #[serde(skip_serializing_if = "is_default")]
    pub transition_signal: String,
    #[serde(skip_serializing_if = "is_default")]
    pub start_timeout: Option<Span>,
    #[serde(skip_serializing_if = "is_default")]
    pub stop_timeout: Option<Span>,
    #[serde(skip_serializing_if = "is_default")]
    pub stop_signal: String,
    #[serde(skip_serializing_if = "is_default")]
    pub stop_main_only: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub monitor_timeout: Option<Span>,
    #[serde(skip_serializing_if = "is_default")]
    pub outlive_agent: Option<Span>,
    #[serde(skip_serializing_if = "is_default")]
    pub ticket: String,
    #[serde(skip_serializing_if = "is_default")]
    pub systemd: Option<TextOr<Systemd>>,
    #[serde(skip_serializing_if = "is_default")]
    pub readiness: Option<TextOr<Readiness>>,
    #[serde(skip_serializing_if = "is_default")]
    pub environment: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "is_default")]
    pub secrets: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "is_default")]
    pub program: Option<Program>,
    #[serde(skip_serializing_if = "is_default")]
    pub ocf: Option<Ocf>,
    #[serde(skip_serializing_if = "is_default")]
    pub site_group: Option<SiteGroup>,
    #[serde(skip_serializing_if = "is_default")]
    pub placement: Option<Placement>,
    #[serde(skip_serializing_if = "is_default")]
    pub health: Option<Health>,
    #[serde(skip_serializing_if = "is_default")]
    pub restart: Option<Restart>,
    #[serde(skip_serializing_if = "is_default")]
    pub log: Option<Log>,
}

/// A program.
#[derive(Debug, Default, Clone, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Program {
    pub command: Vec<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub user: String,
    #[serde(skip_serializing_if = "is_default")]
    pub group: String,
    #[serde(skip_serializing_if = "is_default")]
    pub folder: String,
    #[serde(skip_serializing_if = "is_default")]
    pub environment: BTreeMap<String, String>,
}

/// The name of a systemd unit.
#[derive(Debug, Default, Clone, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Systemd {
    pub unit: String,
}

impl Short for Systemd {
    const EXPECTED: &'static str = "the name of a unit, as in \"nginx.service\",";

    fn of_text(text: &str) -> Option<Self> {
        Some(Self { unit: text.to_owned() })
    }

    fn as_text(&self) -> Option<&str> {
        Some(&self.unit)
    }
}

/// A resource agent.
#[derive(Debug, Default, Clone, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Ocf {
    pub agent: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub parameters: BTreeMap<String, String>,
}

/// Placement of a service on nodes.
#[derive(Debug, Default, Clone, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Placement {
    #[serde(skip_serializing_if = "is_default")]
    pub instances: Option<u32>,
    #[serde(skip_serializing_if = "is_default")]
    pub every_member: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub preferred: Vec<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub only_preferred: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub spread: String,
    #[serde(skip_serializing_if = "is_default")]
    pub network: String,
    #[serde(skip_serializing_if = "is_default")]
    pub failback: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub with: String,
    #[serde(skip_serializing_if = "is_default")]
    pub apart: Vec<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub selector: BTreeMap<String, String>,
}

/// Behavior of a service without quorum.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum WithoutQuorum {
    Stop,
    Freeze,
    CarryOn,
}

/// The need for proof that a lost instance has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fencing {
    None,
    Required,
}

/// A fence device, without its name.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Device {
    #[serde(skip_serializing_if = "is_default")]
    pub agent: String,
    #[serde(skip_serializing_if = "is_default")]
    pub watchdog: String,
    #[serde(skip_serializing_if = "is_default")]
    pub nodes: Vec<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub timeout: Option<Span>,
    #[serde(skip_serializing_if = "is_default")]
    pub power_on: Option<bool>,
    #[serde(skip_serializing_if = "is_default")]
    pub parameters: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "is_default")]
    pub secrets: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "is_default")]
    pub plugs: BTreeMap<String, String>,
}

/// Options for all fence devices.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct FencingOptions {
    pub delay: Option<Span>,
}

/// Behavior of an instance when its node is lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Failover {
    Auto,
    Manual,
}

/// Behavior of a service during a transition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum InTransition {
    Keep,
    Signal,
    Restart,
}

/// Readiness check of a service.
#[derive(Debug, Default, Clone, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Readiness {
    #[serde(skip_serializing_if = "is_default")]
    pub notify: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub tcp: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub http: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub command: Option<Vec<String>>,
    #[serde(skip_serializing_if = "is_default")]
    pub timeout: Option<Span>,
    #[serde(skip_serializing_if = "is_default")]
    pub interval: Option<Span>,
    #[serde(skip_serializing_if = "is_default")]
    pub grpc: Option<TextOr<Grpc>>,
}

impl Short for Readiness {
    const EXPECTED: &'static str = "\"notify\"";

    fn of_text(text: &str) -> Option<Self> {
        (text == "notify").then(|| Self { notify: true, ..Self::default() })
    }

    fn as_text(&self) -> Option<&str> {
        (*self == Self { notify: true, ..Self::default() }).then_some("notify")
    }
}

/// A check through the gRPC health service.
#[derive(Debug, Default, Clone, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Grpc {
    pub address: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub service: String,
}

impl Short for Grpc {
    const EXPECTED: &'static str = "an address, as in \"127.0.0.1:50051\",";

    fn of_text(text: &str) -> Option<Self> {
        Some(Self { address: text.to_owned(), service: String::new() })
    }

    fn as_text(&self) -> Option<&str> {
        self.service.is_empty().then_some(&self.address)
    }
}

/// Health check of a service.
#[derive(Debug, Default, Clone, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Health {
    /// The service reports its own health at this interval.
    #[serde(skip_serializing_if = "is_default")]
    pub watchdog: Option<FlagOrSpan>,
    #[serde(skip_serializing_if = "is_default")]
    pub tcp: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub http: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub command: Option<Vec<String>>,
    #[serde(skip_serializing_if = "is_default")]
    pub timeout: Option<Span>,
    #[serde(skip_serializing_if = "is_default")]
    pub interval: Option<Span>,
    #[serde(skip_serializing_if = "is_default")]
    pub failures: u32,
    #[serde(skip_serializing_if = "is_default")]
    pub grpc: Option<TextOr<Grpc>>,
}

/// Restart policy after a failure.
#[derive(Debug, Default, Clone, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Restart {
    #[serde(skip_serializing_if = "is_default")]
    pub tries: Option<u32>,
    #[serde(skip_serializing_if = "is_default")]
    pub window: Option<Span>,
    #[serde(skip_serializing_if = "is_default")]
    pub pause: Option<Span>,
    #[serde(skip_serializing_if = "is_default")]
    pub pause_max: Option<Span>,
}

/// Limits for the stored output of a service.
#[derive(Debug, Default, Clone, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Log {
    #[serde(skip_serializing_if = "is_default")]
    pub bytes: Option<Bytes>,
    #[serde(skip_serializing_if = "is_default")]
    pub files: u32,
}
