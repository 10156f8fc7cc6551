//! The state between up and down. A degraded endpoint counts as up everywhere, so it starts no brake, fallback or manual
//! failover. Only the steering code avoids it, and only in favour of healthy endpoints.
//!
//! ```text
//! votes --quorum of the monitor--> degraded --unless most of the pool is degraded too--> avoided --> steering
//! ```

use super::RoughTime;
use super::Vote;
use crate::schedule::Scheduled;
use crate::{EndpointState, Feature, Health, State, StateSource, Subject};
use gslb_model::{Endpoint, EndpointId, Monitor, Pool};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// The cause of a degradation. The order is part of the stored formats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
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
    /// The node gets no reply, although it reaches other endpoints. Only down votes have this cause, and the
    /// silent endpoints for which [`State::is_guarded`] holds.
    Unreachable,
    /// The node has had no reply since it started. Only down votes in pools with `single_site` have this cause.
    NeverReached,
    /// The endpoint replies, but does not pass its check. Only votes in pools with `expect = "one"` have this cause.
    Standby,
    /// A failure other than silence, for which [`State::is_guarded`] holds. No vote has this cause.
    GuardedFailure,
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
            Self::NoVerdict | Self::Standby => Severity::Unknown,
            Self::Unreachable | Self::NeverReached | Self::GuardedFailure => Severity::Unreachable,
        }
    }

    /// Returns whether nearly all requests still succeed, so that an overload elsewhere would be worse.
    pub fn is_mild(self) -> bool {
        self.severity() < Severity::Errors
    }

    /// Returns the key by which the greatest of several causes counts.
    pub fn rank(&self) -> impl Ord + use<> {
        (*self != Self::Cooldown, self.severity(), *self)
    }

    /// Returns whether a vote with the verdict `up` can carry this cause.
    pub fn fits(self, up: bool) -> bool {
        up != matches!(self, Self::Unreachable | Self::NeverReached)
    }

    /// Returns the feature that a vote needs to carry this cause.
    pub fn feature(self) -> Feature {
        match self {
            Self::NoVerdict => Feature::Abstentions,
            Self::NeverReached | Self::GuardedFailure => Feature::StaleSites,
            Self::Standby => Feature::Elections,
            Self::SlowerThanUsual { .. } | Self::RareErrors | Self::Unreachable => {
                Feature::AutoDegrade
            }
            _ => Feature::DegradedState,
        }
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
            Self::FailedProbes | Self::GuardedFailure => "failed probes",
            Self::NoVerdict => "no verdict",
            Self::Unreachable | Self::NeverReached => "unreachable",
            Self::Standby => "standby",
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

impl State {
    /// Returns the degradation of an endpoint, or `None` if it is healthy, down or under an override.
    pub fn degraded(&self, pool: &Pool, endpoint: &Endpoint) -> Option<Degraded> {
        let degraded = self.health.agreed.get(&endpoint.id)?.degraded?;
        let by_probes = (EndpointState::Up, StateSource::Probes);
        (self.endpoint_state(pool, endpoint) == by_probes).then_some(degraded)
    }

    /// Returns the endpoints that every name of the pool avoids. Endpoints that may be overloaded must be at most
    /// half of the working endpoints. The decision for a name can avoid more.
    pub fn avoided(&self, pool: &Pool) -> AvoidedEndpoints {
        // The brake keeps failed endpoints up, and clients must not be moved to those.
        if pool.endpoints.iter().any(|it| self.held.contains_key(&it.id)) {
            return AvoidedEndpoints::new();
        }
        let degraded = |it: &Endpoint| Some((it.id.clone(), self.degraded(pool, it)?.cause));
        let mut all = AvoidedEndpoints::from_iter(pool.endpoints.iter().filter_map(degraded));
        all.retain(|_, cause| self.undone_move(&pool.id, *cause).is_none());
        let impaired = all.values().filter(|cause| cause.may_be_overload()).count();
        let is_up = |it: &&Endpoint| self.endpoint_state(pool, it).0 == EndpointState::Up;
        if impaired > 0 && impaired * 2 > pool.endpoints.iter().filter(is_up).count() {
            all.retain(|_, cause| !cause.may_be_overload());
        }
        all
    }

    /// Returns the degradations since an endpoint or address was last healthy, newest first.
    pub fn recent_degradations(&self, subject: &Subject) -> impl Iterator<Item = Degradation> {
        let current = self.degradation_of(subject);
        let is_impaired = current.is_some() || self.is_committed_down(subject);
        let own = self
            .health_transitions
            .newest()
            .take_while(move |_| is_impaired)
            .filter(|it| it.endpoint == subject.endpoint);
        current.into_iter().chain(
            own.take_while(|it| !it.up || it.degraded.is_some()).filter_map(|it| it.degraded),
        )
    }

    /// Returns whether clients stay at an endpoint or address that a node finds slow.
    pub fn keeps_clients_while_slow(&self, subject: &Subject) -> bool {
        let both = self.config.endpoint(&subject.endpoint).zip(self.degradation_of(subject));
        let Some(((pool, _), cause)) = both else { return true };
        let has_healthy = |pool: &Pool| {
            self.in_service(pool)
                .iter()
                .any(|it| pool.is_monitored(it) && self.degraded(pool, it).is_none())
        };
        self.undone_move(&pool.id, cause).is_some()
            || !self.with_alternatives([pool.id.clone()].into()).into_iter().any(has_healthy)
    }

    /// Returns whether enough other endpoints or addresses of a region have been up since before a failure.
    pub fn has_region_stayed_up(&self, Subject { endpoint: id, address }: &Subject) -> bool {
        if let Some(own) = address.and_then(|it| self.health_of_address(id, it))
            && self.health.agreed.get(id).is_some_and(|it| it.up && it.since_ms <= own.since_ms)
        {
            return true;
        }
        let Some((pool, endpoint)) = self.config.endpoint(id) else { return false };
        let failed_ms = self.health.agreed.get(id).map_or(u64::MAX, |health| health.since_ms);
        let here = pool.endpoints.iter().filter(|other| other.region == endpoint.region);
        let has_stayed_up = |other: &&Endpoint| {
            let health = self.health.agreed.get(&other.id);
            other.id != *id && health.is_none_or(|it| it.up && it.since_ms <= failed_ms)
        };
        here.clone().filter(has_stayed_up).count() >= pool.required_endpoints(here.count())
    }

    /// Returns the degradation that the votes give an endpoint that is up. `was_down` is set if it has just recovered.
    pub(super) fn voted_degradation(
        &self,
        id: &EndpointId,
        monitor: &Monitor,
        was_down: bool,
    ) -> Option<Degraded> {
        let current = self.health.agreed.get(id).and_then(|health| health.degraded);
        if self.config.endpoint(id).is_some_and(|(pool, _)| pool.expects_one()) {
            return None;
        } else if self.is_unprobed(id, monitor) {
            let since_ms = current.map_or(self.time_ms, |it| it.since_ms);
            return Some(Degraded { cause: Degradation::NoVerdict, since_ms });
        } else if !monitor.sites.is_empty()
            && self.votes_and_abstentions(id).all(|(_, it)| it.is_old)
        {
            // The servers may return later than their node.
            return current;
        }
        let own = self.degradation_by(
            id,
            monitor,
            self.votes_and_abstentions(id),
            !was_down && current.is_none(),
        );
        // The probes of a host name stay at one address, so they show little about the others.
        let cause = self
            .shared_degradation(id)
            .filter(|_| own != Some(Degradation::Cooldown))
            .unwrap_or(own)?;
        // The brake hides a failure together with its cooldown.
        if self.brakes.since(&self.config.endpoint(id)?.0.id).is_some()
            && (!self.has(Feature::DegradedUnderBrake)
                || cause == Degradation::Cooldown
                || self.voted_health(id, monitor) == Some(false))
        {
            return None;
        }
        Some(Degraded { cause, since_ms: current.map_or(self.time_ms, |it| it.since_ms) })
    }

    /// Applies the monitor's quorum to the degradations in the votes on an endpoint, or on one of its addresses.
    pub(crate) fn degradation_by<'v>(
        &self,
        id: &EndpointId,
        monitor: &Monitor,
        votes: impl Iterator<Item = (u64, &'v Vote)> + Clone,
        was_healthy: bool,
    ) -> Option<Degradation> {
        let cast = votes.clone().filter(|(_, vote)| !vote.abstains());
        if votes.clone().any(|(_, vote)| vote.abstains())
            && !cast.clone().any(|(_, vote)| vote.up && !vote.is_old)
        {
            return (!(was_healthy && self.is_probe_paused(id))).then_some(Degradation::NoVerdict);
        }
        let causes = cast.filter_map(|(_, vote)| vote.degraded.filter(|_| vote.up));
        let mut cause = causes.clone().max()?;
        if self.has(Feature::AutoDegrade) {
            // The errors of an outvoted node do not make a slow endpoint a failing one.
            let is_mild = |vote: &Vote| vote.up && vote.degraded.is_none_or(Degradation::is_mild);
            let are_mild = self.decide_by(id, monitor, votes.clone(), is_mild) == Some(true);
            cause = causes.max_by_key(|it| (are_mild && it.is_mild(), it.rank()))?;
        }
        let is_healthy =
            self.decide_by(id, monitor, votes, Vote::is_healthy).unwrap_or(was_healthy);
        // A cooldown only follows a failure that has moved traffic.
        (!(is_healthy || (was_healthy && cause == Degradation::Cooldown))).then_some(cause)
    }

    /// Recomputes the degradation of the endpoints of a pool that are up.
    pub(crate) fn update_degradations(&mut self, _: Scheduled, pool: &Pool) {
        if !self.has(Feature::DegradedState) {
            return;
        }
        let config = Arc::clone(&self.config);
        for endpoint in &pool.endpoints {
            let id = &endpoint.id;
            let Some(monitor) = config.monitor_of(pool, endpoint) else { continue };
            let health = match self.health.agreed.get(id) {
                Some(known) if known.up => known.clone(),
                None if self.is_unprobed(id, monitor)
                    || self.votes_and_abstentions(id).any(|(_, vote)| vote.abstains()) =>
                {
                    Health::new(true, self.time_ms)
                }
                _ => continue,
            };
            let (before, after) = (health.degraded, self.voted_degradation(id, monitor, false));
            if before == after {
                continue;
            }
            Arc::make_mut(&mut self.health)
                .agreed
                .insert(id.clone(), Health { degraded: after, ..health });
            // An endpoint that the brake holds gets a transition of its own.
            if before.is_some() != after.is_some() && self.voted_health(id, monitor) != Some(false)
            {
                self.record_transition(id, true, monitor);
            }
            if before.is_none() {
                self.start_settling(id);
            }
        }
        pool.endpoints.iter().for_each(|it| self.update_paths(&it.id));
        self.watch_moves(pool);
    }
}
