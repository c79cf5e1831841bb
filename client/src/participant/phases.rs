//! Runs the recovery phases of a participant one at a time. The newest order takes precedence.

use std::pin::pin;

use quorate_proto::v1::{ParticipateRequest, Phase, PhaseDone, participate_request::Message as RequestMessage};
use tokio::sync::mpsc;

use super::program::{Notice, Participant, PhaseError};

/// An event from the connection to the agents.
pub(super) enum Event {
    /// An order to run a phase.
    Order(Order),
    /// A notice for the program.
    Notice(Notice),
}

/// An order to run a recovery phase.
pub(super) struct Order {
    /// The epoch of the order; none if the order does not come from an agent.
    pub(super) epoch: Option<u64>,
    pub(super) phase: Phase,
    /// Channel for the acknowledgement; none if the order does not come from an agent.
    pub(super) ack_sender: Option<mpsc::Sender<ParticipateRequest>>,
}

impl Order {
    /// Acknowledges the phase, unless the agent is gone or does not read.
    fn acknowledge(&self) {
        if let (Some(ack_sender), Some(epoch)) = (&self.ack_sender, self.epoch) {
            let done = PhaseDone { epoch, phase: self.phase.into() };
            let _ = ack_sender.try_send(ParticipateRequest { message: Some(RequestMessage::Done(done)) });
        }
    }
}

/// Runs orders until the channel is closed and all received orders are done.
pub(super) async fn run(program: &impl Participant, mut events: mpsc::Receiver<Event>) {
    let mut next = None;
    loop {
        let order = match next.take() {
            Some(order) => order,
            None => match events.recv().await {
                Some(Event::Order(order)) => order,
                Some(Event::Notice(notice)) => {
                    program.notice(notice);
                    continue;
                }
                None => return,
            },
        };
        let order = newest_order(program, &mut events, order);
        next = run_order(program, &mut events, order).await;
    }
}

/// Returns the newest of this order and the queued orders.
fn newest_order(program: &impl Participant, events: &mut mpsc::Receiver<Event>, mut order: Order) -> Order {
    while let Ok(event) = events.try_recv() {
        match event {
            Event::Order(newer) => order = newer,
            Event::Notice(notice) => program.notice(notice),
        }
    }
    order
}

/// Runs the phase of an order. Returns a newer order that arrived meanwhile.
async fn run_order(program: &impl Participant, events: &mut mpsc::Receiver<Event>, order: Order) -> Option<Order> {
    let mut phase = pin!(phase(program, &order));
    let mut newer = None;
    let mut is_open = true;
    let result = loop {
        tokio::select! {
            biased;
            result = &mut phase => break result,
            event = events.recv(), if is_open => match event {
                Some(Event::Notice(notice)) => program.notice(notice),
                Some(Event::Order(received)) => {
                    newer = Some(received);
                    if order.phase != Phase::Prepare {
                        return newer;
                    }
                }
                None => is_open = false,
            },
        }
    };
    match result {
        Ok(()) => order.acknowledge(),
        Err(error) => program.notice(Notice::Failed { phase: order.phase, epoch: order.epoch, error }),
    }
    newer
}

async fn phase(program: &impl Participant, order: &Order) -> Result<(), PhaseError> {
    match (order.phase, order.epoch) {
        (Phase::Recover, Some(epoch)) => program.recover(epoch).await,
        (Phase::Resume, Some(epoch)) => program.resume(epoch).await,
        // An order that is not understood also makes the program stop.
        _ => program.prepare(order.epoch).await,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::sync::Mutex;

    use tokio::sync::Notify;

    use super::*;

    /// A test program that records its calls, and recovers only when the test allows it.
    #[derive(Default)]
    struct Program {
        calls: Mutex<Vec<String>>,
        recover_gate: Notify,
        prepare_gate: Option<Notify>,
    }

    impl Program {
        fn record(&self, call: impl Into<String>) {
            self.calls.lock().unwrap().push(call.into());
        }

        fn calls(&self) -> Vec<String> {
            std::mem::take(&mut self.calls.lock().unwrap())
        }
    }

    impl Participant for Program {
        async fn prepare(&self, epoch: Option<u64>) -> Result<(), PhaseError> {
            self.record(format!("prepare {epoch:?}"));
            if let Some(gate) = &self.prepare_gate {
                gate.notified().await;
                self.record("prepared");
            }
            Ok(())
        }

        async fn recover(&self, epoch: u64) -> Result<(), PhaseError> {
            self.record(format!("recover {epoch}"));
            self.recover_gate.notified().await;
            Ok(())
        }

        async fn resume(&self, _: u64) -> Result<(), PhaseError> {
            Err("no disk".into())
        }

        fn notice(&self, notice: Notice) {
            self.record(notice.to_string());
        }
    }

    fn order(epoch: u64, phase: Phase, ack_sender: &mpsc::Sender<ParticipateRequest>) -> Event {
        Event::Order(Order { epoch: Some(epoch), phase, ack_sender: Some(ack_sender.clone()) })
    }

    fn agent_lost() -> Event {
        Event::Order(Order { epoch: None, phase: Phase::Prepare, ack_sender: None })
    }

    async fn next_ack(acks: &mut mpsc::Receiver<ParticipateRequest>) -> (u64, Phase) {
        match acks.recv().await.unwrap().message.unwrap() {
            RequestMessage::Done(done) => (done.epoch, done.phase()),
            RequestMessage::Participant(_) => panic!("no acknowledgement"),
        }
    }

    /// Yields until all other ready tasks have run.
    async fn run_ready_tasks() {
        for _ in 0..10 {
            tokio::task::yield_now().await;
        }
    }

    #[tokio::test]
    async fn each_phase_is_acknowledged_when_it_is_done() {
        let program = Program::default();
        let (ack_sender, mut acks) = mpsc::channel(16);
        let (events, queue) = mpsc::channel(16);
        let scenario = async {
            events.send(order(7, Phase::Prepare, &ack_sender)).await.unwrap();
            assert_eq!(next_ack(&mut acks).await, (7, Phase::Prepare));
            events.send(order(7, Phase::Recover, &ack_sender)).await.unwrap();
            run_ready_tasks().await;
            assert!(acks.try_recv().is_err());
            events.send(Event::Notice(Notice::Isolated(Phase::Recover))).await.unwrap();
            run_ready_tasks().await;
            assert_eq!(program.calls().last().unwrap(), "was late: recover", "a notice does not wait");
            program.recover_gate.notify_one();
            assert_eq!(next_ack(&mut acks).await, (7, Phase::Recover));
            events.send(order(7, Phase::Resume, &ack_sender)).await.unwrap();
            run_ready_tasks().await;
            assert!(acks.try_recv().is_err(), "an error is no acknowledgement");
            assert_eq!(program.calls(), ["failed to resume: no disk"]);
            drop(events);
        };
        tokio::join!(scenario, run(&program, queue));
    }

    #[tokio::test]
    async fn newer_order_replaces_outdated_orders() {
        let program = Program::default();
        let (ack_sender, mut acks) = mpsc::channel(16);
        let (events, queue) = mpsc::channel(16);
        events.send(order(7, Phase::Recover, &ack_sender)).await.unwrap();
        let scenario = async {
            run_ready_tasks().await;
            events.send(agent_lost()).await.unwrap();
            run_ready_tasks().await;
            events.send(order(8, Phase::Prepare, &ack_sender)).await.unwrap();
            events.send(order(9, Phase::Prepare, &ack_sender)).await.unwrap();
            assert_eq!(next_ack(&mut acks).await, (9, Phase::Prepare));
            assert_eq!(program.calls(), ["recover 7", "prepare None", "prepare Some(9)"]);
            drop(events);
        };
        tokio::join!(scenario, run(&program, queue));
        assert!(acks.try_recv().is_err());
    }

    #[tokio::test]
    async fn prepare_is_never_cancelled() {
        let program = Program { prepare_gate: Some(Notify::new()), ..Program::default() };
        let (ack_sender, mut acks) = mpsc::channel(16);
        let (events, queue) = mpsc::channel(16);
        events.send(order(7, Phase::Prepare, &ack_sender)).await.unwrap();
        let scenario = async {
            run_ready_tasks().await;
            events.send(agent_lost()).await.unwrap();
            drop(events);
            run_ready_tasks().await;
            let gate = program.prepare_gate.as_ref().unwrap();
            gate.notify_one();
            assert_eq!(next_ack(&mut acks).await, (7, Phase::Prepare));
            run_ready_tasks().await;
            gate.notify_one();
        };
        tokio::join!(scenario, run(&program, queue));
        assert_eq!(program.calls(), ["prepare Some(7)", "prepared", "prepare None", "prepared"]);
    }
}
