//! The steps of a test on running nodes. Each step fails the test if it does not finish.

use std::time::Duration;

use tokio::time::{interval, timeout};

use crate::raft::{Cluster, Origin, ProposeError, RaftStatus};
use gslb_slowdown::scaled;
use gslb_state::command::PassTime;
use gslb_state::{Command, Generation, Reply, State};

/// The longest that a step may take in simulated time.
pub(in crate::raft) const STEP_TIMEOUT: Duration = Duration::from_secs(30);

/// The timeout of a step in real time, which only detects a hang.
const HANG_TIMEOUT: Duration = Duration::from_secs(180);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(in crate::raft) fn step_timeout(node: &Cluster) -> Duration {
    if node.core.messenger.is_simulated() { STEP_TIMEOUT } else { scaled(HANG_TIMEOUT) }
}

/// Returns the result of a step. If the step times out, fails the test with the status of `node`.
pub(in crate::raft) async fn finish<T>(
    node: &Cluster,
    description: &str,
    step: impl Future<Output = T>,
) -> T {
    let Ok(result) = timeout(step_timeout(node), step).await else {
        panic!("timed out: {description}: {:?}, feed {:?}", node.status(), node.feed_status())
    };
    result
}

/// Waits until the status and the state of a node meet a condition.
pub(in crate::raft) async fn until(
    node: &Cluster,
    condition: &str,
    done: impl Fn(&RaftStatus, &State) -> bool,
) {
    let mut status = node.status_changes();
    let mut state = node.watch();
    let waiting = async {
        while !done(&node.status(), &state.borrow_and_update().clone()) {
            tokio::select! {
                changed = status.changed() => changed.unwrap(),
                changed = state.changed() => changed.unwrap(),
            }
        }
    };
    finish(node, condition, waiting).await;
}

/// Repeats an attempt until it returns a value.
pub(in crate::raft) async fn eventually<T>(
    node: &Cluster,
    condition: &str,
    attempt: impl AsyncFn() -> Option<T>,
) -> T {
    let mut ticks = interval(POLL_INTERVAL);
    let attempts = async {
        loop {
            ticks.tick().await;
            if let Some(value) = attempt().await {
                return value;
            }
        }
    };
    finish(node, condition, attempts).await
}

/// Waits for a condition that has no change notification.
pub(in crate::raft) async fn poll_until(node: &Cluster, condition: &str, done: impl Fn() -> bool) {
    eventually(node, condition, async || done().then_some(())).await;
}

/// The log index of a committed command, and the ID that the command has assigned.
pub(in crate::raft) struct Committed {
    pub(in crate::raft) index: u64,
    pub(in crate::raft) id: Option<u64>,
}

/// Commits a command exactly once. Retries while there is no leader, as a real client would.
pub(in crate::raft) async fn commit(node: &Cluster, command: Command) -> Committed {
    let origin = Origin::new("test");
    let attempt = async || match node.propose(command.clone(), origin.clone()).await {
        Ok(Reply::Done { revision, id, .. }) => Some(Committed { index: revision.index, id }),
        Err(
            ProposeError::Unknown { .. } | ProposeError::NoQuorum { .. } | ProposeError::NoLeader,
        ) => None,
        other => panic!("{other:?}"),
    };
    eventually(node, "the command is committed", attempt).await
}

/// Commits a small change and returns its log index.
pub(in crate::raft) async fn write(node: &Cluster) -> u64 {
    commit(node, Command::PassTime(PassTime {})).await.index
}

/// Waits until a founder has committed all of its own startup commands.
pub(in crate::raft) async fn wait_until_founded(node: &Cluster) {
    until(node, "the founder is recorded", |_, state| {
        !state.nodes.is_empty() && state.generation == Generation::NEWEST
    })
    .await;
}

pub(in crate::raft) async fn wait_for_index(node: &Cluster, index: u64) {
    until(node, "the write arrived", |_, state| state.index >= index).await;
}

pub(in crate::raft) async fn shutdown(nodes: impl IntoIterator<Item = Cluster>) {
    for node in nodes {
        node.shutdown().await;
    }
}
