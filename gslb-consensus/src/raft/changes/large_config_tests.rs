//! Tests the replication of large configurations through real Raft logs.

use std::assert_matches;
use std::sync::Arc;
use std::time::Duration;

use crate::raft::leader::wall_clock::ms;
use crate::raft::test_cluster::{
    STEP_TIMEOUT, TestCluster, shutdown, until, wait_for_index, wait_until_founded, write,
};
use crate::raft::types::LogData;
use crate::raft::*;
use gslb_model::limits::CHUNK_BYTES_MAX;
use gslb_model::{Config, zone};
use gslb_state::command::{PutConfig, StageChunk};
use gslb_state::{Command, Envelope, Reply};

/// Builds a configuration with one zone that contains the given records.
pub(in crate::raft) fn one_zone(records: impl Iterator<Item = String>) -> PutConfig {
    let head = "$TTL 60\n@ SOA ns host 1 2 3 4 5\n@ NS ns\nns A 192.0.2.1\n".to_owned();
    let text: String = std::iter::once(head).chain(records).collect();
    let zone = zone::read::read(&"example.org.".parse().unwrap(), &text).unwrap();
    let mut config = Config::default();
    config.zones.insert(zone.name.clone(), Arc::new(zone));
    PutConfig::new(Arc::new(config))
}

/// Builds a configuration with `records` records of about 40 bytes each.
fn config(records: u32, first: u8) -> PutConfig {
    one_zone((0..records).map(|n| format!("record-{n} A {first}.{}.{}.1\n", n / 256, n % 256)))
}

async fn put(cluster: &Cluster, put: &PutConfig) -> u64 {
    let command = Command::PutConfig(put.clone());
    match cluster.propose_within(command, Origin::new("ann"), STEP_TIMEOUT).await {
        Ok(Reply::Done { revision, .. }) => revision.index,
        other => panic!("{other:?}"),
    }
}

/// Awaits `done`. Also returns the longest time without a confirmed quorum, in ms, that the node reported meanwhile.
async fn with_max_quorum_age<T>(node: &Cluster, done: impl Future<Output = T>) -> (T, u64) {
    let mut max_age_ms = 0;
    let mut poll = tokio::time::interval(Duration::from_millis(2));
    tokio::pin!(done);
    loop {
        tokio::select! {
            value = &mut done => return (value, max_age_ms),
            _ = poll.tick() => max_age_ms = max_age_ms.max(node.status().quorum_age_ms.unwrap_or(0)),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn large_config_is_chunked_and_then_sent_as_delta() {
    let lab = TestCluster::new();
    let nodes = lab.start_three().await;
    for node in &nodes {
        wait_until_founded(node).await;
    }
    let before = write(&nodes[0]).await;
    let first = config(60_000, 1);
    let (index, max_age_ms) = with_max_quorum_age(&nodes[2], put(&nodes[1], &first)).await;
    assert!(index - before > 8, "{before} {index}");
    assert!(max_age_ms < ms(nodes[2].timers().election()), "no heartbeat for {max_age_ms} ms");
    for node in &nodes {
        until(node, "the node has the whole configuration", |_, state| state.index >= index).await;
        assert_eq!(node.state().config, first.config);
        assert!(node.state().staged.is_empty());
        let largest = node.largest_command_for_test().await;
        assert!((CHUNK_BYTES_MAX / 2..CHUNK_BYTES_MAX + 1_000).contains(&largest), "{largest}");
    }
    let next = config(60_001, 1);
    let later = put(&nodes[0], &next).await;
    assert_eq!(later, index + 2, "one chunk, and the command that puts it");
    let again = put(&nodes[2], &next).await;
    assert_eq!(again, later + 1, "nothing differs");
    for node in &nodes {
        until(node, "the node has the next configuration", |_, state| state.index >= again).await;
        assert_eq!(node.state().config, next.config);
    }
    shutdown(nodes).await;
}

#[tokio::test(start_paused = true)]
async fn staged_chunks_are_reused_after_interruption() {
    let lab = TestCluster::new();
    let one = lab.start(1).await;
    wait_until_founded(&one).await;
    let before = write(&one).await;
    let large = config(60_000, 1);
    let cut = one.state().chunk_config(&large);
    let (prestaged, rest) = cut.chunks.split_at(cut.chunks.len() / 2);
    for bytes in prestaged {
        let stage = Command::StageChunk(StageChunk { bytes: bytes.clone() });
        one.propose(stage, Origin::new("node node-1")).await.unwrap();
    }
    assert!(one.state().config.zones.is_empty());
    assert_eq!(one.state().staged.len(), prestaged.len());
    // Staged chunks survive a restart, in the log or in a snapshot.
    one.shutdown().await;
    let one = lab.start(1).await;
    assert_eq!(one.state().staged.len(), prestaged.len());
    until(&one, "it leads", |s, _| s.role == Role::Leader).await;
    let staged = one.state().index;
    assert_eq!(staged, before + prestaged.len() as u64);
    let index = put(&one, &large).await;
    assert_eq!(index, staged + rest.len() as u64 + 2, "with the blank entry of the new term");
    assert_eq!(one.state().config, large.config);
    one.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn concurrent_large_configs_are_serialized() {
    let lab = TestCluster::new();
    let [one, two, three] = lab.start_three().await;
    for node in [&one, &two, &three] {
        wait_until_founded(node).await;
    }
    let (first, second) = (config(30_000, 1), config(30_000, 2));
    let (a, b) = tokio::join!(put(&two, &first), put(&three, &second));
    let last = if a > b { first } else { second };
    for node in [&one, &two, &three] {
        until(node, "it has both", |_, state| state.index >= a.max(b)).await;
        assert_eq!(node.state().config, last.config);
    }
    shutdown([one, two, three]).await;
}

#[tokio::test(start_paused = true)]
async fn config_refused_by_trial_is_not_staged() {
    let lab = TestCluster::new();
    let gate: Gate = Arc::new(|_, proposal| match &proposal.command {
        Command::PutConfig(_) => Err(Reply::refused(gslb_state::RefusalCode::Invalid, "no")),
        _ => Ok(()),
    });
    let one = lab.start_with(1, Some(gate)).await.unwrap();
    wait_until_founded(&one).await;
    let before = write(&one).await;
    let command = Command::PutConfig(config(30_000, 1));
    let reply = one.propose_within(command, Origin::new("ann"), STEP_TIMEOUT).await.unwrap();
    assert_matches!(reply, Reply::Refused { .. });
    assert_eq!(write(&one).await, before + 1);
    one.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_applies_the_prepared_configuration_and_reaches_the_same_state() {
    let lab = TestCluster::new();
    let [leader, prepared, unprepared] = lab.start_three().await;
    wait_until_founded(&leader).await;
    let next = config(100, 1);
    let cut = leader.state().chunk_config(&next);
    for bytes in cut.chunks {
        let stage = Command::StageChunk(StageChunk { bytes });
        leader.propose(stage, Origin::new("node node-1")).await.unwrap();
    }
    let index = write(&leader).await;
    wait_for_index(&prepared, index).await;
    let envelope = Envelope {
        client: 7,
        seq: 1,
        actor: "ann".to_owned(),
        caller: None,
        stamp_ms: prepared.state().time_ms,
        proposal: Command::PutStaged(cut.put).into(),
    };
    prepared.core.prepare_at(index, envelope.proposal.clone()).await;

    // Build the expected state from the configuration that one follower has precomputed. A pointer comparison later
    // shows whether each follower used that precomputed configuration.
    let preparation = prepared.core.view.set_prepared(None).expect("the follower has prepared it");
    let mut expected = prepared.state().as_ref().clone();
    let reply = expected.apply_prepared(expected.index + 1, &envelope, Some(&preparation));
    assert_matches!(reply, Reply::Done { .. });
    prepared.core.view.set_prepared(Some(preparation));

    // Write the command to Raft directly, so that only one follower has precomputed the configuration. `propose` would
    // make every member precompute it.
    let raft = leader.core.raft().unwrap();
    raft.client_write(LogData(envelope.encode().into())).await.unwrap();
    let mut index = write(&leader).await;
    let (with, without) = loop {
        wait_for_index(&prepared, index).await;
        wait_for_index(&unprepared, index).await;
        let (with, without) = (prepared.state(), unprepared.state());
        if with.index == without.index {
            break (with, without);
        }
        index = with.index.max(without.index);
    };
    assert!(Arc::ptr_eq(&with.config, &expected.config), "the preparation was not used");
    assert!(prepared.core.view.set_prepared(None).is_none(), "the preparation was not freed");
    assert_eq!(with.config, next.config);
    assert_eq!(with, without);
    shutdown([leader, prepared, unprepared]).await;
}
