//! Throw-away certificates for `quorated dev`: a CA whose key is discarded, one certificate for each node, and one for
//! the client.

use std::{fs, path::Path};

use quorate_tls::{Authority, ClientTls, FileError, Pair, Subject};

use super::plan::{Certificates, NodePlan};
use crate::error::AgentError;

/// Name of the client's certificate.
const CLIENT_NAME: &str = "client";

impl Certificates {
    /// Creates new files in `folder`, and the flags by which the nodes use them, for each other and for clients.
    pub(super) fn create(folder: &Path, nodes: &mut [NodePlan]) -> Result<Self, AgentError> {
        let to_error = |error: &dyn std::fmt::Display| {
            AgentError::Runtime(format!("cannot make certificates in {}: {error}", folder.display()))
        };
        let authority = Authority::new("Quorate dev CA").map_err(|error| to_error(&error))?;
        let issue = |subject: Subject| -> Result<Pair, AgentError> {
            let certificate = authority.issue(&subject).map_err(|error| to_error(&error))?;
            certificate.write(folder, &subject.name).map_err(|error| to_error(&error))
        };
        let ca = folder.join("ca.pem");
        fs::create_dir_all(folder).and_then(|()| fs::write(&ca, authority.pem())).map_err(|error| to_error(&error))?;
        for node in nodes {
            let pair = issue(Subject::node(&node.name, &["localhost", "127.0.0.1"]))?;
            node.flags.extend(flags(&pair, &ca));
        }
        Ok(Self { client: issue(Subject::client(CLIENT_NAME))?, ca })
    }

    /// Loads the client's TLS for connections to the nodes.
    pub(super) fn load(&self) -> Result<ClientTls, FileError> {
        ClientTls::new(self.ca.clone(), Some(self.client.clone()), None)
    }
}

/// Returns the TLS flags of a node: its certificate for peers and clients, and the trusted CA.
fn flags(pair: &Pair, ca: &Path) -> [String; 6] {
    let flag = |name: &str, path: &Path| format!("--{name}={}", path.display());
    [
        flag("peer-tls-certificate", &pair.certificate),
        flag("peer-tls-key", &pair.key),
        flag("peer-tls-ca", ca),
        flag("api-tls-certificate", &pair.certificate),
        flag("api-tls-key", &pair.key),
        flag("api-tls-client-ca", ca),
    ]
}
