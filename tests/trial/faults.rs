//! Injects and reverts the endpoint faults of the plan.

use crate::board::{Board, Cause, Span, lock, unix_ms};
use crate::plan::{Fault, Kind, Plan};
use crate::stage::{Stage, id_of};
use std::collections::BTreeSet;

/// Injects all endpoint faults of the plan. Every fault has been reverted when this function returns.
pub(crate) fn run(stage: &Stage, board: &Board, plan: &Plan) {
    let mut moments: Vec<(u64, usize, bool)> = Vec::new();
    for (number, fault) in plan.faults.iter().enumerate() {
        moments.push((fault.at_ms, number, true));
        moments.push((fault.at_ms + fault.for_ms, number, false));
    }
    moments.sort_unstable();
    let mut begun = BTreeSet::new();
    for (at_ms, number, begins) in moments {
        // After the run has ended, start no new faults but still revert the active ones.
        let goes_on = board.wait_ms(at_ms);
        let is_due = if begins { goes_on && begun.insert(number) } else { begun.remove(&number) };
        if is_due {
            set(stage, board, &plan.faults[number], begins);
        }
    }
}

fn set(stage: &Stage, board: &Board, fault: &Fault, begins: bool) {
    let (server, now_ms) = (&stage.servers[fault.endpoint], unix_ms());
    let seen = fault.seen_by.map_or("all".to_owned(), |node| format!("n{}", node + 1));
    board.tell(&format!(
        "{} {} of {} for {seen}",
        if begins { "begin" } else { "end  " },
        word(fault.kind),
        id_of(fault.endpoint)
    ));
    if begins {
        lock(&board.causes).push(Cause {
            endpoint: fault.endpoint,
            kind: fault.kind,
            by_all: fault.seen_by.is_none(),
            everywhere: fault.everywhere,
            span: Span { from_ms: now_ms, to_ms: None },
        });
        let scope = if fault.seen_by.is_some() { "for one node only" } else { "for all" };
        board.tally.note(&format!("endpoint {} {scope}", word(fault.kind)));
    }
    match (fault.kind, fault.seen_by) {
        (Kind::Gone, Some(node)) => {
            stage.hosts.set_blind(node, server.address(), begins);
        }
        (Kind::Gone, None) if begins => server.go(),
        (Kind::Gone, None) => server.come_back(),
        (kind, seen_by) => server.be(begins.then_some(kind), seen_by),
    }
    if !begins {
        let mut causes = lock(&board.causes);
        let of = causes.iter_mut().rev().find(|cause| cause.endpoint == fault.endpoint);
        if let Some(cause) = of {
            cause.span.to_ms.get_or_insert(unix_ms());
        }
    }
}

/// Returns the name of a fault kind in the table of event counts.
pub(crate) fn word(kind: Kind) -> &'static str {
    match kind {
        Kind::Gone => "gone",
        Kind::Hung => "hung",
        Kind::TooSlow => "too slow",
        Kind::Slower => "slower, in time",
        Kind::Flapping => "flapping",
        Kind::Broken => "answering 500",
        Kind::Expired => "with an expired certificate",
    }
}
