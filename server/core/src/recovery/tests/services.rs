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
    let mut cluster = Cluster::of(&["n1", "n2", "n3"], chain());
    assert_order(&cluster.take_log(), &["start db", "start web", "start top"]);
    assert_eq!(cluster.stage(), Stage::Recovered);
    assert_eq!(cluster.host("db"), cluster.host("web"));
}

#[test]
fn r1_a_level_waits_for_what_hangs_on_another_node() {
    let mut side = service("side", &[]);
    side.level = 1;
    let mut cluster = Cluster::of(&["n1", "n2", "n3"], vec![]);
    cluster.hangs = cluster.up.iter().map(|name| (name.clone(), String::from("db"))).collect();
    cluster.edit(vec![Edit::Put(Arc::new(service("db", &[]))), Edit::Put(Arc::new(side))]);
    assert_eq!(cluster.stage(), Stage::Level(0));
    assert_eq!(cluster.host("side"), None, "it does not depend on db, but is a level above");
    let at = node(&cluster.host("db").unwrap());
    cluster.ready(&at, &slot("db"));
    assert_eq!(cluster.stage(), Stage::Recovered);
    assert!(cluster.host("side").is_some());
}

#[test]
fn a_node_that_dies_is_replaced_and_what_requires_it_starts_anew() {
    let mut cluster = Cluster::with_empty_log(&["n1", "n2", "n3"], chain());
    let before = cluster.host("db").unwrap();
    cluster.kill(&before);
    cluster.form();
    assert_eq!(cluster.stage(), Stage::Recovered);
    assert_ne!(cluster.host("db").unwrap(), before);
    assert_order(&cluster.take_log(), &["start db", "start web", "start top"]);
}

#[test]
fn a_transition_that_concerns_nobody_restarts_nothing() {
    let mut cluster = Cluster::with_empty_log(&["n1", "n2", "n3"], chain());
    let idle = ["n1", "n2", "n3"].into_iter().find(|name| !cluster.running.keys().any(|(at, _)| at == &node(name)));
    if let Some(idle) = idle {
        cluster.kill(idle);
    }
    cluster.form();
    assert_eq!(cluster.take_log(), Vec::<String>::new());
    assert_eq!(cluster.stage(), Stage::Recovered);
}

#[test]
fn r1_a_transition_ends_orders_at_once() {
    let mut cluster = Cluster::of(&["n1", "n2", "n3"], vec![]);
    cluster.hangs = cluster.up.iter().map(|name| (name.clone(), String::from("db"))).collect();
    cluster.edit(chain().into_iter().map(|service| Edit::Put(Arc::new(service))).collect());
    let at = node(&cluster.host("db").unwrap());
    for name in cluster.up.clone() {
        cluster.act(&name, |recovery, now, out| recovery.on_transition(now, out));
    }
    cluster.ready(&at, &slot("db"));
    cluster.pass(1000);
    assert_eq!(cluster.host("web"), None, "nobody may start it before the next grant's orders");
    cluster.lead();
    assert_eq!(cluster.stage(), Stage::Recovered);
}

#[test]
fn r1_a_node_that_comes_back_takes_no_orders_before_it_has_a_view() {
    let mut agent = service("agent", &[]);
    agent.placement.count = Count::Every;
    let mut cluster = Cluster::of(&["n1", "n2"], vec![agent]);
    cluster.kill("n2");
    cluster.take_log();
    cluster.up.insert(node("n2"));
    cluster.nodes.insert(node("n2"), fresh(&node("n2")));
    cluster.act(&node("n1"), |recovery, now, out| recovery.on_link_up(now, &node("n2"), out));
    cluster.act(&node("n2"), |recovery, now, _| recovery.on_right(Some((Epoch(9), now + Duration::from_secs(9)))));
    cluster.pass(1000);
    assert_eq!(cluster.take_log(), Vec::<String>::new(), "the grant is of a view with an earlier start of the node");
    cluster.form();
    assert_eq!(cluster.take_log(), ["n2: start agent"]);
}

#[test]
fn what_restarts_in_a_transition_ends_and_starts_at_its_level() {
    let mut db = service("db", &[]);
    db.in_transition = InTransition::Restart;
    let mut notified = service("notified", &[]);
    notified.in_transition = InTransition::Signal;
    let mut cluster = Cluster::with_empty_log(&["n1", "n2"], vec![db, service("web", &["db"]), notified]);
    cluster.form();
    let log = cluster.take_log();
    assert_order(&log, &["stop db", "start db"]);
    assert_order(&log, &["stop web", "start db", "start web"]);
    assert_order(&log, &["signal notified"]);
}

#[test]
fn a_drained_node_is_left_in_order() {
    let mut cluster = Cluster::with_empty_log(&["n1", "n2"], chain());
    let at = cluster.host("db").unwrap();
    let shifts = cluster.nodes[&node("n1")].what_if(&Question { drained: [node(&at)].into(), ..Question::default() });
    cluster.edit(vec![Edit::Drain(node(&at), Some(String::from("new disk")))]);
    assert_order(&cluster.take_log(), &["stop web", "stop db", "start db"]);
    assert_ne!(cluster.host("db").unwrap(), at);
    let db = shifts.unwrap().into_iter().find(|shift| shift.slot == slot("db")).unwrap();
    assert_eq!(db.to.unwrap().to_string(), cluster.host("db").unwrap(), "what was foretold");
}

#[test]
fn a_new_definition_restarts_what_depends_on_it_around_it() {
    let mut cluster = Cluster::with_empty_log(&["n1", "n2"], chain());
    cluster.edit(vec![Edit::Put(Arc::new(service("db", &[])))]);
    assert_order(&cluster.take_log(), &["stop top", "stop web", "stop db", "start db", "start web"]);
    assert_eq!(cluster.stage(), Stage::Recovered);
    cluster.edit(vec![Edit::Remove(name("top")), Edit::Remove(name("web")), Edit::Remove(name("db"))]);
    assert_order(&cluster.take_log(), &["stop top", "stop web", "stop db"]);
    assert!(cluster.running.is_empty());
}

#[test]
fn u1_instances_go_on_by_another_definition() {
    let mut cluster = Cluster::with_empty_log(&["n1", "n2"], chain());
    cluster.edit(vec![Edit::Refine(Arc::new(service("db", &[])))]);
    let at = cluster.host("db").unwrap();
    assert_eq!(cluster.take_log(), [alloc::format!("{at}: define db")]);
    cluster.form();
    assert_eq!(cluster.take_log(), [] as [&str; 0], "it is known");
    assert_eq!(cluster.stage(), Stage::Recovered);
}

#[test]
fn a_task_that_has_done_its_work_is_not_run_again() {
    let task = || Service { task: true, ..service("task", &["db"]) };
    let mut cluster = Cluster::of(&["n1", "n2"], vec![service("db", &[]), task(), service("top", &["task"])]);
    let record = |cluster: &Cluster| cluster.nodes[&cluster.primary()].unrecorded();
    let Some(ChangeKind::Finished { finished, version }) = record(&cluster) else { panic!("it has done its work") };
    Arc::make_mut(&mut cluster.catalog).finish(finished, version);
    cluster.edit(vec![]);
    assert_eq!(record(&cluster), None);
    assert!(cluster.host("top").is_some());
    cluster.take_log();
    // The finished task no longer depends on its requirement, or on the node where it ran.
    cluster.crash("db");
    cluster.pass(1000);
    assert!(!cluster.take_log().iter().any(|line| line.contains("task") || line.contains("top")));
    cluster.kill("n1");
    cluster.form();
    cluster.pass(5000);
    assert!(!cluster.take_log().iter().any(|line| line.contains("start task")));
    assert_eq!((cluster.host("top").as_deref(), cluster.stage()), (Some("n2"), Stage::Recovered));
    cluster.edit(vec![Edit::Put(Arc::new(task()))]);
    assert!(cluster.take_log().iter().any(|line| line.contains("start task")));
}

#[test]
fn a_task_that_runs_is_not_reported_as_missing() {
    let task = Service { task: true, ..service("task", &[]) };
    let mut cluster = Cluster::of(&["n1", "n2"], vec![]);
    for at in ["n1", "n2"] {
        cluster.hangs.extend(["task", "web"].map(|name| (node(at), String::from(name))));
    }
    let not_ready = |cluster: &Cluster| {
        let counts = cluster.nodes[&node("n1")].not_ready();
        counts.into_iter().map(|(service, count)| alloc::format!("{service} {count}")).collect::<Vec<_>>()
    };
    cluster.edit([task, service("web", &[]), service("db", &[])].map(|service| Edit::Put(Arc::new(service))).to_vec());
    assert_eq!(not_ready(&cluster), ["db 0", "task 0", "web 1"]);
    // The first failures of the task may have temporary causes.
    let fail = |cluster: &mut Cluster| {
        let at = cluster.host("task").unwrap();
        cluster.end(&node(&at), &slot("task"), "exit code 1");
        cluster.pass(10_000);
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
fn remember(cluster: &mut Cluster) {
    while let Some(news) = cluster.nodes[&cluster.primary()].unrecorded() {
        let ChangeKind::Kept { unit, kept, origin } = news else { panic!("{news:?}") };
        Arc::make_mut(&mut cluster.catalog).keep(unit, kept, origin);
        cluster.edit(vec![]);
    }
}

#[test]
fn in_maintenance_nothing_is_started_or_stopped() {
    let mut cluster = Cluster::with_empty_log(&["n1", "n2"], vec![service("db", &[]), service("web", &[])]);
    let at = node(&cluster.host("db").unwrap());
    cluster.edit(vec![Edit::Maintain(Scope::Cluster, Some(String::from("upgrade")))]);
    remember(&mut cluster);
    let kept = cluster.take_log();
    assert!(kept.len() == 2 && kept.iter().all(|line| line.contains("keep")), "{kept:?}");
    let db = |cluster: &Cluster| cluster.nodes[&at].units().into_iter().find(|unit| unit.slot == slot("db")).unwrap();
    assert!(db(&cluster).kept && !db(&cluster).unattended, "its runner may not know yet");
    cluster.fact(&at, &slot("db"), ProcessFactKind::Kept(true));
    assert!(db(&cluster).unattended);
    cluster.fact(&at, &slot("db"), ProcessFactKind::Unwell(String::from("its check fails")));
    cluster.edit(vec![Edit::Put(Arc::new(service("web", &[]))), Edit::Put(Arc::new(service("new", &[])))]);
    cluster.end(&at, &slot("db"), "killed");
    cluster.pass(60_000);
    remember(&mut cluster);
    assert_eq!((cluster.take_log(), cluster.stage()), (vec![], Stage::Recovered));
    cluster.edit(vec![Edit::Maintain(Scope::Cluster, None)]);
    remember(&mut cluster);
    cluster.pass(5000);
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
    let mut cluster = Cluster::of(&["n1", "n2"], vec![db]);
    cluster.mute.insert(node("n2"));
    for reason in [Some(String::from("short")), None] {
        cluster.edit(vec![Edit::Maintain(Scope::Cluster, reason)]);
        remember(&mut cluster);
    }
    assert!(cluster.catalog.kept.contains(&(slot("db"), node("n2"))));
    cluster.mute.clear();
    cluster.form();
    remember(&mut cluster);
    assert!(cluster.catalog.kept.is_empty());
}

#[test]
fn in_maintenance_a_task_that_has_done_its_work_counts() {
    let task = Service { task: true, ..service("task", &[]) };
    let mut cluster = Cluster::of(&["n1", "n2"], vec![task, service("web", &["task"])]);
    let Some(ChangeKind::Finished { finished, version }) = cluster.nodes[&cluster.primary()].unrecorded() else {
        panic!("it has done its work")
    };
    Arc::make_mut(&mut cluster.catalog).finish(finished, version);
    cluster.edit(vec![]);
    cluster.pass(1000);
    cluster.take_log();
    for scope in [Scope::Service(name("task")), Scope::Cluster] {
        cluster.edit(vec![Edit::Maintain(scope, Some(String::from("upgrade")))]);
        remember(&mut cluster);
        cluster.pass(1000);
        let log = cluster.take_log();
        assert!(log.iter().all(|line| line.contains("keep web")), "{log:?}");
    }
}

#[test]
fn in_maintenance_nobody_waits_for_a_task_that_is_not_done_everywhere() {
    let mut task = Service { task: true, ..service("task", &[]) };
    task.placement.count = Count::Every;
    let mut cluster = Cluster::of(&["n1", "n2"], vec![]);
    cluster.edit(vec![Edit::Maintain(Scope::Cluster, Some(String::from("upgrade"))), Edit::Put(Arc::new(task))]);
    let version = cluster.catalog.services[&name("task")].version;
    Arc::make_mut(&mut cluster.catalog).finish((slot("task"), Some(node("n1"))), version);
    cluster.edit(vec![]);
    cluster.pass(1000);
    assert_eq!(cluster.stage(), Stage::Recovered);
}

#[test]
fn operators_move_stop_and_start() {
    let mut cluster = Cluster::of(&["n1", "n2"], chain());
    let from = cluster.host("db").unwrap();
    let to = if from == "n1" { "n2" } else { "n1" };
    assert_eq!(cluster.direct(Directive::Move(slot("db"), node(to))), Ok(()));
    assert_eq!((cluster.host("db").unwrap(), cluster.host("web").unwrap()), (to.to_string(), to.to_string()));
    assert_eq!(cluster.direct(Directive::Move(slot("db"), node("n9"))), Err(NotDirected::NotMember));
    assert_eq!(cluster.direct(Directive::Move(slot("x"), node(to))), Err(NotDirected::Unknown));
    cluster.edit(vec![Edit::Intend(name("web"), Some(Intent::Stopped))]);
    assert_eq!((cluster.host("web"), cluster.host("top")), (None, None));
    assert!(cluster.host("db").is_some());
    cluster.edit(vec![Edit::Intend(name("web"), None)]);
    assert!(cluster.host("top").is_some());
}

#[test]
fn s1_without_the_right_to_act_an_instance_ends_or_is_frozen() {
    let mut frozen = service("frozen", &[]);
    frozen.without_quorum = WithoutQuorum::Freeze;
    let mut cluster = Cluster::with_empty_log(&["n1"], vec![service("db", &[]), frozen]);
    let epoch = cluster.epoch;
    cluster.act(&node("n1"), |recovery, now, _| recovery.on_right(Some((epoch, now))));
    cluster.pass(400);
    assert_eq!(cluster.take_log(), Vec::<String>::new(), "the grace is half a second");
    cluster.pass(100);
    assert_eq!(cluster.take_log(), ["n1: stop db", "n1: freeze frozen"]);
    assert_eq!(cluster.nodes[&node("n1")].rights().count(), 0, "nothing is to be renewed");
    cluster.pass(1000);
    assert_eq!(cluster.take_log(), Vec::<String>::new(), "nothing starts without the right");
    cluster.form();
    cluster.pass(100);
    assert_eq!(cluster.take_log(), ["n1: start db", "n1: thaw frozen"]);
}

#[test]
fn s1_what_ends_keeps_its_right_for_as_long_as_its_name() {
    let mut cluster = Cluster::of(&["n1"], vec![service("db", &[])]);
    cluster.lingers.insert("db".to_string());
    cluster.edit(vec![Edit::Intend(name("db"), Some(Intent::Stopped))]);
    let rights = |cluster: &Cluster| cluster.nodes[&node("n1")].rights().count();
    cluster.pass(2000);
    assert_eq!(rights(&cluster), 1, "it has the time to end that its definition says");
    let holder = &mut cluster.names.values_mut().next().unwrap()[0];
    let (_, ticket) = core::mem::replace(holder, (node("n9"), 0));
    cluster.act(&node("n1"), |recovery, now, out| recovery.on_reply(now, ticket, Reply::Lost(End::Lost), true, out));
    assert_eq!(rights(&cluster), 0);
}

#[test]
fn s1_a_name_that_is_lost_ends_its_instance() {
    let mut cluster = Cluster::with_empty_log(&["n1"], vec![service("db", &[])]);
    let (_, ticket) = cluster.names.values().next().unwrap()[0].clone();
    cluster.names.clear();
    cluster.act(&node("n1"), |recovery, now, out| recovery.on_reply(now, ticket, Reply::Lost(End::Lost), true, out));
    assert_eq!(cluster.take_log(), ["n1: stop db", "n1: start db"], "it starts again by another token");
}

#[test]
fn r1_programs_take_part_with_the_same_phases() {
    let mut cluster = Cluster::with_empty_log(&["n1", "n2"], vec![service("db", &[])]);
    for (id, at) in [(1, "n1"), (2, "n2")] {
        let (level, requires, deadline) = (u32::try_from(id).unwrap(), vec![name("db")], Duration::from_secs(5));
        let about = About { name: Arc::from("app"), level, requires, deadline, isolate: true };
        cluster.act(&node(at), |recovery, now, out| assert!(recovery.on_join(now, id, about, out)));
    }
    let done = |cluster: &mut Cluster, id: u64, phase| {
        let (at, epoch) = (node(if id == 1 { "n1" } else { "n2" }), cluster.epoch);
        cluster.act(&at, |recovery, now, out| recovery.on_done(now, id, epoch, phase, out));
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
    cluster.form();
    assert_eq!(cluster.take_log(), ["n1: program 1 Prepare", "n2: program 2 Prepare"]);
    assert_eq!(cluster.stage(), Stage::Prepare);
    cluster.pass(5000);
    assert_eq!(cluster.take_log()[..2], ["n1: program 1 isolated in Prepare", "n2: program 2 isolated in Prepare"]);
    assert_eq!(cluster.stage(), Stage::Recovered, "nobody waits for what is late");
    cluster.form();
    assert_eq!(
        cluster.take_log(),
        ["n1: program 1 Prepare", "n2: program 2 Prepare"],
        "who has not stopped is told again"
    );
}

/// The last participant for which all wait becomes late just when the grant ends.
#[test]
fn r1_who_led_by_a_grant_that_is_over_decides_nothing_more() {
    let mut cluster = Cluster::of(&["n1", "n2"], vec![]);
    let (at, epoch) = (node("n1"), cluster.epoch);
    for (id, deadline) in [(1, Duration::from_secs(1)), (2, Duration::from_secs(60))] {
        let about = About { name: Arc::from("app"), level: 0, requires: vec![], deadline, isolate: true };
        cluster.act(&at, |recovery, now, out| assert!(recovery.on_join(now, id, about, out)));
    }
    cluster.act(&at, |recovery, now, out| recovery.on_done(now, 2, epoch, Phase::Prepare, out));
    cluster.take_log();
    cluster.now = cluster.now + Duration::from_secs(1);
    cluster.act(&at, |recovery, now, out| {
        recovery.on_held(None);
        recovery.on_timer(now, out);
    });
    assert_eq!(cluster.take_log(), ["n1: program 1 isolated in Prepare"]);
    cluster.form();
    assert_eq!(cluster.take_log(), ["n1: program 2 Recover"], "the next grant goes on");
}

#[test]
fn r1_a_program_recovers_only_when_it_has_stopped() {
    let mut db = service("db", &[]);
    db.placement.preferred = vec![node("n1")];
    let mut cluster = Cluster::of(&["n1", "n2"], vec![db]);
    let requires = vec![name("db")];
    let (level, deadline, isolate) = (0, Duration::from_secs(60), false);
    let about = About { name: Arc::from("app"), level, requires, deadline, isolate };
    let (at, epoch) = (node("n2"), cluster.epoch);
    cluster.act(&at, |recovery, now, out| assert!(recovery.on_join(now, 1, about, out)));
    let done = |cluster: &mut Cluster, phase| {
        cluster.act(&node("n2"), |recovery, now, out| recovery.on_done(now, 1, epoch, phase, out));
    };
    for phase in [Phase::Prepare, Phase::Recover, Phase::Resume] {
        done(&mut cluster, phase);
    }
    assert_eq!(cluster.stage(), Stage::Recovered);
    let member = &cluster.nodes[&at].member;
    let (units, participants) = (member.units(), member.participants.reports());
    let before = StatusReport { safety: None, epoch, leaving: false, networks: Networks::new(), units, participants };
    cluster.take_log();
    cluster.end(&node("n1"), &slot("db"), "killed");
    assert_eq!(cluster.take_log(), ["n2: program 1 Prepare"]);
    // The report of the node is late, so the primary uses the earlier one.
    cluster.act(&node("n1"), |recovery, now, out| recovery.on_talk(now, &at, RecoveryTalk::StatusReport(before), out));
    cluster.pass(500);
    assert_eq!(cluster.take_log(), ["n1: start db"], "the program uses what is shared still");
    done(&mut cluster, Phase::Prepare);
    assert_eq!(cluster.take_log(), ["n2: program 1 Recover"]);
}

#[test]
fn services_come_and_go_as_often_as_one_likes() {
    let mut cluster = Cluster::of(&["n1"], vec![]);
    for round in 0..4 * MAX_SERVICES {
        let put = Edit::Put(Arc::new(service(&alloc::format!("s{round}"), &[])));
        let gone = round.checked_sub(1).map(|before| Edit::Remove(name(&alloc::format!("s{before}"))));
        cluster.edit(gone.into_iter().chain([put]).collect());
    }
    cluster.take_log();
    assert_eq!(cluster.stage(), Stage::Recovered);
}

#[test]
fn s1_a_name_of_an_earlier_grant_starts_nothing_before_all_is_known_of_names() {
    let mut cluster = Cluster::of(&["n1"], vec![]);
    cluster.hangs.insert((node("n1"), String::from("db")));
    cluster.edit(vec![Edit::Put(Arc::new(service("db", &[])))]);
    let at = node("n1");
    cluster.act(&at, |recovery, now, out| recovery.on_named(now, Epoch(0), None, out));
    cluster.end(&at, &slot("db"), "killed");
    cluster.pass(500);
    cluster.take_log();
    cluster.pass(5000);
    assert_eq!(cluster.take_log(), Vec::<String>::new(), "another grant may have ended its session");
    let epoch = cluster.epoch;
    cluster
        .act(&at, |recovery, now, out| recovery.on_named(now, epoch, Some((epoch, now + Duration::from_secs(9))), out));
    assert_eq!(cluster.take_log(), ["n1: start db"]);
}

#[test]
fn s1_a_name_that_may_be_lost_is_asked_for_again() {
    let mut cluster = Cluster::with_empty_log(&["n1"], vec![service("db", &[])]);
    let (_, ticket) = cluster.names.values().next().unwrap()[0].clone();
    cluster.names.clear();
    let missed = Answer { epoch: cluster.epoch, revision: Revision(1), outcome: Err(Denial::Uncertain) };
    cluster.act(&node("n1"), |recovery, now, out| recovery.on_reply(now, ticket, Reply::Answer(missed), true, out));
    assert_eq!(cluster.take_log(), ["n1: stop db", "n1: start db"], "it is granted anew, with another token");
}

#[test]
fn r1_what_follows_waits_for_what_is_before_it_once_in_each_grant() {
    let mut side = service("side", &[]);
    side.after = vec![name("db")];
    let mut cluster = Cluster::of(&["n1", "n2"], vec![service("db", &[]), side]);
    cluster.hangs = cluster.up.iter().map(|name| (name.clone(), String::from("db"))).collect();
    cluster.crash("db");
    cluster.crash("side");
    cluster.pass(500);
    assert!(cluster.host("side").is_some(), "a crash is no transition");
    cluster.crash("side");
    cluster.form();
    cluster.pass(20_000);
    assert_eq!(cluster.host("side"), None, "db may take 30 seconds to be ready");
    cluster.pass(12_000);
    assert!(cluster.host("side").is_some(), "db is late");
}

#[test]
fn a_program_recovers_above_what_it_requires_whatever_its_level() {
    let mut cluster = Cluster::of(&["n1"], chain());
    let requires = vec![name("top")];
    let (level, deadline, isolate) = (0, Duration::from_secs(5), false);
    let about = About { name: Arc::from("app"), level, requires, deadline, isolate };
    cluster.act(&node("n1"), |recovery, now, out| assert!(recovery.on_join(now, 1, about, out)));
    cluster.edit(vec![Edit::Put(Arc::new(service("db", &[])))]);
    for phase in [Phase::Prepare, Phase::Recover, Phase::Resume] {
        let epoch = cluster.epoch;
        cluster.act(&node("n1"), |recovery, now, out| recovery.on_done(now, 1, epoch, phase, out));
    }
    assert_eq!(cluster.stage(), Stage::Recovered);
}

#[test]
fn s1_a_new_definition_claims_its_name_anew() {
    let mut cluster = Cluster::of(&["n1"], vec![service("db", &[])]);
    let (_, before) = cluster.names.values().next().unwrap()[0].clone();
    let mut slower = service("db", &[]);
    slower.loss_timeout = Duration::from_secs(3);
    cluster.edit(vec![Edit::Put(Arc::new(slower))]);
    let (_, after) = cluster.names.values().next().unwrap()[0].clone();
    assert_ne!(before, after, "or the name would be kept for as long as the old one may run on");
}
