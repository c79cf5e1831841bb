//! Tests that damaged credentials are reported, and never harm the other nodes (D2).

use std::fs;

use quorate_tests::seeded;

use crate::tls::support::{admit, start_three_voters, wait_for_key_holders};

#[tokio::test]
async fn d2_damaged_credentials_are_reported_and_replaced() {
    let (mut cluster, (_, mut rng)) = (start_three_voters().await, seeded("damage"));
    for (node, name) in [("n2", "authority-key.quorate"), ("n3", "credentials.quorate")] {
        cluster.agent_mut(node).sigkill();
        let file = cluster.agent(node).spec().data.join(name);
        let mut bytes = fs::read(&file).unwrap();
        let offset = rng.usize(..bytes.len());
        bytes[offset] ^= 1 << rng.u8(..8);
        fs::write(&file, if rng.bool() { &bytes[..offset] } else { &bytes }).unwrap();
        cluster.agent_mut(node).restart();
        cluster.agent(node).wait_for_log(&[name, "damaged"]).await;
        // No peer has the key of a node, so only a new invitation replaces it.
        if name == "credentials.quorate" {
            assert!(!cluster.agent_mut(node).exit().await.success());
            fs::remove_file(&file).unwrap();
            admit(&mut cluster, "n1", node).await;
        }
        cluster.quorum_all().await;
        wait_for_key_holders(&cluster, &["n1", "n2", "n3"]).await;
    }
}
