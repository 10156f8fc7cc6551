//! Tests the audit files of a node that changes sides after a takeover.

use super::tests::grow;
use super::{FillError, Trail};
use gslb_model::limits::AUDIT_MAX;
use gslb_state::audit_retention::Cutoff;
use gslb_state::takeover::{Author, TakeoverId, TakeoverRequest};
use gslb_state::trail::TrailVerification;
use gslb_state::{AuditEntry, Generation, NodeRecord, State};
use std::assert_matches;
use std::sync::Arc;
use tempfile::TempDir;
use tokio::sync::watch;

/// Returns the state of a cluster with `records` audit records.
fn cluster(records: u64) -> State {
    let record = NodeRecord { name: "n1".into(), raft: "a:1".into(), api: "a:2".into() };
    let nodes = Arc::new([(1, record)].into());
    let mut state = State { generation: Generation::NEWEST, nodes, ..State::default() };
    grow(Arc::make_mut(&mut state.audit), records);
    state
}

fn taken_over(state: &State, id: u64) -> State {
    let (id, by, survivors) = (TakeoverId(id), Author::default(), [1].into());
    state.clone().taken_over(TakeoverRequest { id, by, survivors, committed_index: 0 }).unwrap()
}

fn with_more_records(mut state: State, records: usize) -> State {
    for _ in 0..records {
        let (history, index) = (state.history, state.audit.count + 10);
        Arc::make_mut(&mut state.audit).add(AuditEntry { history, index, ..AuditEntry::default() });
    }
    state
}

struct Node {
    dir: TempDir,
    trail: Trail,
    states: watch::Sender<Arc<State>>,
}

impl Node {
    fn start(dir: TempDir) -> Self {
        let trail = Trail::open(dir.path()).unwrap();
        let (states, watched) = watch::channel(Arc::default());
        tokio::spawn(trail.clone().follow(watched));
        Self { dir, trail, states }
    }

    /// Publishes a state, and returns the verification of the files, which must succeed.
    async fn publish(&self, state: &State) -> TrailVerification {
        self.states.send_replace(Arc::new(state.clone()));
        let verdict = self.trail.verify(Arc::clone(&state.audit), Cutoff::default()).await.unwrap();
        assert_eq!((&verdict.broken, verdict.last), (&None, state.audit.count));
        verdict
    }

    /// Returns the number of records in a directory of replaced files, or `None` if that directory does not exist.
    fn replaced(&self, number: u32) -> Option<u64> {
        let verdict =
            Trail::verify_files(&self.dir.path().join(format!("replaced-{number}"))).ok()?;
        assert_eq!(verdict.broken, None);
        Some(verdict.records)
    }
}

#[tokio::test(start_paused = true)]
async fn survivor_continues_its_files() {
    let (node, state) = (Node::start(tempfile::tempdir().unwrap()), cluster(5));
    node.publish(&state).await;
    assert_eq!(node.publish(&taken_over(&state, 1)).await.records, 6);
    assert_eq!(node.replaced(1), None);
}

#[tokio::test(start_paused = true)]
async fn diverged_files_are_kept_beside_the_new_chain() {
    let (node, common) = (Node::start(tempfile::tempdir().unwrap()), cluster(5));
    node.publish(&with_more_records(common.clone(), 4)).await;
    let survivors = taken_over(&common, 1);
    assert_eq!(node.publish(&survivors).await.records, 6);
    assert_eq!(node.replaced(1), Some(9));

    // After a restart, the node first has an empty state, and then a state that is behind its files.
    let later = with_more_records(survivors.clone(), 2);
    node.publish(&later).await;
    let node = Node::start(node.dir);
    node.states.send_replace(Arc::new(survivors));
    tokio::task::yield_now().await;
    node.publish(&with_more_records(later, 1)).await;
    assert_eq!(node.replaced(2), None);

    let rival = taken_over(&taken_over(&common, 2), 3);
    assert_eq!(node.publish(&rival).await.records, 7);
    assert_eq!((node.replaced(1), node.replaced(2)), (Some(9), Some(9)));
}

#[tokio::test(start_paused = true)]
async fn records_that_the_state_has_evicted_are_fetched_again() {
    let [returning, survivor] = [(); 2].map(|()| Node::start(tempfile::tempdir().unwrap()));
    let common = cluster(5);
    returning.publish(&with_more_records(common.clone(), 1)).await;
    survivor.publish(&taken_over(&common, 1)).await;
    let later = with_more_records(taken_over(&common, 1), AUDIT_MAX);
    survivor.publish(&later).await;
    assert_eq!(returning.publish(&later).await.first, 7);

    let gap = returning.trail.gaps(Cutoff::default()).await.unwrap().pop().unwrap();
    let page = survivor.trail.page(gap.first..=gap.last, gap.hash).await.unwrap();
    assert_eq!(returning.trail.fill(gap.clone(), page.clone()).await.unwrap(), None);
    assert_eq!(returning.publish(&later).await.first, 1);

    // A repair that began before a change of sides must not write into the new chain.
    let rival = taken_over(&taken_over(&common, 2), 3);
    returning.publish(&rival).await;
    assert_matches!(returning.trail.fill(gap, page).await, Err(FillError::File(_)));
    assert_eq!(returning.publish(&rival).await.records, 7);
}
