//! Switches the agent's threads to batch scheduling under load, so that they do not preempt each other.
//!
//! A thread that wakes up usually takes the processor at once. Each request then goes alone from thread to thread, with a system
//! call at each step. With the policy `SCHED_BATCH`, a thread waits for its turn and finds many requests. That would delay a single
//! call on a busy machine, so a thread has this policy only while many calls are under way.

use std::{
    cell::Cell,
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
    time::{Duration, Instant},
};

use rustix::process::getpriority_process;
use thread_priority::{
    NormalThreadSchedulePolicy::{Batch, Other},
    ThreadPriority,
    ThreadSchedulePolicy::Normal,
    set_thread_priority_and_policy, thread_native_id, thread_schedule_policy,
};
use tokio::runtime::Builder;

/// Interval at which a thread chooses its policy.
const PERIOD: Duration = Duration::from_millis(50);
/// Minimum number of concurrent calls that counts as load.
const MIN_BUSY_CALLS: usize = 8;
/// Number of wake-ups under load in a period that switch a thread to batching. Calls that only wait for a lock wake no thread.
const MIN_BUSY_WAKEUPS: u32 = 15;

static IS_ENABLED: AtomicBool = AtomicBool::new(false);
static ACTIVE_CALLS: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    static LOAD: Cell<ThreadLoad> = Cell::new(ThreadLoad::new(Instant::now(), false));
}

/// A guard that counts a client call as under way, until it is dropped.
#[derive(Debug)]
pub struct ActiveCall(());

impl ActiveCall {
    /// Counts a call.
    #[must_use]
    pub fn begin() -> Self {
        ACTIVE_CALLS.fetch_add(1, Ordering::Relaxed);
        Self(())
    }
}

impl Drop for ActiveCall {
    fn drop(&mut self) {
        ACTIVE_CALLS.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Lets threads change their policy, unless the operator has chosen a policy other than the default.
pub fn enable() {
    IS_ENABLED.store(thread_schedule_policy() == Ok(Normal(Other)), Ordering::Relaxed);
}

/// Whether this thread can poll without harm. It cannot with a real-time policy, under which it yields to no ordinary
/// program. Nor can it with fewer than two processors, or with a quota below two.
#[must_use]
pub fn may_poll() -> bool {
    matches!(thread_schedule_policy(), Ok(Normal(_)))
        && std::thread::available_parallelism().is_ok_and(|processors| processors.get() > 1)
}

/// Makes the threads of a runtime adapt their policy to the load.
pub fn follow_load(builder: &mut Builder) -> &mut Builder {
    builder.on_thread_start(reset).on_thread_unpark(|| {
        let previous = LOAD.get();
        LOAD.set(previous.after_waking(Instant::now(), ACTIVE_CALLS.load(Ordering::Relaxed)));
        if LOAD.get().is_batch != previous.is_batch {
            set_policy(!previous.is_batch);
        }
    })
}

/// Gives this thread the usual policy. New threads and programs inherit that of their parent.
pub fn reset() {
    set_policy(false);
}

fn set_policy(is_batch: bool) {
    if !IS_ENABLED.load(Ordering::Relaxed) {
        return;
    }
    let (policy, nice) = (Normal(if is_batch { Batch } else { Other }), getpriority_process(None).ok());
    // The library sets the nice value too, from a scale of its own.
    let mut scale = (0..100).filter_map(|step: u8| step.try_into().ok()).map(ThreadPriority::Crossplatform);
    if let Some(same) = scale.find(|priority| priority.to_posix(policy).ok() == nice) {
        // If the system refuses, the agent is only slower.
        let _ = set_thread_priority_and_policy(thread_native_id(), same, policy);
    }
}

/// The load of a thread in the present period.
#[derive(Clone, Copy, Debug)]
struct ThreadLoad {
    period_start: Instant,
    /// The number of wake-ups while many calls were under way.
    busy_wakeups: u32,
    is_batch: bool,
}

impl ThreadLoad {
    fn new(period_start: Instant, is_batch: bool) -> Self {
        Self { period_start, busy_wakeups: 0, is_batch }
    }

    fn after_waking(self, now: Instant, calls: usize) -> Self {
        let (busy_wakeups, elapsed) =
            (self.busy_wakeups + u32::from(calls >= MIN_BUSY_CALLS), now.duration_since(self.period_start));
        if elapsed < PERIOD {
            return Self { busy_wakeups, ..self };
        }
        Self::new(now, PERIOD * busy_wakeups >= elapsed * MIN_BUSY_WAKEUPS)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use rustix::process::setpriority_process;

    use super::*;

    /// The policy after a second in which the thread woke up at this interval.
    fn is_batch_after(was_batch: bool, interval: Duration, calls: usize) -> bool {
        let start = Instant::now();
        let times = (1..).map(|count| interval * count).take_while(|elapsed| *elapsed <= Duration::from_secs(1));
        times
            .fold(ThreadLoad::new(start, was_batch), |load, elapsed| load.after_waking(start + elapsed, calls))
            .is_batch
    }

    #[test]
    fn only_many_calls_and_wakeups_turn_batching_on() {
        let (often, seldom) = (Duration::from_millis(1), Duration::from_millis(100));
        for was_batch in [false, true] {
            assert!(is_batch_after(was_batch, often, MIN_BUSY_CALLS));
            assert!(!is_batch_after(was_batch, often, 1), "one busy client");
            assert!(!is_batch_after(was_batch, seldom, 1000), "many that wait");
        }
    }

    #[test]
    fn a_thread_keeps_its_nice_value() {
        enable();
        let changes = || {
            for nice in getpriority_process(None).unwrap()..20 {
                setpriority_process(None, nice).unwrap();
                for (is_batch, policy) in [(true, Batch), (false, Other)] {
                    set_policy(is_batch);
                    let now = thread_priority::thread_schedule_policy_param(thread_native_id()).unwrap().0;
                    assert_eq!((now, getpriority_process(None).unwrap()), (Normal(policy), nice));
                }
            }
        };
        std::thread::spawn(changes).join().unwrap();
    }
}
