//! Checks that every transition of committed health is explained by an injected fault.

use crate::board::{Board, Cause, Span};
use crate::plan::FaultKind;
use crate::stage::{COOLDOWN_MS, ENDPOINTS, HOLD_MS, Stage, id_of};
use gslb_slowdown::scaled_count;
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Minimum interval between two requests for the list of transitions.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Time after the end of a fault during which it still explains a transition to down, in ms. The last probe may have
/// seen the fault, and its report may have waited for a new leader.
const LATE_MS: u64 = 8_000;

/// Time within which an endpoint fault that all nodes see must change the committed health, in ms. This holds even if
/// the leader dies meanwhile.
const NOTICED_MS: u64 = 6_000;

/// Maximum number of transitions that one fault explains: down, and up again.
const TRANSITIONS_PER_FAULT: usize = 2;
/// Additional transitions allowed for a flapping endpoint. Nodes see each flap at slightly different times, which can
/// cause one more cycle.
const FLAPPING_EXTRA_TRANSITIONS: usize = 2;
/// Maximum number of health transitions of one endpoint that are allowed when all endpoints fail together. The
/// mass-failure brake may revert the first failures, and apply them again when it is released.
const MASS_FAILURE_TRANSITIONS: usize = 6;

#[derive(Default)]
pub(crate) struct Transitions {
    seen: BTreeMap<(u64, String), Transition>,
    last_poll: Option<Instant>,
}

#[derive(Clone, Debug)]
struct Transition {
    at_ms: u64,
    up: bool,
    is_degraded: bool,
    /// Whether the endpoint counts as up only because of the mass-failure brake.
    is_held: bool,
}

impl Transitions {
    /// Fetches the transitions from a node, and records and checks the new ones.
    pub(crate) fn poll(&mut self, stage: &Stage, board: &Board, node: usize) {
        if self.last_poll.is_some_and(|at| at.elapsed() < POLL_INTERVAL) {
            return;
        }
        let Ok(reply) = stage.apis[node].get("/v1/turns") else { return };
        self.last_poll = Some(Instant::now());
        for turn in reply["turns"].as_array().into_iter().flatten() {
            self.record(board, turn);
        }
    }

    fn record(&mut self, board: &Board, turn: &Value) {
        let (Some(index), Some(id)) = (turn["index"].as_u64(), turn["endpoint"].as_str()) else {
            return board.report_violation(format!("malformed transition: {turn}"));
        };
        let known = Transition {
            at_ms: turn["at_ms"].as_u64().unwrap_or(0),
            up: turn["up"] == true || turn["failing"] == true,
            is_degraded: !turn["degraded"].is_null(),
            is_held: turn["failing"] == true,
        };
        if self.seen.insert((index, id.to_owned()), known.clone()).is_some() {
            return;
        }
        board.log(&format!("{id} changes to {}: {}", if known.up { "up" } else { "down" }, turn));
        let is_first = !self.seen.iter().any(|((at, endpoint), _)| endpoint == id && *at < index);
        if is_first && known.up {
            return;
        }
        board.tally.note(if known.up { "health changed to up" } else { "health changed to down" });
        if known.is_held {
            board.tally.note("health changed by the brake");
        }
        let explains = |cause: &Cause| {
            id_of(cause.endpoint) == id
                && cause.by_all
                && cause.kind != FaultKind::Slower
                && cause.span.from_ms <= known.at_ms
                && cause.span.to_ms.is_none_or(|to| known.at_ms <= to + scaled_count(LATE_MS))
        };
        let is_after_stall = |at: &u64| (*at..=at + scaled_count(LATE_MS)).contains(&known.at_ms);
        let by_stall = board.stalls_ms.lock().iter().any(is_after_stall);
        if !known.up && !by_stall && !board.causes.lock().iter().any(explains) {
            board.report_violation(format!("{id} went down, and no fault explains it: {turn}"));
        }
    }

    /// Checks the whole run: how often each endpoint changed its health, and whether every lasting failure was
    /// detected.
    pub(crate) fn finish(&self, board: &Board) {
        let causes = board.causes.lock().clone();
        for endpoint in 0..ENDPOINTS {
            let id = id_of(endpoint);
            let transitions: Vec<&Transition> = self
                .seen
                .iter()
                .filter(|((_, owner), _)| *owner == id)
                .map(|(_, turn)| turn)
                .collect();
            let by_brake = transitions.iter().filter(|turn| turn.is_held).count();
            let explained: usize = causes
                .iter()
                .filter(|cause| cause.endpoint == endpoint)
                .map(explained_transitions)
                .sum();
            // Allow one transition for the endpoint's first verdict. For each transition that the mass-failure brake
            // caused, allow that transition and one more after it.
            let allowed =
                1 + explained + 2 * by_brake + TRANSITIONS_PER_FAULT * board.stalls_ms.lock().len();
            // A change between down and degraded moves no traffic, so the cooldown does not limit it.
            let is_healthy = |turn: &Transition| turn.up && !turn.is_degraded;
            let changes = transitions.chunk_by(|a, b| is_healthy(a) == is_healthy(b)).count();
            if changes > allowed {
                board.report_violation(format!(
"{id} changed its health {changes} times, but at most {allowed} are explained: {transitions:?}"
));
            }
            for cause in causes.iter().filter(|cause| cause.endpoint == endpoint) {
                check_detected(board, cause, &transitions);
            }
        }
    }
}

/// Checks that a fault caused its endpoint to be marked down. Skips a fault if it was short or only one node saw it.
/// Also skips flapping, and slow responses that still met the probe timeout.
fn check_detected(board: &Board, cause: &Cause, turns: &[&Transition]) {
    let Span { from_ms, to_ms: Some(to_ms) } = cause.span else { return };
    let is_plain = cause.by_all && !matches!(cause.kind, FaultKind::Slower | FaultKind::Flapping);
    let seen = from_ms..=to_ms + scaled_count(LATE_MS);
    // The mass-failure brake freezes verdicts, so no transition is required while it is active.
    let braked = board.frozen_ms.lock().iter().any(|at| seen.contains(at));
    if !is_plain || braked || to_ms - from_ms < NOTICED_MS {
        return;
    }
    board.tally.note("fault that had to be noticed");
    if !turns.iter().any(|turn| !turn.up && seen.contains(&turn.at_ms)) {
        let (id, kind) = (id_of(cause.endpoint), crate::faults::label(cause.kind));
        board.report_violation(format!(
            "{id} was {kind} for {} ms without being detected",
            to_ms - from_ms
        ));
    }
}

fn explained_transitions(cause: &Cause) -> usize {
    match cause.kind {
        _ if cause.everywhere => MASS_FAILURE_TRANSITIONS,
        _ if !cause.by_all => 0,
        FaultKind::Slower => 0,
        FaultKind::Flapping => {
            FLAPPING_EXTRA_TRANSITIONS + TRANSITIONS_PER_FAULT * falls(cause.span)
        }
        _ => TRANSITIONS_PER_FAULT,
    }
}

/// Returns the maximum number of times that a flapping endpoint goes down during `span`. Its hold-down time doubles
/// each time.
fn falls(span: Span) -> usize {
    let lasted_ms = span.to_ms.unwrap_or(span.from_ms).saturating_sub(span.from_ms);
    let holds = (0..).map(|fall| (COOLDOWN_MS << fall.min(8)).min(HOLD_MS));
    let mut held_ms = 0;
    let over = holds.take_while(|hold_ms| {
        held_ms += hold_ms;
        held_ms <= lasted_ms
    });
    1 + over.count()
}
