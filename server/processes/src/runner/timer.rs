//! The runner's timer. Its clock counts suspend time, so a deadline that passed during a suspend fires at once.
//! It also resumes a runner that SIGSTOP has stopped, whose service would otherwise outlast its right to run (S3).

use std::{
    io,
    os::fd::OwnedFd,
    sync::{Arc, mpsc::SyncSender},
    time::Duration,
};

use quorate_tripwire::Alarm;
use rustix::{
    io::retry_on_intr,
    time::{Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create, timerfd_settime},
};

use super::{input::Input, thread::thread};
use crate::moment::Moment;

/// One timer.
pub(super) struct Timer {
    fd: Arc<OwnedFd>,
    alarm: Alarm,
}

impl Timer {
    pub(super) fn start(inputs: SyncSender<Input>) -> io::Result<Self> {
        let fd = Arc::new(timerfd_create(TimerfdClockId::Boottime, TimerfdFlags::CLOEXEC)?);
        let reader = fd.clone();
        thread("timer", move || {
            while retry_on_intr(|| rustix::io::read(&*reader, &mut [0; 8])).is_ok() {
                if inputs.send(Input::Timer).is_err() {
                    return;
                }
            }
        })?;
        Ok(Self { fd, alarm: Alarm::new()? })
    }

    /// Sets the next expiry, and replaces the previous one.
    pub(super) fn set(&self, moment: Option<Moment>) -> io::Result<()> {
        let zero = Timespec { tv_sec: 0, tv_nsec: 0 };
        // Zero would disarm the timer.
        let value = moment.map_or(zero, |moment| Moment(moment.0.max(1)).timespec());
        let spec = Itimerspec { it_interval: zero, it_value: value };
        timerfd_settime(&*self.fd, TimerfdTimerFlags::ABSTIME, &spec)?;
        self.alarm.set(Duration::from_nanos(moment.map_or(0, |moment| moment.0.max(1))))
    }
}
