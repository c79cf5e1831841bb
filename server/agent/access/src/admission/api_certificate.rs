//! The certificate with which this agent serves its API under the cluster's own CA.

use std::{collections::BTreeSet, net::IpAddr};

use quorate_agent_config::Config;
use quorate_agent_host::clock::wall;
use quorate_agent_runtime::driver::Handle;
use quorate_agent_tls::x509;
use quorate_proto::store::v1::{AdmissionRefusal as Refusal, CertifyRequest, admission_request::Kind};

use super::{Issuer, ask};

/// Returns the names and addresses by which clients may reach this agent.
pub(super) fn hosts(config: &Config) -> Vec<String> {
    let advertised =
        config.networks.iter().map(|network| network.advertise.to_string()).chain(config.api_advertise.clone());
    let etcd = config.etcd_listen.iter().map(ToString::to_string).chain(config.etcd_advertise.clone());
    let addresses =
        advertised.chain(etcd).chain([config.api_listen.to_string(), "127.0.0.1:0".to_owned(), "[::1]:0".to_owned()]);
    let hosts = addresses.filter_map(|address| Some(address.rsplit_once(':')?.0.trim_matches(['[', ']']).to_owned()));
    let is_host = |host: &String| {
        host.is_ascii() && !host.contains('%') && !host.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified())
    };
    Vec::from_iter(hosts.chain(config.api_allowed_hosts.iter().cloned()).filter(is_host).collect::<BTreeSet<_>>())
}

/// Asks the leader for a certificate, unless the present one has these hosts, is from the current CA, and is not due
/// for renewal.
pub(super) async fn renew(issuer: &Issuer, handle: &Handle, hosts: &[String]) -> Result<(), Refusal> {
    let credentials = &issuer.credentials;
    let is_current = credentials.api_certified().is_some_and(|certified| match certified.cert.as_slice() {
        [certificate, authority, ..] => {
            credentials.registry().authorities.first().is_some_and(|current| **current == **authority)
                && !x509::is_due(certificate, wall().0 / 1000)
        }
        _ => false,
    });
    if is_current && credentials.api_hosts() == hosts {
        return Ok(());
    }
    let signing_request = credentials.signing_request().map_err(|_| Refusal::UnknownKey)?;
    let request =
        CertifyRequest { signing_request, name: issuer.me.to_string(), hosts: hosts.to_vec(), ..<_>::default() };
    let chain = ask(handle, None, Kind::Certify(request), None).await?.chain;
    credentials.install_for_api(chain, hosts.to_vec()).map_err(|_| Refusal::BadRequest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificate_has_the_hosts_of_the_etcd_listener() {
        let text = "cluster = 'c'\n[etcd]\nlisten = '127.0.0.9:2379'\nadvertise = 'etcd1.example.test'";
        let hosts = hosts(&Config::parse(text).unwrap());
        assert!(["127.0.0.9", "etcd1.example.test"].iter().all(|host| hosts.contains(&host.to_string())), "{hosts:?}");
    }
}
