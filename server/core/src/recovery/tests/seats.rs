//! Tests in which a site's seat, its node in the cluster above, moves from one machine to another.

use super::*;
use crate::coordination::Holdings;

impl Cluster {
    /// Starts the next seat of a site. It inherits the names of the last seat, and learns which instances run in the
    /// site.
    fn move_seat(&mut self, name: &NodeName) {
        let settings = Settings { seat: Some(self.epoch), ..Settings::new("test", identity(name), vec![]) };
        self.nodes.insert(name.clone(), Recovery::new(&settings));
        let holds = |queue: &VecDeque<(NodeName, u64)>| queue.front().is_some_and(|(holder, _)| holder == name);
        let names = self.names.iter().filter(|(_, queue)| holds(queue));
        let names = names.map(|(path, _)| (path.clone(), self.tokens.get(path).copied())).collect();
        let holdings = Holdings { session: SessionId { epoch: Epoch(1), number: 1 }, names };
        let epoch = self.epoch;
        let view = ViewId { incarnation: Incarnation(epoch.0), controller: self.primary() };
        self.with_node(name, |recovery, now, out| {
            recovery.on_view(&view);
            recovery.resume(epoch, &holdings);
            recovery.on_names_synced(now, epoch, None, out);
        });
        for ((at, slot), (run, ready)) in self.running.clone() {
            if at == *name {
                let service = self.catalog.services[&slot.service].clone();
                let level = self.catalog.levels()[&slot.service];
                let kind = ProcessEventKind::Adopted { service, generation: 0, level, ready, in_maintenance: false };
                self.with_node(name, |recovery, now, out| {
                    recovery.on_process_event(now, ProcessEvent { slot, run, kind }, out)
                });
            }
        }
    }

    /// Reports all links to a site as new.
    fn reconnect(&mut self, name: &NodeName) {
        for other in self.up.clone().into_iter().filter(|other| other != name) {
            self.with_node(&other, |recovery, now, out| recovery.on_link_up(now, name, out));
            self.with_node(name, |recovery, now, out| recovery.on_link_up(now, &other, out));
        }
        let epoch = self.epoch;
        self.with_node(name, |recovery, now, _| recovery.on_right(Some((epoch, now + Duration::from_secs(3600)))));
    }
}

/// Returns three sites with a chain of services, and a site that runs the chain and is not the primary.
fn three_sites() -> (Cluster, NodeName) {
    let mut services = chain();
    services[0].placement.preferred = vec![node("n2")];
    let cluster = Cluster::with_empty_log(&["n1", "n2", "n3"], services);
    assert_eq!(cluster.host("web"), Some(String::from("n2")));
    (cluster, node("n2"))
}

#[test]
fn h2_seat_move_keeps_services_running() {
    let (mut cluster, site) = three_sites();
    cluster.move_seat(&site);
    // The new seat has no right of its own yet.
    cluster.advance(1000);
    assert_eq!(cluster.nodes[&site].rights().count(), 0);
    cluster.reconnect(&site);
    cluster.advance(1000);
    assert_eq!(cluster.take_log(), Vec::<String>::new());
    assert!(cluster.nodes[&site].rights().count() >= 2);
    assert_eq!(cluster.stage(), Stage::Recovered);
    // A further change takes effect as usual.
    cluster.edit(vec![Edit::SetIntent(name("web"), Some(Intent::Stopped))]);
    assert!(cluster.take_log().contains(&String::from("n2: stop web")));
}

#[test]
fn h3_next_seat_releases_unneeded_names() {
    let (mut cluster, site) = three_sites();
    cluster.move_seat(&site);
    // Meanwhile the group has been assigned elsewhere.
    cluster.running.retain(|(at, _), _| *at != site);
    cluster.nodes.remove(&site);
    cluster.move_seat(&site);
    let drain = Edit::Drain(site.clone(), Some(String::from("test")));
    Arc::make_mut(&mut cluster.catalog).apply([drain]);
    let catalog = cluster.catalog.clone();
    cluster.reconnect(&site);
    cluster.with_node(&node("n1"), |recovery, now, out| recovery.on_catalog(now, catalog, out));
    cluster.advance(1000);
    let host = cluster.host("web");
    assert!(host.is_some() && host != Some(String::from("n2")), "{host:?} {:?}", cluster.log);
}

#[test]
fn s1_name_lost_during_seat_move_stops_its_service() {
    let (mut cluster, site) = three_sites();
    let holders = cluster.names.values_mut().map(|queue| &mut queue[0]);
    holders.filter(|(holder, _)| *holder == site).for_each(|holder| *holder = (node("n9"), 0));
    cluster.move_seat(&site);
    cluster.reconnect(&site);
    cluster.advance(200);
    assert!(cluster.take_log().contains(&String::from("n2: stop db")));
}
