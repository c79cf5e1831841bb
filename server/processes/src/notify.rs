//! Client for status notifications from a service to its runner, as in sd_notify(3).

use std::{
    env,
    io::{self, IoSlice, Read as _},
    mem::MaybeUninit,
    os::{fd::AsFd as _, unix::net::UnixDatagram},
};

use rustix::net::{SendAncillaryBuffer, SendAncillaryMessage, SendFlags, sendmsg};

/// Sends `text` to the runner of the calling service, and waits until the runner has read it. So the runner has the
/// notification even if the caller exits next.
///
/// # Errors
/// When there is no runner.
pub fn notify(text: &str) -> io::Result<()> {
    let path = env::var_os("NOTIFY_SOCKET").ok_or(io::ErrorKind::NotFound)?;
    let socket = UnixDatagram::unbound()?;
    socket.connect(path)?;
    socket.send(text.as_bytes())?;
    // As in sd_notify_barrier(3): the receiver closes this descriptor as soon as it reads the datagram.
    let (mut read, write) = io::pipe()?;
    let end = [write.as_fd()];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    control.push(SendAncillaryMessage::ScmRights(&end));
    sendmsg(&socket, &[IoSlice::new(b"BARRIER=1")], &mut control, SendFlags::NOSIGNAL)?;
    drop(write);
    read.read(&mut [0]).map(drop)
}
