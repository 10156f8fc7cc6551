//! Tests which node receives leadership in a transfer.

use crate::raft::test_cluster::{TestCluster, until, write};

#[tokio::test(start_paused = true)]
async fn leader_short_of_disk_transfers_to_voter_with_space() {
    for next_leader in [2, 3] {
        let mut lab = TestCluster::new();
        lab.short = vec![1, 5 - next_leader];
        let [one, two, three] = lab.start_three().await;
        for node in [&one, &two, &three] {
            until(node, "the node with free space is the leader", |s, _| {
                s.leader == Some(next_leader)
            })
            .await;
        }
        // Shut the leader down last, so that leadership does not return to a node that is short of space.
        let (leader, other) = if next_leader == 2 { (two, three) } else { (three, two) };
        write(&leader).await;
        for node in [one, other, leader] {
            node.close().await;
        }
    }
}
