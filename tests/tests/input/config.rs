//! Tests with bad configurations. The agent exits at once with a dedicated exit code, and prints one line with the
//! location, the value and the allowed values. The other agents are unaffected.

use std::{fs, net::TcpListener};

use quorate_tests::{Agent, Cluster, Spec, StabilityCheck};

/// Starts an extra agent that must end with this exit code. Returns its output.
async fn expect_exit(cluster: &mut Cluster, label: &str, code: i32, change: impl FnOnce(&mut Spec)) -> String {
    let mut agent = cluster.add(label, change);
    let status = agent.exit().await;
    assert_eq!(status.code(), Some(code), "{label}: {}", agent.log());
    assert!(!agent.spec().data.exists(), "{label} has made a data folder");
    agent.log()
}

/// A bad file, and the words that its error message must contain.
type BadFile<'a> = (&'a [u8], &'a [&'a str]);
/// Points one listener at an address.
type SetAddress = fn(&mut Spec, String);

/// Has the agent read this file.
fn with_file(spec: &mut Spec, bytes: &[u8]) {
    let path = spec.log.with_extension("toml");
    fs::write(&path, bytes).unwrap();
    spec.flags = vec!["--config".to_owned(), path.display().to_string()];
}

#[tokio::test]
async fn bad_file_error_has_location_value_and_range() {
    let mut cluster = Cluster::form(2).await;
    let baseline = StabilityCheck::start(&cluster).await;
    let huge = [&b"# "[..], &vec![b'x'; 2 * 1024 * 1024]].concat();
    let bad: [BadFile<'_>; 12] = [
        (b"[timing]\nheart_beat = \"1s\"\n", &["line 2", "unknown field `heart_beat`"]),
        (b"[nonsense]\n", &["line 1", "nonsense"]),
        (b"[limits]\nmax_connections = 7\n", &[":2: limits.max_connections is 7; allowed is 8 to 100000"]),
        (b"[limits]\nhandshake_timeout = \"1h\"\n", &[":2: limits.handshake_timeout is 1h; allowed is 1s to 5m"]),
        (b"[timing]\nheartbeat = \"1ns\"\n", &[":2: timing.heartbeat is 1ns; allowed is 10ms to 10s"]),
        (b"[timing]\nheartbeat = 100\n", &["line 2", "a duration such as"]),
        (b"[limits]\nhistory = \"many\"\n", &["line 2", "a whole number"]),
        (b"[limits]\nhistory = 99999999999999999999\n", &["line 2"]),
        (b"seeds = \xc3\x28\n", &[":1: the file is not UTF-8"]),
        (b"[discovery]\nseeds = [\"a\"\n", &["TOML parse error"]),
        (&huge, &["more than 1048576 bytes"]),
        (b"[[network]]\nlisten = \"0.0.0.0:7501\"\n[[network]]\n", &[":3: network.1.listen is not set"]),
    ];
    for (number, (bytes, expected)) in bad.into_iter().enumerate() {
        let label = format!("x{number}");
        let log = expect_exit(&mut cluster, &label, 2, |spec| {
            with_file(spec, bytes);
            // The flags are valid; the error is in the file.
            spec.peers = spec.peers.iter().map(|(_, address)| ("default".to_owned(), address.clone())).collect();
        })
        .await;
        for expected in expected {
            assert!(log.contains(expected), "{expected:?} is not in: {log}");
        }
        assert!(log.contains(&format!("{label}.toml")) && log.len() < 2_000, "{log}");
    }
    let log = expect_exit(&mut cluster, "y1", 2, |spec| spec.flags = vec!["--config=/none/such".to_owned()]).await;
    assert!(log.contains("cannot read the configuration file /none/such: No such file"), "{log}");
    let log = expect_exit(&mut cluster, "y2", 2, |spec| spec.flags = vec!["--config=/dev/zero".to_owned()]).await;
    assert!(log.contains("/dev/zero: it has more than"), "{log}");
    let log = expect_exit(&mut cluster, "y3", 2, |spec| spec.flags = vec!["--max-nodes=0".to_owned()]).await;
    assert!(log.contains("--max-nodes: limits.max_nodes is 0; allowed is 2 to 10000"), "{log}");
    baseline.verify(&cluster).await;
}

/// An empty file is valid: every setting is a default, or comes from flags.
#[tokio::test]
async fn an_empty_file_changes_nothing() {
    let mut cluster = Cluster::form(1).await;
    let agent: Agent = cluster.add("x1", |spec| with_file(spec, b""));
    agent.wait_for_log(&["view installed", "x1"]).await;
}

/// The cluster does without HTTP for a while, and without a network whose address comes later.
#[tokio::test]
async fn agent_starts_without_http_port_or_second_network() {
    let mut cluster = Cluster::form(2).await;
    let occupant = TcpListener::bind("127.0.0.1:0").unwrap();
    let http = occupant.local_addr().unwrap().to_string();
    let third = cluster.add("x1", |spec| {
        spec.http.clone_from(&http);
        spec.peers.push(("storage".to_owned(), "192.0.2.1:7501".to_owned()));
        spec.flags.push("--peer-insecure-plain-text=on".into());
    });
    third.wait_for_log(&["WARN", "http.listen", "as soon as the address is free"]).await;
    third.wait_for_log(&["WARN", "this machine has no address 192.0.2.1 yet", "storage"]).await;
    third.wait_for_view("all three to be in the view", |view| view.members.len() == 3).await;
    drop(occupant);
    third.wait_for_log(&["INFO", "resolved", "http.listen", &http]).await;
}

/// Without these two listeners an agent is of no use.
#[tokio::test]
async fn port_in_use_is_reported() {
    let mut cluster = Cluster::form(2).await;
    let baseline = StabilityCheck::start(&cluster).await;
    let occupant = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = occupant.local_addr().unwrap().to_string();
    let listeners: [(&str, SetAddress); 2] = [
        ("the API (api.listen)", |spec, address| spec.api = address),
        ("peers on network 'default' (network.listen)", |spec, address| spec.peers[0].1 = address),
    ];
    for (number, (purpose, change)) in listeners.into_iter().enumerate() {
        let log = expect_exit(&mut cluster, &format!("x{number}"), 4, |spec| change(spec, address.clone())).await;
        let expected = format!("cannot listen on {address} for {purpose}: Address already in use");
        assert!(log.contains(&expected), "{log}");
    }
    baseline.verify(&cluster).await;
}
