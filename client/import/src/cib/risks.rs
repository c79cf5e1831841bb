//! Refuses the services that `apply` takes only with `accept_risks`. Accepting a risk is the user's choice.

use std::path::{Path, PathBuf};

use super::{Converter, is_listed};
use crate::model::{Count, Kind, Service};

/// Agents whose instances all accept writes unless they have a promoted role.
const PROMOTABLE_AGENTS: &str = "SAPInstance Stateful conntrackd db2 drbd galera mariadb mpathpersist mysql pgsql pgsqlms \
    rabbitmq-server-ha redis sg_persist";

/// The word for `accept_risks`, and the reason.
type Risk = (&'static str, &'static str);

impl Converter<'_> {
    pub(super) fn refuse_risks(&mut self) {
        let mounts: Vec<_> = self.cluster.services.iter().map(mount_point).collect();
        for index in 0..mounts.len() {
            let service = &self.cluster.services[index];
            let of_mounts = [self.stray_mount(index, &mounts), self.covered_mount(index, &mounts)];
            let risks: Vec<_> = of_agent(service).iter().copied().chain(of_mounts.into_iter().flatten()).collect();
            for (word, reason) in risks {
                self.cluster.services[index].risks.insert(word);
                self.refuse_service(index, format!("{reason}; or add \"{word}\" to accept_risks"));
            }
        }
    }

    /// Returns the risk of a unit that requires a mount, and may run on another node.
    fn stray_mount(&self, index: usize, mounts: &[Option<PathBuf>]) -> Option<Risk> {
        let services = &self.cluster.services;
        let is_elsewhere = |other: usize| {
            mounts[other].is_some() && services[other].count == Count::Single && self.root(other) != self.root(index)
        };
        let is_unit = matches!(services[index].kind, Kind::Systemd(_));
        (is_unit && services[index].requires.iter().any(|target| is_elsewhere(target.service)))
            .then_some(("runs-twice", "its unit may pull in a mount that another node has: set placement.with"))
    }

    /// Returns the risk of a mount that may meet another one on the same or an enclosing folder.
    fn covered_mount(&self, index: usize, mounts: &[Option<PathBuf>]) -> Option<Risk> {
        let path = mounts[index].as_ref().filter(|_| self.spend(mounts.len()))?;
        let members = |service: usize| self.chain(service).into_iter().map(|link| &self.cluster.services[link.service]);
        let avoids = |own: usize, other: usize| {
            members(own).flat_map(|member| &member.apart).any(|rival| self.runs_with(other, rival.service))
        };
        let needs = |other: usize| members(index).any(|member| member.dependencies().any(|known| known == other));
        let covers = |(other, outer): (usize, &Option<PathBuf>)| {
            outer
                .as_ref()
                .is_some_and(|outer| other != index && path.starts_with(outer) && (path == outer || !needs(other)))
                && !avoids(index, other)
                && !avoids(other, index)
        };
        mounts.iter().enumerate().any(covers).then_some((
            "missing-storage",
            "another service mounts the same or an enclosing folder: put the two in one group, or apart",
        ))
    }
}

fn of_agent(service: &Service) -> &'static [Risk] {
    match (service.agent_type(), service.promoted) {
        ("pgsqlms", Some(_)) => {
            &[("lost-writes", "its agent can promote a replica that lacks writes: add the role scripts for PostgreSQL")]
        }
        ("redis", Some(_)) => &[
            ("lost-writes", "its agent can promote a replica that lacks writes: add the role script for Redis"),
            ("several-primaries", "its agent starts each instance writable: add the role script for Redis"),
        ],
        ("mysql", Some(_)) => &[(
            "lost-writes",
            "its agent makes a replica skip the writes that it lacks: use the role script for MariaDB",
        )],
        ("pgsql" | "mariadb" | "galera" | "drbd", Some(_)) => {
            &[("lost-writes", "its agent is not tested with promoted roles: use one that is")]
        }
        (agent, None)
            if !matches!(service.count, Count::Single | Count::Instances(1))
                && !agent.is_empty()
                && (service.can_be_promoted || is_listed(PROMOTABLE_AGENTS, agent)) =>
        {
            &[("several-primaries", "without a role, each instance of its agent may accept writes: set promoted")]
        }
        _ => &[],
    }
}

fn mount_point(service: &Service) -> Option<PathBuf> {
    match &service.kind {
        Kind::Systemd(unit) => {
            Some(Path::new("/").join(unit.strip_suffix(".mount")?.replace('-', "/").replace(r"\x2d", "-")))
        }
        _ => service
            .parameters
            .plain
            .get("directory")
            .filter(|_| service.agent_type() == "Filesystem")
            .map(PathBuf::from),
    }
}
