//! Leader task that sums the counts of all nodes for each period of a drill, and adds them to its report.

use super::result::kept_by_secondaries;
use crate::capacity::projection::with_region_out;
use crate::context::reports::{Reports, known_nodes};
use crate::context::text::first_and_more;
use crate::zones::Zones;
use gslb_api::{DrillCount, NodeStatus, StayingNames};
use gslb_data_path::outlook::stuck_names;
use gslb_model::Feature;
use gslb_state::drill::{Drill, MeasureDrill, Measurement, Period, TakenStep};
use gslb_state::{Command, ServedState, State};
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

/// How long the leader waits for the counts after a period has ended, in ms. Observers report every 2 s.
const WAIT_MS_MAX: u64 = 6_000;
/// The time of a step that a node may miss without being listed, in ms. A step needs some time to reach the nodes.
const UNCOUNTED_MS_MAX: u64 = 3_000;
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const MINUTE_MS: u64 = 60_000;
const REASONS_MAX: usize = 5;

pub(crate) async fn record(reports: &Reports, zones: &Arc<Zones>) {
    let context = &reports.context;
    let mut states = context.cluster.watch();
    while states.wait_for(|state| unmeasured(state).next().is_some()).await.is_ok() {
        let state = context.cluster.served_state();
        let (mut nodes, observers) = known_nodes(reports, &state, &context.cluster.status()).await;
        nodes.extend(observers);
        nodes.retain(|status| status.node.serves());

        for (drill, period) in unmeasured(&state) {
            let Some(mut measurement) =
                sum(&state, drill, period, &nodes, context.cluster.time_ms())
            else {
                continue;
            };
            if period == Period::MinuteBefore {
                measurement.reasons.extend(earlier_drill(&state, drill));
            }
            if let Some(step) = emptying_step(drill, period) {
                let since_step_ms = context.cluster.time_ms().saturating_sub(step.at_ms);
                let secondaries = secondaries_keeping_region(zones, drill, since_step_ms).await;
                explain(&mut measurement, &state, drill, secondaries).await;
            }
            let measure = MeasureDrill { id: drill.id, period, measurement };
            context.propose_automatic(Command::MeasureDrill(measure)).await;
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn all_drills(state: &State) -> impl Iterator<Item = &Drill> {
    state.drills.ended.iter().map(AsRef::as_ref).chain(state.drills.running.values())
}

fn unmeasured(state: &State) -> impl Iterator<Item = (&Drill, Period)> {
    all_drills(state)
        .flat_map(|drill| drill.unmeasured_periods().map(move |period| (drill, period)))
}

/// The position of a period in the log and in time.
struct Bounds {
    /// The log indexes at which the step was in effect. `None` for the minute before the drill.
    indexes: Option<Range<u64>>,
    ended_ms: u64,
    /// The time for which a node must have counted, in ms.
    counted_ms_min: u64,
}

impl Bounds {
    fn of(drill: &Drill, period: Period) -> Option<Self> {
        let Period::Step(position) = period else {
            return Some(Self {
                indexes: None,
                ended_ms: drill.started_ms,
                counted_ms_min: MINUTE_MS - UNCOUNTED_MS_MAX,
            });
        };
        let [step, next] = drill.taken.get(position as usize..)?.first_chunk()?;
        Some(Self {
            indexes: Some(step.revision.index..next.revision.index),
            ended_ms: next.at_ms,
            counted_ms_min: next.at_ms.saturating_sub(step.at_ms).saturating_sub(UNCOUNTED_MS_MAX),
        })
    }

    fn contains(&self, count: &DrillCount) -> bool {
        match (&self.indexes, count.step_index) {
            (Some(indexes), Some(index)) => indexes.contains(&index),
            (indexes, index) => indexes.is_none() && index.is_none(),
        }
    }
}

/// Sums the counts of one period. Returns `None` while a node may still report.
fn sum(
    state: &State,
    drill: &Drill,
    period: Period,
    nodes: &[NodeStatus],
    now_ms: u64,
) -> Option<Measurement> {
    let bounds = Bounds::of(drill, period)?;
    let mut measurement = Measurement {
        answers: state.config.regions.keys().map(|region| (region.clone(), 0)).collect(),
        samples: (!drill.covers_all_pools()).then_some(0),
        ..Measurement::default()
    };

    for NodeStatus { node, report, .. } in nodes {
        let mut counts = report.iter().flat_map(|report| &report.drill_counts);
        let count = counts.find(|count| count.drill == drill.id && bounds.contains(count));
        if count.is_none() && now_ms < bounds.ended_ms + WAIT_MS_MAX {
            return None;
        }
        if count.is_none_or(|count| count.counted_ms < bounds.counted_ms_min) {
            measurement.missing.push(node.name.clone());
        }
        if let Some(count) = count {
            add(&mut measurement, count);
        }
    }
    Some(measurement)
}

fn add(measurement: &mut Measurement, count: &DrillCount) {
    for (region, answers) in &count.answers {
        if let Ok(region) = region.parse() {
            let sum = measurement.answers.entry(region).or_default();
            *sum = sum.saturating_add(*answers);
        }
    }
    if let (Some(sum), Some(samples)) = (&mut measurement.samples, count.samples) {
        *sum = sum.saturating_add(samples);
    }
}

/// Names another drill that ran in the minute before this one, which then does not show the usual shares.
fn earlier_drill(state: &State, drill: &Drill) -> Option<String> {
    let overlaps = |other: &&Drill| {
        other.id < drill.id
            && other.ended.as_ref().is_none_or(|end| end.at_ms + MINUTE_MS > drill.started_ms)
    };
    let other = all_drills(state).find(overlaps)?;
    Some(format!("drill {} ran in the minute before, so that minute may not be typical", other.id))
}

/// Returns the step of a period if that step took all traffic from the region.
fn emptying_step(drill: &Drill, period: Period) -> Option<&TakenStep> {
    let Period::Step(position) = period else { return None };
    drill.taken.get(position as usize).filter(|step| step.keep == 0)
}

async fn secondaries_keeping_region(
    zones: &Arc<Zones>,
    drill: &Drill,
    since_step_ms: u64,
) -> Vec<String> {
    let zones = Arc::clone(zones);
    let drill = drill.clone();
    let missed_after_ms = since_step_ms.saturating_sub(UNCOUNTED_MS_MAX);
    let finding = spawn_blocking(move || zones.secondaries_keeping_region(&drill, missed_after_ms));
    // A compile error is reported when the state is compiled for serving.
    finding.await.ok().and_then(Result::ok).unwrap_or_default()
}

/// Adds the reasons why clients stayed to the measurement of a step that took all traffic from the region.
async fn explain(
    measurement: &mut Measurement,
    state: &ServedState,
    drill: &Drill,
    secondaries: Vec<String>,
) {
    if measurement.answers.get(&drill.region).is_some_and(|answers| *answers > 0) {
        let state = state.clone();
        let drill = drill.clone();
        let reasons = spawn_blocking(move || reasons_to_stay(&state, &drill)).await;
        measurement.reasons = reasons.unwrap_or_default();
    }

    if state.has(Feature::FollowingSecondaries) {
        measurement.secondaries = secondaries;
    } else {
        // Nodes of the previous release cannot store the list.
        measurement.reasons.extend(kept_by_secondaries(&drill.region, &secondaries));
    }
}

/// Describes the clients that the drill cannot move, according to the forecast.
fn reasons_to_stay(state: &ServedState, drill: &Drill) -> Vec<String> {
    let mut stuck = stuck_names(&state.derive(|state| with_region_out(state, drill.clone())));
    stuck.retain(|names| drill.applies_to(&names.pool, &names.region));
    let groups = StayingNames::groups(&stuck).take(REASONS_MAX);
    let mut reasons: Vec<String> = groups.map(|group| group.problem).collect();

    // The answers for a name do not show which of its pools they came from.
    let config = &state.config;
    let mut others = BTreeSet::new();
    for name in config
        .names
        .values()
        .filter(|name| name.pools.iter().any(|entry| drill.covers(&entry.pool)))
    {
        let pools = name.pools.iter().filter_map(|entry| config.pools.get(&entry.pool));
        let spared = pools.filter(|pool| !drill.covers(&pool.id) && pool.reaches(&drill.region));
        others.extend(spared.map(|pool| &pool.id));
    }
    if !others.is_empty() {
        let pools = first_and_more(others);
        let region = &drill.region;
        reasons.push(format!(
            "the same names also reach {region} through pool {pools}, which was not drilled"
        ));
    }
    reasons
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::{declared, traffic_file};
    use gslb_api::{NodeLine, NodeReport};
    use gslb_state::Revision;
    use gslb_state::drill::TakenStep;

    /// Returns a node that has counted 100 answers for `iad`, given the index at which it saw a step and the duration.
    fn node(name: &str, counted: Option<(u64, u64)>) -> NodeStatus {
        let count = counted.map(|(index, counted_ms)| DrillCount {
            drill: 1,
            step_index: Some(index),
            counted_ms,
            answers: [("iad".to_owned(), 100)].into(),
            samples: None,
        });
        let report = NodeReport { drill_counts: Vec::from_iter(count), ..NodeReport::default() };
        let node = NodeLine { name: name.to_owned(), ..NodeLine::default() };
        NodeStatus { node, heard: true, heard_ms_ago: None, report: Some(report) }
    }

    #[test]
    fn late_restarted_and_silent_nodes_are_listed() {
        let step = |keep, index, at_ms| TakenStep {
            keep,
            at_ms,
            revision: Revision { index, ..Revision::default() },
            note: None,
        };
        let mut drill = Drill::minimal(1, "fra".parse().unwrap(), None, 1_000);
        drill.taken = vec![step(0, 10, 0), step(1_000, 20, 60_000)];
        let nodes = [
            node("punctual", Some((10, 60_000 - UNCOUNTED_MS_MAX))),
            node("restarted", Some((19, 59_999 - UNCOUNTED_MS_MAX))),
            node("other step", Some((20, 60_000))),
            node("silent", None),
        ];
        let state = declared(&traffic_file());
        let sum = |nodes, now_ms| sum(&state, &drill, Period::Step(0), nodes, now_ms);

        assert_eq!(sum(&nodes[..2], 60_000).unwrap().missing, ["restarted"]);
        assert_eq!(sum(&nodes, 59_999 + WAIT_MS_MAX), None);
        let measurement = sum(&nodes, 60_000 + WAIT_MS_MAX).unwrap();
        assert_eq!(measurement.missing, ["restarted", "other step", "silent"]);
        assert_eq!(measurement.total(), 200);
    }
}
