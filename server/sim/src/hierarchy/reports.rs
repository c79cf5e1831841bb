//! The reports of idle sites, with the requests and times of `server/agent/sites/src/report.rs`.

use quorate_core::{
    Command, Event, Node,
    coordination::WaitUntil,
    seat::{report_period, report_ttl},
    types::{Duration, Path, Secret},
    wire::{Act, Opening, Request},
};

use crate::{host::Time, world::World};

const PREFIX: &str = "_quorate/sites/";
/// Timeout of a seat's request for a session.
const OPEN_TIMEOUT: Duration = Duration::from_secs(2);
/// Size of a report without tickets and problems.
const REPORT_BYTES: usize = 64;

/// The time of the next report of each site.
#[derive(Clone, Debug)]
pub(super) struct Reports {
    due: Vec<Time>,
    /// Number of the last request; far above the numbers of clients.
    ticket: u64,
}

impl Reports {
    pub(super) fn new(sites: usize) -> Self {
        Self { due: vec![Time::ZERO; sites], ticket: 1 << 62 }
    }

    /// Sends the requests that are due.
    pub(super) fn publish(&mut self, above: &mut World) {
        let (period, ttl) = (report_period(self.due.len()), report_ttl(self.due.len()));
        let spacing = period / self.due.len() as u32;
        for (site, due) in self.due.iter_mut().enumerate() {
            let node = above.hosts[site].node.as_ref().filter(|node| *due <= above.time && node.is_serving());
            let Some(requests) = node.and_then(|node| requests(node, site, above.time, ttl)) else { continue };
            let opens = requests.iter().any(|request| request.session.is_none());
            // Sites report at different moments. Reports that came together would share their frames and writes.
            let phase = (above.time + spacing * site as u32).as_nanos() % period.as_nanos() as u64;
            *due = above.time + if opens { OPEN_TIMEOUT } else { period - Duration::from_nanos(phase) };
            for request in requests {
                self.ticket += 1;
                let command = Command::Coordinate { caller_id: self.ticket, request, wait_for: WaitUntil::Answer };
                above.handle(site, Event::Command(command));
            }
        }
    }
}

/// The next requests of a seat.
fn requests(node: &Node, site: usize, now: Time, ttl: Duration) -> Option<Vec<Request>> {
    let secret = Secret((u128::MAX - site as u128).to_be_bytes());
    let (state, _) = node.coordination_state()?;
    let session = state.sessions().find(|session| session.secret == secret).map(|session| (session.id, secret));
    let request = |act| Request { session, id: None, act, permission: None };
    if session.is_none() {
        let (label, group, client) = ("report".into(), "".into(), "seat".into());
        let opening = Opening { ttl, secret, label, group, client, node: node.name().clone(), member: None };
        return Some(vec![request(Act::Open(opening))]);
    }
    let path = Path::new(&format!("{PREFIX}{}", node.name())).ok()?;
    let value = format!("{:REPORT_BYTES$}", now.as_nanos()).into_bytes().into();
    Some(vec![request(Act::Renew), request(Act::Bind { path, value, shared: true, expected: None })])
}

/// How many reports a seat has.
pub(super) fn count(node: &Node) -> usize {
    let names = node.coordination_state().into_iter().flat_map(|(state, _)| state.names_from(PREFIX));
    names.take_while(|(path, _)| path.as_str().starts_with(PREFIX)).count()
}
