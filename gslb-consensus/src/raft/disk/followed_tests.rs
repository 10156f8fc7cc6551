//! Tests the restart of a member that has followed the others from memory.

use crate::raft::test_cluster::{
    TestCluster, poll_until, wait_for_index, wait_until_founded, write,
};
use crate::raft::{Cluster, Origin};
use gslb_state::{Caller, Proof};

fn admin() -> Origin {
    let caller = Caller { proof: Proof::AdminCertificate, ..Caller::default() };
    Origin { caller, ..Origin::new("ann") }
}

/// Lets node 3 follow a change while Raft is stopped on it, and then stops all nodes. Returns the index of the change.
async fn follow_a_change(lab: &mut TestCluster) -> u64 {
    let [one, two, three] = lab.start_three().await;
    wait_until_founded(&three).await;
    three.close().await;
    lab.full.push(3);
    let three = lab.start(3).await;
    poll_until(&three, "Raft has stopped", || three.status().halted.is_some()).await;

    let index = write(&one).await;
    wait_for_index(&three, index).await;
    futures::future::join_all([&one, &two, &three].map(Cluster::close)).await;
    lab.full.clear();
    index
}

#[tokio::test(start_paused = true)]
async fn followed_state_outlasts_a_restart_without_entering_the_log() {
    let mut lab = TestCluster::new();
    let index = follow_a_change(&mut lab).await;

    let three = lab.start(3).await;
    assert!(three.state().index >= index);
    assert!(three.status().last_log_index < index);
    let plan = three.take_over(admin(), "site lost".to_owned()).await.unwrap();
    assert!(plan.revision.index >= index && plan.outdated.is_empty(), "{plan:?}");
    three.close().await;
}

#[tokio::test(start_paused = true)]
async fn plan_names_a_member_that_has_lost_what_it_followed() {
    let mut lab = TestCluster::new();
    let index = follow_a_change(&mut lab).await;
    std::fs::remove_file(lab.data(3).join("snapshots/followed")).unwrap();

    let three = lab.start(3).await;
    assert!(three.state().index < index);
    assert_eq!(three.plan_takeover(admin()).await.unwrap().outdated, ["node-3"]);
    three.close().await;
}
