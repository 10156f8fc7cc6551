//! The latest health transitions, each with its reason.

use super::{CheckOutcome, Degradation, Vote, VoteCause};
use crate::audit::push_newest;
use crate::formats::optional;
use crate::sites::Unprobed;
use crate::{OldFeature, State};
use gslb_model::limits::HEALTH_TRANSITIONS_MAX;
use gslb_model::{EndpointId, Monitor};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

/// The reason that marks a transition as caused by the mass-failure brake. Stored transitions have no other marker, so
/// this text and [`OLD_BRAKE_REASON`] are part of the state format and must not change.
const BRAKE_REASON: &str = "health is frozen: too many endpoints failed at once";
/// The same marker before format generation 13.
const OLD_BRAKE_REASON: &str = "the brake: too much of every region fell at once";

/// Returns whether the reason of a transition is the marker of the mass-failure brake.
fn is_brake_reason(reason: &str) -> bool {
    reason == BRAKE_REASON || reason == OLD_BRAKE_REASON
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthTransition {
    /// Log index of the command that caused the transition.
    pub index: u64,
    pub at_ms: u64,
    pub endpoint: EndpointId,
    /// The committed health after the transition. See [`Self::is_held`].
    pub up: bool,
    /// Number of up votes and number of down votes from live probing nodes.
    pub votes: (u16, u16),
    /// The reason given by the newest deciding vote, or a note that the mass-failure brake caused the transition.
    pub reason: String,
    /// The cause, if the endpoint is up but degraded.
    #[serde(with = "optional")]
    pub degraded: Option<Degradation>,
}

impl HealthTransition {
    /// Returns whether the endpoint fails its health checks, and counts as up only because of the mass-failure brake.
    pub fn is_held(&self) -> bool {
        self.up && is_brake_reason(&self.reason)
    }
}

/// The latest transitions, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthTransitions(VecDeque<Arc<HealthTransition>>);

impl HealthTransitions {
    pub(crate) fn add(&mut self, transition: HealthTransition) {
        push_newest(&mut self.0, Arc::new(transition), HEALTH_TRANSITIONS_MAX);
    }

    /// Iterates over the transitions, newest first.
    pub fn newest(&self) -> impl Iterator<Item = &HealthTransition> {
        self.0.iter().rev().map(AsRef::as_ref)
    }

    /// Returns the endpoints whose newest transition [is held](HealthTransition::is_held).
    fn held(&self) -> BTreeSet<EndpointId> {
        let mut held = BTreeSet::new();
        for transition in &self.0 {
            if transition.is_held() {
                held.insert(transition.endpoint.clone());
            } else {
                held.remove(&transition.endpoint);
            }
        }
        held
    }
}

/// Counts the votes with the verdict `up`, without abstentions.
fn count_verdicts(votes: &[(u64, &Vote)], up: bool) -> u16 {
    let count = votes.iter().filter(|(_, vote)| vote.up == up && !vote.abstains()).count();
    u16::try_from(count).unwrap_or(u16::MAX)
}

/// Returns the vote that best explains a transition, or `None` if no vote has the verdict `up`. It prefers votes with
/// the committed cause of degradation, then votes that do not abstain, then the newest vote, then the highest node ID.
fn explaining_vote<'v>(
    votes: &[(u64, &'v Vote)],
    up: bool,
    degraded: Option<Degradation>,
) -> Option<&'v Vote> {
    let supporting = votes.iter().filter(|(_, vote)| vote.up == up);
    let (_, vote) = supporting.max_by_key(|(node, vote)| {
        (vote.degraded == degraded.map(VoteCause::from), !vote.abstains(), vote.since_ms, *node)
    })?;
    Some(vote)
}

impl State {
    /// Adds the committed health of an endpoint to the history, with the votes that explain it.
    pub(super) fn record_transition(&mut self, endpoint: &EndpointId, up: bool, monitor: &Monitor) {
        let health = self.health.agreed.get(endpoint);
        let degraded = health.and_then(|health| health.degraded).map(|degraded| degraded.cause);
        let votes: Vec<(u64, &Vote)> = self.votes_and_abstentions(endpoint).collect();

        // If the change contradicts the votes, the mass-failure brake caused it.
        let contradicts_votes = self.voted_health(endpoint, monitor) == Some(!up);
        let reason = if self.is_unprobed(endpoint, monitor) {
            Unprobed::reason(monitor)
        } else if !contradicts_votes && let Some(vote) = explaining_vote(&votes, up, degraded) {
            self.transition_reason(endpoint, vote)
        } else {
            worded!(self.generation, "{BRAKE_REASON}", "{OLD_BRAKE_REASON}")
        };

        let transition = HealthTransition {
            index: self.index,
            at_ms: self.time_ms,
            endpoint: endpoint.clone(),
            up,
            votes: (count_verdicts(&votes, true), count_verdicts(&votes, false)),
            reason,
            degraded,
        };
        Arc::make_mut(&mut self.health_transitions).add(transition);
    }

    /// Returns the reason of a vote, with a note for a standby, which is up although its reply fails the check.
    fn transition_reason(&self, endpoint: &EndpointId, vote: &Vote) -> String {
        let is_standby =
            vote.up && self.outcome_if_up(endpoint, vote.degraded) == CheckOutcome::Standby;
        if is_standby && self.has(OldFeature::StandbyTransitions) {
            format!("standby, {}", vote.reason)
        } else {
            vote.reason.clone()
        }
    }

    /// Records the failures and recoveries among `touched` that leave the committed health unchanged because of the
    /// mass-failure brake. Records nothing before format generation 15, because older members would diverge.
    pub(super) fn record_held_transitions(&mut self, touched: &BTreeSet<EndpointId>) {
        if !self.has(OldFeature::HeldTransitions) || touched.is_empty() {
            return;
        }
        let held = self.health_transitions.held();
        if held.is_empty() && self.brakes.pools.is_empty() {
            return;
        }

        let config = Arc::clone(&self.config);
        for id in touched {
            if !self.health.is_up(id) {
                continue;
            }
            let Some(monitor) = config.monitor_by_endpoint(id) else { continue };
            let Some(passes) = self.voted_health(id, monitor) else { continue };

            let was_held = held.contains(id);
            let has_recovered = was_held && passes;
            let is_newly_held = !was_held && !passes;
            if has_recovered || is_newly_held {
                self.record_transition(id, true, monitor);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Generation;
    use crate::bench::Bench;
    use crate::health::verdict_tests::{ALL, traffic};

    /// Returns the transitions of an endpoint as words, oldest first.
    fn history(bench: &Bench, endpoint: &str) -> Vec<&'static str> {
        let all = bench.state.health_transitions.0.iter();
        let own = all.filter(|transition| transition.endpoint.as_str() == endpoint);
        own.map(|transition| match (transition.is_held(), transition.up) {
            (true, _) => "held",
            (false, true) => "up",
            (false, false) => "down",
        })
        .collect()
    }

    /// Fails two regions and then the third, which engages the mass-failure brake. All endpoints then recover.
    fn outage_and_recovery(generation: Generation) -> Bench {
        let mut bench = Bench::new(generation, 1, &traffic("", ""));
        bench.vote(1, true, &ALL);
        bench.vote(1, false, &ALL[..4]);
        bench.vote(1, false, &ALL[4..]);
        bench.vote(1, false, &ALL);
        bench.vote(1, true, &ALL);
        bench
    }

    #[test]
    fn held_endpoints_are_up_only_after_they_recover() {
        let bench = outage_and_recovery(Generation::NEWEST);
        assert_eq!(history(&bench, "fra-1"), ["up", "down", "held", "up"]);
        assert_eq!(history(&bench, "sin-1"), ["up", "held", "up"]);
    }

    #[test]
    fn older_generations_record_only_changes_of_committed_health() {
        for generation in [Generation::SECOND, Generation::FOURTEENTH] {
            let bench = outage_and_recovery(generation);
            assert_eq!(history(&bench, "fra-1"), ["up", "down", "held"]);
            assert_eq!(history(&bench, "sin-1"), ["up"]);
        }
    }

    #[test]
    fn reason_marks_a_standby_in_the_newest_generation() {
        let reason = |generation, degraded| {
            let vote = Vote {
                up: true,
                since_ms: 0,
                reason: "HTTP 503".to_owned(),
                is_confirmed: false,
                is_old: false,
                degraded,
                has_reply: false,
            };
            let state = State { generation, ..State::default() };
            state.transition_reason(&"db".parse().unwrap(), &vote)
        };
        assert_eq!(reason(Generation::NEWEST, Some(VoteCause::Standby)), "standby, HTTP 503");
        assert_eq!(reason(Generation::NEWEST, None), "HTTP 503");
        assert_eq!(reason(Generation::FIFTEENTH, Some(VoteCause::Standby)), "HTTP 503");
    }

    #[test]
    fn oldest_transitions_are_evicted() {
        let mut transitions = HealthTransitions::default();
        for index in 0..=HEALTH_TRANSITIONS_MAX as u64 {
            let (endpoint, reason) = ("e".parse().unwrap(), String::new());
            transitions.add(HealthTransition {
                index,
                at_ms: 0,
                endpoint,
                up: true,
                votes: (1, 0),
                reason,
                degraded: None,
            });
        }
        assert_eq!(transitions.newest().count(), HEALTH_TRANSITIONS_MAX);
        assert_eq!(transitions.newest().next().unwrap().index, HEALTH_TRANSITIONS_MAX as u64);
        assert_eq!(transitions.newest().last().unwrap().index, 1);
    }
}
