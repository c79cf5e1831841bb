//! Parses the address of an agent's API, as a user writes it.

use std::fmt;
use std::num::NonZeroU16;

/// The address at which one agent listens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Address {
    Tcp {
        host: String,
        port: u16,
        /// Whether to use TLS, if the address specifies it.
        secure: Option<bool>,
    },
    /// The path of a socket.
    Unix(String),
}

impl Address {
    /// Reads `host:port`, `[v6]:port`, the same after `http://` or `https://`, or `unix:PATH`.
    /// The error says what is wrong.
    pub(crate) fn parse(text: &str) -> Result<Self, &'static str> {
        let text = text.trim();
        // A host may be called "unix".
        if let Some(path) = text.strip_prefix("unix:").filter(|path| path.parse::<u16>().is_err()) {
            let path = path.strip_prefix("//").unwrap_or(path);
            return if path.is_empty() {
                Err("the path of the socket is missing")
            } else {
                Ok(Self::Unix(path.to_owned()))
            };
        }
        let (secure, bare) = match (text.strip_prefix("http://"), text.strip_prefix("https://")) {
            (Some(bare), _) => (Some(false), bare),
            (_, Some(bare)) => (Some(true), bare),
            _ => (None, text),
        };
        let bare = bare.strip_suffix('/').unwrap_or(bare);
        let (host, port) = bare.rsplit_once(':').ok_or("the port is missing")?;
        check_host(host)?;
        let port = port.parse::<NonZeroU16>().map_err(|_| "the port must be a number from 1 to 65535")?.get();
        Ok(Self::Tcp { host: host.to_owned(), port, secure })
    }

    /// Whether to use TLS; `default` if the address does not specify it.
    pub(crate) fn is_secure(&self, default: bool) -> bool {
        matches!(self, Self::Tcp { secure, .. } if secure.unwrap_or(default))
    }

    /// Returns the target that the transport connects to.
    pub(crate) fn target(&self) -> String {
        match self {
            Self::Tcp { .. } => self.origin(false),
            Self::Unix(_) => self.to_string(),
        }
    }

    /// Returns the origin that requests name as their server.
    pub(crate) fn origin(&self, secure: bool) -> String {
        match self {
            Self::Tcp { .. } => format!("http{}://{self}", if secure { "s" } else { "" }),
            Self::Unix(_) => "http://localhost".to_owned(),
        }
    }
}

fn check_host(host: &str) -> Result<(), &'static str> {
    if host.is_empty() {
        return Err("the host is missing");
    }
    match host.strip_prefix('[').and_then(|inner| inner.strip_suffix(']')) {
        Some(v6) => v6.parse::<std::net::Ipv6Addr>().map(|_| ()).map_err(|_| "not an IPv6 address in brackets"),
        None if host.contains(':') => Err("an IPv6 address needs brackets, as in [::1]:7401"),
        None if host.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c)) => Ok(()),
        None => Err("the host has characters that no host name has"),
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp { host, port, .. } => write!(f, "{host}:{port}"),
            Self::Unix(path) => write!(f, "unix:{path}"),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::Address;

    #[test]
    fn valid_addresses_are_parsed() {
        for (text, expected) in [
            ("127.0.0.1:7401", "127.0.0.1:7401"),
            (" n1.example:80 ", "n1.example:80"),
            ("http://n1:7401/", "n1:7401"),
            ("https://n1:7401", "n1:7401"),
            ("unix:///run/a.sock", "unix:/run/a.sock"),
            ("[::1]:7401", "[::1]:7401"),
        ] {
            assert_eq!(Address::parse(text).unwrap().to_string(), expected);
        }
        assert_eq!(Address::parse("[::1]:1").unwrap().target(), "http://[::1]:1");
        for (text, otherwise_plain, otherwise_secure) in
            [("n1:1", false, true), ("http://n1:1", false, false), ("https://n1:1", true, true)]
        {
            let address = Address::parse(text).unwrap();
            assert_eq!(
                (address.is_secure(false), address.is_secure(true)),
                (otherwise_plain, otherwise_secure),
                "{text}"
            );
        }
    }

    #[test]
    fn invalid_address_is_rejected_with_reason() {
        for (text, reason) in [
            ("", "the port is missing"),
            ("n1", "the port is missing"),
            (":7401", "the host is missing"),
            ("n1:0", "the port must be a number from 1 to 65535"),
            ("n1:70000", "the port must be a number from 1 to 65535"),
            ("::1:7401", "an IPv6 address needs brackets, as in [::1]:7401"),
            ("[n1]:7401", "not an IPv6 address in brackets"),
            ("http://n1/path:1", "the host has characters that no host name has"),
        ] {
            assert_eq!(Address::parse(text).unwrap_err(), reason, "{text}");
        }
    }
}
