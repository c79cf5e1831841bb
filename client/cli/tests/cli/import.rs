//! `quorate import`, which needs no agent.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::runner::{assert_contains_all, failure, json, stderr};

const FIXTURES: &str = "../import/tests/fixtures";
/// An endpoint that is never called.
const UNUSED: &[&str] = &["127.0.0.1:1"];

#[tokio::test]
async fn import_writes_private_files_and_overwrites_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let command = format!(
        "import --corosync {FIXTURES}/corosync.conf --cib {FIXTURES}/cib.xml --out {}",
        folder.path().display()
    );
    let result = json(UNUSED, &command).await;
    assert_eq!((&result["refused"], &result["files"][0]), (&0.into(), &"nodes/n1.toml".into()));
    for file in result["files"].as_array().unwrap() {
        let metadata = folder.path().join(file.as_str().unwrap()).metadata().unwrap();
        assert_eq!(metadata.permissions().mode() & 0o077, 0, "{file}");
    }
    let (code, error) = failure(UNUSED, &command).await;
    assert_eq!(code, 2);
    assert_contains_all(&error, &["overwrites nothing"]);
}

#[tokio::test]
async fn nodes_of_a_cib_alone_get_their_secret() {
    let folder = tempfile::tempdir().unwrap();
    json(UNUSED, &format!("import --cib {FIXTURES}/cib.xml --out {}", folder.path().display())).await;
    assert!(folder.path().join("secret").exists());
}

#[tokio::test]
async fn refusal_exits_with_5_and_broken_file_with_2() {
    for (text, expected, message) in [("totem {\nodd: 1\n}", 5, "report.txt"), ("totem {\nodd\n}", 2, "in:2: ")] {
        let folder = tempfile::tempdir().unwrap();
        let (input, out) = (folder.path().join("in"), folder.path().join("out"));
        fs::write(&input, text).unwrap();
        let (code, error) =
            stderr(UNUSED, &format!("import --corosync {} --out {}", input.display(), out.display())).await;
        assert_eq!((code, out.exists()), (expected, expected == 5));
        assert_contains_all(&error, &[message]);
    }
}
