//! A plain-text or TLS connection that records why it failed.
//!
//! With TLS 1.3, a certificate can be refused after its sender has finished the handshake. The HTTP/2 library loses the
//! reason of such an error, so the connection records it.

use std::{
    io,
    pin::Pin,
    sync::{Arc, Mutex, PoisonError},
    task::{Context, Poll},
};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::TlsStream;

use crate::Fault;

/// The response of a TLS port to HTTP/2 in plain text: empty SETTINGS, then GOAWAY with INADEQUATE_SECURITY and a
/// message that any gRPC client shows.
pub const SPEAKS_TLS: &[u8] = b"\0\0\0\x04\0\0\0\0\0\
    \0\0\x21\x07\0\0\0\0\0\
    \0\0\0\0\0\0\0\x0cthis port speaks only TLS";

/// The fault of a connection, shared between the connection and its user.
#[derive(Debug, Clone, Default)]
pub struct Faults(Arc<Mutex<Option<Fault>>>);

impl Faults {
    /// Returns the last recorded fault.
    #[must_use]
    pub fn last(&self) -> Option<Fault> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Records the fault of the newest connection, or clears it.
    pub fn note(&self, fault: Option<Fault>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = fault;
    }
}

/// A connection, in plain text or in TLS.
#[derive(Debug)]
pub struct Stream<S> {
    io: Io<S>,
    faults: Faults,
}

#[derive(Debug)]
enum Io<S> {
    /// Plain text. `matched` counts the received bytes of [`SPEAKS_TLS`], as long as nothing else has arrived.
    Plain {
        io: S,
        matched: Option<usize>,
    },
    Tls(Box<TlsStream<S>>),
}

impl<S> Stream<S> {
    /// A connection in plain text.
    pub fn plain(io: S, faults: Faults) -> Self {
        Self { io: Io::Plain { io, matched: Some(0) }, faults }
    }

    /// A connection in TLS, after the handshake.
    pub fn tls(io: impl Into<TlsStream<S>>, faults: Faults) -> Self {
        Self { io: Io::Tls(Box::new(io.into())), faults }
    }

    /// Returns the underlying connection.
    pub fn get_ref(&self) -> &S {
        match &self.io {
            Io::Plain { io, .. } => io,
            Io::Tls(io) => io.get_ref().0,
        }
    }

    /// The DNS names in the other end's certificate; none in plain text.
    #[must_use]
    pub fn peer_names(&self) -> Option<Vec<String>> {
        self.peer_certificate().map(crate::dns_names)
    }

    /// Returns the peer's certificate; none in plain text, or if the peer presented none.
    #[must_use]
    pub fn peer_certificate(&self) -> Option<&rustls::pki_types::CertificateDer<'static>> {
        let Io::Tls(io) = &self.io else { return None };
        io.get_ref().1.peer_certificates()?.first()
    }

    /// Whether the connection uses TLS.
    #[must_use]
    pub fn is_tls(&self) -> bool {
        matches!(self.io, Io::Tls(_))
    }

    /// Records the fault behind an error, and returns an error with the fault's message.
    fn record_error(&self, error: io::Error) -> io::Error {
        match Fault::of_io(&error) {
            Some(fault) => self.record_fault(fault),
            None => error,
        }
    }

    fn record_fault(&self, fault: Fault) -> io::Error {
        self.faults.note(Some(fault.clone()));
        io::Error::new(io::ErrorKind::InvalidData, fault)
    }
}

/// Returns the number of matched bytes of [`SPEAKS_TLS`] after `bytes`; none if they do not match.
fn match_tls_response(matched: usize, bytes: &[u8]) -> Option<usize> {
    SPEAKS_TLS[matched..].starts_with(bytes).then_some(matched + bytes.len())
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Stream<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        let result = match &mut self.io {
            Io::Tls(io) => Pin::new(io.as_mut()).poll_read(cx, buf),
            Io::Plain { io, matched } => {
                let result = Pin::new(io).poll_read(cx, buf);
                *matched = matched.and_then(|matched| match_tls_response(matched, &buf.filled()[before..]));
                if *matched == Some(SPEAKS_TLS.len()) {
                    *matched = None;
                    buf.set_filled(before);
                    return Poll::Ready(Err(self.record_fault(Fault::SpeaksTls)));
                }
                result
            }
        };
        result.map_err(|error| self.record_error(error))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Stream<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        let result = match &mut self.io {
            Io::Plain { io, .. } => Pin::new(io).poll_write(cx, buf),
            Io::Tls(io) => Pin::new(io.as_mut()).poll_write(cx, buf),
        };
        result.map_err(|error| self.record_error(error))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.io {
            Io::Plain { io, .. } => Pin::new(io).poll_flush(cx),
            Io::Tls(io) => Pin::new(io.as_mut()).poll_flush(cx),
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.io {
            Io::Plain { io, .. } => Pin::new(io).poll_shutdown(cx),
            Io::Tls(io) => Pin::new(io.as_mut()).poll_shutdown(cx),
        }
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let result = match &mut self.io {
            Io::Plain { io, .. } => Pin::new(io).poll_write_vectored(cx, bufs),
            Io::Tls(io) => Pin::new(io.as_mut()).poll_write_vectored(cx, bufs),
        };
        result.map_err(|error| self.record_error(error))
    }

    fn is_write_vectored(&self) -> bool {
        match &self.io {
            Io::Plain { io, .. } => io.is_write_vectored(),
            Io::Tls(io) => io.is_write_vectored(),
        }
    }
}
