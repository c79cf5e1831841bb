//! Tests that no error claims that nothing was changed when the outcome is unknown (C1).

use serde_json::Value;
use tonic::{Code, Status};

use crate::runner::failure;
use crate::support::{MockAgent, MockReply, refusal};

fn refuse(code: Code, reason: &str) -> MockReply {
    MockReply::Refuse(refusal(code, reason, "no; nothing was changed"))
}

#[tokio::test]
async fn c1_refused_retry_exits_with_3_and_unknown_outcome() {
    let agent = MockAgent::start("n1").await;
    for (code, reason) in [
        (Code::Unavailable, "QUORUM_LOST"),
        (Code::Aborted, "CONFLICT"),
        (Code::FailedPrecondition, "REQUEST_FORGOTTEN"),
    ] {
        agent.script_replies([MockReply::Refuse(Status::unavailable("cut")), refuse(code, reason)]);
        let (code, line) = failure(&[&agent.address], "value put a 1 -o json").await;
        let report: Value = serde_json::from_str(&line).unwrap();
        assert!(code == 3 && report["error"]["outcome_unknown"] == true && !line.contains("nothing"), "{line}");
    }
}

#[tokio::test]
async fn c1_unknown_outcome_gets_no_advice_to_read_first() {
    let agent = MockAgent::start("n1").await;
    agent.script_replies([MockReply::Refuse(Status::unavailable("cut")), refuse(Code::Aborted, "CONFLICT")]);
    let (_, line) = failure(&[&agent.address], "value put a 1").await;
    assert!(line.ends_with("repeat it only if a second time does no harm, or with a condition"), "{line}");
}

#[tokio::test]
async fn c1_partial_import_reports_progress() {
    let agent = MockAgent::start("n1").await;
    let file = tempfile::NamedTempFile::new().unwrap();
    let values: String = (0..200).map(|path| format!(r#"{{"path":"{path}","value":""}}"#)).collect();
    std::fs::write(&file, format!(r#"{{"quorate_values":1}}{values}{{"end":true}}"#)).unwrap();
    agent.script_replies([MockReply::Normal, refuse(Code::PermissionDenied, "ACCESS_DENIED")]);
    let (_, line) = failure(&[&agent.address], &format!("value import {}", file.path().display())).await;
    assert!(line.contains("after 128 of 200 values") && !line.contains("nothing"), "{line}");
}
