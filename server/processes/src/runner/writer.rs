//! The thread that changes files for the loop. A disk that hangs must not keep the loop from ending its instance.

use std::sync::{
    LazyLock,
    mpsc::{Receiver, Sender, channel},
};

use super::thread::thread;

type Work = Box<dyn FnOnce() + Send>;

/// The queue of the thread; none if it cannot be started.
static QUEUE: LazyLock<Option<Sender<Work>>> = LazyLock::new(|| {
    let (queue, all) = channel::<Work>();
    thread("writer", move || all.into_iter().for_each(|work| work())).ok().map(|()| queue)
});

/// Queues work behind all earlier work. The receiver gets its result.
pub(super) fn write_later<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Receiver<T> {
    let (done, receiver) = channel();
    let work = move || drop(done.send(work()));
    match &*QUEUE {
        Some(queue) => drop(queue.send(Box::new(work))),
        None => work(),
    }
    receiver
}

/// Waits for all earlier work.
pub(super) fn flush() {
    let _ = write_later(|| ()).recv();
}
