//! Access report: the calls that the rules refuse at this agent, or would refuse if they were enforced (A4).

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
    time::{Duration, UNIX_EPOCH},
};

use quorate_agent_host::{clock::wall, lock};
use quorate_agent_wire::access as records;
use quorate_core::{
    access::{AccessState, Author, Credentials, Need},
    types::WallTime,
};
use quorate_proto::v1::{GetAccessReportResponse, RefusedCalls};

/// Maximum number of kinds of calls in a report.
pub const MAX_KINDS: usize = 1000;

/// The calls recorded for the report.
#[derive(Debug)]
pub(super) struct AccessReport {
    since: WallTime,
    recorded: Mutex<RecordedCalls>,
}

#[derive(Debug, Default)]
struct RecordedCalls {
    /// Calls by caller, method and unmet need.
    calls: HashMap<(Author, &'static str, String), CallStats>,
    truncated: bool,
}

/// Calls of one kind, with the details of the last one.
#[derive(Debug)]
struct CallStats {
    credentials: Arc<Credentials>,
    need: Need,
    count: u64,
    last_time: WallTime,
}

impl AccessReport {
    pub(super) fn new() -> Self {
        Self { since: wall(), recorded: Mutex::default() }
    }

    pub(super) fn record(&self, kind: (Author, &'static str, String), credentials: &Arc<Credentials>, need: &Need) {
        let mut recorded = lock(&self.recorded);
        let calls =
            |count| CallStats { credentials: credentials.clone(), need: need.clone(), count, last_time: wall() };
        if let Some(stats) = recorded.calls.get_mut(&kind) {
            *stats = calls(stats.count + 1);
        } else if recorded.calls.len() < MAX_KINDS {
            recorded.calls.insert(kind, calls(1));
        } else {
            recorded.truncated = true;
        }
    }

    /// Returns the recorded calls that these rules refuse. Removes the other calls, to free space.
    pub(super) fn refused_under(&self, rules: &AccessState) -> GetAccessReportResponse {
        let time = |time: WallTime| Some((UNIX_EPOCH + Duration::from_millis(time.0)).into());
        let (mut recorded, mut refused) = (lock(&self.recorded), Vec::new());
        recorded.calls.retain(|(author, method, _), calls| {
            let Ok(subject) = rules.identify(&calls.credentials, calls.last_time) else { return false };
            let Some(lack) = rules.unmet_need(&subject, &calls.need) else { return false };
            let author = Author { account: subject.account, credential: subject.credential, ..author.clone() };
            refused.push(RefusedCalls {
                caller: Some(records::caller(&author)),
                method: (*method).to_owned(),
                lacks: lack.to_string(),
                count: calls.count,
                last_time: time(calls.last_time),
            });
            true
        });
        let truncated = recorded.truncated;
        recorded.truncated &= recorded.calls.len() == MAX_KINDS;
        GetAccessReportResponse { refused, truncated, since_time: time(self.since), ..<_>::default() }
    }
}
