//! Queries one node at a steady rate, and checks every answer.

use crate::board::{Board, unix_ms};
use crate::plan::is_tls;
use crate::revision::Revision;
use crate::stage::{NAMES, Name, Stage, addresses};
use gslb_tests::client::{Query, Response};
use gslb_tests::load::random::Random;
use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// Interval at which to check whether a node that is down has become live again.
const PAUSE: Duration = Duration::from_millis(20);

pub(crate) fn run(stage: &Stage, board: &Board, node: usize, (seed, rate): (u64, u64)) {
    let mut random = Random::new(seed << 8 | node as u64);
    let declared: Vec<BTreeSet<String>> = NAMES
        .iter()
        .map(|of| addresses(|e| is_tls(e) == (of.pool == 1)).into_iter().collect())
        .collect();
    let apart = Duration::from_secs(1) / u32::try_from(rate).unwrap_or(u32::MAX);
    while !board.is_over() {
        let life = board.life(node);
        if life.is_multiple_of(2) {
            std::thread::park_timeout(PAUSE);
            continue;
        }
        let next = Instant::now() + apart;
        let which = random.below(NAMES.len());
        let client = format!("10.{}.{}.0/24", 1 + random.below(36), random.below(256));
        let query = Query::new(NAMES[which].name, "A").subnet(&client);
        let served = board.served(node, life);
        let outs = board.outs(served);
        board.tally.note("query");
        let answer = query.send(stage.dns[node]).or_else(|_| {
            board.tally.note("query retried");
            query.send(stage.dns[node])
        });
        let at_ms = unix_ms();
        if board.life(node) != life {
            continue;
        }
        let told = format!("node {node} at {served:?} for {client}");
        match answer {
            Err(error) => board.breaks(format!("{told}: no answer, {error}")),
            Ok(answer) => {
                if let Err(why) = judge(&NAMES[which], &declared[which], &answer) {
                    board.breaks(format!("{told}: {why}"));
                }
                for out in outs {
                    judge_out(board, &out, &answer, (at_ms, &told, served));
                }
            }
        }
        std::thread::park_timeout(next.saturating_duration_since(Instant::now()));
    }
}

/// Checks the properties that every answer must have: authoritative, complete, not empty, and only addresses of the
/// name's pool.
fn judge(name: &Name, declared: &BTreeSet<String>, answer: &Response) -> Result<(), String> {
    let data = answer.data();
    if answer.rcode != "NOERROR" || data.is_empty() || !answer.authoritative || answer.truncated {
        return Err(format!("{} is answered with {answer:?}", name.name));
    }
    match data.iter().find(|address| !declared.contains(*address)) {
        Some(other) => Err(format!("{} is answered with {other}, which is not in its pool", name.name)),
        None => Ok(()),
    }
}

/// Checks that an answer contains no address that was excluded from before the query until after the response.
fn judge_out(
    board: &Board,
    out: &crate::board::Out,
    answer: &Response,
    (at_ms, told, served): (u64, &str, Revision),
) {
    let given = answer.data().into_iter().find(|address| out.addresses.contains(address));
    // Check this after the response has arrived, because an exclusion that ended during the query does not apply.
    if out.ends.load(Ordering::SeqCst) {
        return;
    }
    board.tally.note(if out.is_drill { "answer during a drill" } else { "answer during a drain" });
    if let Some(given) = given {
        let what = format!("{told} returns {given}: {} since {:?}, {served:?}", out.what, out.since);
        if out.is_drill { board.suspect(at_ms, what) } else { board.breaks(what) }
    }
}
