//! Performs the operator actions of the plan one at a time, and reverts each.

use crate::board::{Board, Exclusion};
use crate::plan::{Action, Plan, is_tls, region_of};
use crate::revision::Revision;
use crate::stage::{REGIONS, Stage, address_of, addresses, id_of};
use gslb_slowdown::scaled_count;
use gslb_tests::operator::CommandOutput;
use gslb_tests::wait;
use serde_json::Value;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Time by which a drill may end later than planned, in ms. It allows for a leader election.
const DRILL_LATE_MS: u64 = 15_000;

/// Performs all operator actions of the plan. Every action has been reverted when this function returns.
pub(crate) fn run(stage: &Stage, board: &Board, plan: &Plan) {
    let mut late_ms = 0;
    for act in &plan.acts {
        if !board.wait_ms(act.at_ms + late_ms) {
            return;
        }
        let begin_ms = board.elapsed_ms();
        board.log(&format!("begin {:?}", act.event));
        match act.event {
            Action::Drill(region) => drill(stage, board, region, act.for_ms),
            other => change(stage, board, other, begin_ms + act.for_ms),
        }
        board.log(&format!("end   {:?}", act.event));
        late_ms = board.elapsed_ms().saturating_sub(act.at_ms + act.for_ms);
    }
}

/// Returns the `gslbctl` commands that apply and revert an action, and the addresses that the action excludes from
/// answers.
fn commands(act: Action) -> (String, String, Vec<String>) {
    const FOR: &str = "--for 1h --reason trial";
    match act {
        Action::DrainRegion(region) => {
            let id = REGIONS[region];
            let excluded = addresses(|endpoint| region_of(endpoint) == region);
            (format!("drain {id} {FOR}"), format!("clear {id}"), excluded)
        }
        Action::DrainInPool(region) => {
            let id = REGIONS[region];
            let excluded = addresses(|endpoint| region_of(endpoint) == region && !is_tls(endpoint));
            (format!("drain {id} --pool web {FOR}"), format!("clear {id} --pool web"), excluded)
        }
        Action::ForceDown(endpoint) => {
            let id = id_of(endpoint);
            (format!("force {id} down {FOR}"), format!("clear {id}"), vec![address_of(endpoint)])
        }
        Action::ForceUp(endpoint) => {
            let id = id_of(endpoint);
            (format!("force {id} up {FOR}"), format!("clear {id}"), Vec::new())
        }
        Action::Weight(region, weight) => {
            let id = REGIONS[region];
            let (set, clear) =
                (format!("set-weight {id} {weight}"), format!("set-weight {id} --clear"));
            (set, clear, Vec::new())
        }
        Action::Drill(_) => unreachable!("a drill ends by itself"),
    }
}

/// Applies a change, keeps it until `until_ms`, and reverts it.
fn change(stage: &Stage, board: &Board, act: Action, until_ms: u64) {
    let (set, clear, addresses) = commands(act);
    let output = attempt(stage, board, &set);
    let since =
        Revision::read(&output.as_ref().map_or(Value::Null, |output| output["revision"].clone()));
    let exclusion = since.filter(|_| !addresses.is_empty()).map(|since| {
        let (is_ending, description) = (AtomicBool::new(false), set.clone());
        Arc::new(Exclusion { description, addresses, since, is_drill: false, is_ending })
    });
    if let Some(exclusion) = &exclusion {
        board.add_exclusion(exclusion);
    }
    if since.is_some() {
        board.tally.note(label(act));
    }
    board.wait_ms(until_ms);
    // Stop checking that answers omit the excluded addresses. They may return as soon as the first request to revert
    // the change is sent.
    if let Some(exclusion) = &exclusion {
        exclusion.is_ending.store(true, Ordering::SeqCst);
    }
    wait::until("a change to be reverted", || {
        let output = run_gslbctl(stage, board, &clear);
        let is_gone = output.code == 0 || output.err.contains("not_found");
        // Clearing a weight that is not set also succeeds.
        if is_gone { Ok(()) } else { Err(output) }
    });
}

/// Runs a change command once, and returns its JSON output on success. Returns `None` on failure, in which case the
/// change may still have been applied.
fn attempt(stage: &Stage, board: &Board, line: &str) -> Option<Value> {
    let output = run_gslbctl(stage, board, line);
    if output.code == 0 {
        return Some(output.json());
    }
    board.tally.note("change refused or unknown");
    board.log(&format!("gslbctl {line}: {}", output.err.trim()));
    None
}

/// Runs a `gslbctl --json` command, and returns its output. The node that is contacted first varies from call to call.
fn run_gslbctl(stage: &Stage, board: &Board, line: &str) -> CommandOutput {
    let at = usize::try_from(board.elapsed_ms()).unwrap_or(0) % stage.operators.len();
    stage.operators[at].attempt(line, &["--json"])
}

/// Runs a drill to its end, and checks the answers given during it.
fn drill(stage: &Stage, board: &Board, region: usize, for_ms: u64) {
    let (id, for_s) = (REGIONS[region], for_ms / 1_000 + 5);
    board.drill.store(true, Ordering::SeqCst);
    let line = format!("drill start {id} --for {for_s}s --ramp 1s --reason trial");
    if let Some(started) = attempt(stage, board, &line)
        && let Some(number) = started["id"].as_u64()
    {
        follow(stage, board, (region, number, for_s * 1_000));
    } else {
        // The drill may have started despite the error, so stop any running drill.
        wait::until("no drill to run", || {
            let listed = run_gslbctl(stage, board, "drill report");
            let drills = if listed.code == 0 { listed.json() } else { return Err(listed) };
            let running = drills.as_array().cloned().unwrap_or_default();
            let running = running.iter().find(|drill| drill["ended"].is_null()).cloned();
            let Some(number) = running.and_then(|drill| drill["id"].as_u64()) else {
                return Ok(());
            };
            let _ = run_gslbctl(stage, board, &format!("drill stop {number} --reason trial"));
            Err(listed)
        });
    }
    board.drill.store(false, Ordering::SeqCst);
}

/// Polls a drill until it ends, and then checks its answers and its duration.
fn follow(stage: &Stage, board: &Board, (region, number, for_ms): (usize, u64, u64)) {
    let line = format!("drill report {number}");
    let mut exclusion: Option<Arc<Exclusion>> = None;
    let ended = wait::until("a drill to be over", || {
        let output = run_gslbctl(stage, board, &line);
        if output.code != 0 {
            return Err(output.err);
        }
        let drill = output.json();
        if exclusion.is_none() && drill["phase"] == "holding" {
            exclusion = exclude_region(board, region, &drill);
        }
        if drill["ended"].is_null() { Err(drill.to_string()) } else { Ok(drill) }
    });
    if let Some(exclusion) = &exclusion {
        exclusion.is_ending.store(true, Ordering::SeqCst);
    }
    let until_ms = restore_start_ms(&ended);
    for (at_ms, violation) in board.take_suspects() {
        if at_ms < until_ms {
            board.report_violation(format!(
                "{violation}, although the drill excluded it until {until_ms} ms"
            ));
        }
    }
    let how = ended["ended"]["how"].as_str().unwrap_or_default();
    board.tally.note(&format!("drill {how}"));
    let [start, end] =
        [&ended["started_ms"], &ended["ended"]["at_ms"]].map(|ms| ms.as_u64().unwrap_or(0));
    let took = end.saturating_sub(start);
    let on_time =
        how != "completed" || (for_ms..for_ms + scaled_count(DRILL_LATE_MS)).contains(&took);
    if !on_time {
        board.report_violation(format!("a drill of {for_ms} ms was over after {took}: {ended}"));
    }
}

/// Records that answers must not contain the drilled region. This applies from the revision at which the drill reduced
/// the region's traffic to zero.
fn exclude_region(board: &Board, region: usize, drill: &Value) -> Option<Arc<Exclusion>> {
    let step = drill["steps"].as_array()?.iter().find(|step| step["kept_per_mille"] == 0)?;
    let exclusion = Arc::new(Exclusion {
        description: format!("drill of {}", REGIONS[region]),
        addresses: addresses(|endpoint| region_of(endpoint) == region),
        since: Revision::read(&step["revision"])?,
        is_drill: true,
        is_ending: AtomicBool::new(false),
    });
    board.add_exclusion(&exclusion);
    Some(exclusion)
}

/// Returns the time at which a drill began to restore traffic to its fully drained region, in ms of cluster time.
fn restore_start_ms(drill: &Value) -> u64 {
    let steps = drill["steps"].as_array().cloned().unwrap_or_default();
    let mut after = steps.iter().skip_while(|step| step["kept_per_mille"] != 0);
    let back =
        after.find(|step| step["kept_per_mille"] != 0).and_then(|step| step["at_ms"].as_u64());
    let end = drill["ended"]["at_ms"].as_u64().unwrap_or(0);
    back.map_or(end, |back| back.min(end))
}

/// Returns the name of an action in the table of event counts.
pub(crate) fn label(act: Action) -> &'static str {
    match act {
        Action::DrainRegion(_) => "region drained",
        Action::DrainInPool(_) => "region drained in one pool",
        Action::ForceDown(_) => "endpoint forced down",
        Action::ForceUp(_) => "endpoint forced up",
        Action::Weight(..) => "weight set",
        Action::Drill(_) => "drill",
    }
}
