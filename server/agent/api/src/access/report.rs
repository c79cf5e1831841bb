//! Merges the access reports of all members, and drafts rules from them.

use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};

use prost::Message;
use quorate_agent_access::{
    MAX_KINDS,
    peer_requests::{RESPONSE_TIMEOUT, send_to_members},
};
use quorate_agent_wire::access as records;
use quorate_core::access::Need;
use quorate_proto::{store::v1::access_request::Kind as AccessRequestKind, v1::GetAccessReportResponse};

use crate::shared::context::Context;

/// Maximum number of rights that a draft adds, so that the report fits a message.
const MAX_DRAFT_RIGHTS: usize = 2000;

pub(super) async fn collect_reports(context: &Context) -> GetAccessReportResponse {
    let rules = context.gate.rules.get();
    let (mut merged, mut kinds, mut draft) = (GetAccessReportResponse::default(), BTreeMap::new(), rules.rules.clone());
    let mut drafted = BTreeSet::new();
    let later = |a, b| {
        std::cmp::max_by_key(a, b, |time: &Option<prost_types::Timestamp>| time.map(|time| (time.seconds, time.nanos)))
    };
    for (name, response) in
        send_to_members(&context.handle, AccessRequestKind::Report(rules.revision), RESPONSE_TIMEOUT).await
    {
        let Some(report) =
            response.and_then(|response| GetAccessReportResponse::decode(response.report.as_slice()).ok())
        else {
            merged.silent_nodes.push(name.to_string());
            continue;
        };
        merged.truncated |= report.truncated;
        merged.since_time = later(merged.since_time, report.since_time);
        for calls in report.refused {
            let caller = calls.caller.clone().unwrap_or_default();
            if drafted.len() >= MAX_DRAFT_RIGHTS {
                merged.truncated = true;
            } else if let Some(right) = Need::parse_right(&calls.lacks) {
                drafted.insert([caller.account.clone(), caller.credential.clone(), calls.lacks.clone()]);
                draft.add_draft_right(&caller.account, &caller.credential, right);
            }
            match kinds.entry([
                caller.account,
                caller.credential,
                calls.method.clone(),
                calls.lacks.clone(),
                caller.address,
                caller.node_name,
            ]) {
                Entry::Vacant(entry) => drop(entry.insert(calls)),
                Entry::Occupied(known) => {
                    let known = known.into_mut();
                    (known.count, known.last_time) =
                        (known.count + calls.count, later(known.last_time, calls.last_time));
                }
            }
        }
    }
    merged.truncated |= kinds.len() > MAX_KINDS;
    let refused = kinds.into_values().take(MAX_KINDS).collect();
    GetAccessReportResponse { header: context.header(), refused, draft: Some(records::rules_to_pb(&draft)), ..merged }
}
