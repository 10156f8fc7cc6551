//! Compares each node's answers with the health that it reports, and with the answers of other nodes.

use crate::board::{Board, unix_ms};
use crate::oracle::{AddressSet, States};
use crate::revision::{Revision, served};
use crate::stage::{NAMES, NODES, REGIONS, Stage};
use crate::turns::Transitions;
use gslb_tests::client::Query;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Pause between the samples of two nodes.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(60);

/// Number of recent revisions whose samples are kept for comparison.
const REVISIONS_MAX: usize = 200;

/// The client subnets that every node is queried for. Each is in a different location.
const CLIENTS: [&str; 3] = ["10.3.7.0/24", "10.17.7.0/24", "10.28.7.0/24"];

/// A node's health states and answers, which must be equal on all nodes at the same revision.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Sample {
    states: States,
    /// The decision that `explain` reports for the weighted name.
    decision: Value,
    /// The deterministic answers, by name and client subnet.
    answers: BTreeMap<(&'static str, &'static str), AddressSet>,
}

/// Samples the nodes in turn until the run ends.
pub(crate) fn run(stage: &Stage, board: &Board, turns: &mut Transitions) {
    let mut known: BTreeMap<Revision, (usize, Sample)> = BTreeMap::new();
    for node in (0..NODES).cycle() {
        if board.is_over() {
            return;
        }
        if board.epoch(node) % 2 == 1 {
            if let Ok(Some((revision, sample))) = take_sample(stage, board, node) {
                compare(board, &mut known, (node, revision, sample));
            }
            turns.poll(stage, board, node);
        }
        std::thread::park_timeout(SAMPLE_INTERVAL);
    }
}

/// Samples a node's health and answers, and checks that they are consistent. Returns `None` if the revision or the
/// node's state changed during the sample.
fn take_sample(
    stage: &Stage,
    board: &Board,
    node: usize,
) -> Result<Option<(Revision, Sample)>, String> {
    let (api, epoch) = (&stage.apis[node], board.epoch(node));
    let (before, drill) = (served(api)?, board.drill.load(Ordering::SeqCst));
    let health = api.get("/v1/health")?;
    if !health["frozen"].as_array().is_none_or(Vec::is_empty) {
        board.frozen_ms.lock().push(unix_ms());
        board.tally.note("sample while the brake was active");
    }
    let states = States::read(&health)?;
    let mut answers = BTreeMap::new();
    let mut wrong = Vec::new();
    for name in &NAMES {
        for client in CLIENTS {
            let query = Query::new(name.name, "A").subnet(client);
            let answer = query.send(stage.dns[node]).map_err(|error| error.to_string())?;
            let returned: AddressSet = answer.data().into_iter().collect();
            let mut allowed = states.answers(name);
            if drill {
                // A drill shifts traffic away from its region gradually. During a drill, therefore also allow every
                // answer that would be valid with one region excluded.
                (0..REGIONS.len()).for_each(|r| allowed.extend(states.without(r).answers(name)));
            }
            if !allowed.contains(&returned) {
                wrong.push(format!(
                    "{} for {client} returns {returned:?}, expected one of {allowed:?}",
                    name.name
                ));
            }
            if name.policy != "shares" {
                answers.insert((name.name, client), returned);
            }
        }
    }
    let explained = api.get("/v1/explain?name=shares.shop.example.&client=10.3.7.1")?;
    let revisions = [&health["revision"], &explained["revision"]].map(Revision::read);
    let after = served(api)?;
    let is_same_revision = before == after && revisions == [Some(after); 2];
    let is_unchanged = board.epoch(node) == epoch && drill == board.drill.load(Ordering::SeqCst);
    if !is_same_revision || !is_unchanged {
        board.tally.note("sample discarded after a change");
        return Ok(None);
    }
    board.tally.note("answers checked against health");
    if !wrong.is_empty() {
        board.report_violation(format!(
            "node {node} at {after:?}: {}, {states:?}",
            wrong.join("; ")
        ));
    }
    // Answers during a drill are random, so do not compare them between nodes.
    let answers = if drill { BTreeMap::new() } else { answers };
    Ok(Some((after, Sample { states, decision: explained["decision"].clone(), answers })))
}

/// Compares a sample with the first sample that was taken at the same revision.
fn compare(
    board: &Board,
    known: &mut BTreeMap<Revision, (usize, Sample)>,
    (node, revision, sample): (usize, Revision, Sample),
) {
    match known.get(&revision) {
        Some((other, theirs)) => {
            let lacks_answers = theirs.answers.is_empty() || sample.answers.is_empty();
            let differs = theirs.states != sample.states
                || theirs.decision != sample.decision
                || (!lacks_answers && theirs.answers != sample.answers);
            if *other != node {
                board.tally.note("two nodes compared at one revision");
            }
            if differs {
                let message = format!("nodes {other} and {node} differ at {revision:?}");
                board.report_violation(format!("{message}:\n{theirs:?}\n{sample:?}"));
            }
        }
        None => {
            known.insert(revision, (node, sample));
        }
    }
    while known.len() > REVISIONS_MAX {
        known.pop_first();
    }
}
