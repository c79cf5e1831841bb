//! Parses the host names in a request: in `Host`, in `:authority`, and in `Origin`.

use std::net::{IpAddr, Ipv6Addr};

/// A host, without its port.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Host {
    /// An IP address.
    Address,
    /// A name, in lower case and without a trailing dot.
    Name(String),
}

impl Host {
    /// Reads `host` or `host:port`, with an IPv6 address in brackets.
    pub(super) fn parse(text: &str) -> Option<Self> {
        if let Some(rest) = text.strip_prefix('[') {
            let (address, port) = rest.split_once(']')?;
            // A link-local address may have a zone, as in `fe80::1%eth0`.
            let address = address.split_once('%').map_or(address, |(address, _zone)| address);
            let is_port = port.is_empty() || port.strip_prefix(':').is_some_and(is_port);
            return (is_port && address.parse::<Ipv6Addr>().is_ok()).then_some(Self::Address);
        }
        if text.parse::<IpAddr>().is_ok() {
            return Some(Self::Address);
        }
        let (name, port) = text.split_once(':').unwrap_or((text, ""));
        let name = name.strip_suffix('.').unwrap_or(name);
        if name.is_empty() || !is_port(port) {
            return None;
        }
        let is_address = name.parse::<IpAddr>().is_ok();
        Some(if is_address { Self::Address } else { Self::Name(name.to_ascii_lowercase()) })
    }
}

fn is_port(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns the hosts in an `Origin`, which may be a list. Yields none for an origin without a host, such as `null`.
pub(super) fn origins(text: &str) -> impl Iterator<Item = Option<Host>> {
    // An empty text is no origin either.
    let entries = text.split(' ');
    entries.map(|origin| origin.split_once("://").and_then(|(_scheme, host)| Host::parse(host)))
}

/// Whether a name equals a pattern, or is below the domain of a pattern such as `*.example.org`.
pub(super) fn matches(pattern: &str, name: &str) -> bool {
    match pattern.strip_prefix("*.") {
        Some(domain) => name.strip_suffix(domain).is_some_and(|rest| rest.len() > 1 && rest.ends_with('.')),
        None => pattern == name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(text: &str) -> Option<Host> {
        Some(Host::Name(text.to_owned()))
    }

    #[test]
    fn host_parses_as_address_or_name() {
        for text in ["127.0.0.1", "10.0.0.1:7401", "127.0.0.1.", "[::1]", "[fd00::1]:7401", "[fe80::1%25eth0]:1", "::1"]
        {
            assert_eq!(Host::parse(text), Some(Host::Address), "{text}");
        }
        assert_eq!(Host::parse("N1.Example.org.:7401"), name("n1.example.org"));
        assert_eq!(Host::parse("localhost"), name("localhost"));
        assert_eq!(Host::parse("localhost:"), name("localhost"));
        // A browser does not treat these as addresses either, or rewrites them to a regular address.
        assert_eq!(Host::parse("1.2.3"), name("1.2.3"));
        assert_eq!(Host::parse("evil.example@127.0.0.1"), name("evil.example@127.0.0.1"));
        for text in ["", ":7401", ".", "a:b", "a:1:2", "[::1", "[a]", "[::1]x", "[::1]:x"] {
            assert_eq!(Host::parse(text), None, "{text}");
        }
    }

    #[test]
    fn origin_needs_scheme_and_host() {
        let parse = |text: &str| origins(text).collect::<Vec<_>>();
        assert_eq!(parse("http://LOCALHOST:3000"), [name("localhost")]);
        assert_eq!(parse("https://[::1]"), [Some(Host::Address)]);
        assert_eq!(parse("http://a http://b:1"), [name("a"), name("b")]);
        for text in ["null", "", "file://", "localhost"] {
            assert_eq!(parse(text), [None], "{text}");
        }
    }

    #[test]
    fn wildcard_matches_subdomains_only() {
        assert!(matches("a.b", "a.b") && !matches("a.b", "x.a.b"));
        assert!(matches("*.a.b", "x.a.b") && matches("*.a.b", "y.x.a.b"));
        for name in ["a.b", "xa.b", ".a.b"] {
            assert!(!matches("*.a.b", name), "{name}");
        }
    }
}
