//! The TOML tables of a service definition. The keys are the fields of the message `Service`, plus a few short forms.
//!
//! A key with `=> field` is copied to and from that field of the message. `message.rs` converts the other keys.

use std::collections::BTreeMap;

use quorate::v1;
use serde::{Deserialize, Serialize};

use super::table::{Convert, choices, table};
use super::value::{Bytes, FlagOr, FlagOrSpan, ShortForm, Span, TextOr};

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

table! {
    /// A service, without its name.
    struct Definition => Service + [name, kind, placement, readiness, health, restart, log, promoted] {
        description: String => description,
        /// Short for `program.command`, or for `task.command` with `task = true`.
        command: Option<Vec<String>>,
        user: String,
        group: String,
        folder: String,
        task: Option<FlagOr<Program>>,
        after: Vec<String> => after,
        requires: Vec<String> => requires,
        level: u32 => level,
        without_quorum: Option<WithoutQuorum> => without_quorum,
        grace: Option<Span> => grace,
        loss_timeout: Option<Span> => loss_timeout,
        failover: Option<Failover> => failover,
        fencing: Option<Fencing> => fencing,
        fence_on_stop_failure: bool => fence_on_stop_failure,
        probe: Option<bool> => probe,
        in_transition: Option<InTransition> => in_transition,
        transition_signal: String => transition_signal,
        start_timeout: Option<Span> => start_timeout,
        stop_timeout: Option<Span> => stop_timeout,
        stop_signal: String => stop_signal,
        stop_main_only: bool => stop_main_only,
        monitor_timeout: Option<Span> => monitor_timeout,
        outlive_agent: Option<Span> => outlive_agent,
        ticket: String => ticket,
        pacemaker_commands: bool => pacemaker_commands,
        resource_name: String => resource_name,
        accept_risks: Vec<Risk> => accept_risks,
        systemd: Option<TextOr<Systemd>>,
        readiness: Option<TextOr<Readiness>>,
        environment: BTreeMap<String, String>,
        secrets: BTreeMap<String, String> => secrets,
        program: Option<Program>,
        ocf: Option<Ocf>,
        site_group: Option<SiteGroup>,
        placement: Option<Placement>,
        /// `true` is short for a table without keys.
        promoted: Option<FlagOr<Promotion>>,
        health: Option<Health>,
        restart: Option<Restart>,
        log: Option<Log>,
    }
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

impl ShortForm for Systemd {
    const EXPECTED: &'static str = "the name of a unit, as in \"nginx.service\",";

    fn from_text(text: &str) -> Option<Self> {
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

table! {
    /// Placement of a service on nodes.
    struct Placement => Placement + [count] {
        instances: Option<u32>,
        every_member: bool,
        preferred: Vec<String> => preferred,
        only_preferred: bool => only_preferred,
        spread: String => spread,
        network: String => network,
        failback: bool => failback,
        with: String => with,
        apart: Vec<String> => apart,
        selector: BTreeMap<String, String> => selector,
    }
}

table! {
    /// The promoted role of a service.
    struct Promotion => Promotion + [count] {
        count: Option<u32>,
        preferred: Vec<String> => preferred,
        min_ready: u32 => min_ready,
        promote_timeout: Option<Span> => promote_timeout,
        demote_timeout: Option<Span> => demote_timeout,
        promote: Vec<String> => promote,
        demote: Vec<String> => demote,
        score: Vec<String> => score,
        follow: Vec<String> => follow,
        is_promoted: Vec<String> => is_promoted,
        interval: Option<Span> => interval,
        pre_start: Vec<String> => pre_start,
        max_lag: Option<Span> => max_lag,
        replication: Option<Replication> => replication,
    }
}

choices! {
    /// How the instances of a promoted role replicate.
    enum Replication { Synchronous, Asynchronous }
}

choices! {
    /// A harm that a definition may do.
    enum Risk { LostWrites, SeveralPrimaries, RunsTwice, MissingStorage, FallingTokens, NodeReset, UnknownParameters }
}

choices! {
    /// Behavior of a service without quorum.
    enum WithoutQuorum { Stop, Freeze, CarryOn }
}

choices! {
    /// The need for proof that a lost instance has ended.
    enum Fencing { None, Required }
}

table! {
    /// A fence device, without its name.
    struct Device => FenceDevice + [name] {
        agent: String => agent,
        watchdog: String => watchdog,
        nodes: Vec<String> => nodes,
        timeout: Option<Span> => timeout,
        power_on: Option<bool> => power_on,
        parameters: BTreeMap<String, String> => parameters,
        secrets: BTreeMap<String, String> => secrets,
        plugs: BTreeMap<String, String> => plugs,
    }
}

/// Options for all fence devices.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct FencingOptions {
    pub delay: Option<Span>,
}

choices! {
    /// Behavior of an instance when its node is lost.
    enum Failover { Auto, Manual }
}

choices! {
    /// Behavior of a service during a transition.
    enum InTransition { Keep, Signal, Restart }
}

table! {
    /// Readiness check of a service.
    struct Readiness {
        notify: bool,
        tcp: Option<String>,
        http: Option<String>,
        command: Option<Vec<String>>,
        timeout: Option<Span>,
        interval: Option<Span>,
        grpc: Option<TextOr<Grpc>>,
    }
}

impl ShortForm for Readiness {
    const EXPECTED: &'static str = "\"notify\"";

    fn from_text(text: &str) -> Option<Self> {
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

impl ShortForm for Grpc {
    const EXPECTED: &'static str = "an address, as in \"127.0.0.1:50051\",";

    fn from_text(text: &str) -> Option<Self> {
        Some(Self { address: text.to_owned(), service: String::new() })
    }

    fn as_text(&self) -> Option<&str> {
        self.service.is_empty().then_some(&self.address)
    }
}

table! {
    /// Health check of a service.
    struct Health {
        /// The service reports its own health at this interval.
        watchdog: Option<FlagOrSpan>,
        tcp: Option<String>,
        http: Option<String>,
        command: Option<Vec<String>>,
        timeout: Option<Span>,
        interval: Option<Span>,
        failures: u32,
        grpc: Option<TextOr<Grpc>>,
    }
}

table! {
    /// Restart policy after a failure.
    struct Restart => RestartPolicy + [] {
        tries: Option<u32> => tries,
        window: Option<Span> => window,
        pause: Option<Span> => pause,
        pause_max: Option<Span> => pause_max,
    }
}

table! {
    /// Limits for the stored output of a service.
    struct Log {
        bytes: Option<Bytes>,
        files: u32,
    }
}
