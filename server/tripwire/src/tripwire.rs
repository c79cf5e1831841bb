//! Has the kernel kill a process group when this process ends, however it ends.
//!
//! Linux signals the owner of one end of a pipe with `O_ASYNC` when the other end closes (fcntl(2)). Here the group owns
//! both ends, the signal is SIGKILL, and only this process has the ends open. So the group need not cooperate. Unlike
//! `PR_SET_PDEATHSIG`, this reaches the children of a shell, and outlasts a change of the user. The kernel refers to the
//! group itself, so a later group with the same number is safe.

use std::{
    ffi::c_int,
    io,
    os::fd::{AsRawFd as _, OwnedFd},
};

/// The crate `libc` lacks this command. It is the same on all architectures for which Rust builds Linux programs.
const F_SETSIG: c_int = 10;

/// Kills its process group when it is dropped, or when this process ends.
#[derive(Debug)]
pub struct Tripwire {
    _ends: [OwnedFd; 2],
}

impl Tripwire {
    /// Ties the process group with this id to this process.
    ///
    /// # Errors
    /// The group does not exist, or no descriptor is left.
    pub fn new(group: i32) -> io::Result<Self> {
        let (reader, writer) = io::pipe()?;
        let ends = [OwnedFd::from(reader), OwnedFd::from(writer)];
        // The kernel closes the ends in any order. `O_ASYNC` comes last, so that an error kills nobody.
        for (command, value) in [(libc::F_SETOWN, -group), (F_SETSIG, libc::SIGKILL), (libc::F_SETFL, libc::O_ASYNC)] {
            for end in &ends {
                // SAFETY: the descriptor is open, and these commands take an integer and touch no memory.
                if unsafe { libc::fcntl(end.as_raw_fd(), command, value) } == -1 {
                    return Err(io::Error::last_os_error());
                }
            }
        }
        Ok(Self { _ends: ends })
    }
}
