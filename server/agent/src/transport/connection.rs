//! A connection as the gRPC server takes it: a socket, in plain text or in TLS, and who is at its other end.

use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use quorate_tls::Stream;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tonic::transport::server::Connected;

use super::socket::{Socket, SocketInfo};

/// An accepted connection.
#[derive(Debug)]
pub struct Connection {
    stream: Stream<Socket>,
    info: SocketInfo,
}

impl Connection {
    pub(super) fn new(stream: Stream<Socket>) -> Self {
        let names = stream.peer_names().map(Arc::from);
        let certificate = stream.peer_certificate().cloned().map(Arc::new);
        let info = SocketInfo { names, certificate, is_tls: stream.is_tls(), ..stream.get_ref().info().clone() };
        Self { stream, info }
    }
}

impl Connection {
    /// The stream, and who is at its other end.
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
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}
