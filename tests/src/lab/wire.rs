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

use super::{namespaces::spawn_in, weather::Weather};

/// Maximum length of a frame.
const FRAME: usize = 1600;
/// Maximum number of frames in flight in one direction; further frames are lost.
const UNDER_WAY: usize = 10_000;

/// A running wire. Its devices are removed when it is dropped.
#[derive(Debug)]
pub(super) struct Wire {
    names: [String; 2],
    stop: Option<PipeWriter>,
    thread: Option<JoinHandle<[Tally; 2]>>,
}

/// Frame counters of one direction.
#[derive(Debug, Default)]
struct Tally {
    came: u64,
    lost: u64,
    doubled: u64,
    overtook: u64,
}

impl Wire {
    /// Creates tap devices with these names in the namespace. Carries frames from the first to the second under the
    /// first `Weather`, and back under the second.
    pub(super) fn start(namespace: &str, names: [String; 2], weather: [Weather; 2]) -> Self {
        let (stopped, stop) = io::pipe().expect("a pipe");
        let (made, is_made) = mpsc::channel();
        let devices = names.clone();
        let thread = spawn_in(namespace, move || {
            let taps = devices.map(|name| tap(&name).unwrap_or_else(|why| panic!("tap device {name}: {why}")));
            let _ = made.send(());
            carry(&taps, weather, &stopped)
        });
        is_made.recv().expect("tap devices can be made (they need /dev/net/tun)");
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
fn carry([near, far]: &[Tap; 2], [out, back]: [Weather; 2], stopped: &PipeReader) -> [Tally; 2] {
    let mut ways = [Way::new(near, far, out), Way::new(far, near, back)];
    loop {
        let next = ways.iter().filter_map(Way::next).min();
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
            return ways.map(|way| way.tally);
        }
        ways.iter_mut().for_each(Way::go_on);
    }
}

/// One direction of a wire. Frames in flight are keyed by arrival time, order of receipt and copy number.
struct Way<'a> {
    from: &'a Tap,
    to: &'a Tap,
    weather: Weather,
    random: Rng,
    frames: BTreeMap<(Instant, u64, usize), Vec<u8>>,
    tally: Tally,
    /// Arrival time of the last frame that does not overtake.
    last: Option<Instant>,
}

impl<'a> Way<'a> {
    fn new(from: &'a Tap, to: &'a Tap, weather: Weather) -> Self {
        Self { from, to, weather, random: Rng::new(), frames: BTreeMap::new(), tally: Tally::default(), last: None }
    }

    /// When the next frame arrives.
    fn next(&self) -> Option<Instant> {
        self.frames.first_key_value().map(|((due, ..), _)| *due)
    }

    /// Receives new frames, and delivers the frames that are due.
    fn go_on(&mut self) {
        let mut frame = [0; FRAME];
        while let Ok(length) = self.from.recv(&mut frame) {
            self.enter(&frame[..length]);
        }
        while let Some(first) = self.frames.first_entry().filter(|first| first.key().0 <= Instant::now()) {
            // If the device is down, the frame is lost.
            let _ = self.to.send(&first.remove());
        }
    }

    fn enter(&mut self, frame: &[u8]) {
        let fate = self.weather.fate(frame, &mut self.random);
        let mut due = Instant::now() + fate.delay;
        if !fate.overtakes {
            due = self.last.map_or(due, |last| last.max(due));
            self.last = Some(due);
        }
        let copies = fate.copies.min(UNDER_WAY.saturating_sub(self.frames.len()));
        for copy in 0..copies {
            self.frames.insert((due, self.tally.came, copy), frame.to_vec());
        }
        self.tally.came += 1;
        self.tally.lost += u64::from(copies == 0);
        self.tally.doubled += u64::from(copies > 1);
        self.tally.overtook += u64::from(fate.overtakes);
    }
}
