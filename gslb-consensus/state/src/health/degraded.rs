//! The state between up and down. A degraded endpoint counts as up everywhere, so it starts no brake, fallback or manual
//! failover. Only the steering code avoids it, and only in favour of healthy endpoints.
//!
//! ```text
//! votes --quorum of the monitor--> degraded --unless most of the pool is degraded too--> avoided --> steering
//! ```

use super::RoughTime;
use super::Vote;
use super::stored_cause::StoredCause;
use crate::schedule::Scheduled;
use crate::{EndpointState, Health, OldFeature, State, StateSource, Subject};
use gslb_model::{Endpoint, EndpointId, Monitor, Pool};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// The cause of a degradation. `apply` uses the order of the variants, so it must not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "StoredCause", into = "StoredCause")]
pub enum Degradation {
    /// The endpoint has recovered from a failure, and its cooldown has not ended.
    Cooldown,
    /// The endpoint's load balancer fails more requests than `max_errors` allows.
    RequestErrors,
    SlowProbes,
    FailedProbes,
    /// No node can probe the endpoint, although the check passes elsewhere. It may only have old TLS ciphers.
    NoVerdict,
    /// The probes exceed the learned limit. A node that starts continues with `usual`, for the monitor whose ID has
    /// the checksum `monitor`.
    SlowerThanUsual {
        usual: RoughTime,
        took: RoughTime,
        monitor: [u8; 2],
    },
    RareErrors,
    /// The votes report a standby where no election counts them: on one address of a host name, or in a pool that has
    /// just lost `expect = "one"`.
    StandbyVotes,
}

/// The harm that a degradation does to clients, from least to most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    Slow,
    RareErrors,
    Errors,
    Unknown,
    Unreachable,
}

impl Degradation {
    pub fn severity(self) -> Severity {
        match self {
            Self::SlowProbes | Self::SlowerThanUsual { .. } => Severity::Slow,
            Self::RareErrors => Severity::RareErrors,
            Self::Cooldown | Self::RequestErrors | Self::FailedProbes => Severity::Errors,
            Self::NoVerdict | Self::StandbyVotes => Severity::Unknown,
        }
    }

    /// Returns whether nearly all requests still succeed, so that an overload elsewhere would be worse.
    pub fn is_mild(self) -> bool {
        self.severity() < Severity::Errors
    }

    /// Returns a sort key for choosing one of several causes. The greatest key belongs to the most severe cause, except
    /// that a cooldown ranks below all others.
    pub fn rank(&self) -> impl Ord + use<> {
        (*self != Self::Cooldown, self.severity(), *self)
    }

    /// Returns whether load can be the cause, so that moving the clients could spread the problem.
    pub fn may_be_overload(self) -> bool {
        !matches!(self, Self::Cooldown | Self::NoVerdict)
    }
}

impl fmt::Display for Degradation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Cooldown => "cooldown",
            Self::RequestErrors => "failed requests",
            Self::SlowProbes => "slow probes",
            Self::FailedProbes => "failed probes",
            Self::NoVerdict => "no verdict",
            Self::StandbyVotes => "standby",
            Self::RareErrors => "occasional errors",
            Self::SlowerThanUsual { usual, took, .. } => {
                return write!(f, "slower than usual: {took} instead of {usual}");
            }
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Degraded {
    pub cause: Degradation,
    pub since_ms: u64,
}

/// The degraded endpoints of a pool that answers avoid.
pub type AvoidedEndpoints = BTreeMap<EndpointId, Degradation>;

/// Returns whether a node finds an endpoint up, with at most a mild degradation.
fn is_healthy_or_mild(vote: &Vote) -> bool {
    vote.up && vote.degradation().is_none_or(Degradation::is_mild)
}

impl State {
    /// Returns the degradation of an endpoint, or `None` if it is healthy, down or under an override.
    pub fn degraded(&self, pool: &Pool, endpoint: &Endpoint) -> Option<Degraded> {
        let degraded = self.health.agreed.get(&endpoint.id)?.degraded?;
        let by_probes = (EndpointState::Up, StateSource::Probes);
        (self.endpoint_state(pool, endpoint) == by_probes).then_some(degraded)
    }

    /// Returns the degraded endpoints that every name of the pool avoids. The decision for a name can avoid more.
    ///
    /// The endpoints that may be overloaded are avoided only if they are at most half of the working endpoints.
    pub fn avoided(&self, pool: &Pool) -> AvoidedEndpoints {
        // The brake keeps failed endpoints up, and clients must not be moved to those.
        let mut avoided = AvoidedEndpoints::new();
        if pool.endpoints.iter().any(|endpoint| self.held.contains_key(&endpoint.id)) {
            return avoided;
        }

        for endpoint in &pool.endpoints {
            if let Some(degraded) = self.degraded(pool, endpoint)
                && self.undone_move(&pool.id, degraded.cause).is_none()
            {
                avoided.insert(endpoint.id.clone(), degraded.cause);
            }
        }

        // Moving the clients of most endpoints to the rest could spread an overload.
        let overloaded = avoided.values().filter(|cause| cause.may_be_overload()).count();
        if overloaded > 0 {
            let working = pool
                .endpoints
                .iter()
                .filter(|endpoint| self.endpoint_state(pool, endpoint).0 == EndpointState::Up)
                .count();
            if overloaded * 2 > working {
                avoided.retain(|_, cause| !cause.may_be_overload());
            }
        }
        avoided
    }

    /// Returns the current degradation of an endpoint or address, and then those that the endpoint's transitions have
    /// recorded since it was last healthy, newest first. The result is empty if the subject is healthy.
    pub fn recent_degradations(&self, subject: &Subject) -> impl Iterator<Item = Degradation> {
        let current = self.degradation_of(subject);
        let is_impaired = current.is_some() || self.is_committed_down(subject);

        let transitions = is_impaired.then(|| self.health_transitions.newest());
        let earlier = transitions
            .into_iter()
            .flatten()
            .filter(|transition| transition.endpoint == subject.endpoint)
            .take_while(|transition| !transition.up || transition.degraded.is_some())
            .filter_map(|transition| transition.degraded);
        current.into_iter().chain(earlier)
    }

    /// Returns whether clients stay at an endpoint or address that a node finds slow. They stay if it has no committed
    /// degradation, if their move was undone, or if neither its pool nor an alternative pool has a healthy endpoint.
    pub fn keeps_clients_while_slow(&self, subject: &Subject) -> bool {
        let Some((pool, _)) = self.config.endpoint(&subject.endpoint) else { return true };
        let Some(cause) = self.degradation_of(subject) else { return true };
        if self.undone_move(&pool.id, cause).is_some() {
            return true;
        }

        let pools = self.with_alternatives([pool.id.clone()].into());
        !pools.into_iter().any(|pool| self.has_undegraded_endpoint(pool))
    }

    /// Returns whether a pool has a monitored endpoint that is in service and not degraded.
    fn has_undegraded_endpoint(&self, pool: &Pool) -> bool {
        self.in_service(pool)
            .iter()
            .any(|endpoint| pool.is_monitored(endpoint) && self.degraded(pool, endpoint).is_none())
    }

    /// Returns whether enough other endpoints or addresses of a region have been up since before the failure of
    /// `subject`. Returns `false` for an unknown endpoint.
    pub fn has_region_stayed_up(&self, subject: &Subject) -> bool {
        let id = &subject.endpoint;
        let health = self.health.agreed.get(id);

        // One address has failed, but its host name has stayed up.
        if let Some(address) = subject.address
            && let Some(address_health) = self.health_of_address(id, address)
            && health.is_some_and(|health| health.up && health.since_ms <= address_health.since_ms)
        {
            return true;
        }

        let Some((pool, endpoint)) = self.config.endpoint(id) else { return false };
        let failed_ms = health.map_or(u64::MAX, |health| health.since_ms);
        let mut in_region = 0;
        let mut stayed_up = 0;
        for other in pool.endpoints.iter().filter(|other| other.region == endpoint.region) {
            in_region += 1;
            let other_health = self.health.agreed.get(&other.id);
            let has_stayed_up =
                other_health.is_none_or(|health| health.up && health.since_ms <= failed_ms);
            if other.id != *id && has_stayed_up {
                stayed_up += 1;
            }
        }
        stayed_up >= pool.required_endpoints(in_region)
    }

    /// Returns the degradation that the votes give an endpoint that is up, or `None` if it counts as healthy.
    /// `was_down` is set if it has just recovered. A degradation keeps its start time when its cause changes.
    pub(super) fn voted_degradation(
        &self,
        id: &EndpointId,
        monitor: &Monitor,
        was_down: bool,
    ) -> Option<Degraded> {
        if self.takes_part_in_election(id) {
            return None;
        }
        let current = self.health.agreed.get(id).and_then(|health| health.degraded);
        let since_ms = current.map_or(self.time_ms, |degraded| degraded.since_ms);

        if self.is_unprobed(id, monitor) {
            return Some(Degraded { cause: Degradation::NoVerdict, since_ms });
        }
        let votes = self.votes_and_abstentions(id);
        if !monitor.sites.is_empty() && votes.clone().all(|(_, vote)| vote.is_old) {
            // The monitor's sites have no current vote yet. The servers may return later than their node.
            return current;
        }
        // Like the health, a degradation stays until there are results that can end it.
        let has_no_news = votes.clone().next().is_none() || self.is_probe_paused(id);
        if has_no_news && self.has(OldFeature::CompleteSchedule) {
            return current;
        }

        // The probes of a host name stay at one address, so they show little about the others. The results of the
        // addresses therefore replace the endpoint's own result, except for a cooldown that the brake does not hide.
        let (pool, _) = self.config.endpoint(id)?;
        let is_frozen = self.brakes.since(&pool.id).is_some();
        let was_healthy = !was_down && current.is_none();
        let mut cause = self.degradation_by(id, monitor, votes, was_healthy);
        let hides_cooldown = is_frozen && self.has(OldFeature::CompleteSchedule);
        if (cause != Some(Degradation::Cooldown) || hides_cooldown)
            && let Some(cause_of_addresses) = self.shared_degradation(id)
        {
            cause = cause_of_addresses;
        }
        let cause = cause?;

        if is_frozen && self.brake_hides_degradation(id, monitor, cause) {
            return None;
        }
        Some(Degraded { cause, since_ms })
    }

    /// Returns whether an endpoint of a frozen pool counts as healthy despite this cause. The brake hides a failure
    /// together with its cooldown. Without [`OldFeature::DegradedUnderBrake`], it hides every degradation.
    fn brake_hides_degradation(
        &self,
        id: &EndpointId,
        monitor: &Monitor,
        cause: Degradation,
    ) -> bool {
        !self.has(OldFeature::DegradedUnderBrake)
            || cause == Degradation::Cooldown
            || self.voted_health(id, monitor) == Some(false)
    }

    /// Applies the monitor's quorum to the degradations in the votes on an endpoint, or on one of its addresses.
    /// Returns the cause, or `None` if it counts as healthy. If the votes decide nothing, `was_healthy` decides.
    pub(crate) fn degradation_by<'v>(
        &self,
        id: &EndpointId,
        monitor: &Monitor,
        votes: impl Iterator<Item = (u64, &'v Vote)> + Clone,
        was_healthy: bool,
    ) -> Option<Degradation> {
        let up_votes =
            votes.clone().map(|(_, vote)| vote).filter(|vote| vote.up && !vote.abstains());

        // Some nodes cannot probe the endpoint, and no other node currently finds it up.
        let has_abstention = votes.clone().any(|(_, vote)| vote.abstains());
        if has_abstention && up_votes.clone().all(|vote| vote.is_old) {
            if was_healthy && self.is_probe_paused(id) {
                return None;
            }
            return Some(Degradation::NoVerdict);
        }

        // Choose one of the reported causes. Without `AutoDegrade`, the order of the variants decides.
        let causes = up_votes.filter_map(Vote::degradation);
        let mut cause = causes.clone().max()?;
        if self.has(OldFeature::AutoDegrade) {
            // The errors of an outvoted node do not make a slow endpoint a failing one.
            let prefers_mild =
                self.decide_by(id, monitor, votes.clone(), is_healthy_or_mild) == Some(true);
            cause = causes.max_by_key(|cause| (prefers_mild && cause.is_mild(), cause.rank()))?;
        }

        let is_healthy =
            self.decide_by(id, monitor, votes, Vote::is_healthy).unwrap_or(was_healthy);
        // A cooldown only follows a failure that has moved traffic.
        let is_needless_cooldown = was_healthy && cause == Degradation::Cooldown;
        if is_healthy || is_needless_cooldown { None } else { Some(cause) }
    }

    /// Recomputes the degradation of the endpoints of a pool that are up, and the failed paths of all its endpoints.
    pub(crate) fn update_degradations(&mut self, _: Scheduled, pool: &Pool) {
        if !self.has(OldFeature::DegradedState) {
            return;
        }
        let config = Arc::clone(&self.config);
        for endpoint in &pool.endpoints {
            if let Some(monitor) = config.monitor_of(pool, endpoint) {
                self.commit_voted_degradation(&endpoint.id, monitor);
            }
        }

        for endpoint in &pool.endpoints {
            self.update_paths(&endpoint.id);
        }
        self.watch_moves(pool);
    }

    /// Stores the degradation that the votes give an endpoint, unless the endpoint is down. Records a transition if it
    /// changes between healthy and degraded.
    fn commit_voted_degradation(&mut self, id: &EndpointId, monitor: &Monitor) {
        let health = match self.health.agreed.get(id) {
            Some(health) if health.up => health.clone(),
            Some(_) => return,
            None => {
                // An endpoint that nodes cannot probe may never get a verdict, but needs an entry for its degradation.
                let cannot_be_probed = self.is_unprobed(id, monitor)
                    || self.votes_and_abstentions(id).any(|(_, vote)| vote.abstains());
                if !cannot_be_probed {
                    return;
                }
                Health::new(true, self.time_ms)
            }
        };

        let before = health.degraded;
        let after = self.voted_degradation(id, monitor, false);
        if before == after {
            return;
        }
        let health = Health { degraded: after, ..health };
        Arc::make_mut(&mut self.health).agreed.insert(id.clone(), health);

        // An endpoint that the brake holds gets a transition of its own.
        let has_started_or_ended = before.is_some() != after.is_some();
        if has_started_or_ended && self.voted_health(id, monitor) != Some(false) {
            self.record_transition(id, true, monitor);
        }
        if before.is_none() {
            self.start_settling(id);
        }
    }
}
