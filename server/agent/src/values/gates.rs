//! The order between a change that needs a name to be held, and whatever comes after it (S1).
//!
//! That the name is held is checked before the change gets into the log. When the name is granted to somebody else in between, the new
//! holder must see the change, or it must not be made: so whoever asks for the same values later waits until it is over.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use tokio::sync::watch;

use crate::lock;

/// Which values a request is about.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Touched {
    /// Those at these paths.
    Paths(Vec<String>),
    /// All whose paths begin with this.
    Prefix(String),
}

impl Touched {
    fn meets(&self, paths: &[String]) -> bool {
        match self {
            Self::Paths(own) => own.iter().any(|path| paths.contains(path)),
            Self::Prefix(prefix) => paths.iter().any(|path| path.starts_with(prefix)),
        }
    }
}

/// The changes under way that need a name to be held. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Gates(Arc<Mutex<Open>>);

#[derive(Debug, Default)]
struct Open {
    next: u64,
    /// What each changes, and what tells that it is over: its end.
    under_way: BTreeMap<u64, (Vec<String>, watch::Receiver<()>)>,
}

/// The place of a request in that order, until it is dropped.
#[derive(Debug)]
pub struct Pass {
    gates: Gates,
    own: Option<(u64, watch::Sender<()>)>,
    before: Vec<watch::Receiver<()>>,
}

impl Gates {
    /// A request comes. With `fenced` others wait for its end.
    #[must_use]
    pub fn enter(&self, touched: &Touched, fenced: bool) -> Pass {
        let mut open = lock(&self.0);
        let before = open.under_way.values().filter(|(paths, _)| touched.meets(paths)).map(|(_, end)| end.clone());
        let before = before.collect();
        let own = match touched {
            Touched::Paths(paths) if fenced => {
                let (over, end) = watch::channel(());
                open.next += 1;
                let number = open.next;
                open.under_way.insert(number, (paths.clone(), end));
                Some((number, over))
            }
            _ => None,
        };
        Pass { gates: self.clone(), own, before }
    }
}

impl Pass {
    /// Waits for the changes that came before.
    pub async fn wait(&mut self) {
        for end in &mut self.before {
            // Nothing is ever said but that it is over.
            let _ = end.changed().await;
        }
        self.before.clear();
    }
}

impl Drop for Pass {
    fn drop(&mut self) {
        if let Some((number, _)) = &self.own {
            lock(&self.gates.0).under_way.remove(number);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::{Gates, Touched, lock};

    fn paths(all: &[&str]) -> Touched {
        Touched::Paths(all.iter().map(ToString::to_string).collect())
    }

    #[tokio::test]
    async fn s1_who_asks_for_the_same_values_waits_for_a_change_that_needs_a_name() {
        let gates = Gates::default();
        let mut first = gates.enter(&paths(&["a", "b"]), true);
        assert!(first.wait().now_or_never().is_some());
        let mut unrelated = gates.enter(&paths(&["c"]), false);
        assert!(unrelated.wait().now_or_never().is_some());
        let mut all = gates.enter(&Touched::Prefix(String::new()), false);
        let mut second = gates.enter(&paths(&["b"]), true);
        assert!(all.wait().now_or_never().is_none() && second.wait().now_or_never().is_none());
        drop(first);
        all.wait().await;
        second.wait().await;
        drop(second);
        assert!(gates.enter(&paths(&["b"]), false).wait().now_or_never().is_some());
        assert!(lock(&gates.0).under_way.is_empty());
    }
}
