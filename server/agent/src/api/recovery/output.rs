//! `ReadServiceOutput`: collects the output of a service from all nodes.

use std::time::Duration;

use futures_util::future::try_join_all;
use prost::Message as _;
use quorate_core::request::{Obstacle, RequestError};
use quorate_core::types::{NodeName, ServiceName};
use quorate_proto::{
    store::v1::{OutputPlace, OutputPlaces, recovery_answer, recovery_request},
    v1::{OutputLine, ReadServiceOutputRequest, ReadServiceOutputResponse},
};
use tokio::time::{Instant, sleep};

use super::Recoveries;
use crate::{api::shared::error::ApiError, services::output::LINES};

/// Polling interval for new lines.
const PAUSE: Duration = Duration::from_millis(250);
/// Maximum number of lines in a request.
const MOST: u32 = 10_000;
/// Maximum bytes of the lines in a response: clients usually accept 4 MiB.
const MOST_BYTES: usize = 2 * 1024 * 1024;
/// Maximum time that a response waits for a line.
const PATIENCE: Duration = Duration::from_secs(30);

impl Recoveries {
    pub(super) async fn output(
        &self,
        request: ReadServiceOutputRequest,
    ) -> Result<ReadServiceOutputResponse, ApiError> {
        let wait = self.check(&request)?;
        let begun = Instant::now();
        let mut answer = self.gather(&request).await?;
        if answer.next.is_empty() && answer.silent_nodes.is_empty() {
            self.must_know(&request.service).await?;
        }
        while answer.lines.is_empty() && begun.elapsed() < wait {
            tokio::select! {
                () = self.0.stopping.cancelled() => return Err(ApiError::Stopping),
                () = sleep(PAUSE.min(wait)) => {}
            }
            answer = self.gather(&request).await?;
        }
        Ok(answer)
    }

    /// Checks a request, and returns how long to wait.
    fn check(&self, request: &ReadServiceOutputRequest) -> Result<Duration, ApiError> {
        ServiceName::new(&request.service).map_err(|why| ApiError::bad_request("service", why.to_string()))?;
        if request.lines.is_some_and(|lines| lines > MOST) {
            return Err(ApiError::bad_request("lines", format!("at most {MOST} lines can be asked for")));
        }
        if OutputPlaces::decode(request.after.as_slice()).is_err() {
            return Err(ApiError::bad_request("after", "must be the `next` of an earlier response".to_owned()));
        }
        if !request.node_name.is_empty() {
            self.check_members("node_name", std::slice::from_ref(&request.node_name))?;
        }
        let wait = request.wait.map(Duration::try_from).transpose();
        let wait = wait.ok().map(Option::unwrap_or_default).filter(|wait| *wait <= PATIENCE);
        wait.ok_or_else(|| ApiError::bad_request("wait", format!("0 s to {} s are allowed", PATIENCE.as_secs())))
    }

    /// Collects the output from all members.
    async fn gather(&self, request: &ReadServiceOutputRequest) -> Result<ReadServiceOutputResponse, ApiError> {
        let view = self.0.handle.view().view;
        let members = view.iter().flat_map(|view| &view.members).map(|member| &member.identity.name);
        let asked = members.filter(|name| request.node_name.is_empty() || request.node_name == name.as_str());
        let body = request.encode_to_vec();
        let read = async |node: NodeName| {
            let answer =
                match self.0.handle.request(Some(node.clone()), recovery_request::Kind::Output(body.clone())).await {
                    Ok(recovery_answer::Kind::Output(bytes)) => {
                        ReadServiceOutputResponse::decode(bytes.as_slice()).ok()
                    }
                    Err(RequestError::NotDone(Obstacle::Stopping)) => return Err(ApiError::Stopping),
                    _ => None,
                };
            Ok::<_, ApiError>((node, answer))
        };
        let answers = try_join_all(asked.cloned().map(read)).await?;
        Ok(ReadServiceOutputResponse { header: self.0.header(), ..merge(answers, request) })
    }

    /// Checks that a service without any output is at least defined. Succeeds if the database cannot be read.
    async fn must_know(&self, name: &str) -> Result<(), ApiError> {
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
    mut answers: Vec<(NodeName, Option<ReadServiceOutputResponse>)>,
    request: &ReadServiceOutputRequest,
) -> ReadServiceOutputResponse {
    let goes_on = !request.after.is_empty();
    let bytes: usize = answers.iter().flat_map(|(_, answer)| answer).map(prost::Message::encoded_len).sum();
    if goes_on && bytes > MOST_BYTES {
        // Shuffle, so that the same nodes are not always deferred.
        fastrand::shuffle(&mut answers);
    }
    let mut places = OutputPlaces::decode(request.after.as_slice()).unwrap_or_default().places;
    let (mut merged, mut size) = (ReadServiceOutputResponse::default(), 0);
    for (node, answer) in answers {
        let Some(answer) = answer else {
            merged.silent_nodes.push(node.to_string());
            continue;
        };
        let more = answer.encoded_len();
        if goes_on && size > 0 && size + more > MOST_BYTES {
            // The node's position stays unchanged, so a later response has its lines.
            continue;
        }
        size += more;
        merged.lines.extend(answer.lines);
        let next = OutputPlaces::decode(answer.next.as_slice()).unwrap_or_default().places;
        places.retain(|known| !next.iter().any(|place| is_same(place, known)));
        places.extend(next);
    }
    merged.lines.sort_by_key(time);
    if !goes_on {
        let most = request.lines.unwrap_or(LINES) as usize;
        merged.lines.drain(..merged.lines.len() - last_that_fit(&merged.lines, most));
    }
    merged.next = OutputPlaces { places }.encode_to_vec();
    merged
}

/// Returns how many of the last lines fit into one message, up to `most`.
fn last_that_fit(lines: &[OutputLine], most: usize) -> usize {
    let mut size = 0;
    let fits = |line: &&OutputLine| {
        size += line.encoded_len();
        size <= MOST_BYTES
    };
    lines.iter().rev().take(most).take_while(fits).count()
}

fn is_same(one: &OutputPlace, other: &OutputPlace) -> bool {
    one.node == other.node && one.index == other.index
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
    fn printed(number: usize, after: &[u8]) -> (NodeName, Option<ReadServiceOutputResponse>) {
        let node = format!("n{number}");
        let known =
            OutputPlaces::decode(after).unwrap().places.iter().any(|place| place.node == node && place.offset > 0);
        let line = |second| OutputLine {
            time: Some(prost_types::Timestamp { seconds: second, nanos: 0 }),
            node_name: node.clone(),
            text: "x".repeat(1024),
            ..OutputLine::default()
        };
        let place = OutputPlace { node: node.clone(), offset: 256_000, ..OutputPlace::default() };
        let next = OutputPlaces { places: vec![place] }.encode_to_vec();
        let lines = if known { Vec::new() } else { (0..250).map(line).collect() };
        (NodeName::new(&node).unwrap(), Some(ReadServiceOutputResponse { lines, next, ..Default::default() }))
    }

    fn ask(request: &ReadServiceOutputRequest) -> ReadServiceOutputResponse {
        let answer = merge((0..NODES).map(|node| printed(node, &request.after)).collect(), request);
        assert!(answer.encoded_len() < MOST_BYTES + 64 * 1024, "{}", answer.encoded_len());
        answer
    }

    #[test]
    fn output_of_many_nodes_comes_in_answers_that_clients_accept() {
        let last = ask(&ReadServiceOutputRequest { lines: Some(MOST), ..Default::default() });
        assert!(last.lines.len() > 1000 && last.lines.iter().all(|line| line.time.unwrap().seconds > 100));
        // A reader that continues gets every line once.
        let begun = OutputPlace { node: "n0".to_owned(), ..OutputPlace::default() };
        let mut after = OutputPlaces { places: vec![begun] }.encode_to_vec();
        let mut lines = 0;
        loop {
            let answer = ask(&ReadServiceOutputRequest { after, ..Default::default() });
            if answer.lines.is_empty() {
                break;
            }
            lines += answer.lines.len();
            after = answer.next;
        }
        assert_eq!(lines, NODES * 250);
    }
}
