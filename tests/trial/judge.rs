//! Compares each node's answers with the health that it reports, and with the answers of other nodes.

use crate::board::{Board, lock, unix_ms};
use crate::oracle::{Given, States};
use crate::revision::{Revision, served};
use crate::stage::{NAMES, NODES, REGIONS, Stage};
use crate::turns::Turns;
use gslb_tests::client::Query;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Pause between the samples of two nodes.
const PAUSE: Duration = Duration::from_millis(60);

/// Number of recent revisions whose samples are kept for comparison.
const REMEMBERED: usize = 200;

/// The client subnets that every node is queried for. Each is in a different location.
const CLIENTS: [&str; 3] = ["10.3.7.0/24", "10.17.7.0/24", "10.28.7.0/24"];

/// A node's health states and answers, which must be equal on all nodes at the same revision.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Told {
    states: States,
    /// The decision that `explain` reports for the weighted name.
    decision: Value,
    /// The deterministic answers, by name and client subnet.
    answers: BTreeMap<(&'static str, &'static str), Given>,
}

/// Samples the nodes in turn until the run ends.
pub(crate) fn run(stage: &Stage, board: &Board, turns: &mut Turns) {
    let mut known: BTreeMap<Revision, (usize, Told)> = BTreeMap::new();
    for node in (0..NODES).cycle() {
        if board.is_over() {
            return;
        }
        if board.life(node) % 2 == 1 {
            if let Ok(Some((revision, told))) = look(stage, board, node) {
                compare(board, &mut known, (node, revision, told));
            }
            turns.look(stage, board, node);
        }
        std::thread::park_timeout(PAUSE);
    }
}

/// Samples a node's health and answers, and checks that they are consistent. Returns `None` if the revision or the
/// node's state changed during the sample.
fn look(stage: &Stage, board: &Board, node: usize) -> Result<Option<(Revision, Told)>, String> {
    let (api, life) = (&stage.apis[node], board.life(node));
    let (before, drill) = (served(api)?, board.drill.load(Ordering::SeqCst));
    let health = api.get("/v1/health")?;
    if !health["frozen"].as_array().is_none_or(Vec::is_empty) {
        lock(&board.frozen_ms).push(unix_ms());
        board.tally.note("sample while the brake was active");
    }
    let states = States::read(&health)?;
    let mut answers = BTreeMap::new();
    let mut wrong = Vec::new();
    for name in &NAMES {
        for client in CLIENTS {
            let query = Query::new(name.name, "A").subnet(client);
            let answer = query.send(stage.dns[node]).map_err(|error| error.to_string())?;
            let given: Given = answer.data().into_iter().collect();
            let mut allowed = states.answers(name);
            if drill {
                // During a drill's ramp, some clients are answered as if one region were excluded.
                (0..REGIONS.len()).for_each(|r| allowed.extend(states.without(r).answers(name)));
            }
            if !allowed.contains(&given) {
                wrong.push(format!("{} for {client} returns {given:?}, expected one of {allowed:?}", name.name));
            }
            if name.policy != "shares" {
                answers.insert((name.name, client), given);
            }
        }
    }
    let explained = api.get("/v1/explain?name=shares.shop.example.&client=10.3.7.1")?;
    let revisions = [&health["revision"], &explained["revision"]].map(Revision::read);
    let after = served(api)?;
    let is_one = before == after && revisions == [Some(after); 2];
    let still = board.life(node) == life && drill == board.drill.load(Ordering::SeqCst);
    if !is_one || !still {
        board.tally.note("sample discarded after a change");
        return Ok(None);
    }
    board.tally.note("answers checked against health");
    if !wrong.is_empty() {
        board.breaks(format!("node {node} at {after:?}: {}, {states:?}", wrong.join("; ")));
    }
    // Answers during a drill are random, so do not compare them between nodes.
    let answers = if drill { BTreeMap::new() } else { answers };
    Ok(Some((after, Told { states, decision: explained["decision"].clone(), answers })))
}

/// Compares a sample with the first sample that was taken at the same revision.
fn compare(
    board: &Board,
    known: &mut BTreeMap<Revision, (usize, Told)>,
    (node, revision, told): (usize, Revision, Told),
) {
    match known.get(&revision) {
        Some((other, theirs)) => {
            let comparable = theirs.answers.is_empty() || told.answers.is_empty();
            let differs = theirs.states != told.states
                || theirs.decision != told.decision
                || (!comparable && theirs.answers != told.answers);
            if *other != node {
                board.tally.note("two nodes compared at one revision");
            }
            if differs {
                let what = format!("nodes {other} and {node} differ at {revision:?}");
                board.breaks(format!("{what}:\n{theirs:?}\n{told:?}"));
            }
        }
        None => {
            known.insert(revision, (node, told));
        }
    }
    while known.len() > REMEMBERED {
        known.pop_first();
    }
}
