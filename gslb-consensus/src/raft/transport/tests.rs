//! Tests that a slow link, a stalled snapshot or a flood of commands does not block other traffic.

use parking_lot::{Condvar, Mutex};
use std::assert_matches;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::slow_link::{Pace, SlowLink};
use crate::pieces::tests::noise;
use crate::raft::changes::large_config_tests::one_zone;
use crate::raft::test_cluster::{
    STEP_TIMEOUT, TestCluster, shutdown, until, voters, wait_for_index, wait_until_founded, write,
};
use crate::raft::*;
use gslb_model::digest::hex;
use gslb_model::limits::PROPOSALS_MAX;
use gslb_slowdown::scaled;
use gslb_state::command::PassTime;
use gslb_state::{Command, Proof, Reply};

/// Builds a configuration with `records` records of 60,000 bytes each, which cannot be compressed.
pub(in crate::raft) fn large(records: usize) -> Command {
    let record =
        |number| format!("x{number} TYPE65280 \\# 60000 {}\n", hex(&noise(number, 60_000)));
    Command::PutConfig(one_zone((0..records).map(record)))
}

/// Starts two voters with a large state and a purged log, and a third node that needs a snapshot over a link with the
/// given `pace`.
async fn joining(lab: &mut TestCluster, records: usize, pace: Pace) -> ([Cluster; 3], SlowLink) {
    let (one, two) = (lab.start(1), lab.start(2));
    write(&one).await;
    one.add_node(Some(2), lab.record(2), Origin::new("test")).await.unwrap();
    until(&one, "two vote", |s, _| voters(s) == [1, 2]).await;
    let put = one
        .propose_within(large(records), Origin::new("test"), scaled(STEP_TIMEOUT))
        .await
        .unwrap();
    assert_matches!(put, Reply::Done { .. });
    one.purge_for_test().await;
    let link = SlowLink::to(lab.address(3).parse().unwrap(), pace).await;
    lab.advertise(3, link.address.port());
    let three = lab.start(3);
    one.add_node(Some(3), lab.record(3), Origin::new("test")).await.unwrap();
    ([one, two, three], link)
}

/// Commits writes for two election timeouts. Fails with a description if a write or a heartbeat was too slow, or if the
/// term changed.
async fn check_stable(one: &Cluster, three: &Cluster) -> Result<(), String> {
    let (begun, term) = (Instant::now(), one.status().term);
    let (mut slowest, mut oldest, mut count) = (Duration::ZERO, 0, 0);
    while begun.elapsed() < Timers::Patient.election() * 2 {
        let write_start = Instant::now();
        write(one).await;
        slowest = slowest.max(write_start.elapsed());
        oldest = oldest.max(three.status().quorum_age_ms.unwrap_or(u64::MAX));
        count += 1;
    }
    let summary =
        format!("{count} writes, slowest {slowest:?}, heartbeats at most {oldest} ms apart");
    let terms = (one.status().term, three.status().term);
    let limit = Timers::Patient.election();
    let is_calm =
        slowest < limit && u128::from(oldest) < limit.as_millis() && terms == (term, term);
    if is_calm { Ok(()) } else { Err(format!("{summary}, term {term}, then {terms:?}")) }
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_snapshot_delays_neither_heartbeats_nor_log() {
    let mut lab = TestCluster::new();
    let ([one, two, three], link) = joining(&mut lab, 20, Pace::StallsAfter(256 << 10)).await;
    until(&three, "it hears the leader", |s, _| s.leader == Some(1)).await;
    let waited = tokio::time::timeout(scaled(STEP_TIMEOUT), async {
        while link.stalled() == 0 {
            write(&one).await;
        }
    });
    waited.await.expect("the snapshot transfer stalls");
    let stalled_at = Instant::now();
    // A busy machine can make some measurement windows fail, so retry until one succeeds.
    while let Err(reason) = check_stable(&one, &three).await {
        println!("{reason}");
        assert!(stalled_at.elapsed() < scaled(STEP_TIMEOUT), "{reason}");
    }
    assert!(three.state().config.zones.is_empty(), "the snapshot is not there yet");
    link.release();
    until(&three, "it votes", |s, state| voters(s) == [1, 2, 3] && !state.config.zones.is_empty())
        .await;
    shutdown([one, two, three]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_resumes_on_a_new_connection() {
    let mut lab = TestCluster::new();
    // No connection carries even half of the snapshot.
    let ([one, two, three], _link) = joining(&mut lab, 70, Pace::BreaksAfter(1_500_000)).await;
    until(&three, "it votes", |s, state| voters(s) == [1, 2, 3] && !state.config.zones.is_empty())
        .await;
    shutdown([one, two, three]).await;
}

/// Starts three voters. Node 1 leads, and the `slow` nodes are reached through links with the given `pace`.
async fn voters_behind(
    lab: &mut TestCluster,
    slow: &[u64],
    pace: Pace,
) -> ([Cluster; 3], Vec<SlowLink>) {
    let mut links = Vec::new();
    for id in slow {
        let link = SlowLink::to(lab.address(*id).parse().unwrap(), pace).await;
        lab.advertise(*id, link.address.port());
        links.push(link);
    }
    let nodes = lab.start_three().await;
    for node in &nodes {
        wait_until_founded(node).await;
    }
    (nodes, links)
}

#[tokio::test(flavor = "multi_thread")]
async fn small_change_overtakes_a_large_one_on_a_slow_link() {
    let mut lab = TestCluster::new();
    let ([one, two, three], _links) =
        voters_behind(&mut lab, &[3], Pace::BytesPerSecond(100_000)).await;
    let (sender, command) = (two.clone(), large(14));
    let put = tokio::spawn(async move {
        sender.propose_within(command, Origin::new("test"), scaled(STEP_TIMEOUT)).await
    });
    // The link needs 8 s. If the chunks blocked the log, at most one change per chunk would arrive in that time.
    let mut overtaking = 0;
    while !put.is_finished() {
        let is_under_way = one.state().staged.bytes() > 0;
        wait_for_index(&three, write(&one).await).await;
        overtaking += usize::from(is_under_way && three.state().config.zones.is_empty());
    }
    assert_matches!(put.await.unwrap(), Ok(Reply::Done { .. }));
    assert!(overtaking > 8, "only {overtaking} changes");
    until(&three, "it has the zone", |_, state| !state.config.zones.is_empty()).await;
    shutdown([one, two, three]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_whose_entries_reach_no_quorum_steps_down() {
    let mut lab = TestCluster::new();
    let ([one, two, three], _links) =
        voters_behind(&mut lab, &[2, 3], Pace::StallsAtReadOf(8_000)).await;
    let leader = one.status().leader.unwrap();
    let nodes = [one, two, three];
    let (sender, other) = (nodes[leader as usize - 1].clone(), &nodes[leader as usize % 3]);
    let records = std::iter::once(format!("x TYPE65280 \\# 30000 {}\n", "5a".repeat(30_000)));
    let command = Command::PutConfig(one_zone(records));
    // One attempt only, or the command would block the next leader too.
    let _ = sender.propose_within(command, Origin::new("test"), Duration::from_millis(500)).await;
    until(other, "another node leads", |s, _| s.leader.is_some_and(|id| id != leader)).await;
    write(other).await;
    shutdown(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn excess_commands_are_refused_as_busy() {
    let lab = TestCluster::new();
    let held = Arc::new((Mutex::new(true), Condvar::new()));
    let hold = Arc::clone(&held);
    let gate: Gate = Arc::new(move |_, _| {
        let (is_held, changed) = &*hold;
        let mut held = is_held.lock();
        while *held {
            changed.wait(&mut held);
        }
        Ok(())
    });
    let one = lab.start_with(1, Some(gate)).unwrap();
    let send = |cluster: &Cluster, proof| {
        let mut origin = Origin::new("ann");
        origin.caller.proof = proof;
        let cluster = cluster.clone();
        let command = Command::PassTime(PassTime {});
        tokio::spawn(
            async move { cluster.propose_within(command, origin, scaled(STEP_TIMEOUT)).await },
        )
    };
    let operator = Proof::AdminCertificate;
    until(&one, "it leads", |s, _| s.role == Role::Leader).await;
    let waiting: Vec<_> = (0..PROPOSALS_MAX).map(|_| send(&one, operator)).collect();
    let refused = tokio::time::timeout(scaled(STEP_TIMEOUT), async {
        // Retry, because the commands spawned above may not have started yet.
        loop {
            let attempt = tokio::time::timeout(Duration::from_millis(100), send(&one, operator));
            if let Ok(Ok(answer)) = attempt.await {
                return answer;
            }
        }
    });
    assert_eq!(refused.await.unwrap(), Err(ProposeError::Busy));
    let own = send(&one, Proof::Node);
    *held.0.lock() = false;
    held.1.notify_all();
    for answer in waiting.into_iter().chain([own]) {
        let answer = answer.await.unwrap();
        assert_matches!(answer, Ok(Reply::Done { .. }) | Err(ProposeError::Busy));
    }
    let after = send(&one, operator).await.unwrap();
    assert_matches!(after, Ok(Reply::Done { .. }));
    one.shutdown().await;
}
