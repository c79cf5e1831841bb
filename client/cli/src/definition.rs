//! Service definitions as TOML: the input of `service apply` and the output of `service show --toml`.
//!
//! [`form`] defines the tables and their keys, [`message`] converts them to and from protobuf messages, [`value`]
//! defines the types of single values, [`parse_error`] describes parse errors, and [`source`] reads files. This module does
//! not repeat the agents' checks, such as ranges and references between services.

pub mod devices;
mod form;
mod group;
mod message;
mod parse_error;
mod source;
mod table;
mod value;

use std::collections::BTreeMap;

use quorate::v1;

pub use self::form::Definition;
pub use self::parse_error::most_similar;
pub use self::source::{Definitions, read, read_text};

/// Error text for a definition that is invalid, or cannot be written as TOML.
pub type DefinitionError = String;

/// Converts a definition to a `Service` message.
pub fn to_message(name: &str, definition: Definition) -> Result<v1::Service, DefinitionError> {
    message::service(name, definition).map_err(|error| format!("service {name:?}: {error}"))
}

/// Converts a `Service` message to a definition. A message of a later version may have content that this version cannot
/// write.
pub fn from_message(service: &v1::Service) -> Result<Definition, DefinitionError> {
    message::definition(service).map_err(|error| format!("service {:?}: {error}", service.name))
}

/// Writes definitions as TOML.
pub fn to_toml(services: impl IntoIterator<Item = (String, Definition)>) -> Result<String, DefinitionError> {
    let mut file = form::File::default();
    for (name, definition) in services {
        match definition.to_ticket() {
            Some(ticket) => drop(file.tickets.insert(name, ticket)),
            None => drop(file.services.insert(name, definition)),
        }
    }
    toml::to_string(&file).map_err(|error| error.to_string())
}

/// Parses TOML. `source` names the input in errors.
pub fn from_toml(source: &str, text: &str) -> Result<BTreeMap<String, Definition>, DefinitionError> {
    let form::File { mut services, tickets, groups, .. } = parse_error::parse(source, text)?;
    for (name, members) in groups {
        group::link(&members, &mut services).map_err(|error| format!("{source}: group {name:?}: {error}"))?;
    }
    for (name, ticket) in tickets {
        if services.insert(name.clone(), ticket.into()).is_some() {
            return Err(format!("{source}: {name:?} is both a service and a ticket"));
        }
    }
    Ok(services)
}

/// Returns the fields of a definition as TOML values, keyed by paths such as `placement.instances`.
pub fn fields(definition: &Definition) -> BTreeMap<String, String> {
    let mut fields = BTreeMap::new();
    let value = definition.to_ticket().map_or_else(|| toml::Value::try_from(definition), toml::Value::try_from);
    if let Ok(toml::Value::Table(table)) = value {
        flatten("", &table, &mut fields);
        // Resources have no watchdog, though the long form uses that key for the interval of their monitor.
        if table.contains_key("ocf") || table.contains_key("systemd") {
            let interval = fields.remove("health.watchdog").filter(|value| value != "true");
            fields.extend(interval.map(|value| ("health.interval".to_owned(), value)));
        }
    }
    fields
}

fn flatten(prefix: &str, table: &toml::Table, fields: &mut BTreeMap<String, String>) {
    for (key, value) in table {
        let path = if prefix.is_empty() { key.clone() } else { format!("{prefix}.{key}") };
        match value {
            toml::Value::Table(inner) => flatten(&path, inner, fields),
            value => drop(fields.insert(path, value.to_string())),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::collections::HashMap;
    use std::time::Duration;

    use quorate::v1::{check, placement, readiness, service::Kind};

    use super::*;

    fn read(text: &str) -> v1::Service {
        let (name, definition) = from_toml("test", text).unwrap().pop_first().unwrap();
        to_message(&name, definition).unwrap()
    }

    fn conversion_error(keys: &str) -> String {
        let mut definitions = from_toml("test", &format!("[services.web]\n{keys}\n")).unwrap();
        to_message("web", definitions.remove("web").unwrap()).unwrap_err()
    }

    fn span(duration: Duration) -> Option<prost_types::Duration> {
        duration.try_into().ok()
    }

    /// Writes a service as TOML, and reads it back.
    fn round_trip(service: &v1::Service) -> String {
        let text = to_toml([(service.name.clone(), from_message(service).unwrap())]).unwrap();
        assert_eq!(read(&text), *service, "{text}");
        text
    }

    /// All fields, none at its default.
    const FULL: &str = r#"
[services.web]
description = "The shop"
command = ["/usr/bin/web", "--port", "80"]
environment = { MODE = "fast", LANG = "C" }
user = "www"
group = "www-data"
folder = "/srv"
after = ["cache"]
requires = ["db", "vip"]
level = 3
placement = { instances = 2, selector = { disk = "ssd", zone = "a" }, preferred = ["n1", "n2"], only_preferred = true, spread = "rack", network = "front", failback = true, with = "vip", apart = ["batch"] }
without_quorum = "freeze"
grace = "0s"
loss_timeout = "1s 500ms"
failover = "manual"
in_transition = "signal"
transition_signal = "SIGUSR1"
readiness = { tcp = "127.0.0.1:80", interval = "200ms", timeout = "2s" }
health = { http = "http://127.0.0.1/healthz", interval = "3s", timeout = "500ms", failures = 5 }
start_timeout = "1m"
stop_timeout = "20s"
stop_signal = "SIGINT"
restart = { tries = 0, window = "2m", pause = "1s", pause_max = "30s" }
log = { bytes = "4MiB", files = 7 }
outlive_agent = "5s"
ticket = "shop"
secrets = { KEY = "/etc/key", PIN = "/etc/pin" }
stop_main_only = true
fencing = "required"
fence_on_stop_failure = true
probe = false
monitor_timeout = "9s"
pacemaker_commands = true
resource_name = "p_web"
accept_risks = ["lost-writes", "unknown-parameters"]

[services.web.promoted]
count = 2
preferred = ["n2"]
min_ready = 2
promote_timeout = "40s"
demote_timeout = "50s"
promote = ["/bin/up"]
demote = ["/bin/down"]
score = ["/bin/score"]
follow = ["/bin/follow"]
is_promoted = ["/bin/is-up"]
interval = "4s"
pre_start = ["/bin/rewind"]
max_lag = "45s"
replication = "asynchronous"
"#;

    fn full() -> v1::Service {
        let texts = |texts: &[&str]| texts.iter().map(|&text| text.to_owned()).collect::<Vec<_>>();
        let pairs = |pairs: [(&str, &str); 2]| pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
        let second = Duration::from_secs(1);
        let tcp = check::Kind::Tcp("127.0.0.1:80".to_owned());
        let http = check::Kind::Http("http://127.0.0.1/healthz".to_owned());
        v1::Service {
            name: "web".to_owned(),
            description: "The shop".to_owned(),
            kind: Some(Kind::Program(v1::Program {
                command: texts(&["/usr/bin/web", "--port", "80"]),
                environment: pairs([("MODE", "fast"), ("LANG", "C")]),
                user: "www".to_owned(),
                group: "www-data".to_owned(),
                folder: "/srv".to_owned(),
            })),
            after: texts(&["cache"]),
            requires: texts(&["db", "vip"]),
            level: 3,
            placement: Some(v1::Placement {
                count: Some(placement::Count::Instances(2)),
                selector: pairs([("disk", "ssd"), ("zone", "a")]),
                preferred: texts(&["n1", "n2"]),
                only_preferred: true,
                network: "front".to_owned(),
                spread: "rack".to_owned(),
                failback: true,
                with: "vip".to_owned(),
                apart: texts(&["batch"]),
            }),
            without_quorum: v1::WithoutQuorum::Freeze.into(),
            grace: span(Duration::ZERO),
            loss_timeout: span(second * 3 / 2),
            failover: v1::Failover::Manual.into(),
            in_transition: v1::InTransition::Signal.into(),
            transition_signal: "SIGUSR1".to_owned(),
            readiness: Some(v1::Readiness {
                kind: Some(readiness::Kind::Check(v1::Check { kind: Some(tcp), timeout: span(second * 2) })),
                interval: span(second / 5),
            }),
            health: Some(v1::HealthCheck {
                check: Some(v1::Check { kind: Some(http), timeout: span(second / 2) }),
                interval: span(second * 3),
                failures: 5,
            }),
            start_timeout: span(second * 60),
            stop_timeout: span(second * 20),
            stop_signal: "SIGINT".to_owned(),
            restart: Some(v1::RestartPolicy {
                tries: Some(0),
                window: span(second * 120),
                pause: span(second),
                pause_max: span(second * 30),
            }),
            log: Some(v1::LogLimits { bytes: 4 << 20, files: 7 }),
            outlive_agent: span(second * 5),
            ticket: "shop".to_owned(),
            secrets: pairs([("KEY", "/etc/key"), ("PIN", "/etc/pin")]),
            stop_main_only: true,
            fencing: v1::Fencing::Required.into(),
            fence_on_stop_failure: true,
            probe: Some(false),
            monitor_timeout: span(second * 9),
            pacemaker_commands: true,
            resource_name: "p_web".to_owned(),
            accept_risks: vec![v1::Risk::LostWrites.into(), v1::Risk::UnknownParameters.into()],
            promoted: Some(v1::Promotion {
                count: 2,
                preferred: texts(&["n2"]),
                min_ready: 2,
                promote_timeout: span(second * 40),
                demote_timeout: span(second * 50),
                promote: texts(&["/bin/up"]),
                demote: texts(&["/bin/down"]),
                score: texts(&["/bin/score"]),
                follow: texts(&["/bin/follow"]),
                is_promoted: texts(&["/bin/is-up"]),
                interval: span(second * 4),
                pre_start: texts(&["/bin/rewind"]),
                max_lag: span(second * 45),
                replication: v1::Replication::Asynchronous.into(),
            }),
        }
    }

    #[test]
    fn every_toml_key_sets_its_field() {
        assert_eq!(read(FULL), full());
    }

    #[test]
    fn mistyped_risk_is_refused() {
        let error = from_toml("test", "[services.db]\naccept_risks = [\"lost-write\"]\n").unwrap_err();
        assert!(error.contains("lost-writes"), "{error}");
    }

    #[test]
    fn promoted_has_a_short_form() {
        let with = |value: &str| read(&format!("[services.db]\nocf.agent = \"a:b\"\npromoted = {value}\n"));
        assert_eq!((with("true"), with("false").promoted), (with("{}"), None));
        assert!(round_trip(&with("{}")).contains("promoted = true"));
    }

    #[test]
    fn service_survives_toml_round_trip() {
        let text = round_trip(&full());
        assert!(text.contains("bytes = \"4MiB\"") && text.contains("loss_timeout = \"1s 500ms\""), "{text}");
        assert_eq!(to_toml([("web".to_owned(), from_message(&read(&text)).unwrap())]).unwrap(), text);

        let program = |kind: fn(v1::Program) -> Kind| v1::Service {
            name: "web".to_owned(),
            kind: Some(kind(v1::Program { command: vec!["/bin/web".to_owned()], ..v1::Program::default() })),
            ..v1::Service::default()
        };
        let plain = program(Kind::Program);
        assert_eq!(round_trip(&plain), "[services.web]\ncommand = [\"/bin/web\"]\n");
        assert!(round_trip(&program(Kind::Task)).contains("task = true"));
        let parameters =
            HashMap::from([("ip".to_owned(), "10.0.0.9".to_owned()), ("nic".to_owned(), "eth0".to_owned())]);
        let ocf = v1::OcfAgent { agent: "heartbeat:IPaddr2".to_owned(), parameters: parameters.into_iter().collect() };
        round_trip(&v1::Service { kind: Some(Kind::Ocf(ocf)), ..plain.clone() });
        let unit = v1::SystemdUnit { unit: "nginx.service".to_owned() };
        let systemd = v1::Service { kind: Some(Kind::Systemd(unit)), ..plain.clone() };
        assert!(round_trip(&systemd).contains("systemd = \"nginx.service\""));

        let group = Kind::SiteGroup(v1::ServiceGroup { needs: vec!["copy".to_owned()] });
        let ticket = v1::Service { loss_timeout: span(Duration::from_secs(5)), kind: Some(group), ..plain.clone() };
        assert_eq!(round_trip(&ticket), "[tickets.web]\nneeds = [\"copy\"]\nstop_within = \"5s\"\n");
        // A ticket has no level.
        let levelled = v1::Service { level: 3, ..ticket };
        assert!(round_trip(&levelled).starts_with("[services.web]\nlevel = 3\n"));

        // Empty tables survive the round trip, and so do names that are not bare keys.
        round_trip(&v1::Service {
            name: "a.b-c".to_owned(),
            placement: Some(v1::Placement::default()),
            restart: Some(v1::RestartPolicy::default()),
            log: Some(v1::LogLimits::default()),
            health: Some(v1::HealthCheck::default()),
            without_quorum: v1::WithoutQuorum::Stop.into(),
            ..plain.clone()
        });
        let every = Some(placement::Count::EveryMember(v1::EveryMember {}));
        round_trip(&v1::Service {
            placement: Some(v1::Placement { count: every, ..v1::Placement::default() }),
            without_quorum: v1::WithoutQuorum::CarryOn.into(),
            in_transition: v1::InTransition::Restart.into(),
            ..plain
        });
    }

    #[test]
    fn every_kind_of_check_can_be_written() {
        let grpc = |service: &str| {
            check::Kind::Grpc(v1::GrpcCheck { address: "127.0.0.1:50051".to_owned(), service: service.to_owned() })
        };
        let command = check::Kind::Command(v1::CommandCheck { command: vec!["true".to_owned()] });
        for kind in [grpc(""), grpc("shop"), command, check::Kind::Tcp("127.0.0.1:1".to_owned())] {
            let check = v1::Check { kind: Some(kind), timeout: None };
            let readiness = Some(v1::Readiness { kind: Some(readiness::Kind::Check(check.clone())), interval: None });
            let health = Some(v1::HealthCheck { check: Some(check), ..v1::HealthCheck::default() });
            round_trip(&v1::Service { readiness, health, ..full() });
        }
        for interval in [None, span(Duration::from_millis(50))] {
            let kind = Some(readiness::Kind::Notify(v1::NotifyReadiness {}));
            let readiness = Some(v1::Readiness { kind, interval });
            let health = Some(v1::HealthCheck { check: None, interval, failures: 2 });
            round_trip(&v1::Service { readiness, health, ..full() });
        }
    }

    #[test]
    fn short_forms_equal_long_forms() {
        for (short, long) in [
            ("ocf.agent = 'a:b'\nhealth.timeout = '9s'", "ocf.agent = 'a:b'\nhealth = {}\nmonitor_timeout = '9s'"),
            ("command = [\"a\"]\nuser = \"b\"", "program = { command = [\"a\"], user = \"b\" }"),
            ("command = [\"a\"]\ntask = true", "task = { command = [\"a\"] }"),
            ("systemd = \"a.service\"", "systemd = { unit = \"a.service\" }"),
            ("command = [\"a\"]\nreadiness = \"notify\"", "command = [\"a\"]\nreadiness = { notify = true }"),
            (
                "command = [\"a\"]\nhealth = { watchdog = \"5s\" }",
                "command = [\"a\"]\nhealth = { watchdog = true, interval = \"5s\" }",
            ),
            (
                "ocf = { agent = \"a:b\" }\nhealth = { interval = \"5s\" }",
                "ocf = { agent = \"a:b\" }\nhealth = { watchdog = \"5s\" }",
            ),
            (
                "command = [\"a\"]\nlog = { bytes = \"1KiB\" }",
                "command = [\"a\"]\ntask = false\nlog = { bytes = 1024 }",
            ),
        ] {
            let parse = |keys: &str| read(&format!("[services.web]\n{keys}\n"));
            assert_eq!(parse(short), parse(long), "{short}");
        }
    }

    #[test]
    fn conflicting_keys_are_reported() {
        for (keys, part) in [
            ("level = 1", "nothing to run: set command, systemd or ocf"),
            ("command = [\"a\"]\nsystemd = \"a.service\"", "only one of command and systemd may be given"),
            ("task = true", "task = true needs a command"),
            ("command = [\"a\"]\npromoted.count = 0", "promoted.count: at least 1 is needed"),
            ("systemd = \"a.service\"\nuser = \"x\"", "need a command"),
            (
                "command = [\"a\"]\nplacement = { instances = 1, every_member = true }",
                "only one of instances and every_member",
            ),
            (
                "command = [\"a\"]\nreadiness = { tcp = \"a\", http = \"b\" }",
                "readiness: only one of tcp and http may be given",
            ),
            ("command = [\"a\"]\nreadiness = { interval = \"1s\" }", "readiness: give \"notify\", or one of"),
            ("command = [\"a\"]\nhealth = { interval = \"1s\" }", "health: give watchdog, or one of"),
            (
                "command = [\"a\"]\nhealth = { watchdog = true, tcp = \"a\" }",
                "health: only one of watchdog and a check",
            ),
            ("command = [\"a\"]\nhealth = { watchdog = true, timeout = \"1s\" }", "health: timeout needs a check"),
        ] {
            let error = conversion_error(keys);
            assert!(error.starts_with("service \"web\": ") && error.contains(part), "{error}");
        }
    }

    #[test]
    fn unknown_values_of_later_release_are_errors() {
        let newer = v1::Service { without_quorum: 99, ..full() };
        assert!(
            from_message(&newer)
                .unwrap_err()
                .contains("without_quorum has a value that this version of quorate does not know")
        );
        assert!(from_message(&v1::Service { kind: None, ..full() }).is_err());
    }

    #[test]
    fn fields_are_found_by_their_paths() {
        let fields = fields(&from_message(&full()).unwrap());
        assert_eq!(fields["placement.instances"], "2");
        assert_eq!(fields["requires"], "[\"db\", \"vip\"]");
        assert_eq!(fields["placement.selector.disk"], "\"ssd\"");
    }
}
