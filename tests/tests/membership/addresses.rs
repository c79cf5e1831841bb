//! Tests with container-style addresses: host names that only one DNS server knows, and addresses that pass to another
//! node.

use std::net::{Ipv4Addr, SocketAddr};

use hickory_resolver::proto::{
    op::Message,
    rr::{RData, Record, RecordType, rdata::A},
};
use quorate_tests::{
    Cluster, Plan,
    links::{every_pair, has_trusted},
    services::LONG_TIMEOUTS,
    wait_until,
};
use tokio::net::UdpSocket;

/// Starts a DNS server that gives every name the address of this machine.
async fn dns_server() -> SocketAddr {
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap();
    tokio::spawn(async move {
        let mut buffer = [0; 4096];
        loop {
            let (length, from) = socket.recv_from(&mut buffer).await.unwrap();
            let request = Message::from_vec(&buffer[..length]).unwrap();
            let (query, mut response) =
                (request.queries[0].clone(), Message::response(request.metadata.id, request.metadata.op_code));
            if query.query_type() == RecordType::A {
                response.add_answer(Record::from_rdata(query.name().clone(), 5, RData::A(A(Ipv4Addr::LOCALHOST))));
            }
            response.add_query(query);
            socket.send_to(&response.to_vec().unwrap(), from).await.unwrap();
        }
    });
    address
}

#[tokio::test]
async fn advertised_names_are_looked_up_at_the_configured_dns_server() {
    let mut plan =
        Plan::new(3).with_quorum().flags(&LONG_TIMEOUTS).flags(&["--dns-server", &dns_server().await.to_string()]);
    plan = plan.flags(&["--unsafe-form-at-start=on"]);
    let with_host_name = |address: &str| address.replace("127.0.0.1", "pod.svc.test");
    let seed = with_host_name(&plan.specs()[0].peers[0].1);
    for spec in plan.specs() {
        spec.flags.push(format!("--peer-advertise={}", with_host_name(&spec.peers[0].1)));
        spec.seeds = vec![seed.clone()];
    }
    let mut cluster = plan.form().await;
    every_pair(&cluster, "a direct channel", &["n1", "n2", "n3"], |link| has_trusted(link, 1)).await;
    cluster.quorum_all().await;
    cluster.kill_and_agree("n1").await;
    cluster.quorum_of(&["n2", "n3"]).await;
}

#[tokio::test]
async fn other_node_at_lost_members_address_joins_only_with_seed() {
    other_node_at_n3(2).await;
}

#[tokio::test]
async fn other_node_at_lost_seeds_address_joins_only_with_seed() {
    other_node_at_n3(3).await;
}

/// The first `seeds` nodes are the seeds of the cluster.
async fn other_node_at_n3(seeds: usize) {
    let mut plan = Plan::new(3).flags(&LONG_TIMEOUTS);
    plan.specs().iter_mut().for_each(|spec| spec.seeds.truncate(seeds));
    let mut cluster = plan.form_quorate().await;
    cluster.kill_and_agree("n3").await;

    let lost = cluster.agent("n3").spec().peers.clone();
    let mut stranger = cluster.add("b1", |spec| (spec.peers, spec.seeds) = (lost, Vec::new()));
    for name in ["n1", "n2"] {
        cluster.agent(name).wait_for_log(&["WARN", "the address of a lost member", "b1"]).await;
    }
    cluster.agree(&["n1", "n2"]).await;
    if seeds == 3 {
        let warnings = |cluster: &Cluster| cluster.agent("n2").log().matches("the address of a lost member").count();
        cluster.agent_mut("n2").sigkill();
        let before = warnings(&cluster);
        cluster.agent_mut("n2").restart();
        wait_until("n2 to meet the stranger after its restart", async || warnings(&cluster) > before).await;
        cluster.agree(&["n1", "n2"]).await;
    }

    stranger.sigkill();
    stranger.add_seed(&cluster.agent("n1").spec().peers[0].1);
    stranger.restart();
    wait_until("b1 to join", async || {
        stranger.view().await.is_ok_and(|response| response.view.unwrap().members.len() == 3)
    })
    .await;
}
