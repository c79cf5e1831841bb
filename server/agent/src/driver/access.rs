//! Passes questions about access on to the task that answers them.

use prost::Message;
use quorate_proto::store::v1::{AccessRequest, LeaderAnswer, leader_answer::Kind as Answered};
use tokio::sync::{mpsc, oneshot};

use super::{Driver, recovery::Asker};
use crate::transport::Connections;

/// Most questions that wait.
const QUESTIONS: usize = 1024;

/// A question about access, and where its answer goes.
pub type AccessQuestion = (AccessRequest, oneshot::Sender<Answered>);

impl<T: Connections> Driver<T> {
    /// The questions about access that this node gets from now on.
    pub fn access_questions(&mut self) -> mpsc::Receiver<AccessQuestion> {
        let (sender, questions) = mpsc::channel(QUESTIONS);
        self.access = sender;
        questions
    }

    pub(super) fn serve_access(&self, request: AccessRequest, asker: Asker) {
        let (reply, answer) = oneshot::channel();
        // A dropped question is answered with `Busy`.
        let _ = self.access.try_send((request, reply));
        self.answer_later(asker, async move { answer.await.unwrap_or(Answered::Busy(true)) });
    }

    /// Sends an answer when it is ready. The driver does not wait for it.
    pub(super) fn answer_later(&self, asker: Asker, answer: impl Future<Output = Answered> + Send + 'static) {
        let answer = async move { LeaderAnswer { kind: Some(answer.await) }.encode_to_vec() };
        match asker {
            Asker::Here(reply) => self.council.answer_here(reply, answer),
            Asker::Node { name, number } => self.council.answer(name, number, answer),
        }
    }
}
