//! Tests of flags that an agent before 0.4.0 would ignore.

use quorate::v1::{self, watch_values_response::Message};

use crate::runner::failure;
use crate::support::{MockAgent, Step};

#[tokio::test]
async fn lease_is_refused_before_anything_is_stored() {
    let agent = MockAgent::start("n1").await;
    for command in ["value txn --put a=1 --lease 5", "value put a 1 --lease 5"] {
        let (_, line) = failure(&[&agent.address], command).await;
        assert!(line.contains("too old"), "{line}");
    }
    assert_eq!(agent.calls(), [""; 0]);
}

#[tokio::test]
async fn snapshot_is_not_shown_as_changes_after_revision() {
    let agent = MockAgent::start("n1").await;
    let snapshot = v1::ValueSnapshot { reason: v1::SnapshotReason::Start.into(), ..<_>::default() };
    let (message, cursor) = (Some(Message::Snapshot(snapshot)), "1".to_owned());
    agent.watch_values(vec![Step::Send(v1::WatchValuesResponse { message, cursor, ..<_>::default() })]);
    let (_, line) = failure(&[&agent.address], "value watch --after-revision 1").await;
    assert!(line.contains("too old"), "{line}");
}
