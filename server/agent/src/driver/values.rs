//! Requests about durable values, where this node leads: which names are held is known here, in one step with who is granted them.

use futures_util::{FutureExt, future::OptionFuture};
use quorate_core::types::{Epoch, Path, Token};
use quorate_proto::store::v1::{HeldName, ValuesRequest, leader_answer::Kind as Answered};

use super::{Driver, recovery::Asker};
use crate::{transport::Connections, values::Fence};

impl<T: Connections> Driver<T> {
    /// Serves a request about values; what waits for others or for the disk does so beside the driver.
    pub(super) fn serve_values(&self, request: ValuesRequest, asker: Asker) {
        let values = self.council.values();
        let pass = values.map(|values| values.enter(&request));
        let fence = self.fence(&request.held);
        let served = values.cloned().zip(pass).map(|(values, pass)| values.serve(request, fence, pass));
        self.answer_later(asker, OptionFuture::from(served).map(|answer| answer.unwrap_or(Answered::NotLeader(true))));
    }

    fn fence(&self, held: &[HeldName]) -> Fence {
        if held.is_empty() {
            return Fence::Open;
        }
        let mut names = Vec::with_capacity(held.len());
        for HeldName { path, token } in held {
            let token = token.unwrap_or_default();
            match Path::new(path) {
                Ok(path) => names.push((path, Token { epoch: Epoch(token.epoch), counter: token.counter })),
                Err(_) => return Fence::NotHeld(path.clone()),
            }
        }
        match self.node.check_held(self.clock.now(), &names) {
            Some(Ok(epoch)) => Fence::Held(epoch),
            Some(Err(path)) => Fence::NotHeld(path.to_string()),
            None => Fence::Unknown,
        }
    }
}
