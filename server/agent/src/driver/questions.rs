//! Passes questions of agents on to the tasks that answer them.

use futures_util::FutureExt;
use prost::Message;
use quorate_proto::store::v1::{AccessRequest, LeaderAnswer, ProgramRequest, leader_answer::Kind as Answered};
use tokio::sync::{mpsc, oneshot};

use super::{Driver, recovery::Asker};
use crate::transport::Connections;

/// Most questions of one kind that wait.
const QUESTIONS: usize = 1024;

/// Questions of one kind, each with the place for its answer.
pub type Questions<Q> = mpsc::Receiver<(Q, oneshot::Sender<Answered>)>;
/// The way to the task that answers them.
pub(super) type Answerer<Q> = mpsc::Sender<(Q, oneshot::Sender<Answered>)>;

impl<T: Connections> Driver<T> {
    /// The questions about access that this node gets from now on.
    pub fn access_questions(&mut self) -> Questions<AccessRequest> {
        let questions;
        (self.access, questions) = mpsc::channel(QUESTIONS);
        questions
    }

    /// The questions about its program that this node gets from now on.
    pub fn program_questions(&mut self) -> Questions<ProgramRequest> {
        let questions;
        (self.program, questions) = mpsc::channel(QUESTIONS);
        questions
    }

    pub(super) fn pass_on<Q>(&self, answerer: &Answerer<Q>, question: Q, asker: Asker) {
        let (reply, answer) = oneshot::channel();
        // A dropped question is answered with `Busy`.
        let _ = answerer.try_send((question, reply));
        self.answer_later(asker, async move { answer.await.unwrap_or(Answered::Busy(true)) });
    }

    /// Sends an answer when it is ready. The driver does not wait for it.
    pub(super) fn answer_later(&self, asker: Asker, answer: impl Future<Output = Answered> + Send + 'static) {
        // An async block would have room for `answer` twice, and so would each block around it.
        let answer = answer.map(|answer| LeaderAnswer { kind: Some(answer) }.encode_to_vec());
        match asker {
            Asker::Here(reply) => self.council.answer_here(reply, answer),
            Asker::Node { name, number } => self.council.answer(name, number, answer),
        }
    }
}
