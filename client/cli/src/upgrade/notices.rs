//! The definitions that behave differently under the release after 0.4.0, with the steps that their owners can take.

use std::collections::BTreeSet;

use quorate::v1::{self, placement::Count, service::Kind};
use serde::Serialize;

use crate::formatting::join_names;
use crate::service_status::{first_in_group, needs_proof_by_default};

/// A change that the upgrade brings to some services. It is no obstacle, since they keep running.
#[derive(Debug, Serialize)]
pub struct Notice {
    pub kind: &'static str,
    pub services: Vec<String>,
    pub text: String,
}

/// Returns the notices for these definitions.
pub fn find(services: &[&v1::Service]) -> Vec<Notice> {
    [proof(services), replication(services), resource_name(services)].into_iter().flatten().collect()
}

fn notice(kind: &'static str, names: &[&str], text: impl FnOnce(String) -> String) -> Option<Notice> {
    let services = names.iter().map(|&name| name.to_owned()).collect();
    (!names.is_empty()).then(|| Notice { kind, services, text: text(join_names(names)) })
}

fn names<'a>(services: &[&'a v1::Service], is_chosen: impl Fn(&'a v1::Service) -> bool) -> Vec<&'a str> {
    services.iter().filter(|service| is_chosen(service)).map(|service| service.name.as_str()).collect()
}

/// A group shares the need for a proof, so one with `fencing = "required"` has waited before.
fn proof(services: &[&v1::Service]) -> Option<Notice> {
    let first = first_in_group(services.iter().copied());
    let required = names(services, |service| service.fencing() == v1::Fencing::Required);
    let fenced: BTreeSet<_> = required.into_iter().map(&first).collect();
    let causes = names(services, |service| needs_proof_by_default(service) && !fenced.contains(&first(&service.name)));
    let groups: BTreeSet<_> = causes.iter().copied().map(&first).collect();
    notice("proof", &names(services, |service| groups.contains(&first(&service.name))), |names| {
        format!(
            "the failover of {names} will wait for a proof that the lost node is off. Give each node a fence device or a \
             watchdog with `quorate fence apply FILE`, or be ready to run `quorate fence confirm NODE`. To accept that they may run \
             twice, set fencing = \"none\" for {}; you can do that before the upgrade",
            join_names(&causes)
        )
    })
}

fn replication(services: &[&v1::Service]) -> Option<Notice> {
    let waits = |role: &v1::Promotion| {
        !role.score.is_empty() && role.count <= 1 && role.replication() == v1::Replication::Unspecified
    };
    notice("replication", &names(services, |service| service.promoted.as_ref().is_some_and(waits)), |names| {
        format!(
            "the role of {names} will wait for the instance that was promoted last, even after a proof. For a failover, set \
             promoted.replication after the upgrade: \"synchronous\" if a replica has each confirmed write, or \
             \"asynchronous\" to accept the loss of the last writes"
        )
    })
}

/// Instance 0, which is the only one with `every_member`, and the instances of a role have always had the plain name.
fn resource_name(services: &[&v1::Service]) -> Option<Notice> {
    let is_renamed = |service: &v1::Service| {
        let count = service.placement.as_ref().and_then(|placement| placement.count);
        matches!(service.kind, Some(Kind::Ocf(_)))
            && service.promoted.is_none()
            && matches!(count, Some(Count::Instances(2..)))
    };
    notice("resource_name", &names(services, is_renamed), |names| {
        format!(
            "the instances of {names} lose the \":N\" in OCF_RESOURCE_INSTANCE at their next start. If the resource agent \
             derives names of files, containers or disks from it, check that nothing depends on the old names"
        )
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::definition::{from_toml, to_message};

    #[test]
    fn only_services_whose_behaviour_changes_are_listed() {
        let text = "[services]
            vip.ocf.agent = 'heartbeat:IPaddr2'
            web = { command = ['web'], placement.with = 'vip' }
            unit.systemd = 'a.service'
            plain.command = ['plain']
            accepted = { ocf.agent = 'a:b', fencing = 'none' }
            manual = { ocf.agent = 'a:b', failover = 'manual' }
            disk = { ocf.agent = 'a:b', fencing = 'required' }
            export = { ocf.agent = 'a:b', placement.with = 'disk' }
            everywhere = { ocf.agent = 'a:b', placement.every_member = true }
            clone = { ocf.agent = 'a:b', fencing = 'none', placement.instances = 2 }
            db = { ocf.agent = 'a:b', placement.instances = 3, promoted.score = ['score'] }";
        let definitions = from_toml("test", text).unwrap().into_iter();
        let services = Vec::from_iter(definitions.map(|(name, definition)| to_message(&name, definition).unwrap()));
        let notices = find(&Vec::from_iter(&services));
        let listed =
            Vec::from_iter(notices.iter().map(|notice| format!("{}: {}", notice.kind, notice.services.join(" "))));
        assert_eq!(listed, ["proof: db unit vip web", "replication: db", "resource_name: clone"]);
        assert!(notices[0].text.contains("fencing = \"none\" for db, unit and vip;"), "{}", notices[0].text);
    }
}
