//! Checkers of promoted roles (P1 to P6). They judge the simulated processes and their data.

use quorate_core::types::{
    Duration,
    service::{Count, Service},
};

use super::{CHECK_INTERVAL, Process, has_score_command};
use crate::{check::Launch, host::number, world::World};

/// Time for which a replica must have had a valid score, before an election has to consider it.
const REPORT_TIME: Duration = Duration::from_secs(3);
/// Time limit for the demotion of a replica that has promoted itself: two checks and a slow command.
const CORRECTION_TIME: Duration = CHECK_INTERVAL.saturating_mul(5);

fn is_beside_role(service: &Service) -> bool {
    service.placement.with.as_ref().is_some_and(quorate_core::types::ServiceName::is_role)
}

impl World {
    /// Checks that no more replicas accept writes than a definition has allowed (P1).
    pub(in crate::world::runner) fn check_promoted_count(&mut self) {
        let promoted = self.promoted_hosts();
        if promoted.len() > self.roles.max_count as usize {
            self.fail("P1", format!("the replicas on {promoted:?} accept writes"));
        }
    }

    /// Checks a start before its process exists: that of a role (P2, P4), or of a service beside it (P3).
    pub(in crate::world::runner) fn check_role_launch(&mut self, launch: &Launch) {
        let Launch { host, slot, service, token, .. } = launch;
        if is_beside_role(service) && !self.roles.replicas[*host].is_serving {
            self.fail("P3", format!("n{host} starts {slot} beside a replica that is not promoted"));
        }
        if !slot.service.is_role() {
            return;
        }
        let last = token.and_then(|token| self.roles.tokens.insert(slot.clone(), token));
        if token.is_none_or(|token| last.is_some_and(|last| token <= last)) {
            self.fail("P2", format!("n{host} promotes with the token {token:?} after {last:?}"));
        } else if let Some(other) = self.role_process(*host) {
            self.fail("P2", format!("n{host} promotes before {} has ended there", other.slot));
        } else if service.placement.count == Count::Exactly(1) && self.time >= self.roles.excused_until {
            self.check_freshest(launch);
        }
    }

    /// Checks that no replica that could be promoted had more data when the writes ended (P4).
    fn check_freshest(&mut self, Launch { host, epoch, .. }: &Launch) {
        let (own, drained) = (self.roles.replicas[*host].data, self.catalog().unwrap_or_default().drained);
        let is_better = |other: &usize| {
            let (replica, machine) = (&self.roles.replicas[*other], &self.hosts[*other]);
            replica.data_at_last_write > own
                && replica.score >= Some(0)
                && replica.unfit_at + REPORT_TIME < self.time
                && self.granted_epoch(machine) == Some(epoch.0)
                && !machine.is_departing
                && !drained.contains_key(&machine.identity.name)
        };
        if let Some(other) = self.replica_hosts().into_iter().find(is_better) {
            let data = self.roles.replicas[other].data_at_last_write;
            self.fail("P4", format!("n{host} is promoted at position {own}, and n{other} has {data}"));
        }
    }

    /// Checks that an orderly demotion begins after the end of the role's dependents (P3).
    pub(in crate::world::runner) fn check_demotion(&mut self, host: usize, at: usize, within: Duration) {
        let role = &self.runners.processes[host][at];
        if !role.slot.service.is_role() || role.stop_ordered {
            return;
        }
        // No `demote` runs on a replica that has ended.
        let has_replica = self.replica_process(host).is_some();
        let is_orderly = within >= role.service.stop_timeout && role.ready && !role.is_stopping && has_replica;
        let is_cluster_wide = self.roles.is_calm && self.roles.max_count == 1;
        // A dependent that can neither start nor stop does not hold the role. Only scenarios have such a dependent.
        let depends = |other: usize, process: &Process| {
            (self.script.is_none() || process.ready || !process.has_failed_stop)
                && process.service.requires.contains(&role.slot.service)
                && (is_cluster_wide || other == host && is_beside_role(&process.service))
        };
        let mut all = self.runners.processes.iter().enumerate();
        let dependent = all.find_map(|(other, all)| Some((other, all.iter().find(|of| depends(other, of))?)));
        if let Some((other, process)) = dependent.filter(|_| is_orderly) {
            self.fail("P3", format!("n{host} demotes while {} runs on n{other}", process.slot));
        }
        self.roles.replicas[host].is_serving = false;
        self.roles.changes += 1;
    }

    /// Checks that a replica that has promoted itself is demoted in time, if its agent runs (P6).
    pub(super) fn check_wrong_role(&mut self, host: usize, process: &Process) {
        let is_supervised =
            self.hosts[host].node.is_some() && self.hosts[host].paused.is_none() && !process.is_stopping;
        match &mut self.roles.replicas[host].wrong_since {
            Some(since) if !is_supervised => *since = self.time,
            Some(since) if *since + CORRECTION_TIME < self.time => {
                self.fail("P6", format!("the replica on n{host} stays promoted without the role"));
            }
            _ => {}
        }
    }

    /// Describes what a healthy cluster lacks: `count` promoted replicas, others that follow them, and all dependents.
    #[must_use]
    pub fn role_problem(&self, count: usize, dependents: &[Service]) -> Option<String> {
        let (promoted, instances) = (self.promoted_hosts(), self.instances());
        let is_ready = |host: &usize| self.role_process(*host).is_some_and(|role| role.ready && !role.is_stopping);
        if promoted.len() != count || !promoted.iter().all(is_ready) {
            return Some(format!("{promoted:?} are promoted"));
        }
        for host in self.replica_hosts() {
            let replica = &self.roles.replicas[host];
            // Resource agents with several promoted replicas find their peers by themselves.
            let needs_source = !promoted.contains(&host)
                && (self.roles.max_count == 1
                    || self.replica_process(host).is_some_and(|process| has_score_command(&process.service)));
            if replica.wrong_since.is_some() || replica.is_barred && promoted.contains(&host) {
                return Some(format!("n{host} must not be promoted"));
            } else if needs_source && replica.source.is_none_or(|source| !promoted.contains(&source)) {
                return Some(format!("n{host} follows {:?}, and {promoted:?} are promoted", replica.source));
            }
        }
        let runs = |service: &Service| {
            let mut own = instances.iter().filter(|(_, slot, _)| slot.service == service.name);
            own.any(|(host, ..)| !is_beside_role(service) || promoted.contains(host))
        };
        dependents.iter().find(|service| !runs(service)).map(|service| format!("{} does not run", service.name))
    }

    /// Returns whether the status shows the last score of each ready replica (P4).
    #[must_use]
    pub fn shows_scores(&self) -> bool {
        let statuses =
            self.hosts.iter().filter_map(|of| of.node.as_ref()?.recovery_layer().status(of.now(self.time).at));
        let shown: Vec<_> =
            statuses.flat_map(|status| status.replicas).map(|of| (number(&of.node), of.score)).collect();
        self.replica_hosts().into_iter().all(|host| shown.contains(&(host, self.roles.replicas[host].score)))
    }
}
