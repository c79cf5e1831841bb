//! Access report: the calls that the rules refuse at this agent, or would refuse if they were enforced (A4).

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
    time::{Duration, UNIX_EPOCH},
};

use quorate_core::{
    access::{AccessState, Author, Credentials, Need},
    types::WallTime,
};
use quorate_proto::v1::{GetAccessReportResponse, RefusedCalls};

use super::{lock, records};
use crate::clock::wall;

/// Maximum number of kinds of calls in a report.
pub const MAX_KINDS: usize = 1000;

/// The calls recorded for the report.
#[derive(Debug)]
pub(super) struct Report {
    since: WallTime,
    noted: Mutex<Noted>,
}

#[derive(Debug, Default)]
struct Noted {
    /// Calls by caller, method and unmet need.
    calls: HashMap<(Author, &'static str, String), Calls>,
    truncated: bool,
}

/// Calls of one kind, with the details of the last one.
#[derive(Debug)]
struct Calls {
    credentials: Arc<Credentials>,
    need: Need,
    count: u64,
    last: WallTime,
}

impl Report {
    pub(super) fn new() -> Self {
        Self { since: wall(), noted: Mutex::default() }
    }

    pub(super) fn note(&self, kind: (Author, &'static str, String), credentials: &Arc<Credentials>, need: &Need) {
        let mut noted = lock(&self.noted);
        let calls = |count| Calls { credentials: credentials.clone(), need: need.clone(), count, last: wall() };
        if let Some(known) = noted.calls.get_mut(&kind) {
            *known = calls(known.count + 1);
        } else if noted.calls.len() < MAX_KINDS {
            noted.calls.insert(kind, calls(1));
        } else {
            noted.truncated = true;
        }
    }

    /// Returns the recorded calls that these rules refuse. Removes the other calls, to free space.
    pub(super) fn under(&self, rules: &AccessState) -> GetAccessReportResponse {
        let time = |time: WallTime| Some((UNIX_EPOCH + Duration::from_millis(time.0)).into());
        let (mut noted, mut refused) = (lock(&self.noted), Vec::new());
        noted.calls.retain(|(author, method, _), calls| {
            let Ok(subject) = rules.identify(&calls.credentials, calls.last) else { return false };
            let Some(lack) = rules.lacks(&subject, &calls.need) else { return false };
            let author = Author { account: subject.account, credential: subject.credential, ..author.clone() };
            refused.push(RefusedCalls {
                caller: Some(records::caller(&author)),
                method: (*method).to_owned(),
                lacks: lack.to_string(),
                count: calls.count,
                last_time: time(calls.last),
            });
            true
        });
        let truncated = noted.truncated;
        noted.truncated &= noted.calls.len() == MAX_KINDS;
        GetAccessReportResponse { refused, truncated, since_time: time(self.since), ..<_>::default() }
    }
}
