//! Injects and reverts the endpoint faults of the plan.

use crate::board::{Board, Cause, Span, unix_ms};
use crate::plan::{Fault, FaultKind, Plan};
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
        let is_running = board.wait_ms(at_ms);
        let is_due =
            if begins { is_running && begun.insert(number) } else { begun.remove(&number) };
        if is_due {
            set(stage, board, &plan.faults[number], begins);
        }
    }
}

fn set(stage: &Stage, board: &Board, fault: &Fault, begins: bool) {
    let (server, now_ms) = (&stage.servers[fault.endpoint], unix_ms());
    let seen = fault.seen_by.map_or("all".to_owned(), |node| format!("n{}", node + 1));
    board.log(&format!(
        "{} {} of {} for {seen}",
        if begins { "begin" } else { "end  " },
        label(fault.kind),
        id_of(fault.endpoint)
    ));
    if begins {
        board.causes.lock().push(Cause {
            endpoint: fault.endpoint,
            kind: fault.kind,
            by_all: fault.seen_by.is_none(),
            everywhere: fault.everywhere,
            span: Span { from_ms: now_ms, to_ms: None },
        });
        let scope = if fault.seen_by.is_some() { "for one node only" } else { "for all" };
        board.tally.note(&format!("endpoint {} {scope}", label(fault.kind)));
    }
    match (fault.kind, fault.seen_by) {
        (FaultKind::Gone, Some(node)) => {
            stage.hosts.set_blocked(node, server.address(), begins);
        }
        (FaultKind::Gone, None) if begins => server.stop_listening(),
        (FaultKind::Gone, None) => server.resume_listening(),
        (kind, seen_by) => server.set_fault(begins.then_some(kind), seen_by),
    }
    if !begins {
        let mut causes = board.causes.lock();
        let latest = causes.iter_mut().rev().find(|cause| cause.endpoint == fault.endpoint);
        if let Some(cause) = latest {
            cause.span.to_ms.get_or_insert(unix_ms());
        }
    }
}

/// Returns the name of a fault kind in the table of event counts.
pub(crate) fn label(kind: FaultKind) -> &'static str {
    match kind {
        FaultKind::Gone => "gone",
        FaultKind::Hung => "hung",
        FaultKind::TooSlow => "too slow",
        FaultKind::Slower => "slower, in time",
        FaultKind::Flapping => "flapping",
        FaultKind::Broken => "answering 500",
        FaultKind::Expired => "with an expired certificate",
    }
}
