//! Tests that errors say whether a change may have been made (C1), and that retries report their age (C2).

use std::time::Duration;

use quorate::{Client, Code, Error, OptionsError, Reason, ValueRange};
use tonic::Status;

use crate::calls::{client, options};
use crate::support::{MockAgent, MockReply, refusal};

fn refuse(code: Code, reason: &str) -> MockReply {
    MockReply::Refuse(refusal(code, reason, "no; nothing was changed"))
}

fn no_quorum() -> MockReply {
    refuse(Code::Unavailable, "QUORUM_LOST")
}

fn proxy_error() -> MockReply {
    MockReply::Refuse(Status::unavailable("connection refused"))
}

async fn client_with_replies(replies: [MockReply; 2]) -> Client {
    let agent = MockAgent::start("n1").await;
    agent.script_replies(replies);
    Client::new(options(&[&agent.address]).rounds(2)).unwrap()
}

#[tokio::test]
async fn c1_failure_after_uncertain_attempt_has_unknown_outcome() {
    for (replies, reason, is_unavailable) in [
        ([proxy_error(), no_quorum()], Some(Reason::OutcomeUnknown), true),
        ([refuse(Code::Unavailable, "OUTCOME_UNKNOWN"), no_quorum()], Some(Reason::OutcomeUnknown), true),
        ([proxy_error(), proxy_error()], None, true),
        ([proxy_error(), refuse(Code::PermissionDenied, "ACCESS_DENIED")], Some(Reason::OutcomeUnknown), false),
        ([proxy_error(), refuse(Code::FailedPrecondition, "REQUEST_FORGOTTEN")], Some(Reason::RequestForgotten), false),
        ([no_quorum(), refuse(Code::Internal, "INTERNAL")], Some(Reason::Internal), false),
    ] {
        let error = client_with_replies(replies).await.put_value("a", "1").await.unwrap_err();
        let text = error.to_string();
        assert!(error.outcome_unknown() && text.contains("may have been made") && !text.contains("nothing"), "{text}");
        assert_eq!((error.reason(), matches!(error, Error::Unavailable { .. })), (reason.as_ref(), is_unavailable));
    }
}

#[tokio::test]
async fn c1_certain_refusals_and_reads_keep_their_reasons() {
    for (replies, reason) in [
        ([no_quorum(), no_quorum()], Reason::QuorumLost),
        ([proxy_error(), refuse(Code::Aborted, "VALUE_CHANGED")], Reason::ValueChanged),
        ([proxy_error(), refuse(Code::FailedPrecondition, "NAME_NOT_HELD")], Reason::NameNotHeld),
    ] {
        let error = client_with_replies(replies).await.put_value("a", "1").await.unwrap_err();
        assert_eq!((error.outcome_unknown(), error.reason()), (false, Some(&reason)));
    }
    let read = client_with_replies([proxy_error(), no_quorum()]).await.value("a").await.unwrap_err();
    let dry_run = client_with_replies([proxy_error(), no_quorum()]).await.restore(b"a", None, true).await.unwrap_err();
    assert!(!read.outcome_unknown() && !dry_run.outcome_unknown());
}

#[tokio::test]
async fn c2_retries_keep_id_and_count_age_from_first_uncertain_attempt() {
    let agent = MockAgent::start("n1").await;
    agent.script_replies([no_quorum(), proxy_error(), proxy_error()]);
    Client::new(options(&[&agent.address]).rounds(4)).unwrap().put_value("a", "1").await.unwrap();
    client(&[&agent.address]).put_value("a", "1").await.unwrap();
    let puts = agent.puts();
    assert_eq!(puts.iter().filter(|put| put.request_id == puts[0].request_id).count(), 4);
    let ages: Vec<_> = puts.iter().map(|put| put.request_age.map(|age| Duration::try_from(age).unwrap())).collect();
    let [None, None, Some(second), Some(third), None] = ages[..] else { panic!("{ages:?}") };
    assert!(third >= second + Duration::from_millis(200), "the pause before the fourth round counts: {ages:?}");
}

#[tokio::test]
async fn deletion_with_empty_prefix_and_bound_is_not_sent() {
    let client = client_with_replies([proxy_error(), proxy_error()]).await;
    let error = client.delete_values(&ValueRange::prefix("").end("m"), Vec::new()).await.unwrap_err();
    assert!(matches!(error, Error::Options(OptionsError::EmptyPrefix)), "{error}");
}

#[tokio::test]
async fn slow_attempts_of_restore_use_up_its_rounds() {
    let client = client_with_replies([no_quorum(), no_quorum()]).await;
    // Each upload exceeds the 2 s after which a call without limits restarts its rounds.
    let slow = || {
        futures_util::stream::once(async {
            tokio::time::sleep(Duration::from_millis(2100)).await;
            vec![0]
        })
    };
    let error = client.restore_from(slow, None, false).await.unwrap_err();
    assert_eq!(error.reason(), Some(&Reason::QuorumLost));
}

#[tokio::test]
async fn c2_restore_is_not_repeated_after_uncertain_attempt() {
    for reply in [proxy_error(), refuse(Code::Unavailable, "OUTCOME_UNKNOWN")] {
        let agent = MockAgent::start("n1").await;
        agent.script_replies([no_quorum(), reply]);
        let client = Client::new(options(&[&agent.address]).rounds(3)).unwrap();
        assert!(client.restore(b"a", None, false).await.unwrap_err().outcome_unknown());
        assert_eq!(agent.restored().len(), 2);
    }
}
