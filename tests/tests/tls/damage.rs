//! Tests that damaged credentials are reported, and never harm the other nodes (D2).

use std::fs;

use quorate_tests::seeded;

use crate::invited::{admit, holders_are, of_three};

#[tokio::test]
async fn d2_damaged_credentials_are_named_and_replaced() {
    let (mut cluster, (_, mut rng)) = (of_three().await, seeded("damage"));
    for (node, name) in [("n2", "authority-key.quorate"), ("n3", "credentials.quorate")] {
        cluster.agent_mut(node).kill_dash_nine();
        let file = cluster.agent(node).spec().data.join(name);
        let mut bytes = fs::read(&file).unwrap();
        let at = rng.usize(..bytes.len());
        bytes[at] ^= 1 << rng.u8(..8);
        fs::write(&file, if rng.bool() { &bytes[..at] } else { &bytes }).unwrap();
        cluster.agent_mut(node).restart();
        cluster.agent(node).logged(&[name, "damaged"]).await;
        // No peer has the key of a node, so only a new invitation replaces it.
        if name == "credentials.quorate" {
            assert!(!cluster.agent_mut(node).exit().await.success());
            fs::remove_file(&file).unwrap();
            admit(&mut cluster, "n1", node).await;
        }
        cluster.quorum_all().await;
        holders_are(&cluster, &["n1", "n2", "n3"]).await;
    }
}
