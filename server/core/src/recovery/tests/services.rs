//! Tests of how services and participants react to changes and failures.

use super::*;

/// Asserts that the log has a line that ends with each of these texts, and that the first such lines are in this order.
#[track_caller]
fn assert_order(log: &[String], endings: &[&str]) {
    let positions: Vec<_> = endings.iter().map(|ending| log.iter().position(|line| line.ends_with(*ending))).collect();
    assert!(!positions.contains(&None) && positions.is_sorted(), "no {endings:?} in {log:?}");
}

#[test]
fn r1_services_start_level_by_level() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], chain());
    assert_order(&cluster.take_log(), &["start db", "start web", "start top"]);
    assert_eq!(cluster.stage(), Stage::Recovered);
    assert_eq!(cluster.host("db"), cluster.host("web"));
}

#[test]
fn r1_level_waits_for_a_hanging_service_below() {
    let mut side = service("side", &[]);
    side.level = 1;
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], vec![]);
    cluster.hangs = cluster.up.iter().map(|name| (name.clone(), String::from("db"))).collect();
    cluster.edit(vec![Edit::Put(Arc::new(service("db", &[]))), Edit::Put(Arc::new(side))]);
    assert_eq!(cluster.stage(), Stage::Level(0));
    assert_eq!(cluster.host("side"), None, "it does not depend on db, but is a level above");
    let host = node(&cluster.host("db").unwrap());
    cluster.mark_ready(&host, &slot("db"));
    assert_eq!(cluster.stage(), Stage::Recovered);
    assert!(cluster.host("side").is_some());
}

#[test]
fn node_loss_fails_over_and_restarts_dependents() {
    let mut cluster = Cluster::with_empty_log(&["n1", "n2", "n3"], chain());
    let before = cluster.host("db").unwrap();
    cluster.kill_node(&before);
    cluster.run_transition();
    assert_eq!(cluster.stage(), Stage::Recovered);
    assert_ne!(cluster.host("db").unwrap(), before);
    assert_order(&cluster.take_log(), &["start db", "start web", "start top"]);
}

#[test]
fn loss_of_an_idle_node_restarts_nothing() {
    let mut cluster = Cluster::with_empty_log(&["n1", "n2", "n3"], chain());
    let idle = ["n1", "n2", "n3"].into_iter().find(|name| !cluster.running.keys().any(|(host, _)| host == &node(name)));
    if let Some(idle) = idle {
        cluster.kill_node(idle);
    }
    cluster.run_transition();
    assert_eq!(cluster.take_log(), Vec::<String>::new());
    assert_eq!(cluster.stage(), Stage::Recovered);
}

#[test]
fn r1_a_transition_ends_orders_at_once() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], vec![]);
    cluster.hangs = cluster.up.iter().map(|name| (name.clone(), String::from("db"))).collect();
    cluster.edit(chain().into_iter().map(|service| Edit::Put(Arc::new(service))).collect());
    let host = node(&cluster.host("db").unwrap());
    for name in cluster.up.clone() {
        cluster.with_node(&name, |recovery, now, out| recovery.on_transition(now, out));
    }
    cluster.mark_ready(&host, &slot("db"));
    cluster.advance(1000);
    assert_eq!(cluster.host("web"), None, "nobody may start it before the next grant's orders");
    cluster.grant_next_epoch();
    assert_eq!(cluster.stage(), Stage::Recovered);
}

#[test]
fn r1_restarted_node_ignores_orders_until_it_has_a_view() {
    let mut agent = service("agent", &[]);
    agent.placement.count = Count::Every;
    let mut cluster = Cluster::new(&["n1", "n2"], vec![agent]);
    cluster.kill_node("n2");
    cluster.take_log();
    cluster.up.insert(node("n2"));
    cluster.nodes.insert(node("n2"), new_recovery(&node("n2")));
    cluster.with_node(&node("n1"), |recovery, now, out| recovery.on_link_up(now, &node("n2"), out));
    cluster
        .with_node(&node("n2"), |recovery, now, _| recovery.on_right(Some((Epoch(9), now + Duration::from_secs(9)))));
    cluster.advance(1000);
    assert_eq!(cluster.take_log(), Vec::<String>::new(), "the grant is of a view with an earlier start of the node");
    cluster.run_transition();
    assert_eq!(cluster.take_log(), ["n2: start agent"]);
}

#[test]
fn restart_in_transition_follows_level_order() {
    let mut db = service("db", &[]);
    db.in_transition = InTransition::Restart;
    let mut notified = service("notified", &[]);
    notified.in_transition = InTransition::Signal;
    let mut cluster = Cluster::with_empty_log(&["n1", "n2"], vec![db, service("web", &["db"]), notified]);
    cluster.run_transition();
    let log = cluster.take_log();
    assert_order(&log, &["stop db", "start db"]);
    assert_order(&log, &["stop web", "start db", "start web"]);
    assert_order(&log, &["signal notified"]);
}

#[test]
fn drain_stops_and_starts_in_dependency_order() {
    let mut cluster = Cluster::with_empty_log(&["n1", "n2"], chain());
    let host = cluster.host("db").unwrap();
    let shifts = cluster.nodes[&node("n1")]
        .forecast(&ForecastScenario { drained: [node(&host)].into(), ..ForecastScenario::default() });
    cluster.edit(vec![Edit::Drain(node(&host), Some(String::from("new disk")))]);
    assert_order(&cluster.take_log(), &["stop web", "stop db", "start db"]);
    assert_ne!(cluster.host("db").unwrap(), host);
    let db = shifts.unwrap().into_iter().find(|shift| shift.slot == slot("db")).unwrap();
    assert_eq!(db.to.unwrap().to_string(), cluster.host("db").unwrap(), "what was foretold");
}

#[test]
fn new_definition_restarts_dependents_in_order() {
    let mut cluster = Cluster::with_empty_log(&["n1", "n2"], chain());
    cluster.edit(vec![Edit::Put(Arc::new(service("db", &[])))]);
    assert_order(&cluster.take_log(), &["stop top", "stop web", "stop db", "start db", "start web"]);
    assert_eq!(cluster.stage(), Stage::Recovered);
    cluster.edit(vec![Edit::Remove(name("top")), Edit::Remove(name("web")), Edit::Remove(name("db"))]);
    assert_order(&cluster.take_log(), &["stop top", "stop web", "stop db"]);
    assert!(cluster.running.is_empty());
}

#[test]
fn u1_refined_definition_restarts_nothing() {
    let mut cluster = Cluster::with_empty_log(&["n1", "n2"], chain());
    cluster.edit(vec![Edit::UpdateInPlace(Arc::new(service("db", &[])))]);
    let host = cluster.host("db").unwrap();
    assert_eq!(cluster.take_log(), [alloc::format!("{host}: define db")]);
    cluster.run_transition();
    assert_eq!(cluster.take_log(), [] as [&str; 0], "it is known");
    assert_eq!(cluster.stage(), Stage::Recovered);
}

#[test]
fn finished_task_does_not_run_again() {
    let task = || Service { task: true, ..service("task", &["db"]) };
    let mut cluster = Cluster::new(&["n1", "n2"], vec![service("db", &[]), task(), service("top", &["task"])]);
    let record = |cluster: &Cluster| cluster.nodes[&cluster.primary()].next_record();
    let Some(ChangeKind::Finished { finished, version }) = record(&cluster) else { panic!("it has done its work") };
    Arc::make_mut(&mut cluster.catalog).finish(finished, version);
    cluster.edit(vec![]);
    assert_eq!(record(&cluster), None);
    assert!(cluster.host("top").is_some());
    cluster.take_log();
    // The finished task no longer depends on its requirement, or on the node where it ran.
    cluster.crash("db");
    cluster.advance(1000);
    assert!(!cluster.take_log().iter().any(|line| line.contains("task") || line.contains("top")));
    cluster.kill_node("n1");
    cluster.run_transition();
    cluster.advance(5000);
    assert!(!cluster.take_log().iter().any(|line| line.contains("start task")));
    assert_eq!((cluster.host("top").as_deref(), cluster.stage()), (Some("n2"), Stage::Recovered));
    cluster.edit(vec![Edit::Put(Arc::new(task()))]);
    assert!(cluster.take_log().iter().any(|line| line.contains("start task")));
}

#[test]
fn a_task_that_runs_is_not_reported_as_missing() {
    let task = Service { task: true, ..service("task", &[]) };
    let mut cluster = Cluster::new(&["n1", "n2"], vec![]);
    for host in ["n1", "n2"] {
        cluster.hangs.extend(["task", "web"].map(|name| (node(host), String::from(name))));
    }
    let not_ready = |cluster: &Cluster| {
        let counts = cluster.nodes[&node("n1")].not_ready();
        counts.into_iter().map(|(service, count)| alloc::format!("{service} {count}")).collect::<Vec<_>>()
    };
    cluster.edit([task, service("web", &[]), service("db", &[])].map(|service| Edit::Put(Arc::new(service))).to_vec());
    assert_eq!(not_ready(&cluster), ["db 0", "task 0", "web 1"]);
    // The first failures of the task may have temporary causes.
    let fail = |cluster: &mut Cluster| {
        let host = cluster.host("task").unwrap();
        cluster.end_process(&node(&host), &slot("task"), "exit code 1");
        cluster.advance(10_000);
        assert!(cluster.host("task").is_some(), "it runs again");
    };
    fail(&mut cluster);
    assert_eq!(not_ready(&cluster), ["db 0", "task 0", "web 1"]);
    for _ in 0..3 {
        fail(&mut cluster);
    }
    assert_eq!(not_ready(&cluster)[1], "task 1", "it keeps failing");
}

/// Records the instances that keep running in maintenance, as the cluster database would.
pub(super) fn record_maintenance(cluster: &mut Cluster) {
    while let Some(change) = cluster.nodes[&cluster.primary()].next_record() {
        let ChangeKind::Unsupervised { unit, unsupervised: kept, origin } = change else { panic!("{change:?}") };
        Arc::make_mut(&mut cluster.catalog).set_unsupervised(unit, kept, origin);
        cluster.edit(vec![]);
    }
}

#[test]
fn in_maintenance_nothing_is_started_or_stopped() {
    let mut cluster = Cluster::with_empty_log(&["n1", "n2"], vec![service("db", &[]), service("web", &[])]);
    let host = node(&cluster.host("db").unwrap());
    cluster.edit(vec![Edit::Maintain(Scope::Cluster, Some(String::from("upgrade")))]);
    record_maintenance(&mut cluster);
    let log = cluster.take_log();
    assert!(log.len() == 2 && log.iter().all(|line| line.contains("keep")), "{log:?}");
    let db = |cluster: &Cluster| cluster.nodes[&host].units().into_iter().find(|unit| unit.slot == slot("db")).unwrap();
    assert!(db(&cluster).in_maintenance && !db(&cluster).unattended, "its runner may not know yet");
    cluster.report_fact(&host, &slot("db"), ProcessEventKind::KeepAcknowledged(true));
    assert!(db(&cluster).unattended);
    cluster.report_fact(&host, &slot("db"), ProcessEventKind::Unhealthy(String::from("its check fails")));
    cluster.edit(vec![Edit::Put(Arc::new(service("web", &[]))), Edit::Put(Arc::new(service("new", &[])))]);
    cluster.end_process(&host, &slot("db"), "killed");
    cluster.advance(60_000);
    record_maintenance(&mut cluster);
    assert_eq!((cluster.take_log(), cluster.stage()), (vec![], Stage::Recovered));
    cluster.edit(vec![Edit::Maintain(Scope::Cluster, None)]);
    record_maintenance(&mut cluster);
    cluster.advance(5000);
    let after = cluster.take_log();
    for ending in ["start db", "start new", "stop web", "start web"] {
        assert!(after.iter().take(99).any(|line| line.ends_with(ending)), "{after:?}");
    }
    assert_eq!(cluster.stage(), Stage::Recovered);
}

#[test]
fn s1_record_of_maintenance_lasts_until_the_member_has_seen_its_end() {
    let mut db = service("db", &[]);
    db.placement.preferred = vec![node("n2")];
    let mut cluster = Cluster::new(&["n1", "n2"], vec![db]);
    cluster.muted.insert(node("n2"));
    for reason in [Some(String::from("short")), None] {
        cluster.edit(vec![Edit::Maintain(Scope::Cluster, reason)]);
        record_maintenance(&mut cluster);
    }
    assert!(cluster.catalog.unsupervised.contains(&(slot("db"), node("n2"))));
    cluster.muted.clear();
    cluster.run_transition();
    record_maintenance(&mut cluster);
    assert!(cluster.catalog.unsupervised.is_empty());
}

#[test]
fn finished_task_counts_in_maintenance() {
    let task = Service { task: true, ..service("task", &[]) };
    let mut cluster = Cluster::new(&["n1", "n2"], vec![task, service("web", &["task"])]);
    let Some(ChangeKind::Finished { finished, version }) = cluster.nodes[&cluster.primary()].next_record() else {
        panic!("it has done its work")
    };
    Arc::make_mut(&mut cluster.catalog).finish(finished, version);
    cluster.edit(vec![]);
    cluster.advance(1000);
    cluster.take_log();
    for scope in [Scope::Service(name("task")), Scope::Cluster] {
        cluster.edit(vec![Edit::Maintain(scope, Some(String::from("upgrade")))]);
        record_maintenance(&mut cluster);
        cluster.advance(1000);
        let log = cluster.take_log();
        assert!(log.iter().all(|line| line.contains("keep web")), "{log:?}");
    }
}

#[test]
fn partly_finished_task_blocks_nothing_in_maintenance() {
    let mut task = Service { task: true, ..service("task", &[]) };
    task.placement.count = Count::Every;
    let mut cluster = Cluster::new(&["n1", "n2"], vec![]);
    cluster.edit(vec![Edit::Maintain(Scope::Cluster, Some(String::from("upgrade"))), Edit::Put(Arc::new(task))]);
    let version = cluster.catalog.services[&name("task")].version;
    Arc::make_mut(&mut cluster.catalog).finish((slot("task"), Some(node("n1"))), version);
    cluster.edit(vec![]);
    cluster.advance(1000);
    assert_eq!(cluster.stage(), Stage::Recovered);
}

#[test]
fn operators_move_stop_and_start() {
    let mut cluster = Cluster::new(&["n1", "n2"], chain());
    let from = cluster.host("db").unwrap();
    let to = if from == "n1" { "n2" } else { "n1" };
    assert_eq!(cluster.direct(Directive::Move(slot("db"), node(to))), Ok(()));
    assert_eq!((cluster.host("db").unwrap(), cluster.host("web").unwrap()), (to.to_string(), to.to_string()));
    assert_eq!(cluster.direct(Directive::Move(slot("db"), node("n9"))), Err(DirectiveError::NotMember));
    assert_eq!(cluster.direct(Directive::Move(slot("x"), node(to))), Err(DirectiveError::Unknown));
    cluster.edit(vec![Edit::SetIntent(name("web"), Some(Intent::Stopped))]);
    assert_eq!((cluster.host("web"), cluster.host("top")), (None, None));
    assert!(cluster.host("db").is_some());
    cluster.edit(vec![Edit::SetIntent(name("web"), None)]);
    assert!(cluster.host("top").is_some());
}

#[test]
fn s1_without_the_right_to_act_an_instance_ends_or_is_frozen() {
    let mut frozen = service("frozen", &[]);
    frozen.without_quorum = WithoutQuorum::Freeze;
    let mut cluster = Cluster::with_empty_log(&["n1"], vec![service("db", &[]), frozen]);
    let epoch = cluster.epoch;
    cluster.with_node(&node("n1"), |recovery, now, _| recovery.on_right(Some((epoch, now))));
    cluster.advance(400);
    assert_eq!(cluster.take_log(), Vec::<String>::new(), "the grace is half a second");
    cluster.advance(100);
    assert_eq!(cluster.take_log(), ["n1: stop db", "n1: freeze frozen"]);
    assert_eq!(cluster.nodes[&node("n1")].rights().count(), 0, "nothing is to be renewed");
    cluster.advance(1000);
    assert_eq!(cluster.take_log(), Vec::<String>::new(), "nothing starts without the right");
    cluster.run_transition();
    cluster.advance(100);
    assert_eq!(cluster.take_log(), ["n1: start db", "n1: thaw frozen"]);
}

#[test]
fn s1_stopping_instance_keeps_its_right_while_it_holds_its_name() {
    let mut cluster = Cluster::new(&["n1"], vec![service("db", &[])]);
    cluster.slow_stops.insert("db".to_string());
    cluster.edit(vec![Edit::SetIntent(name("db"), Some(Intent::Stopped))]);
    let rights = |cluster: &Cluster| cluster.nodes[&node("n1")].rights().count();
    cluster.advance(2000);
    assert_eq!(rights(&cluster), 1, "it has the time to end that its definition says");
    let holder = &mut cluster.names.values_mut().next().unwrap()[0];
    let (_, ticket) = core::mem::replace(holder, (node("n9"), 0));
    cluster.with_node(&node("n1"), |recovery, now, out| {
        recovery.on_reply(now, ticket, Reply::Lost(EndCause::Lost), true, out)
    });
    assert_eq!(rights(&cluster), 0);
}

#[test]
fn s1_lost_name_stops_its_instance() {
    let mut cluster = Cluster::with_empty_log(&["n1"], vec![service("db", &[])]);
    let (_, ticket) = cluster.names.values().next().unwrap()[0].clone();
    cluster.names.clear();
    cluster.with_node(&node("n1"), |recovery, now, out| {
        recovery.on_reply(now, ticket, Reply::Lost(EndCause::Lost), true, out)
    });
    assert_eq!(cluster.take_log(), ["n1: stop db", "n1: start db"], "it starts again by another token");
}

#[test]
fn r1_participants_pass_all_phases_by_level() {
    let mut cluster = Cluster::with_empty_log(&["n1", "n2"], vec![service("db", &[])]);
    for (id, host) in [(1, "n1"), (2, "n2")] {
        let (level, requires, deadline) = (u32::try_from(id).unwrap(), vec![name("db")], Duration::from_secs(5));
        let about = ParticipantSpec { name: Arc::from("app"), level, requires, phase_timeout: deadline, isolate: true };
        cluster.with_node(&node(host), |recovery, now, out| assert!(recovery.on_participant_join(now, id, about, out)));
    }
    let done = |cluster: &mut Cluster, id: u64, phase| {
        let (host, epoch) = (node(if id == 1 { "n1" } else { "n2" }), cluster.epoch);
        cluster.with_node(&host, |recovery, now, out| recovery.on_participant_done(now, id, epoch, phase, out));
    };
    assert_eq!(cluster.take_log(), ["n1: program 1 Prepare", "n2: program 2 Prepare"]);
    done(&mut cluster, 1, Phase::Prepare);
    assert_eq!(cluster.take_log(), Vec::<String>::new(), "the other one has not stopped");
    done(&mut cluster, 2, Phase::Prepare);
    assert_eq!(cluster.take_log(), ["n1: program 1 Recover"]);
    done(&mut cluster, 1, Phase::Recover);
    assert_eq!(cluster.take_log(), ["n2: program 2 Recover"]);
    done(&mut cluster, 2, Phase::Recover);
    assert_eq!(cluster.take_log(), ["n1: program 1 Resume", "n2: program 2 Resume"]);
    done(&mut cluster, 1, Phase::Resume);
    done(&mut cluster, 2, Phase::Resume);
    assert_eq!(cluster.stage(), Stage::Recovered);
    cluster.run_transition();
    assert_eq!(cluster.take_log(), ["n1: program 1 Prepare", "n2: program 2 Prepare"]);
    assert_eq!(cluster.stage(), Stage::Prepare);
    cluster.advance(5000);
    assert_eq!(cluster.take_log()[..2], ["n1: program 1 isolated in Prepare", "n2: program 2 isolated in Prepare"]);
    assert_eq!(cluster.stage(), Stage::Recovered, "nobody waits for what is late");
    cluster.run_transition();
    assert_eq!(
        cluster.take_log(),
        ["n1: program 1 Prepare", "n2: program 2 Prepare"],
        "who has not stopped is told again"
    );
}

/// The last participant for which all wait becomes late just when the grant ends.
#[test]
fn r1_primary_of_an_expired_grant_sends_no_orders() {
    let mut cluster = Cluster::new(&["n1", "n2"], vec![]);
    let (host, epoch) = (node("n1"), cluster.epoch);
    for (id, deadline) in [(1, Duration::from_secs(1)), (2, Duration::from_secs(60))] {
        let about = ParticipantSpec {
            name: Arc::from("app"),
            level: 0,
            requires: vec![],
            phase_timeout: deadline,
            isolate: true,
        };
        cluster.with_node(&host, |recovery, now, out| assert!(recovery.on_participant_join(now, id, about, out)));
    }
    cluster.with_node(&host, |recovery, now, out| recovery.on_participant_done(now, 2, epoch, Phase::Prepare, out));
    cluster.take_log();
    cluster.now = cluster.now + Duration::from_secs(1);
    cluster.with_node(&host, |recovery, now, out| {
        recovery.set_primary_epoch(None);
        recovery.on_timer(now, out);
    });
    assert_eq!(cluster.take_log(), ["n1: program 1 isolated in Prepare"]);
    cluster.run_transition();
    assert_eq!(cluster.take_log(), ["n1: program 2 Recover"], "the next grant goes on");
}

#[test]
fn r1_participant_recovers_only_after_prepare() {
    let mut db = service("db", &[]);
    db.placement.preferred = vec![node("n1")];
    let mut cluster = Cluster::new(&["n1", "n2"], vec![db]);
    let requires = vec![name("db")];
    let (level, deadline, isolate) = (0, Duration::from_secs(60), false);
    let about = ParticipantSpec { name: Arc::from("app"), level, requires, phase_timeout: deadline, isolate };
    let (host, epoch) = (node("n2"), cluster.epoch);
    cluster.with_node(&host, |recovery, now, out| assert!(recovery.on_participant_join(now, 1, about, out)));
    let done = |cluster: &mut Cluster, phase| {
        cluster.with_node(&node("n2"), |recovery, now, out| recovery.on_participant_done(now, 1, epoch, phase, out));
    };
    for phase in [Phase::Prepare, Phase::Recover, Phase::Resume] {
        done(&mut cluster, phase);
    }
    assert_eq!(cluster.stage(), Stage::Recovered);
    let member = &cluster.nodes[&host].member;
    let (units, participants, safety) = (member.units(), member.participants.reports(), member.safety.clone().into());
    let before = StatusReport { safety, epoch, leaving: false, networks: Networks::new(), units, participants };
    cluster.take_log();
    cluster.end_process(&node("n1"), &slot("db"), "killed");
    assert_eq!(cluster.take_log(), ["n2: program 1 Prepare"]);
    // The report of the node is late, so the primary uses the earlier one.
    cluster.with_node(&node("n1"), |recovery, now, out| {
        recovery.on_message(now, &host, RecoveryMessage::StatusReport(before), out)
    });
    cluster.advance(500);
    assert_eq!(cluster.take_log(), ["n1: start db"], "the program uses what is shared still");
    done(&mut cluster, Phase::Prepare);
    assert_eq!(cluster.take_log(), ["n2: program 1 Recover"]);
}

#[test]
fn removed_services_do_not_count_towards_the_limit() {
    let mut cluster = Cluster::new(&["n1"], vec![]);
    for round in 0..4 * MAX_SERVICES {
        let put = Edit::Put(Arc::new(service(&alloc::format!("s{round}"), &[])));
        let gone = round.checked_sub(1).map(|before| Edit::Remove(name(&alloc::format!("s{before}"))));
        cluster.edit(gone.into_iter().chain([put]).collect());
    }
    cluster.take_log();
    assert_eq!(cluster.stage(), Stage::Recovered);
}

#[test]
fn s1_name_of_an_earlier_grant_starts_nothing_until_confirmed() {
    let mut cluster = Cluster::new(&["n1"], vec![]);
    cluster.hangs.insert((node("n1"), String::from("db")));
    cluster.edit(vec![Edit::Put(Arc::new(service("db", &[])))]);
    let host = node("n1");
    cluster.with_node(&host, |recovery, now, out| recovery.on_names_synced(now, Epoch(0), None, out));
    cluster.end_process(&host, &slot("db"), "killed");
    cluster.advance(500);
    cluster.take_log();
    cluster.advance(5000);
    assert_eq!(cluster.take_log(), Vec::<String>::new(), "another grant may have ended its session");
    let epoch = cluster.epoch;
    cluster.with_node(&host, |recovery, now, out| {
        recovery.on_names_synced(now, epoch, Some((epoch, now + Duration::from_secs(9))), out)
    });
    assert_eq!(cluster.take_log(), ["n1: start db"]);
}

#[test]
fn s1_uncertain_name_is_requested_again() {
    let mut cluster = Cluster::with_empty_log(&["n1"], vec![service("db", &[])]);
    let (_, ticket) = cluster.names.values().next().unwrap()[0].clone();
    cluster.names.clear();
    let uncertain = Answer { epoch: cluster.epoch, revision: Revision(1), outcome: Err(Denial::Uncertain) };
    cluster.with_node(&node("n1"), |recovery, now, out| {
        recovery.on_reply(now, ticket, Reply::Answer(uncertain), true, out)
    });
    assert_eq!(cluster.take_log(), ["n1: stop db", "n1: start db"], "it is granted anew, with another token");
}

#[test]
fn r1_after_dependency_is_awaited_once_per_grant() {
    let mut side = service("side", &[]);
    side.after = vec![name("db")];
    let mut cluster = Cluster::new(&["n1", "n2"], vec![service("db", &[]), side]);
    cluster.hangs = cluster.up.iter().map(|name| (name.clone(), String::from("db"))).collect();
    cluster.crash("db");
    cluster.crash("side");
    cluster.advance(500);
    assert!(cluster.host("side").is_some(), "a crash is no transition");
    cluster.crash("side");
    cluster.run_transition();
    cluster.advance(20_000);
    assert_eq!(cluster.host("side"), None, "db may take 30 seconds to be ready");
    cluster.advance(12_000);
    assert!(cluster.host("side").is_some(), "db is late");
}

#[test]
fn participant_recovers_after_its_requirements_at_any_level() {
    let mut cluster = Cluster::new(&["n1"], chain());
    let requires = vec![name("top")];
    let (level, deadline, isolate) = (0, Duration::from_secs(5), false);
    let about = ParticipantSpec { name: Arc::from("app"), level, requires, phase_timeout: deadline, isolate };
    cluster.with_node(&node("n1"), |recovery, now, out| assert!(recovery.on_participant_join(now, 1, about, out)));
    cluster.edit(vec![Edit::Put(Arc::new(service("db", &[])))]);
    for phase in [Phase::Prepare, Phase::Recover, Phase::Resume] {
        let epoch = cluster.epoch;
        cluster.with_node(&node("n1"), |recovery, now, out| recovery.on_participant_done(now, 1, epoch, phase, out));
    }
    assert_eq!(cluster.stage(), Stage::Recovered);
}

#[test]
fn s1_new_definition_claims_its_name_again() {
    let mut cluster = Cluster::new(&["n1"], vec![service("db", &[])]);
    let (_, before) = cluster.names.values().next().unwrap()[0].clone();
    let mut slower = service("db", &[]);
    slower.loss_timeout = Duration::from_secs(3);
    cluster.edit(vec![Edit::Put(Arc::new(slower))]);
    let (_, after) = cluster.names.values().next().unwrap()[0].clone();
    assert_ne!(before, after, "or the name would be kept for as long as the old one may run on");
}

#[test]
fn finished_restart_does_not_repeat_when_its_node_returns() {
    // The node that returns reports first, or last.
    for home in ["n1", "n3"] {
        let mut db = service("db", &[]);
        db.placement.preferred = vec![node(home), node("n2")];
        let mut cluster = Cluster::new(&["n1", "n2", "n3"], vec![db]);
        cluster.direct(Directive::Restart(name("db"))).unwrap();
        cluster.with_node(&node(home), |recovery, now, out| recovery.on_transition(now, out));
        cluster.end_process_with(&node(home), &slot("db"), ProcessEventKind::RightExpired);
        cluster.kill_node(home);
        cluster.run_transition();
        cluster.advance(1000);
        assert_eq!(cluster.host("db").as_deref(), Some("n2"));
        cluster.take_log();
        cluster.up.insert(node(home));
        cluster.run_transition();
        cluster.advance(1000);
        assert_eq!(cluster.take_log(), [""; 0], "{home}");
        cluster.direct(Directive::Restart(name("db"))).unwrap();
        assert_order(&cluster.take_log(), &["n2: stop db", "start db"]);
    }
}

/// Returns a cluster in which no member has enough instances to pause between its own reports.
fn large_cluster() -> Cluster {
    let names: Vec<String> = (10..26).map(|number| alloc::format!("n{number}")).collect();
    let services = (0..400).map(|number| service(&alloc::format!("s{number}"), &[]));
    let mut cluster = Cluster::new(&names.iter().map(String::as_str).collect::<Vec<_>>(), Vec::new());
    cluster.edit(services.map(|service| Edit::Put(Arc::new(service))).collect());
    cluster
}

#[test]
fn many_starts_share_evaluations() {
    let mut cluster = large_cluster();
    cluster.advance(1000);
    assert_eq!((cluster.running.len(), cluster.stage()), (400, Stage::Recovered));
    let (_, evaluations) = cluster.nodes[&cluster.primary()].revision().unwrap();
    assert!(evaluations < 100, "{evaluations}");
}

#[test]
fn pending_report_does_not_count_for_a_new_link() {
    let (mut cluster, peer) = (large_cluster(), node("n25"));
    cluster.muted.insert(peer.clone());
    cluster.with_node(&cluster.primary(), |recovery, now, out| recovery.on_link_up(now, &peer, out));
    cluster.advance(1000);
    assert_eq!(cluster.nodes[&cluster.primary()].status(cluster.now).unwrap().stage, Stage::Prepare);
}
