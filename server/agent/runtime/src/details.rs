//! Shortens large responses so that they fit the 4 MiB that gRPC clients accept by default.
//!
//! Only explanations for people give way. Every entry stays, so a program never takes a part for the whole.

use prost::Message;
use quorate_proto::v1;

/// Size in bytes above which a response loses details. It leaves room for the message around it.
const MAX_BYTES: usize = 3 * 1024 * 1024;
/// Bytes of details that such a response keeps.
const DETAIL_BYTES: usize = 256 * 1024;
/// The text in the place of an explanation.
const OMITTED: &str = "...";

/// The bytes that remain for details.
struct Budget(usize);

impl Budget {
    /// Returns a budget if a response of this size needs one.
    fn for_size(bytes: usize) -> Option<Self> {
        (bytes > MAX_BYTES).then_some(Self(DETAIL_BYTES))
    }

    fn take(&mut self, bytes: usize) -> bool {
        self.0.checked_sub(bytes).inspect(|left| self.0 = *left).is_some()
    }

    fn text(&mut self, text: &mut String) {
        if !self.take(text.len()) {
            *text = OMITTED.into();
        }
    }

    fn texts(&mut self, texts: &mut Vec<String>) {
        let total = texts.len();
        texts.retain(|text| self.take(text.len() + 4));
        if texts.len() < total {
            texts.push(format!("and {} more", total - texts.len()));
        }
    }

    fn messages(&mut self, messages: &mut Vec<impl Message>) {
        messages.retain(|message| self.take(message.encoded_len() + 4));
    }
}

/// Shortens the status of recovery. Each kind of detail has a budget of its own, so that its first examples stay.
pub fn fit_recovery(recovery: &mut v1::Recovery) {
    let bytes = recovery.encoded_len();
    let Some(mut budget) = Budget::for_size(bytes) else { return };
    for instance in recovery.failed_stops.iter_mut().chain(&mut recovery.instances) {
        budget.text(&mut instance.reason);
    }
    budget = Budget(DETAIL_BYTES);
    recovery.unplaced.iter_mut().for_each(|instance| budget.messages(&mut instance.obstacles));
    budget = Budget(DETAIL_BYTES);
    for node in &mut recovery.fencing {
        budget.text(&mut node.reason);
        budget.texts(&mut node.problems);
        node.checks.iter_mut().for_each(|check| budget.text(&mut check.reason));
    }
    recovery.nodes.iter_mut().for_each(|node| budget.text(&mut node.reason));
    Budget(DETAIL_BYTES).messages(&mut recovery.waits);
}

/// Shortens a forecast.
pub fn fit_forecast(forecast: &mut v1::ExplainRecoveryResponse) {
    if let Some(mut budget) = Budget::for_size(forecast.encoded_len()) {
        forecast.shifts.iter_mut().chain(&mut forecast.restarts).for_each(|shift| budget.text(&mut shift.reason));
    }
}

/// Shortens a list of sites.
pub fn fit_sites(sites: &mut [v1::Site]) {
    if let Some(mut budget) = Budget::for_size(sites.iter().map(Message::encoded_len).sum()) {
        sites.iter_mut().flat_map(|site| &mut site.report).for_each(|report| budget.texts(&mut report.problems));
    }
}

/// Shortens a list of warnings.
pub fn fit_warnings(warnings: &mut Vec<String>) {
    Budget(2 * DETAIL_BYTES).texts(warnings);
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLIENT_LIMIT: usize = 4 * 1024 * 1024;
    /// The documented number of instances up to which a response fits.
    const INSTANCES: usize = 15_000;
    const NODES: usize = 2048;

    fn text(bytes: usize) -> String {
        "x".repeat(bytes)
    }

    #[test]
    fn largest_recovery_fits_and_keeps_every_entry() {
        let instance = v1::ServiceInstance {
            service: text(63),
            instance: 999,
            node_name: text(63),
            wanted: true,
            state: v1::InstanceState::Backoff.into(),
            version: 1 << 20,
            level: 1000,
            tries: 1000,
            token: Some(v1::Token { epoch: 1 << 40, counter: 1 << 40 }),
            reason: text(1100),
            unattended: true,
        };
        let wait = v1::RecoveryWait { node_name: text(63), what: text(128), reason: text(1150) };
        let fencing = v1::NodeFencing { node_name: text(63), problems: vec![text(1180); 9], ..<_>::default() };
        let mut recovery = v1::Recovery {
            instances: vec![instance; INSTANCES],
            waits: vec![wait; INSTANCES],
            nodes: vec![v1::RecoveryNode { node_name: text(63), reason: text(256), ..<_>::default() }; NODES],
            fencing: vec![fencing; NODES],
            warnings: vec![text(210); 1000],
            ..<_>::default()
        };
        fit_recovery(&mut recovery);
        assert!(recovery.encoded_len() < CLIENT_LIMIT - 1024, "{}", recovery.encoded_len());
        assert_eq!([recovery.instances.len(), recovery.nodes.len(), recovery.fencing.len()], [INSTANCES, NODES, NODES]);
        assert_eq!([&recovery.instances[0].reason, &recovery.instances[INSTANCES - 1].reason], [&text(1100), OMITTED]);
    }

    #[test]
    fn largest_forecast_fits_beside_warnings() {
        let (service, from_node, to_node) = (text(63), text(63), text(63));
        let shift = v1::Shift { service, instance: 999, from_node, to_node, reason: text(4000) };
        let mut forecast = v1::ExplainRecoveryResponse { shifts: vec![shift; INSTANCES], ..<_>::default() };
        let mut warnings = vec![text(45); 150_000];
        fit_forecast(&mut forecast);
        fit_warnings(&mut warnings);
        assert_eq!((forecast.shifts.len(), warnings.last()), (INSTANCES, Some(&"and 139301 more".into())));
        let response = v1::ApplyServicesResponse { shifts: forecast.shifts, warnings, ..<_>::default() };
        assert!(response.encoded_len() < CLIENT_LIMIT - 200_000, "{}", response.encoded_len());
    }

    #[test]
    fn most_sites_fit() {
        let report = v1::SiteReport { tickets: vec![text(63); 20], problems: vec![text(160); 8], ..<_>::default() };
        let mut sites = vec![v1::Site { site_name: text(63), report: Some(report), ..<_>::default() }; NODES];
        fit_sites(&mut sites);
        assert!(v1::SiteList { sites }.encoded_len() < CLIENT_LIMIT - 800_000);
    }

    #[test]
    fn response_that_fits_keeps_all_details() {
        let instance = v1::ServiceInstance { reason: text(256), ..<_>::default() };
        let whole = v1::Recovery { instances: vec![instance; 10_000], ..<_>::default() };
        let mut fitted = whole.clone();
        fit_recovery(&mut fitted);
        assert_eq!(fitted, whole);
    }
}
