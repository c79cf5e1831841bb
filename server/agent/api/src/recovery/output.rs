//! `ReadServiceOutput`: collects the output of a service from all nodes.

use std::time::Duration;

use futures_util::future::try_join_all;
use prost::Message as _;
use quorate_agent_services::output::DEFAULT_LINES;
use quorate_core::{
    access::Need,
    request::{Obstacle, RequestError},
    types::{NodeName, ServiceName},
};
use quorate_proto::{
    store::v1::{OutputPlace, OutputPlaces, recovery_answer, recovery_request},
    v1::{OutputLine, ReadServiceOutputRequest, ReadServiceOutputResponse},
};
use tokio::time::{Instant, sleep};

use super::RecoveryRpc;
use crate::shared::error::ApiError;

/// Polling interval for new lines.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Maximum number of lines in a request.
const MAX_LINES: u32 = 10_000;
/// Maximum bytes of the lines in a response: clients usually accept 4 MiB.
const MAX_RESPONSE_BYTES: usize = 2 * 1024 * 1024;
/// Maximum time that a response waits for a line.
const MAX_WAIT: Duration = Duration::from_secs(30);

impl RecoveryRpc {
    pub(super) async fn output(
        &self,
        request: ReadServiceOutputRequest,
    ) -> Result<ReadServiceOutputResponse, ApiError> {
        let wait = self.check_output_request(&request)?;
        self.0.require(Need::Output(request.service.clone()))?;
        let started = Instant::now();
        let mut response = self.collect_output(&request).await?;
        if response.next.is_empty() && response.silent_nodes.is_empty() {
            self.check_service_exists(&request.service).await?;
        }
        while response.lines.is_empty() && started.elapsed() < wait {
            tokio::select! {
                () = self.0.stopping.cancelled() => return Err(ApiError::Stopping),
                () = sleep(POLL_INTERVAL.min(wait)) => {}
            }
            response = self.collect_output(&request).await?;
        }
        Ok(response)
    }

    /// Checks a request, and returns how long to wait.
    fn check_output_request(&self, request: &ReadServiceOutputRequest) -> Result<Duration, ApiError> {
        ServiceName::or_role(&request.service).map_err(|error| ApiError::bad_request("service", error.to_string()))?;
        if request.lines.is_some_and(|lines| lines > MAX_LINES) {
            return Err(ApiError::bad_request("lines", format!("at most {MAX_LINES} lines can be asked for")));
        }
        if OutputPlaces::decode(request.after.as_slice()).is_err() {
            return Err(ApiError::bad_request("after", "must be the `next` of an earlier response".to_owned()));
        }
        if !request.node_name.is_empty() {
            self.0.check_member(&request.node_name)?;
        }
        let wait = request.wait.map(Duration::try_from).transpose();
        let wait = wait.ok().map(Option::unwrap_or_default).filter(|wait| *wait <= MAX_WAIT);
        wait.ok_or_else(|| ApiError::bad_request("wait", format!("0 s to {} s are allowed", MAX_WAIT.as_secs())))
    }

    /// Collects the output from all members.
    async fn collect_output(&self, request: &ReadServiceOutputRequest) -> Result<ReadServiceOutputResponse, ApiError> {
        let view = self.0.handle.view().view;
        let members = view.iter().flat_map(|view| &view.members).map(|member| &member.identity.name);
        let nodes = members.filter(|name| request.node_name.is_empty() || request.node_name == name.as_str());
        let body = request.encode_to_vec();
        let read = async |node: NodeName| {
            let response =
                match self.0.handle.request(Some(node.clone()), recovery_request::Kind::Output(body.clone())).await {
                    Ok(recovery_answer::Kind::Output(bytes)) => {
                        ReadServiceOutputResponse::decode(bytes.as_slice()).ok()
                    }
                    Err(RequestError::NotDone(Obstacle::Stopping)) => return Err(ApiError::Stopping),
                    _ => None,
                };
            Ok::<_, ApiError>((node, response))
        };
        let responses = try_join_all(nodes.cloned().map(read)).await?;
        Ok(ReadServiceOutputResponse { header: self.0.header(), ..merge(responses, request) })
    }

    /// Checks that a service without any output is at least defined. Succeeds if the database cannot be read.
    async fn check_service_exists(&self, name: &str) -> Result<(), ApiError> {
        match self.0.database().await {
            Ok(database) if !database.rules.catalog.services.keys().any(|service| service.as_str() == name) => {
                Err(ApiError::ServiceNotFound { name: name.to_owned() })
            }
            _ => Ok(()),
        }
    }
}

/// Merges the responses of all nodes into one, up to the size limit of a message.
fn merge(
    mut responses: Vec<(NodeName, Option<ReadServiceOutputResponse>)>,
    request: &ReadServiceOutputRequest,
) -> ReadServiceOutputResponse {
    let is_resumed = !request.after.is_empty();
    let bytes: usize = responses.iter().flat_map(|(_, response)| response).map(prost::Message::encoded_len).sum();
    if is_resumed && bytes > MAX_RESPONSE_BYTES {
        // Shuffle, so that the same nodes are not always deferred.
        fastrand::shuffle(&mut responses);
    }
    let mut places = OutputPlaces::decode(request.after.as_slice()).unwrap_or_default().places;
    let (mut merged, mut size) = (ReadServiceOutputResponse::default(), 0);
    for (node, response) in responses {
        let Some(response) = response else {
            merged.silent_nodes.push(node.to_string());
            continue;
        };
        let response_bytes = response.encoded_len();
        if is_resumed && size > 0 && size + response_bytes > MAX_RESPONSE_BYTES {
            // The node's position stays unchanged, so a later response has its lines.
            continue;
        }
        size += response_bytes;
        merged.lines.extend(response.lines);
        let next = OutputPlaces::decode(response.next.as_slice()).unwrap_or_default().places;
        places.retain(|known| !next.iter().any(|position| is_same_instance(position, known)));
        places.extend(next);
    }
    merged.lines.sort_by_key(time);
    if !is_resumed {
        let max_lines = request.lines.unwrap_or(DEFAULT_LINES) as usize;
        merged.lines.drain(..merged.lines.len() - last_that_fit(&merged.lines, max_lines));
    }
    merged.next = OutputPlaces { places }.encode_to_vec();
    merged
}

/// Returns how many of the last lines fit into one message, up to `max_lines`.
fn last_that_fit(lines: &[OutputLine], max_lines: usize) -> usize {
    let mut size = 0;
    let fits = |line: &&OutputLine| {
        size += line.encoded_len();
        size <= MAX_RESPONSE_BYTES
    };
    lines.iter().rev().take(max_lines).take_while(fits).count()
}

fn is_same_instance(first: &OutputPlace, other: &OutputPlace) -> bool {
    first.node == other.node && first.index == other.index
}

fn time(line: &OutputLine) -> (i64, i32) {
    line.time.as_ref().map(|time| (time.seconds, time.nanos)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    const NODES: usize = 30;

    /// Returns a node's response: 250 lines of 1 KiB, or no lines if the reader already has them.
    fn node_output(number: usize, after: &[u8]) -> (NodeName, Option<ReadServiceOutputResponse>) {
        let node = format!("n{number}");
        let known = OutputPlaces::decode(after)
            .unwrap()
            .places
            .iter()
            .any(|position| position.node == node && position.offset > 0);
        let line = |second| OutputLine {
            time: Some(prost_types::Timestamp { seconds: second, nanos: 0 }),
            node_name: node.clone(),
            text: "x".repeat(1024),
            ..OutputLine::default()
        };
        let position = OutputPlace { node: node.clone(), offset: 256_000, ..OutputPlace::default() };
        let next = OutputPlaces { places: vec![position] }.encode_to_vec();
        let lines = if known { Vec::new() } else { (0..250).map(line).collect() };
        (NodeName::new(&node).unwrap(), Some(ReadServiceOutputResponse { lines, next, ..Default::default() }))
    }

    fn read_merged(request: &ReadServiceOutputRequest) -> ReadServiceOutputResponse {
        let response = merge((0..NODES).map(|node| node_output(node, &request.after)).collect(), request);
        assert!(response.encoded_len() < MAX_RESPONSE_BYTES + 64 * 1024, "{}", response.encoded_len());
        response
    }

    #[test]
    fn merged_output_respects_response_size_limit() {
        let last = read_merged(&ReadServiceOutputRequest { lines: Some(MAX_LINES), ..Default::default() });
        assert!(last.lines.len() > 1000 && last.lines.iter().all(|line| line.time.unwrap().seconds > 100));
        // A reader that continues gets every line once.
        let start = OutputPlace { node: "n0".to_owned(), ..OutputPlace::default() };
        let mut after = OutputPlaces { places: vec![start] }.encode_to_vec();
        let mut lines = 0;
        loop {
            let response = read_merged(&ReadServiceOutputRequest { after, ..Default::default() });
            if response.lines.is_empty() {
                break;
            }
            lines += response.lines.len();
            after = response.next;
        }
        assert_eq!(lines, NODES * 250);
    }
}
