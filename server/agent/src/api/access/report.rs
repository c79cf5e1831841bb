//! Merges the access reports of all members, and drafts rules from them.

use std::collections::{BTreeMap, btree_map::Entry};

use prost::Message;
use quorate_core::access::Need;
use quorate_proto::{store::v1::access_request::Kind as Question, v1::GetAccessReportResponse};

use crate::{
    access::{
        MAX_KINDS,
        questions::{PATIENCE, ask_members},
        records,
    },
    api::shared::context::Context,
};

pub(super) async fn gather(context: &Context) -> GetAccessReportResponse {
    let rules = context.gate.rules.get();
    let (mut all, mut kinds, mut draft) = (GetAccessReportResponse::default(), BTreeMap::new(), rules.rules.clone());
    let later = |a, b| {
        std::cmp::max_by_key(a, b, |time: &Option<prost_types::Timestamp>| time.map(|time| (time.seconds, time.nanos)))
    };
    for (name, answer) in ask_members(&context.handle, Question::Report(rules.revision), PATIENCE).await {
        let Some(report) = answer.and_then(|answer| GetAccessReportResponse::decode(answer.report.as_slice()).ok())
        else {
            all.silent_nodes.push(name.to_string());
            continue;
        };
        all.truncated |= report.truncated;
        all.since_time = later(all.since_time, report.since_time);
        for calls in report.refused {
            let caller = calls.caller.clone().unwrap_or_default();
            if let Some(right) = Need::right_in(&calls.lacks) {
                draft.draft(&caller.account, &caller.credential, right);
            }
            match kinds.entry([
                caller.account,
                caller.credential,
                calls.method.clone(),
                calls.lacks.clone(),
                caller.address,
                caller.node_name,
            ]) {
                Entry::Vacant(place) => drop(place.insert(calls)),
                Entry::Occupied(known) => {
                    let known = known.into_mut();
                    (known.count, known.last_time) =
                        (known.count + calls.count, later(known.last_time, calls.last_time));
                }
            }
        }
    }
    all.truncated |= kinds.len() > MAX_KINDS;
    let refused = kinds.into_values().take(MAX_KINDS).collect();
    GetAccessReportResponse { header: context.header(), refused, draft: Some(records::rules_out(&draft)), ..all }
}
