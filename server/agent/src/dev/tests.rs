//! Tests of the plan of a cluster, and of the texts that describe it.

use std::{net::TcpListener, path::Path};

use clap::{Args, Command};
use quorate_agent_config::{Config, SettingsArgs};
use quorate_agent_tls::{ApiTls, KnownCertificates, PeerTls};

use super::{Certificates, Plan, check_addresses_free, commands::examples};
use crate::cli::DevArgs;

fn args(nodes: u16, base_port: u16, extra: &[&str]) -> DevArgs {
    let extra = extra.iter().map(ToString::to_string).collect();
    DevArgs { nodes, sites: 1, base_port, data_dir: None, respawn: false, tls: false, etcd: false, extra }
}

fn load_config(flags: &[String]) -> Config {
    let command = SettingsArgs::augment_args(Command::new("quorated").no_binary_name(true));
    Config::load(&command.get_matches_from(flags)).unwrap()
}

#[test]
fn ports_match_the_documentation() {
    let plan = Plan::new(&args(3, 7400, &[]), "/data".into());
    let ports: Vec<_> = plan.nodes.iter().map(|node| (node.api.port(), node.peer.port(), node.http.port())).collect();
    assert_eq!(ports, [(7401, 7501, 7601), (7402, 7502, 7602), (7403, 7503, 7603)]);
}

#[test]
fn flags_of_every_node_are_a_valid_configuration() {
    let plan = Plan::new(&args(50, 65_000, &["--heartbeat", "50ms"]), "/data".into());
    for node in &plan.nodes {
        let config = load_config(&node.flags);
        assert_eq!((config.node_name.as_str(), config.cluster.as_str()), (node.name.as_str(), "dev"));
        assert_eq!(
            (config.api_listen, config.networks[0].listen, config.http_listen),
            (node.api, node.peer, Some(node.http))
        );
        let own = plan.nodes[..3].iter().filter(|other| other.name == node.name).count();
        assert_eq!(config.discovery.seeds.len(), 3 - own, "a few seeds are enough");
        assert_eq!(config.discovery.multicast.as_ref().unwrap().group.port(), 65_000);
        assert_eq!(config.timing.heartbeat.as_millis(), 50);
        assert!(config.warnings().is_empty(), "{:?}", config.warnings());
    }
}

#[test]
fn certificates_load_and_appear_in_the_examples() {
    let folder = tempfile::tempdir().unwrap();
    let mut plan = Plan::new(&args(2, 7400, &[]), folder.path().into());
    let certificates = Certificates::create(&folder.path().join("t l s"), &mut plan.nodes).unwrap();
    certificates.load().unwrap();
    for node in &plan.nodes {
        let config = load_config(&node.flags);
        PeerTls::load(config.tls.peer.as_ref().unwrap(), &config.node_name, &KnownCertificates::default()).unwrap();
        ApiTls::load(config.tls.api.as_ref().unwrap()).unwrap();
    }
    let text = examples(&plan.nodes[0], Some(&certificates), 42);
    let ca = format!("'{}/t l s/ca.pem'", folder.path().display());
    assert!(text.contains(&format!("QUORATE_TLS_CA={ca}")) && text.contains(&format!("-cacert {ca}")), "{text}");
    assert!(text.contains("--endpoint 127.0.0.1:7401") && text.ends_with("  kill -9 42\n"), "{text}");
}

#[test]
fn command_line_is_quoted_for_the_shell() {
    let plan = Plan::new(&args(1, 7400, &["--log-level", "it's"]), "/my data".into());
    let line = plan.nodes[0].command_line(Path::new("/usr/bin/quorated"));
    assert!(line.starts_with("/usr/bin/quorated --cluster=dev --node-name=n1 '--data-dir=/my data/n1' "), "{line}");
    assert!(line.ends_with(r"--log-level 'it'\''s'"), "{line}");
}

#[test]
fn an_address_in_use_is_named_before_anything_starts() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let mut plan = Plan::new(&args(1, 7400, &[]), "/data".into());
    plan.nodes[0].api.set_port(port);
    plan.nodes[0].peer.set_port(0);
    plan.nodes[0].http.set_port(0);
    let text = check_addresses_free(&plan).unwrap_err().to_string();
    assert!(text.starts_with(&format!("cannot listen on 127.0.0.1:{port} for the API of n1")), "{text}");
    drop(listener);
    assert!(check_addresses_free(&plan).is_ok());
}
