//! An accepted connection for the gRPC server: a socket in plain text or TLS, and the identity of the other end.
//!
//! A change wakes up many watch streams of one connection. Each would have its message written at once, with a system call of its
//! own. So a write that answers nothing first lets the other tasks run, and finds their messages too.

use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use quorate_tls::Stream;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tonic::transport::server::Connected;

use super::{
    ping,
    socket::{Socket, SocketInfo},
};

/// A write of fewer bytes may wait for more.
const SMALL_WRITE_BYTES: usize = 1024;

/// An accepted connection.
#[derive(Debug)]
pub struct Connection {
    stream: Stream<Socket>,
    info: SocketInfo,
    /// Whether nothing was read since the last write.
    has_written: bool,
    has_read: bool,
    /// The part of a ping that is not written yet.
    unsent_ping: &'static [u8],
}

impl Connection {
    pub(super) fn new(stream: Stream<Socket>) -> Self {
        let names = stream.peer_names().map(Arc::from);
        let certificate = stream.peer_certificate().cloned().map(Arc::new);
        let info = SocketInfo { names, certificate, is_tls: stream.is_tls(), ..stream.get_ref().info().clone() };
        Self { stream, info, has_written: false, has_read: false, unsent_ping: &[] }
    }

    fn poll_ping(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.unsent_ping.is_empty() {
            match ready!(Pin::new(&mut self.stream).poll_write(cx, self.unsent_ping))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.unsent_ping = &self.unsent_ping[written..],
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Returns the stream, and the facts about its other end.
    pub(super) fn into_parts(self) -> (Stream<Socket>, SocketInfo) {
        (self.stream, self.info)
    }
}

impl Connected for Connection {
    type ConnectInfo = SocketInfo;

    fn connect_info(&self) -> SocketInfo {
        self.info.clone()
    }
}

impl AsyncRead for Connection {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        let read = Pin::new(&mut self.stream).poll_read(cx, buf);
        if buf.filled().len() > before {
            if !std::mem::replace(&mut self.has_read, true) {
                self.info.pinger.on_first_bytes(&buf.filled()[before..]);
            }
            self.info.pinger.on_bytes();
        }
        if let Poll::Ready(result) = &read {
            self.info.pinger.on_read(result);
        }
        self.has_written &= read.is_pending();
        read
    }
}

/// Without vectored writes, HTTP/2 gathers messages of up to 1 KiB; with them, it writes each one of 256 bytes or more on its own.
impl AsyncWrite for Connection {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.poll_ping(cx))?;
        if std::mem::take(&mut self.has_written) && buf.len() < SMALL_WRITE_BYTES {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        let written = Pin::new(&mut self.stream).poll_write(cx, buf);
        self.has_written = written.is_ready();
        if let Poll::Ready(Err(error)) = &written {
            self.info.pinger.on_error(error);
        }
        written
    }

    /// HTTP/2 flushes whenever its task runs, and only between two frames. So this is the place for a ping.
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.info.pinger.take_due(cx.waker()) && self.unsent_ping.is_empty() {
            self.unsent_ping = ping::PING_FRAME;
        }
        ready!(self.poll_ping(cx))?;
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use futures_util::FutureExt;
    use quorate_tls::Faults;
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::{TcpListener, TcpStream},
    };

    use super::*;

    #[tokio::test]
    async fn only_small_unsolicited_write_yields_first() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let socket = Socket::dialled(TcpStream::connect(listener.local_addr().unwrap()).await.unwrap(), <_>::default());
        let mut connection = Connection::new(Stream::plain(socket.unwrap(), Faults::default()));
        let (mut client, _) = listener.accept().await.unwrap();
        connection.write_all(b"first").await.unwrap();
        assert!(connection.write(b"news").now_or_never().is_none());
        assert!(connection.write(b"news, and more").now_or_never().is_some());
        assert!(connection.write(&[0; SMALL_WRITE_BYTES]).now_or_never().is_some());
        client.write_all(b"?").await.unwrap();
        connection.read_u8().await.unwrap();
        assert!(connection.write(b"answer").now_or_never().is_some());
    }
}
