//! The import of the fixtures, and the completeness of its report.

use super::*;

fn example() -> Import {
    let input = |name, text: &'static str| Some(Input { name, bytes: text.as_bytes() });
    import(input("corosync.conf", COROSYNC), input("cib.xml", CIB)).unwrap()
}

#[test]
fn database_with_address_imports_completely() {
    let import = example();
    assert_eq!((refusals(&import), inactive(&import)), (vec![], vec![]));
    for (path, expected) in [
        (
            "pg.promoted",
            r#"{ count = 1, demote_timeout = "20s", promote_timeout = "30s", replication = "asynchronous" }"#,
        ),
        ("pg.placement.instances", "3"),
        ("pg.health.interval", r#""15s""#),
        ("pg.start_timeout", r#""60s""#),
        ("pg-vip.requires", r#"["pg:promoted"]"#),
        ("pg-vip.placement.with", r#""pg:promoted""#),
        ("files.after", r#"["pg-vip"]"#),
        ("files.placement", r#"{ preferred = ["n2"] }"#),
        ("files.fencing", r#""required""#),
        ("web.systemd", r#""nginx.service""#),
        ("web.requires", r#"["files"]"#),
        ("web.restart.tries", "2"),
    ] {
        assert_eq!(key(&import, path), expected, "{path}");
    }
    assert_eq!(value(&import, "fencing.toml", "fencing_levels"), r#"{ n1 = [["ipmi-n1"], ["pdu"]] }"#);
    assert_eq!(value(&import, "fencing.toml", "fencing.pdu.plugs"), r#"{ n1 = "1", n2 = "2", n3 = "3" }"#);
}

#[test]
fn each_node_gets_its_links_by_priority() {
    let import = example();
    let networks = r#"[{ listen = "[2001:db8::3]:7502", name = "link1" }, { advertise = "n3.example.org:7501", listen = "0.0.0.0:7501", name = "link0" }]"#;
    assert_eq!(value(&import, "nodes/n3.toml", "network"), networks);
    assert_eq!(value(&import, "nodes/n3.toml", "cluster"), r#""shop-db""#);
    assert_eq!(value(&import, "nodes/n1.toml", "quorum.bootstrap_expect"), "3");
    assert_eq!(value(&import, "nodes/n1.toml", "labels"), r#"{ rack = "a" }"#);
}

#[test]
fn ordinary_users_cannot_define_services_on_an_imported_node() {
    assert_eq!(value(&example(), "nodes/n1.toml", "tls.peer.secret_file"), r#""/etc/quorate/secret""#);
}

#[test]
fn password_is_only_in_its_own_file() {
    let import = example();
    let files: Vec<_> =
        import.files.iter().filter(|file| file.text.contains("sesame")).map(|file| &file.path).collect();
    assert_eq!(files, ["secrets/ipmi-n1.password"]);
    assert!(!text(&import, "report.txt").contains("198.51.100.1"));
}

#[test]
fn unknown_attribute_or_child_of_any_element_is_reported() {
    let ends = CIB.match_indices('>').map(|(at, _)| at).skip(1);
    for end in ends.filter(|end| !CIB[..*end].rsplit('<').next().unwrap().starts_with(['/', 's'])) {
        let (head, tail) = CIB.split_at(if CIB[..end].ends_with('/') { end - 1 } else { end });
        let mut variants = vec![format!("{head} odd='1'{tail}")];
        variants.extend(tail.strip_prefix('>').map(|tail| format!("{head}><odd/>{tail}")));
        for variant in variants {
            let report = from_cib(variant).unwrap().report;
            let entry = report.entries.iter().find(|entry| entry.part.ends_with("odd")).unwrap();
            assert_eq!(entry.line, head.lines().count());
            assert!(entry.outcome == quorate_import::Outcome::Refused || entry.part.contains("ipmi-not"), "{entry}");
        }
    }
}

#[test]
fn quorum_without_a_majority_is_refused() {
    let import =
        from_corosync(COROSYNC.replace("quorum {", "quorum {\ntwo_node: 1\nodd: 1\ndevice {\nvotes: 1\n}")).unwrap();
    assert_eq!(refusals(&import), ["quorum@two_node", "quorum@odd", "device"]);
}

#[test]
fn nodes_speak_tls_whatever_corosync_did() {
    for line in ["version: 2", "crypto_cipher: aes256", "secauth: off"] {
        let import = from_corosync(COROSYNC.replace("version: 2", line)).unwrap();
        for key in ["tls.peer.authority", "tls.api.authority"] {
            assert_eq!(value(&import, "nodes/n2.toml", key), r#""cluster""#, "{line}");
        }
    }
}

#[test]
fn node_without_an_id_is_found_by_its_address() {
    for (flag, id) in [("no", 0xc000_0202_u32), ("yes", 0x4000_0202)] {
        let totem = format!("clear_node_high_bit: {flag}");
        let corosync = COROSYNC.replace("name: n2", "").replace("nodeid: 2", "").replace("version: 2", &totem);
        let cib = CIB.replace("node id=\"2\"", &format!("node id=\"{id}\""));
        let [corosync, cib] = [&corosync, &cib].map(|text| Some(Input { name: "", bytes: text.as_bytes() }));
        let import = import(corosync, cib).unwrap();
        assert_eq!((refusals(&import), key(&import, "files.placement.preferred")), (vec![], r#"["n2"]"#.into()));
    }
}

#[test]
fn node_keeps_its_place_and_its_quorum_as_long_as_in_corosync() {
    for (lines, expected, outcome) in [
        ("", "8030ms", "taken totem default token"),
        ("token: 10000", "23430ms", "taken totem@token"),
        ("token: 1000\ntoken_coefficient: 0\nconsensus: 4000", "5s", "taken totem@consensus"),
        ("token: 30000", "60s", "changed totem@token"),
        ("token: 60000", "60s", "refused totem@token"),
    ] {
        let import = from_corosync(COROSYNC.replace("token: 3000", lines)).unwrap();
        for key in ["timing.detect_timeout", "quorum.lease"] {
            assert_eq!(value(&import, "nodes/n1.toml", key), format!("{expected:?}"), "{lines}");
        }
        assert!(text(&import, "report.txt").contains(outcome), "{lines}");
    }
    assert_eq!(value(&from_cib(CIB).unwrap(), "nodes/n1.toml", "quorum.lease"), r#""8030ms""#);
}

#[test]
fn nameless_node_gets_its_name_from_the_cib() {
    let corosync = COROSYNC.replace("name: n2", "quorum_votes: 0").replace("nodeid: 2", "nodeid: 7");
    let cib = CIB.replace("node id=\"2\"", "node id=\"7\"");
    let [corosync, cib] = [&corosync, &cib].map(|text| Some(Input { name: "", bytes: text.as_bytes() }));
    assert_eq!(value(&import(corosync, cib).unwrap(), "nodes/n2.toml", "quorum.vote"), r#""never""#);
}
