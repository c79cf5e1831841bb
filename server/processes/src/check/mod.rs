//! Health checks of a service from outside: TCP, HTTP, gRPC or a command.
//!
//! This module runs one check with a timeout. The caller decides how often to check, how many failures count, and what
//! follows from them. Checks use plain text only: check a service that speaks TLS with a command.

mod command;
mod error;
mod grpc;
mod http;
mod tcp;

use std::{fmt, net::SocketAddr, ops::RangeInclusive, time::Duration};

use serde::{Deserialize, Serialize};

pub use self::{command::RunAs, error::CheckError};

/// Health check of a service.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Check {
    /// Passes if the address accepts TCP connections.
    Tcp {
        /// Address to connect to.
        address: SocketAddr,
    },
    /// Passes if a `GET` over HTTP/1.1 is answered with an expected status. Redirections are not followed.
    Http {
        /// URL to request: `http://…`.
        url: String,
        /// The status codes that pass.
        #[serde(default = "good")]
        expect: RangeInclusive<u16>,
    },
    /// Passes if the standard gRPC health service reports `SERVING`.
    Grpc {
        /// Address of the server.
        address: SocketAddr,
        /// Name of the gRPC service; empty for the server as a whole.
        #[serde(default)]
        service: String,
    },
    /// Passes if a program exits with 0. The program gets no input, and its output is discarded. It is killed with its
    /// descendants when it takes too long.
    Command {
        /// Program and arguments.
        argv: Vec<String>,
        /// The account that the program runs as. With none, it runs as the agent, in the agent's environment.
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

/// Returns the error in the URL of an HTTP check, if any.
#[must_use]
pub fn url_error(url: &str) -> Option<String> {
    http::parse(url).err()
}

impl Check {
    /// Runs the check once.
    ///
    /// # Errors
    /// [`CheckError`], with a readable reason.
    pub async fn probe(&self, limit: Duration) -> Result<(), CheckError> {
        let probe = async {
            match self {
                Self::Tcp { address } => tcp::probe(*address).await.map(drop),
                Self::Http { url, expect } => http::probe(url, expect).await,
                Self::Grpc { address, service } => grpc::probe(*address, service).await,
                Self::Command { argv, run_as } => command::probe(argv, run_as.as_ref()).await,
            }
        };
        tokio::time::timeout(limit, probe).await.unwrap_or(Err(CheckError::Timeout(limit)))
    }
}

fn good() -> RangeInclusive<u16> {
    200..=399
}
