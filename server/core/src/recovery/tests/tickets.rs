//! Tests of services that need a ticket: the right, given by the cluster above, to run them in this site.

use super::*;
use crate::{
    recovery::{TicketRight, Tickets, tickets::leases::Leases},
    wire::TicketLease,
};

const STOP_WITHIN: Duration = Duration::from_secs(2);

fn shop() -> Service {
    Service { ticket: Some(name("shop")), loss_timeout: Duration::from_millis(500), ..service("db", &[]) }
}

impl Cluster {
    /// Tells the primary that the cluster holds the tickets `held`, and is returning the tickets `ending`.
    pub(super) fn set_tickets(&mut self, held: &[&str], ending: &[&str]) {
        let names = |texts: &[&str]| texts.iter().map(|text| name(text)).collect();
        let tickets = Tickets { held: names(held), ending: names(ending) };
        self.with_node(&self.primary(), |recovery, now, out| recovery.on_tickets(now, &tickets, out));
    }

    /// Gives the seat on the primary the right to the ticket for `seconds`.
    fn renew_right(&mut self, seconds: u64) {
        let right =
            TicketRight { until: self.now + Duration::from_secs(seconds), stop_within: STOP_WITHIN, token: None };
        self.with_node(&self.primary(), |recovery, _, _| recovery.on_ticket_rights([(name("shop"), right)].into()));
    }

    /// A cluster in which the service runs on n3, under a right of five seconds.
    fn with_ticket(mut shop: Service) -> Self {
        shop.placement.preferred = vec![node("n3")];
        let mut cluster = Self::new(&["n1", "n2", "n3"], vec![shop]);
        cluster.renew_right(5);
        cluster.set_tickets(&["shop"], &[]);
        assert_eq!(cluster.host("db").as_deref(), Some("n3"));
        cluster
    }

    /// Returns when the runner on n3 begins to stop the service by itself.
    fn deadline(&self) -> Instant {
        self.nodes[&node("n3")].rights().find_map(|(_, _, until)| until).unwrap()
    }
}

#[test]
fn h3_a_service_runs_only_while_the_cluster_has_its_ticket() {
    let shop = shop();
    let (stop_timeout, rest_of_lease) = (shop.stop_timeout, STOP_WITHIN..=STOP_WITHIN + Duration::from_secs(5));
    let mut cluster = Cluster::new(&["n1", "n2"], vec![shop]);
    assert_eq!(cluster.host("db"), None, "nobody knows yet whether there is the ticket");
    cluster.renew_right(60);
    cluster.set_tickets(&["shop"], &[]);
    let host = cluster.host("db").unwrap();
    cluster.take_log();
    cluster.run_transition();
    assert_eq!(
        (cluster.host("db"), cluster.take_log()),
        (Some(host), vec![]),
        "it goes on until the next primary knows"
    );
    cluster.set_tickets(&[], &["shop"]);
    assert_eq!((cluster.host("db"), cluster.stop_timeout), (None, stop_timeout));
    cluster.set_tickets(&["shop"], &[]);
    let host = cluster.host("db").unwrap();
    cluster.slow_stops.insert(String::from("db"));
    cluster.renew_right(5);
    cluster.advance(400);
    cluster.set_tickets(&[], &["shop"]);
    assert_eq!(cluster.stop_timeout, stop_timeout);
    cluster.set_tickets(&[], &[]);
    assert!(rest_of_lease.contains(&cluster.stop_timeout), "it has less time when the ticket is lost meanwhile");
    cluster.slow_stops.clear();
    cluster.end_process(&node(&host), &slot("db"), "asked to");
    cluster.set_tickets(&["shop"], &[]);
    assert!(cluster.host("db").is_some());
    cluster.edit(vec![Edit::Maintain(Scope::Cluster, Some(String::from("upgrade")))]);
    cluster.set_tickets(&[], &[]);
    assert_eq!(cluster.host("db"), None);
    assert!(rest_of_lease.contains(&cluster.stop_timeout), "another site may run it soon");
}

#[test]
fn h3_the_name_of_a_ticket_alone_starts_nothing() {
    let mut cluster = Cluster::new(&["n1", "n2"], vec![shop()]);
    cluster.set_tickets(&["shop"], &[]);
    cluster.advance(1000);
    assert_eq!(cluster.host("db"), None);
    cluster.renew_right(5);
    cluster.advance(100);
    assert!(cluster.host("db").is_some());
}

#[test]
fn h3_a_new_primary_neither_ends_nor_extends_the_lease() {
    let mut cluster = Cluster::with_ticket(shop());
    let deadline = cluster.deadline();
    cluster.kill_node("n1");
    for _ in 0..6 {
        cluster.run_transition();
        cluster.set_tickets(&["shop"], &[]);
        cluster.advance(1000);
        assert_eq!(cluster.deadline(), deadline);
    }
    cluster.advance(1000);
    assert_eq!((cluster.host("db"), cluster.stop_timeout), (None, shop().loss_timeout));
    cluster.advance(10_000);
    assert_eq!(cluster.host("db"), None, "the name is still bound, but the right is over");
}

#[test]
fn h3_member_requests_do_not_extend_the_lease() {
    let mut cluster = Cluster::with_ticket(shop());
    let latest = cluster.now + Duration::from_secs(5) + STOP_WITHIN - shop().loss_timeout;
    for _ in 0..4 {
        cluster.advance(1000);
        assert!(cluster.deadline() <= latest);
    }
    cluster.advance(2600);
    assert_eq!(cluster.host("db"), None);
}

#[test]
fn h2_a_lease_that_is_renewed_keeps_the_service_running() {
    let mut cluster = Cluster::with_ticket(shop());
    cluster.take_log();
    for _ in 0..10 {
        cluster.advance(4000);
        cluster.renew_right(5);
    }
    assert_eq!((cluster.host("db").as_deref(), cluster.take_log()), (Some("n3"), vec![]));
}

#[test]
fn h4_a_service_that_stops_slowly_begins_to_stop_earlier() {
    for seconds in [1, 3] {
        let loss_timeout = Duration::from_secs(seconds);
        let cluster = Cluster::with_ticket(Service { loss_timeout, ..shop() });
        assert!(cluster.deadline() + loss_timeout <= cluster.now + Duration::from_secs(5) + STOP_WITHIN);
    }
}

#[test]
fn h3_late_response_counts_from_its_request() {
    let (sent_at, left, mut leases) = (Instant::default(), Duration::from_secs(4), Leases::default());
    // The request is repeated before the first one has its response.
    for now in [sent_at, sent_at + Duration::from_secs(3)] {
        leases.set_needed(now, &[&name("shop")]);
        assert!(leases.take_request(now));
    }
    leases
        .on_response(sent_at, vec![TicketLease { ticket: name("shop"), left, stop_within: STOP_WITHIN, token: None }]);
    assert_eq!(leases.latest_start(&shop()), Some(sent_at + left));
}

#[test]
fn shutdown_waits_until_the_ticket_has_left_or_its_time_is_over() {
    for (remaining, seconds) in [(&[][..], 2), (&["shop"], 4)] {
        let mut cluster = Cluster::with_ticket(shop());
        cluster.direct(Directive::ShutDown).unwrap();
        let mut departures_after = |ending: &[&str], seconds: u32| {
            for _ in 0..seconds * 10 {
                cluster.set_tickets(&[], ending);
                cluster.advance(100);
            }
            cluster.nodes.values().filter(|recovery| recovery.shutdown_time().unwrap() <= cluster.now).count()
        };
        assert_eq!(departures_after(&["shop"], 6), 0);
        assert_eq!(departures_after(remaining, seconds), 3);
    }
}
