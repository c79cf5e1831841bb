//! Background load for the upgrade tests: clients that run continuously, and check the guarantees of locks, barriers and watches.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering::SeqCst},
};

use futures_util::StreamExt;
use quorate::{Client, SessionOptions, ValueWatchOptions, v1};
use quorate_tests::{MAX_WAIT, wait_until};
use tokio::task::JoinSet;

/// Two writers that count in turns, each under a lock, and meet at a barrier after each turn. A reader watches the count.
/// No call of theirs may fail.
pub struct Load {
    tasks: JoinSet<()>,
    /// The last count that the reader saw.
    last_count: Arc<AtomicU64>,
}

fn number(bytes: &[u8]) -> u64 {
    str::from_utf8(bytes).unwrap().parse().unwrap()
}

/// S1: nobody else holds the lock meanwhile, and its tokens rise.
async fn write(client: Client, holders: Arc<AtomicU64>, last_token: Arc<std::sync::Mutex<(u64, u64)>>) {
    let session = client.open_session(SessionOptions::new().ttl(MAX_WAIT)).await.unwrap();
    let plan =
        v1::BarrierPlan { parties: Some(v1::barrier_plan::Parties::Count(2)), is_double: true, ..<_>::default() };
    let mut last_generation = None;
    loop {
        // B1: agents of both releases let the same participants pass.
        let generation = session.enter_barrier("step", plan.clone()).await.unwrap().generation;
        assert!(last_generation.replace(generation).is_none_or(|last| generation == last + 1));
        assert_eq!(session.leave_barrier("step").await.unwrap().generation, generation);
        let token =
            session.acquire(v1::LockClaim { path: "turn".into(), ..<_>::default() }).await.unwrap().token.unwrap();
        assert_eq!(holders.fetch_add(1, SeqCst), 0, "two holders");
        let before = std::mem::replace(&mut *last_token.lock().unwrap(), (token.epoch, token.counter));
        assert!(before < (token.epoch, token.counter), "{token:?} after {before:?}");
        let count = number(&client.value("count").await.unwrap().unwrap().value);
        client.put_value("count", (count + 1).to_string()).await.unwrap();
        holders.fetch_sub(1, SeqCst);
        session.release("turn").await.unwrap();
    }
}

/// E1: each count comes once, in order.
async fn read(client: Client, last_count: Arc<AtomicU64>, started: tokio::sync::oneshot::Sender<()>) {
    let mut watch = client.watch_values(ValueWatchOptions::new("count")).unwrap();
    watch.next().await.unwrap().unwrap();
    started.send(()).unwrap();
    loop {
        match watch.next().await.unwrap().unwrap().message.unwrap() {
            v1::watch_values_response::Message::Put(value) => {
                assert_eq!(number(&value.value), last_count.fetch_add(1, SeqCst) + 1);
            }
            v1::watch_values_response::Message::Bookmark(_) => {}
            other => panic!("the watch did not resume: {other:?}"),
        }
    }
}

impl Load {
    pub async fn start(client: &Client) -> Self {
        client.put_value("count", "0").await.unwrap();
        let (mut tasks, last_count) = (JoinSet::new(), Arc::<AtomicU64>::default());
        let (started, has_started) = tokio::sync::oneshot::channel();
        tasks.spawn(read(client.clone(), last_count.clone(), started));
        has_started.await.unwrap();
        let (holders, token) = (Arc::default(), Arc::default());
        for _ in 0..2 {
            tasks.spawn(write(client.clone(), Arc::clone(&holders), Arc::clone(&token)));
        }
        Self { tasks, last_count }
    }

    /// Waits until the count has advanced. Fails if a client has failed.
    pub async fn wait_for_progress(&mut self) {
        let before = self.last_count.load(SeqCst);
        tokio::select! {
            result = self.tasks.join_next() => panic!("a client failed: {result:?}"),
            () = wait_until("the count goes on", async || self.last_count.load(SeqCst) > before + 2) => {}
        }
    }
}
