//! Tickets on both levels (H3, H10, U9, D4). The checkers watch the processes in the sites.

use std::{panic::Location, sync::Arc};

use quorate_core::{
    Command, Event,
    database::catalog::Edit,
    recovery::Directive,
    types::{
        Duration, ServiceName, Slot,
        service::{Failover, Fencing, Restart, Service},
    },
};
use quorate_sim::{
    hierarchy::{Hierarchy, faults},
    host,
    network::Network,
    rng::Rng,
    run::tune_seats,
};

use crate::common::S;

const DB: usize = 0;
const COPY: usize = 1;
const TICKET: usize = 2;
const WEB: usize = 3;

/// Two sites of three nodes that have the service of a ticket, and an arbitrator.
struct Fixture {
    hierarchy: Hierarchy,
    ticket: Service,
}

impl Fixture {
    /// Returns the sites while site 0 runs the service.
    fn new(seed: u64) -> Self {
        Self::with_sites(seed, &[3, 3, 1])
    }

    /// The same with sites of these sizes.
    fn with_sites(seed: u64, sizes: &[usize]) -> Self {
        let mut hierarchy = Hierarchy::new(seed, sizes, Network::new(1, S / 500, S / 300), tune_seats);
        hierarchy.run_tickets();
        hierarchy.start();
        hierarchy.run_for(S * 20);
        let mut ticket = hierarchy.sites[0].script_service(TICKET, None);
        (ticket.placement.preferred, ticket.placement.only_preferred) = (vec![host::name(0), host::name(1)], true);
        (ticket.loss_timeout, ticket.start_timeout, ticket.stop_timeout) = (S * 2, S * 3600, S * 3600);
        let mut fixture = Self { hierarchy, ticket };
        for site in 0..2 {
            fixture.define(site, DB, b"");
        }
        fixture.hierarchy.run_for(S);
        fixture.change_ticket(|_| ());
        fixture.expect("recovery", S * 30, |fixture| fixture.is_running(0, DB));
        fixture
    }

    /// Defines a service in a site. All but the copy need the ticket.
    fn define(&mut self, site: usize, number: usize, body: &[u8]) {
        let service = Service {
            ticket: (number != COPY).then(|| self.ticket.name.clone()),
            body: Arc::from(body),
            stop_timeout: S * 10,
            restart: Restart { tries: 2, window: S * 60, pause: S / 10, pause_max: S },
            ..self.hierarchy.sites[site].script_service(number, None)
        };
        assert!(self.hierarchy.sites[site].edit_catalog(vec![Edit::Put(service.into())]));
    }

    fn change_ticket(&mut self, change: impl FnOnce(&mut Service)) {
        let is_new = self.hierarchy.above.catalog().is_none_or(|catalog| catalog.services.is_empty());
        change(&mut self.ticket);
        let edit = if is_new { Edit::Put } else { Edit::UpdateInPlace };
        assert!(self.hierarchy.above.edit_catalog(vec![edit(self.ticket.clone().into())]));
    }

    fn name(&mut self, number: usize) -> ServiceName {
        self.hierarchy.sites[0].script_service(number, None).name
    }

    fn move_to(&mut self, site: usize) {
        let slot = Slot { service: self.ticket.name.clone(), index: 0 };
        let command = Command::Direct { caller_id: 0, directive: Directive::Move(slot, host::name(site)) };
        let primary = self.hierarchy.leading_site().unwrap();
        self.hierarchy.above.handle(primary, Event::Command(command));
    }

    /// Returns the number of the ready process of a service in a site.
    fn process(&self, site: usize, number: usize) -> Option<u64> {
        let mut ready = self.hierarchy.sites[site].instances().into_iter();
        ready.find(|(_, slot, _)| slot.service.as_str().ends_with(&number.to_string())).map(|(.., process)| process)
    }

    fn is_running(&self, site: usize, number: usize) -> bool {
        self.process(site, number).is_some()
    }

    /// Waits for a condition. An invariant is violated if it does not come true.
    #[track_caller]
    fn expect(&mut self, invariant: &'static str, limit: Duration, holds: impl Fn(&Self) -> bool) {
        let end = self.hierarchy.above.time + limit;
        while !holds(self) && self.hierarchy.above.time < end && self.hierarchy.violation().is_none() {
            self.hierarchy.run_for(S / 10);
        }
        if !holds(self) {
            let ready: Vec<_> = self.hierarchy.sites.iter().map(|site| site.instances()).collect();
            self.hierarchy.above.check.fail(end, invariant, format!("{}: {ready:?} are ready", Location::caller()));
        }
        assert_eq!(self.hierarchy.violation(), None);
    }

    /// Makes each stop of the database fail in a site.
    fn fail_stops(&mut self, site: usize) {
        let (db, world) = (self.name(DB), &mut self.hierarchy.sites[site]);
        world.fencing.stuck_services = (0..world.hosts.len()).map(|host| (host, db.clone())).collect();
    }

    /// Gives the database `fencing = "required"` in both sites.
    fn require_fencing(&mut self) {
        let db = self.name(DB);
        for world in &mut self.hierarchy.sites[..2] {
            let mut service = Service::clone(&world.catalog().unwrap().services[&db]);
            service.safeguards.fencing = Fencing::Required;
            assert!(world.edit_catalog(vec![Edit::Put(service.into())]));
        }
        self.hierarchy.run_for(S * 20);
    }

    /// Checks that the database does not run in a site for `span`.
    #[track_caller]
    fn expect_no_start(&mut self, site: usize, span: Duration) {
        for _ in 0..span.as_secs() {
            self.hierarchy.run_for(S);
            self.expect("H3", Duration::ZERO, |fixture| !fixture.is_running(site, DB));
        }
    }

    /// Checks that the process of the database keeps running for `span`.
    #[track_caller]
    fn expect_no_stop(&mut self, site: usize, span: Duration) {
        let process = self.process(site, DB);
        self.hierarchy.run_for(span);
        self.expect("U9", Duration::ZERO, |fixture| process.is_some() && fixture.process(site, DB) == process);
    }
}

#[test]
fn h10_ticket_waits_for_a_removed_service() {
    for seed in 0..12 {
        let mut fixture = Fixture::new(seed);
        let db = fixture.name(DB);
        fixture.define(0, WEB, b"");
        assert!(fixture.hierarchy.sites[0].edit_catalog(vec![Edit::Remove(db)]));
        fixture.move_to(1);
        fixture.expect("recovery", S * 30, |fixture| fixture.is_running(1, DB));
    }
}

#[test]
fn h10_ticket_leaves_a_site_whose_service_keeps_failing_and_does_not_fail_back() {
    let mut fixture = Fixture::new(1);
    fixture.change_ticket(|ticket| ticket.placement.keep = false);
    fixture.define(0, DB, b"broken");
    fixture.expect("H10", S * 40, |fixture| fixture.is_running(1, DB));
    fixture.expect_no_stop(1, S * 120);
    fixture.define(0, DB, b"repaired");
    fixture.expect("recovery", S * 40, |fixture| fixture.is_running(0, DB));
}

#[test]
fn u9_failing_service_stops_nothing_while_no_other_site_can_take_the_ticket() {
    let mut fixture = Fixture::new(2);
    let db = fixture.name(DB);
    assert!(fixture.hierarchy.sites[1].edit_catalog(vec![Edit::Remove(db)]));
    fixture.define(0, WEB, b"broken");
    fixture.expect_no_stop(0, S * 60);
    fixture.define(1, DB, b"");
    fixture.expect("H10", S * 40, |fixture| fixture.is_running(1, DB));
}

#[test]
fn u9_neither_move_nor_failback_goes_to_a_site_whose_needs_are_unmet() {
    let mut fixture = Fixture::new(3);
    let copy = fixture.name(COPY).to_string();
    fixture.change_ticket(|ticket| ticket.site_needs = vec![copy]);
    fixture.hierarchy.run_for(S);
    fixture.move_to(1);
    fixture.expect_no_stop(0, S * 20);
    fixture.define(1, COPY, b"");
    fixture.expect("recovery", S * 10, |fixture| fixture.is_running(1, COPY));
    fixture.hierarchy.run_for(S);
    fixture.move_to(1);
    fixture.expect("recovery", S * 30, |fixture| fixture.is_running(1, DB));
    fixture.change_ticket(|ticket| ticket.placement.keep = false);
    let leader = fixture.hierarchy.leader(0).unwrap();
    fixture.hierarchy.sites[0].crash(leader);
    fixture.expect_no_stop(1, S * 20);
    fixture.define(0, COPY, b"");
    fixture.expect("recovery", S * 30, |fixture| fixture.is_running(0, DB));
}

#[test]
fn d4_token_rises_from_a_site_with_a_high_epoch_to_one_with_a_low_epoch() {
    let mut fixture = Fixture::new(4);
    for host in 0..3 {
        fixture.hierarchy.sites[0].crash(host);
        fixture.hierarchy.run_for(S * 8);
        fixture.hierarchy.sites[0].start(host);
        fixture.hierarchy.run_for(S * 8);
    }
    fixture.expect("recovery", S * 30, |fixture| fixture.is_running(0, DB));
    (0..3).for_each(|host| fixture.hierarchy.sites[0].crash(host));
    fixture.expect("recovery", S * 60, |fixture| fixture.is_running(1, DB));
}

#[test]
fn h2_seat_change_in_only_voting_site_keeps_ticket() {
    for seed in 0..6 {
        let mut fixture = Fixture::with_sites(seed, &[3, 3]);
        let voter = fixture.hierarchy.leading_site().unwrap();
        fixture.move_to(1 - voter);
        fixture.expect("recovery", S * 30, |fixture| fixture.is_running(1 - voter, DB));
        let seat = fixture.hierarchy.leader(voter).unwrap();
        fixture.hierarchy.sites[voter].crash(seat);
        fixture.expect_no_stop(1 - voter, S * 30);
    }
}

#[test]
fn h3_services_of_a_ticket_run_in_one_site_through_random_faults_and_moves() {
    for seed in 0..18 {
        println!("seed {seed}");
        let sizes: &[usize] = if seed < 12 { &[3, 3, 1] } else { &[3, 3] };
        let (mut fixture, mut rng) = (Fixture::with_sites(seed, sizes), Rng::new(seed));
        if seed % 3 == 2 {
            fixture.require_fencing();
        }
        for _ in 0..20 {
            faults::inject(&mut fixture.hierarchy, &mut rng);
            if fixture.hierarchy.leading_site().is_some() && rng.chance(0.3) {
                fixture.move_to(rng.below(2));
            }
            fixture.hierarchy.run_for(rng.duration(Duration::ZERO, S * 6));
        }
        faults::converge(&mut fixture.hierarchy);
        fixture.expect("recovery", S * 90, |fixture| fixture.is_running(0, DB) || fixture.is_running(1, DB));
    }
}

#[test]
fn h10_failed_stop_outside_a_move_holds_the_ticket_after_the_loss_of_its_site() {
    let mut fixture = Fixture::new(5);
    fixture.fail_stops(0);
    fixture.define(0, DB, b"changed");
    fixture.hierarchy.run_for(S * 20);
    (0..3).for_each(|host| fixture.hierarchy.sites[0].crash(host));
    fixture.expect_no_start(1, S * 60);
}

#[test]
fn h10_failed_stop_holds_ticket_across_site_restart_until_repair() {
    let mut fixture = Fixture::with_sites(6, &[1, 1, 1]);
    fixture.fail_stops(0);
    fixture.move_to(1);
    fixture.hierarchy.run_for(S * 20);
    fixture.hierarchy.sites[0].crash(0);
    fixture.hierarchy.run_for(S * 20);
    fixture.hierarchy.sites[0].start(0);
    fixture.hierarchy.run_for(S * 20);
    fixture.change_ticket(|ticket| ticket.placement.preferred = vec![host::name(1)]);
    fixture.expect_no_start(1, S * 60);
    fixture.hierarchy.sites[0].fencing.stuck_services.clear();
    fixture.expect("recovery", S * 60, |fixture| fixture.is_running(1, DB));
}

#[test]
fn h3_fenced_ticket_moves_cleanly_and_needs_proof_after_site_loss() {
    let mut fixture = Fixture::new(7);
    fixture.require_fencing();
    fixture.move_to(1);
    fixture.expect("recovery", S * 30, |fixture| fixture.is_running(1, DB));
    (0..3).for_each(|host| fixture.hierarchy.sites[1].crash(host));
    fixture.expect_no_start(0, S * 60);
    assert!(fixture.hierarchy.above.edit_catalog(vec![Edit::ConfirmStopped(host::name(1))]));
    fixture.expect("recovery", S * 30, |fixture| fixture.is_running(0, DB));
}

#[test]
fn h3_manual_ticket_stays_in_its_site_after_a_restart_of_the_only_voter() {
    let mut fixture = Fixture::with_sites(8, &[1, 1]);
    let voter = fixture.hierarchy.leading_site().unwrap();
    fixture.ticket.failover = Failover::Manual;
    fixture.ticket.placement.preferred = vec![host::name(voter), host::name(1 - voter)];
    assert!(fixture.hierarchy.above.edit_catalog(vec![Edit::Put(fixture.ticket.clone().into())]));
    fixture.hierarchy.run_for(S * 20);
    fixture.move_to(1 - voter);
    fixture.expect("recovery", S * 30, |fixture| fixture.is_running(1 - voter, DB));
    (0..2).for_each(|site| fixture.hierarchy.sites[site].crash(0));
    fixture.hierarchy.run_for(S * 20);
    fixture.hierarchy.sites[voter].start(0);
    fixture.expect_no_start(voter, S * 120);
    fixture.hierarchy.sites[1 - voter].start(0);
    fixture.expect("H3", S * 60, |fixture| {
        let is_placed = |site: usize| {
            fixture.hierarchy.above.hosts[site]
                .node
                .as_ref()
                .is_some_and(|node| !node.recovery_layer().units().is_empty())
        };
        is_placed(1 - voter) && !is_placed(voter)
    });
}
