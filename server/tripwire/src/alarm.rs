//! Has the kernel resume this process at a deadline, in case a signal has stopped it (timer_create(2) with SIGCONT).

use std::{io, mem, ptr, time::Duration};

/// A timer on `CLOCK_BOOTTIME`. Its expiry does nothing to a process that runs.
#[derive(Debug)]
pub struct Alarm(libc::timer_t);

impl Alarm {
    /// Makes an alarm that is not set.
    ///
    /// # Errors
    /// The user has too many timers or pending signals.
    pub fn new() -> io::Result<Self> {
        // SAFETY: zero is a valid value of each field.
        let mut event: libc::sigevent = unsafe { mem::zeroed() };
        (event.sigev_notify, event.sigev_signo) = (libc::SIGEV_SIGNAL, libc::SIGCONT);
        let mut id = ptr::null_mut();
        // SAFETY: both pointers are valid during the call.
        match unsafe { libc::timer_create(libc::CLOCK_BOOTTIME, &raw mut event, &raw mut id) } {
            0 => Ok(Self(id)),
            _ => Err(io::Error::last_os_error()),
        }
    }

    /// Sets the alarm to a time since the boot, in place of the previous one. Zero turns it off.
    ///
    /// # Errors
    /// The kernel refuses the time.
    pub fn set(&self, since_boot: Duration) -> io::Result<()> {
        // SAFETY: zero is a valid value of each field.
        let mut times: libc::itimerspec = unsafe { mem::zeroed() };
        times.it_value.tv_sec = since_boot.as_secs().try_into().map_err(io::Error::other)?;
        times.it_value.tv_nsec = since_boot.subsec_nanos().into();
        // SAFETY: the timer exists, the first pointer is valid during the call, and the second may be null.
        match unsafe { libc::timer_settime(self.0, libc::TIMER_ABSTIME, &raw const times, ptr::null_mut()) } {
            0 => Ok(()),
            _ => Err(io::Error::last_os_error()),
        }
    }
}

impl Drop for Alarm {
    fn drop(&mut self) {
        // SAFETY: the timer exists, and is not used again.
        unsafe { libc::timer_delete(self.0) };
    }
}
