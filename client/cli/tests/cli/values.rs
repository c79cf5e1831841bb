//! Tests that the commands for values refuse to lose data, or to change its meaning.

use crate::runner::{assert_contains_all, failure, stderr};
use crate::support::MockAgent;

#[tokio::test]
async fn import_of_leases_and_jobs_needs_a_flag_for_each() {
    let agent = MockAgent::start("n1").await;
    let file = tempfile::NamedTempFile::new().unwrap();
    let values = r#"{"path":"muted","value":"","lease_id":7}{"path":"once/backup","value":"n1"}"#;
    std::fs::write(&file, format!(r#"{{"quorate_values":1}}{values}{{"end":true}}"#)).unwrap();
    let import = format!("value import {}", file.path().display());
    for (flags, missing) in [
        ("", &["--drop-leases", "--mark-jobs-done"][..]),
        ("--dry-run --drop-leases", &["--mark-jobs-done"]),
        ("--mark-jobs-done", &["--drop-leases"]),
    ] {
        let (code, line) = failure(&[&agent.address], &format!("{import} {flags}")).await;
        assert_eq!(code, 5, "{line}");
        assert_contains_all(&line, missing);
    }
    assert!(agent.calls().is_empty());
    assert_eq!(stderr(&[&agent.address], &format!("{import} --drop-leases --mark-jobs-done")).await.0, 0);
    assert_eq!(agent.calls(), ["ChangeValues"]);
}

#[tokio::test]
async fn deletion_of_all_values_asks() {
    let agent = MockAgent::start("n1").await;
    for command in ["value delete --all", "value delete --all --end m"] {
        let (code, line) = failure(&[&agent.address], command).await;
        assert!(code == 2 && line.contains("--yes"), "{line}");
    }
}
