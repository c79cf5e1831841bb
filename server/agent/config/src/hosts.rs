//! Parses `host:port` texts: seeds and advertised addresses.

use std::net::{IpAddr, SocketAddr};

/// Splits `host:port`; an IPv6 address is in brackets, which the returned host lacks.
pub(super) fn split(text: &str) -> Result<(String, u16), String> {
    if let Ok(address) = text.parse::<SocketAddr>() {
        return check_port(address.port()).map(|port| (address.ip().to_string(), port));
    }
    let (host, port) = text.rsplit_once(':').ok_or("it must be host:port")?;
    let port = port.parse().map_err(|_| "its port must be 1 to 65535")?;
    check_host(host)?;
    check_port(port).map(|port| (host.into(), port))
}

/// Returns whether only the machine itself can reach `host:port`.
#[must_use]
pub fn is_loopback(text: &str) -> bool {
    split(text).is_ok_and(|(host, _)| host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback()))
}

/// Reads an advertised address: one that others can dial. Without a port it takes `port`.
pub(super) fn advertised(text: &str, port: u16) -> Result<String, String> {
    let (host, port) = match text.parse::<IpAddr>() {
        Ok(ip) => (ip.to_string(), port),
        Err(_) if check_host(text).is_ok() => (text.into(), port),
        Err(_) => split(text)?,
    };
    match host.parse::<IpAddr>() {
        Ok(ip) if ip.is_unspecified() => {
            Err("other nodes cannot connect to this address: use an address of this machine".into())
        }
        Ok(ip) if ip.is_multicast() => Err("other nodes cannot connect to a multicast address".into()),
        Ok(ip) => Ok(SocketAddr::new(ip, port).to_string()),
        Err(_) => Ok(format!("{host}:{port}")),
    }
}

fn check_port(port: u16) -> Result<u16, String> {
    if port == 0 { Err("its port must be 1 to 65535".into()) } else { Ok(port) }
}

/// Checks a DNS name. Allows underscores, which are common inside clusters.
pub(super) fn check_host(host: &str) -> Result<(), String> {
    let is_label = |is_label: &str| {
        (1..=63).contains(&is_label.len())
            && is_label.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'-' || c == b'_')
    };
    let name = host.strip_suffix('.').unwrap_or(host);
    if name.len() <= 253 && name.split('.').all(is_label) {
        return Ok(());
    }
    Err("its host must be a DNS name or an IP address (IPv6 in brackets)".into())
}

/// Reads a host name without a port, or `*.` and a domain for all names below it. Returns it in lower case.
pub(super) fn pattern(text: &str) -> Result<String, String> {
    let name = text.strip_prefix("*.").unwrap_or(text);
    check_host(name).map_err(|_| "it must be a host name without a port, or \"*.\" and a domain")?;
    Ok(text.trim_end_matches('.').to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::{advertised, pattern, split};

    #[test]
    fn a_pattern_is_a_name_or_all_names_of_a_domain() {
        assert_eq!(pattern("Cluster.Example.org.").as_deref(), Ok("cluster.example.org"));
        assert_eq!(pattern("*.example.org").as_deref(), Ok("*.example.org"));
        for bad in ["", "*", "*.", "a.*.org", "n1:7401", "http://n1", "n 1", "[::1]"] {
            assert!(pattern(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn seeds_are_host_and_port() {
        assert_eq!(split("n1.example.org:7501"), Ok(("n1.example.org".into(), 7501)));
        assert_eq!(split("10.0.0.1:7501"), Ok(("10.0.0.1".into(), 7501)));
        assert_eq!(split("[fd00::1]:7501"), Ok(("fd00::1".into(), 7501)));
        for bad in ["", "n1", ":1", "n1:", "n1:0", "n1:65536", "n 1:2", "fd00::1:7501", "http://n1:1", "[::1", "a..b:1"]
        {
            assert!(split(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn undialable_address_is_not_advertised() {
        assert_eq!(advertised("10.0.0.1", 7501).as_deref(), Ok("10.0.0.1:7501"));
        assert_eq!(advertised("10.0.0.1:1", 7501).as_deref(), Ok("10.0.0.1:1"));
        assert_eq!(advertised("fd00::1", 7501).as_deref(), Ok("[fd00::1]:7501"));
        assert_eq!(advertised("n1.example.org", 7501).as_deref(), Ok("n1.example.org:7501"));
        for bad in ["0.0.0.0", "0.0.0.0:7501", "[::]:7501", "10.0.0.1:0", "239.1.1.1:5", "", "n1:"] {
            assert!(advertised(bad, 7501).is_err(), "{bad}");
        }
    }
}
