//! A connection that can be cut from elsewhere, and the stream of those that a listener accepts.
//!
//! Owns the limit on connections, the [probation](super::entrance) of a new one, and a bounded end for one whose other
//! side no longer reads. Knows nothing of what is said on it: other agents and clients of the API connect through it.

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
    entrance::{Admission, Probation},
    ping::Pinger,
};

/// How many bytes tell what a connection speaks.
const HEAD: usize = 3;

/// What a service can learn about the connection that a request came over.
#[derive(Clone, Debug)]
pub struct SocketInfo {
    /// The other end; the loopback address for a Unix socket.
    pub remote: SocketAddr,
    /// This end.
    pub local: Local,
    /// Cuts the connection.
    pub cut: CancellationToken,
    /// Ends its probation.
    pub admission: Admission,
    /// Whether it is one of those for which there is no room: it is to be told so.
    pub is_spare: bool,
    /// The DNS names in the other end's certificate; none in plain text, or when it showed none.
    pub names: Option<Arc<[String]>>,
    /// That certificate.
    pub certificate: Option<Arc<CertificateDer<'static>>>,
    /// Whether the connection uses TLS.
    pub is_tls: bool,
    /// What the connection proves about its client. The first call finds that out.
    pub credentials: Arc<OnceLock<Arc<Credentials>>>,
    /// Its place among the connections of an account. The first call that is identified takes it.
    pub place: Arc<OnceLock<Arc<()>>>,
    /// Asks a client whether it still runs.
    pub pinger: Arc<Pinger>,
}

impl SocketInfo {
    /// Returns whether the other end is on this machine.
    #[must_use]
    pub fn is_local(&self) -> bool {
        match self.local {
            Local::Tcp(local) => self.remote.ip().to_canonical().is_loopback() || self.remote.ip() == local.ip(),
            Local::Unix { .. } => true,
        }
    }
}

/// This end of a connection.
#[derive(Clone, Copy, Debug)]
pub enum Local {
    /// This address.
    Tcp(SocketAddr),
    /// A Unix socket.
    Unix {
        /// The user at the other end.
        uid: u32,
    },
}

/// What carries a connection.
pub(super) type Carrier = Either<TcpStream, UnixStream>;

impl SocketInfo {
    /// What is known of a new connection.
    pub(super) fn of(carrier: &Carrier, cut: CancellationToken) -> io::Result<Self> {
        let (remote, local) = match carrier {
            Either::Left(tcp) => (tcp.peer_addr()?, Local::Tcp(tcp.local_addr()?)),
            Either::Right(unix) => (([127, 0, 0, 1], 0).into(), Local::Unix { uid: unix.peer_cred()?.uid() }),
        };
        let (admission, credentials, place, pinger) = <_>::default();
        Ok(Self {
            remote,
            local,
            cut,
            admission,
            is_spare: false,
            names: None,
            certificate: None,
            is_tls: false,
            credentials,
            place,
            pinger,
        })
    }
}

/// One connection.
#[derive(Debug)]
pub struct Socket {
    carrier: Carrier,
    info: SocketInfo,
    /// Bytes that were read to see what the connection speaks, and are to be read again.
    head: Vec<u8>,
    is_cut: Pin<Box<WaitForCancellationFutureOwned>>,
    probation: Option<Probation>,
    _permit: Option<OwnedSemaphorePermit>,
}

impl Socket {
    /// Takes over a connection that was dialled. Reads and writes fail once `cut` is cancelled.
    ///
    /// # Errors
    /// What the operating system says of a connection that is gone already.
    pub fn dialled(tcp: TcpStream, cut: CancellationToken) -> io::Result<Self> {
        let carrier = Either::Left(tcp);
        let info = SocketInfo::of(&carrier, cut)?;
        Self::new(carrier, info, None, None)
    }

    pub(super) fn new(
        carrier: Carrier,
        info: SocketInfo,
        probation: Option<Probation>,
        permit: Option<OwnedSemaphorePermit>,
    ) -> io::Result<Self> {
        // Without it small frames wait for acknowledgements: 40 ms each.
        if let Either::Left(tcp) = &carrier {
            tcp.set_nodelay(true)?;
        }
        let is_cut = Box::pin(info.cut.clone().cancelled_owned());
        Ok(Self { carrier, info, head: Vec::new(), is_cut, probation, _permit: permit })
    }

    /// What a service can learn about it.
    pub(super) fn info(&self) -> &SocketInfo {
        &self.info
    }

    /// Has the kernel take no more bytes while so many are unsent. Where it cannot, its whole send buffer fills.
    pub(super) fn limit_unsent(&self, bytes: u32) {
        if let Either::Left(tcp) = &self.carrier {
            let _ = socket2::SockRef::from(tcp).set_tcp_notsent_lowat(bytes);
        }
    }

    /// The other end.
    pub(super) fn remote(&self) -> SocketAddr {
        self.info.remote
    }

    /// The first bytes, which are read again afterwards; fewer, or none, when no more came.
    pub(super) async fn head(&mut self) -> io::Result<&[u8]> {
        let mut head = Vec::with_capacity(HEAD);
        while head.len() < HEAD && (&mut *self).take((HEAD - head.len()) as u64).read_buf(&mut head).await? > 0 {}
        self.head = head;
        Ok(&self.head)
    }

    fn check_write(&self) -> io::Result<()> {
        if self.info.cut.is_cancelled() { Err(io::ErrorKind::ConnectionAborted.into()) } else { Ok(()) }
    }
}

impl AsyncRead for Socket {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.is_cut.as_mut().poll(cx).is_ready() {
            return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
        }
        if !self.head.is_empty() {
            let length = self.head.len().min(buf.remaining());
            buf.put_slice(&self.head[..length]);
            self.head.drain(..length);
            return Poll::Ready(Ok(()));
        }
        let before = buf.filled().len();
        let polled = Pin::new(&mut self.carrier).poll_read(cx, buf);
        self.probation.take_if(|probation| probation.is_over());
        let Some(probation) = &mut self.probation else { return polled };
        let judged = match polled {
            Poll::Ready(Ok(())) => Poll::Ready(probation.on_read(buf.filled().len() - before)),
            Poll::Ready(failed) => return Poll::Ready(failed),
            Poll::Pending => probation.poll_end(cx).map(Err),
        };
        if let Poll::Ready(Err(_)) = judged {
            // Whoever reads on learns no more, and is not counted again.
            self.info.cut.cancel();
        }
        judged
    }
}

impl AsyncWrite for Socket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.check_write()?;
        Pin::new(&mut self.carrier).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.carrier).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.carrier).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.check_write()?;
        Pin::new(&mut self.carrier).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.carrier.is_write_vectored()
    }
}
