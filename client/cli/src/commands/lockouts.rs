//! Finds the callers that agents of 0.4.0 serve, and that their successors refuse by default.

use std::collections::{BTreeMap, BTreeSet};

use quorate::{Reason, v1};

use crate::app::App;
use crate::failure::Failure;
use crate::rules::Rules;

/// The methods that every user of an agent's machine may call.
const LOCAL_METHODS: [&str; 6] = ["GetView", "ListNodes", "GetNode", "WatchMembership", "ListVoters", "ExplainQuorum"];
const ACCEPT: &str = "(--accept-lockout accepts that)";

/// Returns an obstacle for each such caller, with the step that keeps it working.
pub(super) async fn find(app: &App, services: &[v1::DefinedService]) -> Result<Vec<String>, Failure> {
    let (caller, access, report) =
        match tokio::try_join!(app.client.caller(), app.client.access(), app.client.access_report()) {
            Err(error) if error.reason() == Some(&Reason::AccessDenied) => {
                return Ok(vec![format!(
                    "only root can check whom the new release locks out: run this as root {ACCEPT}"
                )]);
            }
            responses => responses?,
        };
    let is_enforced = access.mode() == v1::AccessMode::Enforced;
    // The account root without a key is the agent's own user.
    let owner = caller.caller.filter(|caller| caller.account == "root").unwrap_or_default().credential;
    let rules = Rules::from(access.rules.unwrap_or_default());
    let mut obstacles =
        if is_enforced { Vec::from_iter(trusted_proxies(&rules)) } else { refused_callers(&report, &owner) };
    obstacles.extend(confined_services(&rules, services));
    Ok(obstacles.into_iter().map(|text| format!("{text} {ACCEPT}")).collect())
}

fn refused_callers(report: &v1::GetAccessReportResponse, owner: &str) -> Vec<String> {
    let mut lacks: BTreeMap<[String; 3], BTreeSet<&str>> = BTreeMap::new();
    for calls in &report.refused {
        let v1::Caller { account, credential, address, .. } = calls.caller.clone().unwrap_or_default();
        let is_user = credential.starts_with("os:");
        let is_owner = is_user && account == "anonymous" && ["os:root", owner].contains(&credential.as_str());
        let is_local_method = LOCAL_METHODS.contains(&calls.method.rsplit('/').next().unwrap_or_default());
        if !is_owner && !(is_user && is_local_method) {
            let address = if credential.is_empty() { address } else { String::new() };
            lacks.entry([account, credential, address]).or_default().insert(&calls.lacks);
        }
    }
    let describe = |([account, credential, address], lacks): ([String; 3], BTreeSet<&str>)| {
        let rights: Vec<_> = lacks.iter().filter_map(|lack| lack.strip_prefix("the right ")).collect();
        let who = if account == "anonymous" { credential } else { account };
        let quoted = shlex::try_quote(&who).unwrap_or_default();
        let step = match (who.as_str(), rights.join(" ")) {
            (_, rights) if rights.is_empty() => "see `quorate access report`".to_owned(),
            ("", rights) => format!("until it has a certificate, run `quorate access grant anonymous {rights}`"),
            (_, rights) => format!("run `quorate access grant {quoted} {rights}`"),
        };
        let caller = if who.is_empty() { format!("a caller at {address} without a credential") } else { who.clone() };
        format!("{caller} would lack {}: {step}", Vec::from_iter(lacks).join(", "))
    };
    let gaps = report.silent_nodes.iter().map(|node| format!("{node} has not reported its callers"));
    let truncated = report.truncated.then(|| "there are too many kinds of callers to list them all".to_owned());
    lacks.into_iter().map(describe).chain(gaps).chain(truncated).collect()
}

/// Under enforced rules of 0.4.0, root had no rights over TCP.
fn trusted_proxies(rules: &Rules) -> Option<String> {
    let text = "root and the agent's user would get all rights over TCP, and so would the clients of a proxy that runs as one of \
                them: to prevent that, give these users accounts, as with `quorate access grant os:root see`";
    ["os:root", "os:0"].iter().all(|user| rules.account_of(user).is_none()).then(|| text.to_owned())
}

/// Agents of 0.4.0 do not record which paths a service uses.
fn confined_services(rules: &Rules, services: &[v1::DefinedService]) -> Option<String> {
    let is_confined = |service: &&v1::Service| {
        matches!(service.kind, Some(v1::service::Kind::Program(_) | v1::service::Kind::Task(_)))
            && rules.account_of(&format!("service:{}", service.name)).is_none()
    };
    let services = services.iter().filter_map(|defined| defined.service.as_ref()).filter(is_confined);
    let names: Vec<_> = services.map(|service| service.name.as_str()).collect();
    (!names.is_empty()).then(|| {
        format!(
            "{} would keep only the paths below services/NAME: for each that uses other locks, names or values, run \
             `quorate access grant service:NAME see use`",
            names.join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_callers_that_the_new_defaults_refuse_are_listed() {
        let call = |(credential, method, lacks): (&str, &str, &str)| v1::RefusedCalls {
            caller: Some(v1::Caller {
                account: "anonymous".into(),
                credential: credential.into(),
                address: "10.0.0.9".into(),
                node_name: "n1".into(),
            }),
            method: format!("Service/{method}"),
            lacks: format!("the right {lacks}"),
            ..<_>::default()
        };
        let calls = [
            ("os:root", "PutValue", "use"),
            ("os:agent", "PutValue", "use"),
            ("os:monitor", "GetView", "see"),
            ("os:app", "GetValue", "see"),
            ("os:app", "PutValue", "use"),
            ("", "GetView", "see"),
        ];
        let report = v1::GetAccessReportResponse { refused: calls.map(call).into(), ..<_>::default() };
        let [remote, app] = &refused_callers(&report, "os:agent")[..] else { panic!("two callers are locked out") };
        assert!(remote.contains("10.0.0.9") && remote.ends_with("grant anonymous see`"), "{remote}");
        assert!(app.ends_with("`quorate access grant os:app see use`"), "{app}");
    }
}
