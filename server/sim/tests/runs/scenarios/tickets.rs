//! Tickets on both levels (H3, H10, U9, D4). The checkers watch the processes in the sites.

use std::{panic::Location, sync::Arc};

use quorate_core::{
    Command, Event,
    database::catalog::Edit,
    recovery::Directive,
    types::{
        Duration, Features, ServiceName, Slot,
        service::{Failover, Fencing, Restart, Service},
    },
};
use quorate_sim::{
    dice::Dice,
    hierarchy::{Hierarchy, faults},
    host,
    network::Network,
    run::tune_seats,
};

use crate::common::S;

const DB: usize = 0;
const COPY: usize = 1;
const TICKET: usize = 2;
const WEB: usize = 3;

/// Two sites of three nodes that have the service of a ticket, and an arbitrator.
struct Shop {
    both: Hierarchy,
    ticket: Service,
}

impl Shop {
    /// Returns the sites while site 0 runs the service.
    fn new(seed: u64) -> Self {
        Self::with_sites(seed, &[3, 3, 1])
    }

    /// The same with sites of these sizes.
    fn with_sites(seed: u64, sizes: &[usize]) -> Self {
        let mut both = Hierarchy::new(seed, sizes, Network::new(1, S / 500, S / 300), tune_seats);
        both.run_tickets();
        both.start();
        both.run_for(S * 20);
        let mut ticket = both.sites[0].script_service(TICKET, None);
        (ticket.placement.preferred, ticket.placement.only_preferred) = (vec![host::name(0), host::name(1)], true);
        (ticket.loss_timeout, ticket.start_timeout, ticket.stop_timeout) = (S * 2, S * 3600, S * 3600);
        let mut shop = Self { both, ticket };
        for site in 0..2 {
            assert!(shop.both.sites[site].use_features(Features::FENCING));
            shop.define(site, DB, b"");
        }
        shop.both.run_for(S);
        shop.change_ticket(|_| ());
        shop.expect("recovery", S * 30, |shop| shop.runs(0, DB));
        shop
    }

    /// Defines a service in a site. All but the copy need the ticket.
    fn define(&mut self, site: usize, number: usize, body: &[u8]) {
        let service = Service {
            ticket: (number != COPY).then(|| self.ticket.name.clone()),
            body: Arc::from(body),
            stop_timeout: S * 10,
            restart: Restart { tries: 2, window: S * 60, pause: S / 10, pause_max: S },
            ..self.both.sites[site].script_service(number, None)
        };
        assert!(self.both.sites[site].amend(vec![Edit::Put(service.into())]));
    }

    fn change_ticket(&mut self, change: impl FnOnce(&mut Service)) {
        let is_new = self.both.above.catalog().is_none_or(|catalog| catalog.services.is_empty());
        change(&mut self.ticket);
        let edit = if is_new { Edit::Put } else { Edit::Refine };
        assert!(self.both.above.amend(vec![edit(self.ticket.clone().into())]));
    }

    fn name(&mut self, number: usize) -> ServiceName {
        self.both.sites[0].script_service(number, None).name
    }

    fn move_to(&mut self, site: usize) {
        let slot = Slot { service: self.ticket.name.clone(), index: 0 };
        let command = Command::Direct { ticket: 0, directive: Directive::Move(slot, host::name(site)) };
        let primary = self.both.leading_site().unwrap();
        self.both.above.handle(primary, Event::Command(command));
    }

    /// Returns the number of the ready process of a service in a site.
    fn process(&self, site: usize, number: usize) -> Option<u64> {
        let mut ready = self.both.sites[site].instances().into_iter();
        ready.find(|(_, slot, _)| slot.service.as_str().ends_with(&number.to_string())).map(|(.., process)| process)
    }

    fn runs(&self, site: usize, number: usize) -> bool {
        self.process(site, number).is_some()
    }

    /// Waits for a condition. An invariant is violated if it does not come true.
    #[track_caller]
    fn expect(&mut self, invariant: &'static str, limit: Duration, holds: impl Fn(&Self) -> bool) {
        let end = self.both.above.time + limit;
        while !holds(self) && self.both.above.time < end && self.both.violation().is_none() {
            self.both.run_for(S / 10);
        }
        if !holds(self) {
            let ready: Vec<_> = self.both.sites.iter().map(|site| site.instances()).collect();
            self.both.above.check.fail(end, invariant, format!("{}: {ready:?} are ready", Location::caller()));
        }
        assert_eq!(self.both.violation(), None);
    }

    /// Makes each stop of the database fail in a site.
    fn fail_stops(&mut self, site: usize) {
        let (db, world) = (self.name(DB), &mut self.both.sites[site]);
        world.fences.stuck_services = (0..world.hosts.len()).map(|host| (host, db.clone())).collect();
    }

    /// Gives the database `fencing = "required"` in both sites.
    fn require_fencing(&mut self) {
        let db = self.name(DB);
        for world in &mut self.both.sites[..2] {
            let mut service = Service::clone(&world.catalog().unwrap().services[&db]);
            service.safeguards.fencing = Fencing::Required;
            assert!(world.amend(vec![Edit::Put(service.into())]));
        }
        self.both.run_for(S * 20);
    }

    /// Checks that the database does not run in a site for `span`.
    #[track_caller]
    fn expect_no_start(&mut self, site: usize, span: Duration) {
        for _ in 0..span.as_secs() {
            self.both.run_for(S);
            self.expect("H3", Duration::ZERO, |shop| !shop.runs(site, DB));
        }
    }

    /// Checks that the process of the database keeps running for `span`.
    #[track_caller]
    fn expect_no_stop(&mut self, site: usize, span: Duration) {
        let process = self.process(site, DB);
        self.both.run_for(span);
        self.expect("U9", Duration::ZERO, |shop| process.is_some() && shop.process(site, DB) == process);
    }
}

#[test]
fn h10_ticket_waits_for_a_removed_service() {
    for seed in 0..12 {
        let mut shop = Shop::new(seed);
        let db = shop.name(DB);
        shop.define(0, WEB, b"");
        assert!(shop.both.sites[0].amend(vec![Edit::Remove(db)]));
        shop.move_to(1);
        shop.expect("recovery", S * 30, |shop| shop.runs(1, DB));
    }
}

#[test]
fn h10_ticket_leaves_a_site_whose_service_keeps_failing_and_does_not_fail_back() {
    let mut shop = Shop::new(1);
    shop.change_ticket(|ticket| ticket.placement.keep = false);
    shop.define(0, DB, b"broken");
    shop.expect("H10", S * 40, |shop| shop.runs(1, DB));
    shop.expect_no_stop(1, S * 120);
    shop.define(0, DB, b"repaired");
    shop.expect("recovery", S * 40, |shop| shop.runs(0, DB));
}

#[test]
fn u9_failing_service_stops_nothing_while_no_other_site_can_take_the_ticket() {
    let mut shop = Shop::new(2);
    let db = shop.name(DB);
    assert!(shop.both.sites[1].amend(vec![Edit::Remove(db)]));
    shop.define(0, WEB, b"broken");
    shop.expect_no_stop(0, S * 60);
    shop.define(1, DB, b"");
    shop.expect("H10", S * 40, |shop| shop.runs(1, DB));
}

#[test]
fn u9_neither_move_nor_failback_goes_to_a_site_whose_needs_are_unmet() {
    let mut shop = Shop::new(3);
    let copy = shop.name(COPY).to_string();
    shop.change_ticket(|ticket| ticket.site_needs = vec![copy]);
    shop.both.run_for(S);
    shop.move_to(1);
    shop.expect_no_stop(0, S * 20);
    shop.define(1, COPY, b"");
    shop.expect("recovery", S * 10, |shop| shop.runs(1, COPY));
    shop.both.run_for(S);
    shop.move_to(1);
    shop.expect("recovery", S * 30, |shop| shop.runs(1, DB));
    shop.change_ticket(|ticket| ticket.placement.keep = false);
    let leader = shop.both.leader(0).unwrap();
    shop.both.sites[0].crash(leader);
    shop.expect_no_stop(1, S * 20);
    shop.define(0, COPY, b"");
    shop.expect("recovery", S * 30, |shop| shop.runs(0, DB));
}

#[test]
fn d4_token_rises_from_a_site_with_a_high_epoch_to_one_with_a_low_epoch() {
    let mut shop = Shop::new(4);
    for host in 0..3 {
        shop.both.sites[0].crash(host);
        shop.both.run_for(S * 8);
        shop.both.sites[0].start(host);
        shop.both.run_for(S * 8);
    }
    shop.expect("recovery", S * 30, |shop| shop.runs(0, DB));
    (0..3).for_each(|host| shop.both.sites[0].crash(host));
    shop.expect("recovery", S * 60, |shop| shop.runs(1, DB));
}

#[test]
fn h2_ticket_goes_on_when_the_only_voting_site_changes_its_seat() {
    for seed in 0..6 {
        let mut shop = Shop::with_sites(seed, &[3, 3]);
        let voter = shop.both.leading_site().unwrap();
        shop.move_to(1 - voter);
        shop.expect("recovery", S * 30, |shop| shop.runs(1 - voter, DB));
        let seat = shop.both.leader(voter).unwrap();
        shop.both.sites[voter].crash(seat);
        shop.expect_no_stop(1 - voter, S * 30);
    }
}

#[test]
fn h3_services_of_a_ticket_run_in_one_site_through_random_faults_and_moves() {
    for seed in 0..18 {
        println!("seed {seed}");
        let sizes: &[usize] = if seed < 12 { &[3, 3, 1] } else { &[3, 3] };
        let (mut shop, mut dice) = (Shop::with_sites(seed, sizes), Dice::new(seed));
        if seed % 3 == 2 {
            shop.require_fencing();
        }
        for _ in 0..20 {
            faults::strike(&mut shop.both, &mut dice);
            if shop.both.leading_site().is_some() && dice.chance(0.3) {
                shop.move_to(dice.below(2));
            }
            shop.both.run_for(dice.span(Duration::ZERO, S * 6));
        }
        faults::converge(&mut shop.both);
        shop.expect("recovery", S * 90, |shop| shop.runs(0, DB) || shop.runs(1, DB));
    }
}

#[test]
fn h10_failed_stop_outside_a_move_holds_the_ticket_after_the_loss_of_its_site() {
    let mut shop = Shop::new(5);
    shop.fail_stops(0);
    shop.define(0, DB, b"changed");
    shop.both.run_for(S * 20);
    (0..3).for_each(|host| shop.both.sites[0].crash(host));
    shop.expect_no_start(1, S * 60);
}

#[test]
fn h10_failed_stop_holds_the_ticket_through_a_restart_of_its_site_until_it_is_repaired() {
    let mut shop = Shop::with_sites(6, &[1, 1, 1]);
    shop.fail_stops(0);
    shop.move_to(1);
    shop.both.run_for(S * 20);
    shop.both.sites[0].crash(0);
    shop.both.run_for(S * 20);
    shop.both.sites[0].start(0);
    shop.both.run_for(S * 20);
    shop.change_ticket(|ticket| ticket.placement.preferred = vec![host::name(1)]);
    shop.expect_no_start(1, S * 60);
    shop.both.sites[0].fences.stuck_services.clear();
    shop.expect("recovery", S * 60, |shop| shop.runs(1, DB));
}

#[test]
fn h3_ticket_with_required_fencing_moves_in_order_and_waits_for_a_proof_from_a_lost_site() {
    let mut shop = Shop::new(7);
    shop.require_fencing();
    shop.move_to(1);
    shop.expect("recovery", S * 30, |shop| shop.runs(1, DB));
    (0..3).for_each(|host| shop.both.sites[1].crash(host));
    shop.expect_no_start(0, S * 60);
    assert!(shop.both.above.amend(vec![Edit::Confirm(host::name(1))]));
    shop.expect("recovery", S * 30, |shop| shop.runs(0, DB));
}

#[test]
fn h3_manual_ticket_stays_in_its_site_after_a_restart_of_the_only_voter() {
    let mut shop = Shop::with_sites(8, &[1, 1]);
    let voter = shop.both.leading_site().unwrap();
    shop.ticket.failover = Failover::Manual;
    shop.ticket.placement.preferred = vec![host::name(voter), host::name(1 - voter)];
    assert!(shop.both.above.amend(vec![Edit::Put(shop.ticket.clone().into())]));
    shop.both.run_for(S * 20);
    shop.move_to(1 - voter);
    shop.expect("recovery", S * 30, |shop| shop.runs(1 - voter, DB));
    (0..2).for_each(|site| shop.both.sites[site].crash(0));
    shop.both.run_for(S * 20);
    shop.both.sites[voter].start(0);
    shop.expect_no_start(voter, S * 120);
    shop.both.sites[1 - voter].start(0);
    shop.expect("H3", S * 60, |shop| {
        let is_placed = |site: usize| {
            shop.both.above.hosts[site].node.as_ref().is_some_and(|node| !node.recovers().units().is_empty())
        };
        is_placed(1 - voter) && !is_placed(voter)
    });
}
