//! gRPC health check: queries the standard gRPC health service.

use std::{error::Error as _, net::SocketAddr};

use tonic::{Code, transport::Endpoint};
use tonic_health::pb::{HealthCheckRequest, health_check_response::ServingStatus, health_client::HealthClient};

use super::error::CheckError;

pub(super) async fn probe(address: SocketAddr, service: &str) -> Result<(), CheckError> {
    let endpoint =
        Endpoint::try_from(format!("http://{address}")).map_err(|error| CheckError::CannotRun(error.to_string()))?;
    let channel = endpoint.connect().await.map_err(|error| CheckError::Unreachable {
        target: address.to_string(),
        reason: error.source().map_or_else(|| error.to_string(), ToString::to_string),
    })?;
    let request = HealthCheckRequest { service: service.to_owned() };
    match HealthClient::new(channel).check(request).await {
        Ok(response) => match response.get_ref().status() {
            ServingStatus::Serving => Ok(()),
            other => Err(CheckError::BadResponse(format!("it says {}", other.as_str_name()))),
        },
        Err(error) if error.code() == Code::NotFound => {
            Err(CheckError::BadResponse(format!("it knows no service `{service}`")))
        }
        Err(error) if error.code() == Code::Unimplemented => {
            Err(CheckError::BadResponse("it does not have the health service of gRPC".into()))
        }
        Err(error) => Err(CheckError::BadResponse(format!("it answers {:?}: {}", error.code(), error.message()))),
    }
}
