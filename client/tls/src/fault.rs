//! TLS faults of the peer of a connection, with readable messages.

use std::io;

use rustls::{AlertDescription, CertificateError, Error, InvalidMessage};
use thiserror::Error as ThisError;

/// The key types that the TLS library accepts.
pub(crate) const ALGORITHMS: &str =
    "supported are RSA of 2048 bits or more, ECDSA P-256 and P-384, and Ed25519, but not P-521 or SHA-1";

/// The reason why a connection was rejected. In the messages, "it" is the peer.
#[derive(Debug, Clone, PartialEq, Eq, ThisError)]
#[non_exhaustive]
pub enum Fault {
    /// No trusted authority has signed the peer's certificate.
    #[error("its certificate is not signed by the cluster's CA")]
    UnknownIssuer,
    /// The peer's certificate has expired.
    #[error("its certificate is expired")]
    Expired,
    /// The peer's certificate is not valid yet.
    #[error("its certificate is not valid yet")]
    NotYetValid,
    /// The peer's certificate has another purpose, such as client use where a node is needed.
    #[error("its certificate is not meant for this use (extended key usage)")]
    WrongUsage,
    /// The peer's certificate does not name the host that was dialled.
    #[error("its certificate is for {}, not for {wanted}", listed(names))]
    WrongHost {
        /// The host that was dialled, or the server name expected instead.
        wanted: String,
        /// The names in the certificate.
        names: Vec<String>,
    },
    /// The peer's certificate does not name the node that the peer claims to be.
    #[error("the certificate is for node {}, the peer says {said}", listed(names))]
    WrongNode {
        /// The node name that the peer claims.
        said: String,
        /// The names in the certificate.
        names: Vec<String>,
    },
    /// The peer's node was evicted, or its key was replaced.
    #[error("its certificate is revoked")]
    Revoked,
    /// This end needs a certificate, and the cluster has given it none.
    #[error("this side has no certificate yet")]
    NotAdmitted,
    /// The peer presented no certificate.
    #[error("it has no certificate")]
    NoCertificate,
    /// The peer's certificate is unusable for another reason.
    #[error("its certificate cannot be used: {0}")]
    BadCertificate(String),
    /// This end uses TLS, but the peer does not.
    #[error("it speaks plain text, this side speaks TLS")]
    PlainText,
    /// The peer uses TLS, but this end does not.
    #[error("it speaks TLS, this side speaks plain text")]
    SpeaksTls,
    /// The peer is on this machine, shows no certificate, and runs as the user with this uid.
    #[error("it runs as another user of this machine (uid {0}): without TLS, all agents here need the same user")]
    OtherUser(u32),
    /// The peer shows no certificate, and is on another machine.
    #[error("it is on another machine: peers there need TLS")]
    OtherMachine,
    /// The peer rejected the certificate of this end, for this reason.
    #[error("it refused this side's certificate: {0}")]
    Refused(&'static str),
    /// The peer is on another machine, and this end would have to send an access key without TLS.
    #[error(
        "the access key is not sent to {0}, because that is another machine and the connection has no TLS; use TLS, or set \
         QUORATE_ALLOW_PLAINTEXT_KEY=1 if a proxy encrypts the connection"
    )]
    ExposedKey(String),
    /// A TLS protocol error between the two ends.
    #[error("TLS failed: {0}")]
    Protocol(String),
}

impl Fault {
    /// Finds the fault behind an error of a connection.
    #[must_use]
    pub fn of_io(error: &io::Error) -> Option<Self> {
        let inner = error.get_ref()?;
        match (inner.downcast_ref::<Self>(), inner.downcast_ref::<Error>()) {
            (Some(fault), _) => Some(fault.clone()),
            (_, Some(error)) => Some(Self::of(error)),
            _ => inner.downcast_ref::<io::Error>().and_then(Self::of_io),
        }
    }

    /// Returns a stable name of the fault's kind, for counters.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::UnknownIssuer => "UnknownIssuer",
            Self::Expired => "Expired",
            Self::NotYetValid => "NotYetValid",
            Self::WrongUsage => "WrongUsage",
            Self::WrongHost { .. } => "WrongHost",
            Self::WrongNode { .. } => "WrongNode",
            Self::Revoked => "Revoked",
            Self::NotAdmitted => "NotAdmitted",
            Self::NoCertificate => "NoCertificate",
            Self::BadCertificate(_) => "BadCertificate",
            Self::PlainText => "PlainText",
            Self::SpeaksTls => "SpeaksTls",
            Self::OtherUser(_) => "OtherUser",
            Self::OtherMachine => "OtherMachine",
            Self::Refused(_) => "Refused",
            Self::ExposedKey(_) => "ExposedKey",
            Self::Protocol(_) => "Protocol",
        }
    }

    /// Converts an error of the TLS library.
    #[must_use]
    pub fn of(error: &Error) -> Self {
        match error {
            Error::InvalidCertificate(cause) => Self::of_certificate(cause),
            Error::NoCertificatesPresented => Self::NoCertificate,
            Error::InvalidMessage(InvalidMessage::InvalidContentType) => Self::PlainText,
            Error::AlertReceived(alert) => Self::of_alert(*alert),
            other => Self::Protocol(other.to_string()),
        }
    }

    fn of_certificate(error: &CertificateError) -> Self {
        match error {
            // An authority of the same name with another key shows as a bad signature.
            CertificateError::UnknownIssuer | CertificateError::BadSignature => Self::UnknownIssuer,
            CertificateError::Revoked => Self::Revoked,
            CertificateError::Expired | CertificateError::ExpiredContext { .. } => Self::Expired,
            CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => Self::NotYetValid,
            CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => Self::WrongUsage,
            CertificateError::NotValidForNameContext { expected, presented } => Self::WrongHost {
                wanted: expected.to_str().into_owned(),
                names: presented.iter().map(|name| bare_name(name)).collect(),
            },
            CertificateError::UnsupportedSignatureAlgorithmContext { .. }
            | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
                Self::BadCertificate(format!("its CA has signed it with an unsupported algorithm; {ALGORITHMS}"))
            }
            other => Self::BadCertificate(other.to_string()),
        }
    }

    fn of_alert(alert: AlertDescription) -> Self {
        Self::Refused(match alert {
            AlertDescription::UnknownCA => "it is not signed by the CA trusted there",
            AlertDescription::CertificateExpired => "it is expired, or not valid yet",
            AlertDescription::CertificateRequired => "there is none, and it wants one",
            AlertDescription::UnsupportedCertificate => "it is not meant for this use (extended key usage)",
            AlertDescription::CertificateRevoked => "it is revoked",
            AlertDescription::BadCertificate | AlertDescription::CertificateUnknown => "it cannot be used there",
            AlertDescription::DecryptError => "its signature is not that of the CA trusted there",
            other => return Self::Protocol(format!("the other side aborted the handshake ({other:?})")),
        })
    }
}

/// Extracts the name from a text such as `DnsName("n1")` or `IpAddress(127.0.0.1)`.
fn bare_name(presented: &str) -> String {
    let inner = presented.split_once('(').and_then(|(_, rest)| rest.strip_suffix(')')).unwrap_or(presented);
    inner.trim_matches('"').to_owned()
}

fn listed(names: &[String]) -> String {
    if names.is_empty() { "nobody (it has no such name)".to_owned() } else { names.join(", ") }
}
