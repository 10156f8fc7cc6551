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
const POLL_INTERVAL: Duration = Duration::from_millis(20);

pub(crate) fn run(stage: &Stage, board: &Board, node: usize, (seed, rate): (u64, u64)) {
    let mut random = Random::new(seed << 8 | node as u64);
    let declared: Vec<BTreeSet<String>> = NAMES
        .iter()
        .map(|name| addresses(|e| is_tls(e) == (name.pool == 1)).into_iter().collect())
        .collect();
    let interval = Duration::from_secs(1) / u32::try_from(rate).unwrap_or(u32::MAX);
    while !board.is_over() {
        let epoch = board.epoch(node);
        if epoch.is_multiple_of(2) {
            std::thread::park_timeout(POLL_INTERVAL);
            continue;
        }
        let next = Instant::now() + interval;
        let which = random.below(NAMES.len());
        let client = format!("10.{}.{}.0/24", 1 + random.below(36), random.below(256));
        let query = Query::new(NAMES[which].name, "A").subnet(&client);
        let served = board.served(node, epoch);
        let exclusions = board.exclusions(served);
        board.tally.note("query");
        let answer = query.send(stage.dns[node]).or_else(|_| {
            board.tally.note("query retried");
            query.send(stage.dns[node])
        });
        let at_ms = unix_ms();
        if board.epoch(node) != epoch {
            continue;
        }
        let context = format!("node {node} at {served:?} for {client}");
        match answer {
            Err(error) => board.report_violation(format!("{context}: no answer, {error}")),
            Ok(answer) => {
                if let Err(reason) = check_answer(&NAMES[which], &declared[which], &answer) {
                    board.report_violation(format!("{context}: {reason}"));
                }
                for exclusion in exclusions {
                    check_exclusion(board, &exclusion, &answer, (at_ms, &context, served));
                }
            }
        }
        std::thread::park_timeout(next.saturating_duration_since(Instant::now()));
    }
}

/// Checks the properties that every answer must have: authoritative, complete, not empty, and only addresses of the
/// name's pool.
fn check_answer(name: &Name, declared: &BTreeSet<String>, answer: &Response) -> Result<(), String> {
    let data = answer.data();
    if answer.rcode != "NOERROR" || data.is_empty() || !answer.authoritative || answer.truncated {
        return Err(format!("{} is answered with {answer:?}", name.name));
    }
    match data.iter().find(|address| !declared.contains(*address)) {
        Some(other) => {
            Err(format!("{} is answered with {other}, which is not in its pool", name.name))
        }
        None => Ok(()),
    }
}

/// Checks that an answer contains no excluded address, such as a drained one. Only an exclusion that lasted from before
/// the query until after the response counts.
fn check_exclusion(
    board: &Board,
    exclusion: &crate::board::Exclusion,
    answer: &Response,
    (at_ms, context, served): (u64, &str, Revision),
) {
    let returned = answer.data().into_iter().find(|address| exclusion.addresses.contains(address));
    // Check whether the exclusion is ending only now that the response has arrived. An exclusion that ended during the
    // query does not apply to it.
    if exclusion.is_ending.load(Ordering::SeqCst) {
        return;
    }
    board.tally.note(if exclusion.is_drill {
        "answer during a drill"
    } else {
        "answer during a drain"
    });
    if let Some(returned) = returned {
        let message = format!(
            "{context} returns {returned}: {} since {:?}, {served:?}",
            exclusion.description, exclusion.since
        );
        if exclusion.is_drill {
            board.suspect(at_ms, message)
        } else {
            board.report_violation(message)
        }
    }
}
