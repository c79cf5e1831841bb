//! Tests of recovery participants: programs that no agent has started.

use quorate::v1::{
    self, ParticipateRequest, ParticipateResponse, Phase, participate_request::Message as RequestMessage,
    participate_response::Message as ResponseMessage,
};
use quorate_tests::{Agent, MAX_WAIT, next_message, services::*, wait_for};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;

use super::plan;

struct Participant {
    requests: mpsc::Sender<ParticipateRequest>,
    responses: Streaming<ParticipateResponse>,
}

impl Participant {
    async fn join(agent: &Agent, name: &str, level: u32, deadline: u64) -> Self {
        let (requests, receiver) = mpsc::channel(8);
        let participant =
            v1::Participant { name: name.to_owned(), level, deadline: millis(deadline), ..<_>::default() };
        requests.send(ParticipateRequest { message: Some(RequestMessage::Participant(participant)) }).await.unwrap();
        let responses = recovery_client(agent).participate(ReceiverStream::new(receiver)).await.unwrap().into_inner();
        Self { requests, responses }
    }

    /// Returns the participant's next message, skipping bookmarks.
    async fn next(&mut self) -> ResponseMessage {
        loop {
            match next_message(&mut self.responses).await.message.unwrap() {
                ResponseMessage::Bookmark(_) => {}
                other => return other,
            }
        }
    }

    async fn expect_order(&mut self, phase: Phase) -> u64 {
        match self.next().await {
            ResponseMessage::Order(order) if order.phase() == phase => order.epoch,
            other => panic!("{other:?} instead of {phase:?}"),
        }
    }

    async fn report_done(&mut self, epoch: u64, phase: Phase) {
        let done = v1::PhaseDone { epoch, phase: phase.into() };
        self.requests.send(ParticipateRequest { message: Some(RequestMessage::Done(done)) }).await.unwrap();
    }

    async fn complete(&mut self, phase: Phase) {
        let epoch = self.expect_order(phase).await;
        self.report_done(epoch, phase).await;
    }
}

#[tokio::test]
async fn r1_participants_recover_level_by_level() {
    let fixture = ServiceFixture::default();
    let mut cluster = plan(3).form_quorate().await;
    apply(cluster.agent("n1"), vec![fixture.single("db")]).await.unwrap();
    cluster.recovered(&["n1", "n2", "n3"], |_| Ok(())).await;
    let mut low = Participant::join(cluster.agent("n1"), "low", 1, 60_000).await;
    let mut high = Participant::join(cluster.agent("n2"), "high", 2, 5_000).await;
    low.complete(Phase::Prepare).await;
    let epoch = high.expect_order(Phase::Prepare).await;
    high.report_done(epoch, Phase::Prepare).await;
    low.complete(Phase::Recover).await;
    high.complete(Phase::Recover).await;
    low.complete(Phase::Resume).await;
    high.complete(Phase::Resume).await;
    cluster.recovered(&["n1", "n2", "n3"], |_| Ok(())).await;

    // The cluster changes: all participants begin again, and none recovers before all have stopped.
    cluster.agent_mut("n3").sigkill();
    let (first, second) = (low.expect_order(Phase::Prepare).await, high.expect_order(Phase::Prepare).await);
    low.report_done(first, Phase::Prepare).await;
    high.report_done(second, Phase::Prepare).await;
    let recover = low.expect_order(Phase::Recover).await;
    assert!(recover > epoch);
    wait_for("level 1 to wait for the program alone", MAX_WAIT, async || {
        let status = recovery(cluster.agent("n2")).await.map_err(|error| error.to_string())?;
        let waits: Vec<_> = status.waits.iter().map(|wait| wait.what.as_str()).collect();
        if status.level == 1 && waits == ["low"] { Ok(()) } else { Err(format!("{} {waits:?}", status.level)) }
    })
    .await;
    low.report_done(recover, Phase::Recover).await;
    // This participant is late: it is isolated, and the cluster continues.
    high.expect_order(Phase::Recover).await;
    low.complete(Phase::Resume).await;
    assert!(matches!(high.next().await, ResponseMessage::Isolated(_)));
    let status = cluster.recovered(&["n1", "n2"], |_| Ok(())).await;
    let programs: Vec<(&str, bool)> = status
        .nodes
        .iter()
        .flat_map(|node| &node.participants)
        .map(|participant| (participant.name.as_str(), participant.isolated))
        .collect();
    assert_eq!(programs, [("low", false), ("high", true)]);
}

#[tokio::test]
async fn a15_status_names_the_participant_that_recovery_waits_for() {
    let mut cluster = plan(3).form_quorate().await;
    let mut slow = Participant::join(cluster.agent("n1"), "slow", 1, 120_000).await;
    for phase in [Phase::Prepare, Phase::Recover, Phase::Resume] {
        slow.complete(phase).await;
    }
    cluster.agent_mut("n3").sigkill();
    slow.expect_order(Phase::Prepare).await;
    cluster.cli(&["n2"]).wait_for_output(&["status"], "recovery waits for the participant slow").await;
}
