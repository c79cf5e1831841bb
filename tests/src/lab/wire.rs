//! An impaired wire: carries frames between a node's port and the bridge, in place of the direct connection.
//!
//! ```text
//!   node --- v0-3 -- w0-3 (bridge) -- near0-3 (tap) ==[this process]== (tap) far0-3 -- br0
//! ```
//!
//! Frames go through this process, which loses, delays, duplicates and reorders them. The kernel can do the same
//! (`tc netem`), but many kernels are built without it. All kernels have tap devices, and a wire can also single out
//! one peer.

use std::{
    collections::BTreeMap,
    io::{self, PipeReader, PipeWriter},
    os::fd::AsFd,
    sync::mpsc,
    thread::JoinHandle,
    time::Instant,
};

use fastrand::Rng;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use tappers::{Interface, Tap};

use super::{impairment::Impairment, namespaces::spawn_in};

/// Maximum length of a frame.
const MAX_FRAME_BYTES: usize = 1600;
/// Maximum number of frames in flight in one direction; further frames are lost.
const MAX_IN_FLIGHT: usize = 10_000;

/// A running wire. Its devices are removed when it is dropped.
#[derive(Debug)]
pub(super) struct Wire {
    names: [String; 2],
    stop: Option<PipeWriter>,
    thread: Option<JoinHandle<[Counters; 2]>>,
}

/// Frame counters of one direction.
#[derive(Debug, Default)]
struct Counters {
    received: u64,
    lost: u64,
    duplicated: u64,
    reordered: u64,
}

impl Wire {
    /// Creates tap devices with these names in the namespace. Carries frames from the first to the second under the
    /// first `Impairment`, and back under the second.
    pub(super) fn start(namespace: &str, names: [String; 2], impairments: [Impairment; 2]) -> Self {
        let (stopped, stop) = io::pipe().expect("a pipe");
        let (ready_sender, ready) = mpsc::channel();
        let devices = names.clone();
        let thread = spawn_in(namespace, move || {
            let taps = devices.map(|name| tap(&name).unwrap_or_else(|error| panic!("tap device {name}: {error}")));
            let _ = ready_sender.send(());
            forward_frames(&taps, impairments, &stopped)
        });
        ready.recv().expect("tap devices can be made (they need /dev/net/tun)");
        Self { names, stop: Some(stop), thread: Some(thread) }
    }
}

impl Drop for Wire {
    fn drop(&mut self) {
        drop(self.stop.take());
        if let Some(Ok([out, back])) = self.thread.take().map(JoinHandle::join) {
            println!("from {} to {}: {out:?}; back: {back:?}", self.names[0], self.names[1]);
        }
    }
}

fn tap(name: &str) -> io::Result<Tap> {
    let mut tap = Tap::new_named(Interface::new(name)?)?;
    tap.set_nonblocking(true)?;
    Ok(tap)
}

/// Carries frames both ways until the other end of the pipe is closed.
fn forward_frames([near, far]: &[Tap; 2], [out, back]: [Impairment; 2], stopped: &PipeReader) -> [Counters; 2] {
    let mut directions = [Direction::new(near, far, out), Direction::new(far, near, back)];
    loop {
        let next = directions.iter().filter_map(Direction::next_due).min();
        let pause = next.map(|due| due.saturating_duration_since(Instant::now()));
        let pause = pause.and_then(|pause| Timespec::try_from(pause).ok());
        let mut ready = [
            PollFd::new(stopped, PollFlags::IN),
            PollFd::from_borrowed_fd(near.as_fd(), PollFlags::IN),
            PollFd::from_borrowed_fd(far.as_fd(), PollFlags::IN),
        ];
        // A signal may end the poll early; the loop then polls again.
        let _ = poll(&mut ready, pause.as_ref());
        if !ready[0].revents().is_empty() {
            return directions.map(|direction| direction.counters);
        }
        directions.iter_mut().for_each(Direction::pump);
    }
}

/// One direction of a wire. Frames in flight are keyed by arrival time, order of receipt and copy number.
struct Direction<'a> {
    from: &'a Tap,
    to: &'a Tap,
    impairment: Impairment,
    rng: Rng,
    frames: BTreeMap<(Instant, u64, usize), Vec<u8>>,
    counters: Counters,
    /// Arrival time of the last frame that does not overtake.
    last_due: Option<Instant>,
}

impl<'a> Direction<'a> {
    fn new(from: &'a Tap, to: &'a Tap, impairment: Impairment) -> Self {
        Self {
            from,
            to,
            impairment,
            rng: Rng::new(),
            frames: BTreeMap::new(),
            counters: Counters::default(),
            last_due: None,
        }
    }

    /// When the next frame arrives.
    fn next_due(&self) -> Option<Instant> {
        self.frames.first_key_value().map(|((due, ..), _)| *due)
    }

    /// Receives new frames, and delivers the frames that are due.
    fn pump(&mut self) {
        let mut frame = [0; MAX_FRAME_BYTES];
        while let Ok(length) = self.from.recv(&mut frame) {
            self.enqueue(&frame[..length]);
        }
        while let Some(first) = self.frames.first_entry().filter(|first| first.key().0 <= Instant::now()) {
            // If the device is down, the frame is lost.
            let _ = self.to.send(&first.remove());
        }
    }

    fn enqueue(&mut self, frame: &[u8]) {
        let delivery = self.impairment.delivery(frame, &mut self.rng);
        let mut due = Instant::now() + delivery.delay;
        if !delivery.overtakes {
            due = self.last_due.map_or(due, |last| last.max(due));
            self.last_due = Some(due);
        }
        let copies = delivery.copies.min(MAX_IN_FLIGHT.saturating_sub(self.frames.len()));
        for copy in 0..copies {
            self.frames.insert((due, self.counters.received, copy), frame.to_vec());
        }
        self.counters.received += 1;
        self.counters.lost += u64::from(copies == 0);
        self.counters.duplicated += u64::from(copies > 1);
        self.counters.reordered += u64::from(delivery.overtakes);
    }
}
