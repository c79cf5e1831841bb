//! Connects a client to an agent, in plain text or in TLS.

use std::{
    future::Future,
    io,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use http::Uri;
use hyper_util::{client::legacy::connect::HttpConnector, rt::TokioIo};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tower::{BoxError, Service};

use crate::{ClientTls, Fault, Faults, Stream};

/// Connects to hosts, trying each of their addresses, for HTTP/2 libraries that take a connector.
#[derive(Debug, Clone)]
pub struct Connector {
    http: HttpConnector,
    tls: Option<ClientTls>,
    faults: Faults,
    has_secret: bool,
}

impl Connector {
    /// Returns a connector that uses TLS if `tls` is given. `faults` receives the fault of the newest connection, or
    /// none.
    #[must_use]
    pub fn new(tls: Option<ClientTls>, connect_timeout: Option<Duration>, faults: Faults) -> Self {
        let mut http = HttpConnector::new();
        http.enforce_http(false);
        http.set_nodelay(true);
        http.set_connect_timeout(connect_timeout);
        Self { http, tls, faults, has_secret: false }
    }

    /// Refuses plain text to another machine if the requests have a secret.
    #[must_use]
    pub fn with_secret(self, has_secret: bool) -> Self {
        Self { has_secret, ..self }
    }
}

impl Service<Uri> for Connector {
    type Response = TokioIo<Stream<TcpStream>>;
    type Error = BoxError;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Self::Error>> + Send>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        self.http.poll_ready(cx).map_err(Into::into)
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let host = uri.host().unwrap_or_default().to_owned();
        let (name, has_secret) = (uri.authority().map(ToString::to_string).unwrap_or_default(), self.has_secret);
        let connecting = self.http.call(uri);
        let (tls, faults) = (self.tls.clone(), self.faults.clone());
        Box::pin(async move {
            faults.note(None);
            let tcp = connecting.await?.into_inner();
            let stream = match tls {
                None if has_secret && !is_local(&tcp)? => return Err(Fault::ExposedKey(name).into()),
                None => Stream::plain(tcp, faults),
                Some(tls) => handshake(&tls, &host, tcp, faults).await?,
            };
            Ok(TokioIo::new(stream))
        })
    }
}

/// Returns whether the other end is on this machine.
fn is_local(tcp: &TcpStream) -> io::Result<bool> {
    let remote = tcp.peer_addr()?.ip();
    Ok(remote.to_canonical().is_loopback() || remote == tcp.local_addr()?.ip())
}

async fn handshake(tls: &ClientTls, host: &str, tcp: TcpStream, faults: Faults) -> Result<Stream<TcpStream>, BoxError> {
    let name = tls.name(host).ok_or_else(|| format!("{host} is no name that a certificate can have"))?;
    match TlsConnector::from(tls.config()).connect(name, tcp).await {
        Ok(stream) => Ok(Stream::tls(stream, faults)),
        Err(error) => Err(record_fault(error, &faults)),
    }
}

fn record_fault(error: io::Error, faults: &Faults) -> BoxError {
    match Fault::of_io(&error) {
        Some(fault) => {
            faults.note(Some(fault.clone()));
            fault.into()
        }
        None => error.into(),
    }
}
