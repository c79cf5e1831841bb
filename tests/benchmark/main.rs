//! Benchmarks of Quorate. Membership (failure detection, agreement, idle cost) is compared with Corosync and Serf;
//! quorum and the requests of programs with etcd; locks, names, barriers and watches with etcd and ZooKeeper; virtual IP
//! failover with keepalived. Further parts measure growth, and the downtime of services whose node or site is lost.
//!
//! ```text
//!   args --> measure: for each size and system, runs until there are enough or the time is up
//!              run: a fresh group that forms, then one fault or an idle window
//!                systems/: quorate (event streams), corosync and serf (their own lines), all in a `Lab`
//!                  member_counts: the view sizes that each member saw, and when
//!        --> figures --> report (Markdown, every run), plots (SVG)
//!   args --> quorum: time without quorum, cost while idle, with a report of its own
//!   args --> clients: requests from Go, Python and Rust, with a report of its own
//!   args --> coordination: latencies of clients, with a report of its own
//!   args --> failover: an address that moves, with a report of its own
//!   args --> growth: ten times the values, watchers, sessions and services, with a report of its own
//!   args --> limits: twice what each limit allows, with a report of its own
//!   args --> recovery: services whose node is killed, with a report of its own
//!   args --> sites: services whose site is lost, with a report of its own
//! ```
//!
//! Every system runs with its defaults in the same kind of network namespaces, one member in each. It is a program and
//! not a `cargo bench` of many short rounds, because one round takes seconds and needs root. Run it with `make bench`.

mod access;
mod args;
mod clients;
mod cluster_cost;
mod coordination;
mod etcd;
mod failover;
mod figures;
mod growth;
mod idle;
mod limits;
mod machine;
mod measure;
mod member_counts;
mod neighbours;
mod plots;
mod quorum;
mod recovery;
mod report;
mod run;
mod sites;
mod spread;
mod systems;
mod values;

use clap::Parser;
use tokio::runtime::Builder;

use crate::{
    args::{Args, Part, Plan},
    figures::Figures,
    machine::Machine,
    measure::Measurement,
    neighbours::NeighbourTable,
    systems::System,
};

fn main() -> anyhow::Result<()> {
    let args = Args::parse();
    if args.serve_floor {
        return Builder::new_multi_thread().enable_all().build()?.block_on(coordination::serve_baseline());
    }
    if args.drive {
        return Builder::new_multi_thread().enable_all().build()?.block_on(clients::drive());
    }
    let plan = args.plan()?;
    std::fs::create_dir_all(&plan.out)?;
    let machine = Machine::inspect();
    // Build first, so that the build counts toward neither the measurements nor the plan's time limit.
    quorate_tests::build_programs();
    for part in &plan.parts {
        let mut runtime = match part {
            // One thread, to measure the members and not the wake-ups between the client's threads.
            Part::Coordination | Part::Access => Builder::new_current_thread(),
            _ => Builder::new_multi_thread(),
        };
        let text = runtime.enable_all().build()?.block_on(async {
            match part {
                Part::Membership => membership(&plan, &machine).await,
                Part::Quorum => quorum::measure(&plan, &machine).await,
                Part::Clients => clients::measure(&plan, &machine).await,
                Part::Values => values::measure(&plan, &machine).await,
                Part::Coordination => coordination::measure(&plan, &machine).await,
                Part::Access => access::measure(&plan, &machine).await,
                Part::Failover => failover::measure(&plan, &machine).await,
                Part::Stability => failover::stability::measure(&plan, &machine).await,
                Part::Growth => growth::measure(&plan, &machine).await,
                Part::Limits => limits::measure(&plan, &machine).await,
                Part::Recovery => recovery::measure(&plan, &machine).await,
                Part::Sites => sites::measure(&plan, &machine).await,
            }
        })?;
        println!("{text}");
    }
    Ok(())
}

async fn membership(plan: &Plan, machine: &Machine) -> anyhow::Result<String> {
    let systems: Vec<System> = System::ALL.into_iter().filter(|system| plan.peers || !system.is_peer()).collect();
    let (systems, missing) = systems.into_iter().partition(|system: &System| system.is_installed());
    let mut figures = Figures { missing, ..Figures::default() };
    figures.warn_of_missing();
    let table = NeighbourTable::enlarge();
    Measurement::new(plan, &mut figures).run(&systems).await;
    figures.notes.extend(table.problem.clone());
    plots::draw(&plan.out, &figures)?;
    Ok(report::write(plan, machine, &figures)?)
}
