//! Counts the answers of one node for each step of the running drills.
//!
//! A step reaches the nodes at different times, so each node decides which of its answers belong to it. The node reads
//! its counters in short intervals. An interval counts for a step only if the node served that step at both ends.

use super::counted_names::CountedNames;
use crate::dns::sampled_answers::SampledAnswer;
use gslb_api::DrillCount;
use gslb_state::drill::Drill;
use gslb_state::{Revision, State};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The answers of this node between two readings of its counters.
#[derive(Default)]
pub(super) struct Interval {
    pub(super) duration_ms: u64,
    /// The answers for all names, by region.
    pub(super) answers: BTreeMap<String, u64>,
    /// `None` if the node samples no clients.
    pub(super) sampled: Option<Vec<SampledAnswer>>,
    /// The ID of each region in `sampled`, by index.
    pub(super) regions: Arc<[Box<str>]>,
}

/// The names whose answers count for a drill.
enum Names {
    All,
    /// The names that use the drilled pools. Only samples show the answers for single names.
    Only(CountedNames),
}

impl Names {
    fn of(drill: &Drill, state: &State) -> Self {
        if drill.covers_all_pools() {
            Self::All
        } else {
            Self::Only(CountedNames::of(drill, state))
        }
    }

    /// Adds the answers for these names to a count.
    fn add(&self, interval: &Interval, count: &mut DrillCount) {
        match (self, &interval.sampled) {
            (Self::All, _) => {
                for (region, answers) in
                    interval.answers.iter().filter(|(_, answers)| **answers > 0)
                {
                    *count.answers.entry(region.clone()).or_default() += answers;
                }
            }
            (Self::Only(names), Some(sampled)) => {
                let samples = count.samples.get_or_insert(0);
                for sample in sampled {
                    let Some(region) = interval.regions.get(usize::from(sample.region)) else {
                        continue;
                    };
                    if !names.counts(sample.name, region) {
                        continue;
                    }
                    *count.answers.entry(region.to_string()).or_default() +=
                        u64::from(sample.answers);
                    *samples += 1;
                }
            }
            (Self::Only(_), None) => return,
        }
        count.counted_ms += interval.duration_ms;
    }
}

/// The step of a drill whose answers are being counted.
struct OpenStep {
    /// The share that the region keeps. Observers know nothing else about a step.
    keep: u16,
    /// The revision at which this node first saw the step.
    seen: Revision,
    /// Whether the node served the step at the previous reading.
    is_served: bool,
    names: Names,
    count: DrillCount,
}

impl OpenStep {
    fn new(drill: &Drill, state: &State) -> Self {
        let seen = state.revision();
        Self {
            keep: drill.keep,
            seen,
            is_served: false,
            names: Names::of(drill, state),
            count: DrillCount {
                drill: drill.id,
                step_index: Some(seen.index),
                ..DrillCount::default()
            },
        }
    }
}

/// The open step of each running drill, by the drill's ID.
#[derive(Default)]
pub(super) struct Counter(BTreeMap<u64, OpenStep>);

impl Counter {
    pub(super) fn is_idle(&self) -> bool {
        self.0.is_empty()
    }

    /// Counts an interval, and returns the periods that have ended.
    ///
    /// The caller must read `served` before the counters, and `state` after them. The serving set at the end of the
    /// interval is then neither older than the first, nor newer than the second.
    pub(super) fn advance(
        &mut self,
        served: Revision,
        interval: &Interval,
        state: &State,
        last_minute: impl Fn() -> Interval,
    ) -> Vec<DrillCount> {
        let mut ended = Vec::new();
        let mut previous = std::mem::take(&mut self.0);
        for drill in state.drills.running.values() {
            let mut step = match previous.remove(&drill.id) {
                Some(step) if step.keep == drill.keep => step,
                Some(step) => {
                    ended.push(step.count);
                    OpenStep::new(drill, state)
                }
                None => {
                    let step = OpenStep::new(drill, state);
                    let mut before = DrillCount { drill: drill.id, ..DrillCount::default() };
                    step.names.add(&last_minute(), &mut before);
                    ended.push(before);
                    step
                }
            };

            if step.is_served {
                step.names.add(interval, &mut step.count);
            }
            step.is_served = served >= step.seen;
            self.0.insert(drill.id, step);
        }

        ended.extend(previous.into_values().map(|step| step.count));
        ended
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::{declared, traffic_file};
    use gslb_data_path::compile::Steered;
    use gslb_model::DnsName;

    fn drilled(index: u64, pool: Option<&str>, keep: Option<u16>) -> State {
        let mut state = State { index, ..declared(&traffic_file()) };
        let pool = pool.map(|pool| pool.parse().unwrap());
        let drill = keep.map(|keep| (1, Drill::minimal(1, "fra".parse().unwrap(), pool, keep)));
        Arc::make_mut(&mut state.drills).running.extend(drill);
        state
    }

    fn answered(region: &str, answers: u64) -> Interval {
        let answers = BTreeMap::from([(region.to_owned(), answers)]);
        Interval { duration_ms: 100, answers, ..Interval::default() }
    }

    #[test]
    fn answers_count_only_while_the_node_serves_the_step() {
        let (out, back) = (drilled(10, None, Some(0)), drilled(12, None, None));
        let (old, new) = (drilled(9, None, None).revision(), out.revision());
        let mut counter = Counter::default();
        let mut advance = |served, interval: Interval, state| {
            counter.advance(served, &interval, state, || answered("fra", 600))
        };

        let [before] = advance(old, answered("fra", 1), &out).try_into().unwrap();
        assert_eq!((before.step_index, before.answers), (None, answered("fra", 600).answers));

        // The node is still building the step, and then switches during an interval.
        assert_eq!(advance(old, answered("fra", 2), &out), []);
        assert_eq!(advance(new, answered("fra", 4), &out), []);
        assert_eq!(advance(new, answered("iad", 8), &out), []);
        assert_eq!(advance(new, answered("iad", 16), &out), []);

        let [step] = advance(new, answered("fra", 32), &back).try_into().unwrap();
        assert_eq!((step.step_index, step.counted_ms), (Some(10), 200));
        assert_eq!(step.answers, answered("iad", 24).answers);
        assert!(counter.is_idle());
    }

    #[test]
    fn drill_of_a_pool_counts_the_samples_of_its_names() {
        let state = drilled(10, Some("web"), Some(0));
        let sample = |name: &DnsName| SampledAnswer {
            name: Steered::key_of(name.wire()),
            region: 1,
            answers: 5,
        };
        let own = sample(state.config.names.keys().next().unwrap());
        let other = sample(&"other.g.example".parse().unwrap());

        for (sampled, expected) in [(Some(vec![own, other, own]), Some(10)), (None, None)] {
            let minute = || Interval {
                sampled: sampled.clone(),
                regions: ["fra".into(), "iad".into()].into(),
                ..answered("fra", 99)
            };
            let ended = Counter::default().advance(state.revision(), &minute(), &state, minute);
            let [before] = ended.try_into().unwrap();
            assert_eq!(before.answers.into_iter().next(), expected.map(|n| ("iad".to_owned(), n)));
            assert_eq!(before.counted_ms > 0, expected.is_some());
        }
    }
}
