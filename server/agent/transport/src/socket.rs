//! A TCP or Unix socket that another task can close.
//!
//! The socket holds its slot under the connection limit, enforces the [probation](super::limits) of a new connection,
//! and has a bounded end when the other side no longer reads. It does not interpret the bytes: both other agents and
//! API clients connect through it.

use std::{
    io,
    net::SocketAddr,
    pin::Pin,
    sync::{Arc, OnceLock},
    task::{Context, Poll},
};

use quorate_core::access::Credentials;
use rustls::pki_types::CertificateDer;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf},
    net::{TcpStream, UnixStream},
    sync::OwnedSemaphorePermit,
};
use tokio_util::{
    either::Either,
    sync::{CancellationToken, WaitForCancellationFutureOwned},
};

use super::{
    limits::{AdmissionFlag, Probation},
    local_user,
    ping::Pinger,
};

/// Number of first bytes that identify the protocol of a connection.
const PREFIX_BYTES: usize = 3;

/// The facts about the connection of a request that a service can use.
#[derive(Clone, Debug)]
pub struct SocketInfo {
    /// The other end; the loopback address for a Unix socket.
    pub remote: SocketAddr,
    /// This end.
    pub local: LocalAddr,
    /// Cuts the connection.
    pub cancel: CancellationToken,
    /// Ends the probation of the connection.
    pub admission: AdmissionFlag,
    /// Whether the connection is over the limit, and was accepted only to get that response.
    pub is_spare: bool,
    /// The DNS names in the other end's certificate; none in plain text, or when it showed none.
    pub names: Option<Arc<[String]>>,
    /// The certificate of the other end.
    pub certificate: Option<Arc<CertificateDer<'static>>>,
    /// Whether the connection uses TLS.
    pub is_tls: bool,
    /// The credentials that the connection proves for its client. The first call determines them.
    pub credentials: Arc<OnceLock<Arc<Credentials>>>,
    /// The slot of the connection among those of an account. The first identified call takes it.
    pub account_slot: Arc<OnceLock<Arc<()>>>,
    /// Asks a client whether it still runs.
    pub pinger: Arc<Pinger>,
}

impl SocketInfo {
    /// Returns whether the other end is on this machine.
    #[must_use]
    pub fn is_local(&self) -> bool {
        match self.local {
            LocalAddr::Tcp(local) => local_user::is_local(self.remote, local),
            LocalAddr::Unix { .. } => true,
        }
    }

    /// Collects the facts about a new connection.
    pub(super) fn of(stream: &RawStream, cancel: CancellationToken) -> io::Result<Self> {
        let (remote, local) = match stream {
            Either::Left(tcp) => (tcp.peer_addr()?, LocalAddr::Tcp(tcp.local_addr()?)),
            Either::Right(unix) => (([127, 0, 0, 1], 0).into(), LocalAddr::Unix { uid: unix.peer_cred()?.uid() }),
        };
        let (admission, credentials, account_slot, pinger) = <_>::default();
        Ok(Self {
            remote,
            local,
            cancel,
            admission,
            is_spare: false,
            names: None,
            certificate: None,
            is_tls: false,
            credentials,
            account_slot,
            pinger,
        })
    }
}

/// This end of a connection.
#[derive(Clone, Copy, Debug)]
pub enum LocalAddr {
    /// This address.
    Tcp(SocketAddr),
    /// A Unix socket.
    Unix {
        /// The user at the other end.
        uid: u32,
    },
}

/// The underlying stream of a connection.
pub(super) type RawStream = Either<TcpStream, UnixStream>;

/// One connection.
#[derive(Debug)]
pub struct Socket {
    stream: RawStream,
    info: SocketInfo,
    /// Bytes that were read to detect the protocol. The next read returns them again.
    head: Vec<u8>,
    cancelled: Pin<Box<WaitForCancellationFutureOwned>>,
    probation: Option<Probation>,
    _permit: Option<OwnedSemaphorePermit>,
}

impl Socket {
    /// Takes over a connection that was dialled. Reads and writes fail once `cancel` is cancelled.
    ///
    /// # Errors
    /// The error of the operating system if the connection is already gone.
    pub fn dialled(tcp: TcpStream, cancel: CancellationToken) -> io::Result<Self> {
        let stream = Either::Left(tcp);
        let info = SocketInfo::of(&stream, cancel)?;
        Self::new(stream, info, None, None)
    }

    pub(super) fn new(
        stream: RawStream,
        info: SocketInfo,
        probation: Option<Probation>,
        permit: Option<OwnedSemaphorePermit>,
    ) -> io::Result<Self> {
        // Without it small frames wait for acknowledgements: 40 ms each.
        if let Either::Left(tcp) = &stream {
            tcp.set_nodelay(true)?;
        }
        let cancelled = Box::pin(info.cancel.clone().cancelled_owned());
        Ok(Self { stream, info, head: Vec::new(), cancelled, probation, _permit: permit })
    }

    /// Returns the facts about the connection.
    pub(super) fn info(&self) -> &SocketInfo {
        &self.info
    }

    /// Makes the kernel accept no more data while `bytes` are unsent. Where that is not supported, the whole send
    /// buffer fills.
    pub(super) fn limit_unsent(&self, bytes: u32) {
        if let Either::Left(tcp) = &self.stream {
            let _ = socket2::SockRef::from(tcp).set_tcp_notsent_lowat(bytes);
        }
    }

    /// The other end.
    pub(super) fn remote(&self) -> SocketAddr {
        self.info.remote
    }

    /// Peeks at the first bytes: later reads return them again. Returns fewer bytes, or none, if the stream ends first.
    pub(super) async fn head(&mut self) -> io::Result<&[u8]> {
        let mut head = Vec::with_capacity(PREFIX_BYTES);
        while head.len() < PREFIX_BYTES
            && (&mut *self).take((PREFIX_BYTES - head.len()) as u64).read_buf(&mut head).await? > 0
        {}
        self.head = head;
        Ok(&self.head)
    }

    fn check_write(&self) -> io::Result<()> {
        if self.info.cancel.is_cancelled() { Err(io::ErrorKind::ConnectionAborted.into()) } else { Ok(()) }
    }
}

impl AsyncRead for Socket {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.cancelled.as_mut().poll(cx).is_ready() {
            return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
        }
        if !self.head.is_empty() {
            let length = self.head.len().min(buf.remaining());
            buf.put_slice(&self.head[..length]);
            self.head.drain(..length);
            return Poll::Ready(Ok(()));
        }
        let before = buf.filled().len();
        let polled = Pin::new(&mut self.stream).poll_read(cx, buf);
        self.probation.take_if(|probation| probation.is_over());
        let Some(probation) = &mut self.probation else { return polled };
        let result = match polled {
            Poll::Ready(Ok(())) => Poll::Ready(probation.on_read(buf.filled().len() - before)),
            Poll::Ready(failed) => return Poll::Ready(failed),
            Poll::Pending => probation.poll_deadline(cx).map(Err),
        };
        if let Poll::Ready(Err(_)) = result {
            // Further reads fail at once, so the connection is not counted again.
            self.info.cancel.cancel();
        }
        result
    }
}

impl AsyncWrite for Socket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.check_write()?;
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
        self.check_write()?;
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}
