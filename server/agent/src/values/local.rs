//! Requests about values that this node can answer without others, when it leads.

use quorate_consensus::{Consensus, Machine, WeakConsensus};
use quorate_core::database::Rules;
use quorate_proto::store::v1::{ValuesRequest, leader_answer::Kind as Answered, values_request::Kind as Asked};
use quorate_values::Store;
use tokio::sync::watch;

use super::{
    gates::{Gates, Pass, Touched},
    serve::{Fence, serve},
};

/// The values of this node, and the way to change them while it leads. Clones share them.
#[derive(Debug)]
pub struct Local<M: Machine> {
    /// Whoever has this does not keep the files of an agent open that has ended.
    consensus: WeakConsensus<M>,
    store: Store,
    gates: Gates,
    rules: watch::Receiver<Rules>,
}

impl<M: Machine> Clone for Local<M> {
    fn clone(&self) -> Self {
        let Self { consensus, store, gates, rules } = self;
        Self { consensus: consensus.clone(), store: store.clone(), gates: gates.clone(), rules: rules.clone() }
    }
}

impl<M: Machine> Local<M> {
    /// The values in this store.
    #[must_use]
    pub fn new(consensus: &Consensus<M>, store: Store, rules: watch::Receiver<Rules>) -> Self {
        Self { consensus: consensus.downgrade(), store, gates: Gates::default(), rules }
    }

    /// The values as this node has them.
    #[must_use]
    pub fn store(&self) -> &Store {
        &self.store
    }

    /// The place of a request among those that need names to be held.
    #[must_use]
    pub fn enter(&self, request: &ValuesRequest) -> Pass {
        self.gates.enter(&touched(request), !request.held.is_empty())
    }

    /// Whether [`Self::answer`] can answer a request: this node leads, and no name has to be held, for who holds which is known to the
    /// driver alone.
    #[must_use]
    pub fn can_answer(&self, request: &ValuesRequest) -> bool {
        request.held.is_empty() && self.consensus.upgrade().is_some_and(|consensus| consensus.leads())
    }

    /// Answers a request that needs no names to be held.
    pub async fn answer(&self, request: ValuesRequest) -> Answered {
        let pass = self.enter(&request);
        self.clone().serve(request, Fence::Open, pass).await
    }

    /// Answers a request of which is known whether the names are held that it needs.
    pub async fn serve(self, request: ValuesRequest, fence: Fence, pass: Pass) -> Answered {
        let revision = self.rules.borrow().access.revision;
        if request.author.as_ref().is_some_and(|author| author.rules_revision < revision) {
            return Answered::Outdated(revision);
        }
        match self.consensus.upgrade() {
            Some(consensus) => serve(consensus, self.store, request, fence, pass).await,
            None => Answered::NotLeader(true),
        }
    }
}

/// Which values a request is about; none when nobody has to wait for it.
fn touched(request: &ValuesRequest) -> Touched {
    match &request.kind {
        Some(Asked::Change(change)) => {
            let conditions = change.conditions.iter().map(|condition| condition.path.clone());
            Touched::Paths(change.edits.iter().map(|edit| edit.path.clone()).chain(conditions).collect())
        }
        Some(Asked::Read(read)) if read.path.is_empty() => Touched::Prefix(read.prefix.clone()),
        Some(Asked::Read(read)) => Touched::Paths(vec![read.path.clone()]),
        Some(Asked::AfterRevision(_)) | None => Touched::Paths(Vec::new()),
    }
}
