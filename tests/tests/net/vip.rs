//! Tests of the example `ip-failover`: a virtual address moves when its owner is lost, and no two nodes have it at
//! once.
//!
//! A client on a separate machine continuously requests the page at the address. The test also polls the kernel of
//! every node for the address, even if the node is cut off or all its processes are frozen.

use std::{os::unix::process::ExitStatusExt, process::Stdio, time::Instant};

use quorate_tests::{
    Lab,
    failover::{ADDRESS, AddressProbe, FailoverSetup, Fault, Span, program},
    wait_until,
};
use rustix::process::Signal;

/// Number of polls of a node that take half a second or more.
const POLL_COUNT: u64 = 250;

async fn check_address_failover(fault: Fault) {
    // A failed program may be restarted on the same node. Here it moves at once, which is harder, because the killed
    // program has not removed the address.
    let mut site = FailoverSetup::start(if fault.is_node_loss() { 3 } else { 0 }).await;
    let old = site.first_owner(None).await;
    let injected_at = Instant::now();
    site.inject(fault, &old);
    let new = site.first_owner(Some(&old)).await;
    let others = site.cluster().others(&old);
    if fault.is_node_loss() {
        site.recovered(&others).await;
    }
    site.repair(fault, &old).await;
    // The address stays with the new owner, also after the first owner is back.
    site.wait_for_response(&new, Instant::now()).await;

    let (client, kernel) = (site.visitor().seen(), site.residence().owners());
    let [before, after] = [&old, &new].map(|node| client.span_of(node).unwrap());
    println!(
        "{fault}: from {old} to {new}; no answer for {:?}, the first one {:?} after the fault; {} and {} answers",
        after.first.saturating_duration_since(before.last),
        after.first - injected_at,
        before.count,
        after.count
    );
    let [old_span, new_span] = [&old, &new].map(|node| kernel.span_of(node).unwrap());
    println!("{fault}: the address was nowhere for {:?}", new_span.first.saturating_duration_since(old_span.last));
    for observations in [client, kernel] {
        assert_eq!(observations.overlap(), None, "{fault}: {:?}", observations.spans());
        assert_eq!(names(&observations.spans()), [old.as_str(), new.as_str()], "{fault}: it moved once");
    }
}

fn names(spans: &[(String, Span)]) -> Vec<&str> {
    spans.iter().map(|(node, _)| node.as_str()).collect()
}

#[tokio::test]
async fn address_moves_when_agent_is_killed() {
    check_address_failover(Fault::AgentKilled).await;
}

#[tokio::test]
async fn address_moves_when_all_processes_are_killed() {
    check_address_failover(Fault::AllKilled).await;
}

#[tokio::test]
async fn address_moves_when_owner_is_isolated() {
    check_address_failover(Fault::Cut).await;
}

#[tokio::test]
async fn address_moves_when_agent_is_frozen() {
    check_address_failover(Fault::AgentFrozen).await;
}

#[tokio::test]
async fn address_moves_when_all_processes_are_frozen() {
    check_address_failover(Fault::AllFrozen).await;
}

#[tokio::test]
async fn address_moves_when_holder_is_killed() {
    check_address_failover(Fault::HolderKilled).await;
}

#[tokio::test]
async fn address_moves_when_holder_is_frozen() {
    check_address_failover(Fault::HolderFrozen).await;
}

/// The program runs alone, without an agent or a runner that could kill it.
#[tokio::test]
async fn a_program_that_was_frozen_does_not_renew_the_address() {
    let lab = Lab::new(1, 1);
    let probe = AddressProbe::start(&lab, 1, ADDRESS);
    let args = program(&["vip.py", &ADDRESS.to_string(), "eth0"]);
    let mut command = lab.command(1, &args[0]);
    command.args(&args[1..]).stdin(Stdio::null()).stdout(Stdio::null());
    let mut holder = tokio::process::Command::from(command).kill_on_drop(true).spawn().unwrap();
    wait_until("the address", async || probe.owners().span_of("n1").is_some()).await;
    lab.signal_all(1, Signal::STOP);
    let is_gone = async || {
        let before = probe.owners().span_of("n1");
        probe.wait_for_polls(POLL_COUNT).await;
        probe.owners().span_of("n1") == before
    };
    wait_until("the address to be gone for a while", is_gone).await;
    let before = probe.owners().span_of("n1");
    lab.signal_all(1, Signal::CONT);
    let status = holder.wait().await.unwrap();
    assert_eq!(status.signal(), Some(Signal::ALARM.as_raw()), "its own alarm killed it");
    assert_eq!(probe.owners().span_of("n1"), before, "the address did not come back");
}
