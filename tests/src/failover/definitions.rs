//! The services of the example `ip-failover` as API messages, and its quick settings.

use std::path::Path;

use quorate::v1::{self, check, placement::Count, readiness, service::Kind};

use super::{ADDRESS, PORT};
use crate::services::millis;

/// Returns the services for this network interface. The address moves after `tries` attempts on a node.
#[must_use]
pub fn definitions(interface: &str, tries: u32) -> Vec<v1::Service> {
    let (address, port) = (ADDRESS.to_string(), PORT.to_string());
    let notify = readiness::Kind::Notify(v1::NotifyReadiness {});
    let vip = v1::Service {
        loss_timeout: millis(1000),
        readiness: Some(v1::Readiness { kind: Some(notify), interval: None }),
        health: Some(v1::HealthCheck { check: None, interval: millis(2000), failures: 0 }),
        restart: Some(v1::RestartPolicy { tries: Some(tries), ..<_>::default() }),
        ..service("vip", &["vip.py", &address, interface])
    };
    let url = format!("http://{address}:{port}/");
    let http_check = v1::Check { kind: Some(check::Kind::Http(url)), timeout: None };
    let web = v1::Service {
        requires: vec!["vip".to_owned()],
        placement: Some(v1::Placement { with: "vip".to_owned(), ..single() }),
        readiness: Some(v1::Readiness { kind: Some(readiness::Kind::Check(http_check)), interval: millis(20) }),
        ..service("web", &["web.py", &address, &port])
    };
    let everywhere = v1::Placement { count: Some(Count::EveryMember(v1::EveryMember {})), ..<_>::default() };
    let watcher = v1::Service {
        placement: Some(everywhere),
        in_transition: v1::InTransition::Signal.into(),
        ..service("watcher", &["watcher.py", &address, interface])
    };
    vec![vip, web, watcher]
}

/// Returns the settings in `quorated-quick.toml`, as flags.
#[must_use]
pub fn quick_flags() -> Vec<String> {
    let settings = include_str!("../../examples/ip-failover/quorated-quick.toml")
        .lines()
        .filter_map(|line| line.split_once(" = "));
    settings.map(|(key, value)| format!("--{}={}", key.replace('_', "-"), value.trim_matches('"'))).collect()
}

/// Returns the services in `services-quick.toml`: only the address moves, and it goes as soon as its node loses quorum.
#[must_use]
pub fn quick_definitions(interface: &str, tries: u32) -> Vec<v1::Service> {
    let [vip, _, watcher] = definitions(interface, tries).try_into().expect("there are three services");
    let web = v1::Service { placement: watcher.placement, ..service("web", &["web.py", "0.0.0.0", &PORT.to_string()]) };
    vec![v1::Service { grace: millis(0), loss_timeout: millis(50), ..vip }, web]
}

fn single() -> v1::Placement {
    v1::Placement { count: Some(Count::Instances(1)), ..<_>::default() }
}

fn service(name: &str, args: &[&str]) -> v1::Service {
    let program = v1::Program { command: program(args), ..<_>::default() };
    v1::Service {
        name: name.to_owned(),
        kind: Some(Kind::Program(program)),
        placement: Some(single()),
        ..v1::Service::default()
    }
}

/// The command of a program of the example with these arguments.
#[must_use]
pub fn program(args: &[&str]) -> Vec<String> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/ip-failover");
    let path = folder.join(args[0]).display().to_string();
    let python = ["/usr/bin/python3", "-S", &path].map(str::to_owned);
    python.into_iter().chain(args[1..].iter().map(|&arg| arg.to_owned())).collect()
}
