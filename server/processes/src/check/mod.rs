//! Checks: whether a service does what it is there for, as seen from outside.
//!
//! One look, with a limit. How often, how many failures count, and what follows from them is for others to say. Plain
//! text only: a service that speaks TLS is looked at with a command.

mod command;
mod grpc;
mod http;
mod tcp;
mod unwell;

use std::{fmt, net::SocketAddr, ops::RangeInclusive, time::Duration};

use serde::{Deserialize, Serialize};

pub use self::{command::RunAs, unwell::Unwell};

/// How to look at a service.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Check {
    /// Something accepts connections.
    Tcp {
        /// Where.
        address: SocketAddr,
    },
    /// A `GET` over HTTP/1.1 is answered with a status that is expected. Redirections are not followed.
    Http {
        /// What is asked for: `http://…`.
        url: String,
        /// What is good.
        #[serde(default = "good")]
        expect: RangeInclusive<u16>,
    },
    /// The standard health service of gRPC says `SERVING`.
    Grpc {
        /// Where.
        address: SocketAddr,
        /// Of which service; empty for the server as a whole.
        #[serde(default)]
        service: String,
    },
    /// A program exits with 0. It gets nothing to read, what it writes is not kept, and it is killed with its
    /// descendants when it takes too long.
    Command {
        /// Program and arguments.
        argv: Vec<String>,
        /// Whom it runs as; otherwise as the agent, in the agent's environment.
        #[serde(default)]
        run_as: Option<RunAs>,
    },
}

impl fmt::Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp { address } => write!(f, "tcp {address}"),
            Self::Http { url, .. } => write!(f, "http {url}"),
            Self::Grpc { address, .. } => write!(f, "grpc {address}"),
            Self::Command { argv, .. } => write!(f, "command {}", argv.first().map(String::as_str).unwrap_or_default()),
        }
    }
}

/// What is wrong with the URL of a check by HTTP.
#[must_use]
pub fn url_fault(url: &str) -> Option<String> {
    http::parse(url).err()
}

impl Check {
    /// Looks once.
    ///
    /// # Errors
    /// [`Unwell`], in plain words.
    pub async fn probe(&self, limit: Duration) -> Result<(), Unwell> {
        let probe = async {
            match self {
                Self::Tcp { address } => tcp::probe(*address).await.map(drop),
                Self::Http { url, expect } => http::probe(url, expect).await,
                Self::Grpc { address, service } => grpc::probe(*address, service).await,
                Self::Command { argv, run_as } => command::probe(argv, run_as.as_ref()).await,
            }
        };
        tokio::time::timeout(limit, probe).await.unwrap_or(Err(Unwell::Late(limit)))
    }
}

fn good() -> RangeInclusive<u16> {
    200..=399
}
