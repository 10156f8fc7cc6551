//! Answers "does this site work?" for the names with manual failback. A site is one region of one pool.
//!
//! | | ordinary manual failback | `single_site` |
//! |---|---|---|
//! | is up | the region is up, and has IPv4 if another region has | enough endpoints pass, whether drained or not |
//! | has failed | probes or the uplink have taken it down, and no later drain | it is not up, or needs endpoints without an uplink |
//! | can take over | it is up without the brake, and has its uplink | the same, and it is also eligible |
//!
//! `apply` runs these rules, so every change must keep the recorded logs replaying.

use crate::{EndpointState, Feature, OverrideKind, OverrideTarget, State};
use gslb_model::{Endpoint, Pool, RegionId, Target};
use std::collections::BTreeSet;

/// The facts about a site. Each is computed on demand, because most callers need only one.
#[derive(Clone, Copy)]
pub struct SiteFacts<'s> {
    state: &'s State,
    pool: &'s Pool,
    region: &'s RegionId,
    rules: Rules,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Rules {
    Ordinary,
    SingleSite,
}

impl State {
    pub fn site<'s>(&'s self, pool: &'s Pool, region: &'s RegionId) -> SiteFacts<'s> {
        let rules = if self.is_single_site(&pool.id) { Rules::SingleSite } else { Rules::Ordinary };
        SiteFacts { state: self, pool, region, rules }
    }
}

impl<'s> SiteFacts<'s> {
    /// Returns whether the site can be the active one.
    pub fn is_up(self) -> bool {
        let Self { state, pool, .. } = self;
        let is_up = |region: &RegionId| state.region_in(pool, region).is_up();
        let serves_ipv4 = |it: &Endpoint| {
            state.ipv4_state(pool, it) == Some(EndpointState::Up) && is_up(&it.region)
        };
        match self.rules {
            Rules::Ordinary => {
                is_up(self.region)
                    && !(self.is_ipv4_out() && pool.endpoints.iter().any(serves_ipv4))
            }
            Rules::SingleSite => self.works_without(&|_| false),
        }
    }

    /// Returns whether the site is down because of a failure, and not because of a later drain or drill.
    pub fn has_failed(self) -> bool {
        let Self { state, pool, region, .. } = self;
        let is_unplanned = || {
            state.has_lost_site_of(region)
                || !state.was_drained_last(state.endpoints_behind(pool, region))
        };
        match self.rules {
            Rules::Ordinary => self.is_cut_off() || (self.is_lost() && is_unplanned()),
            Rules::SingleSite => !self.works_without(&|it| state.is_offline(it)),
        }
    }

    /// Returns whether a failover can choose the site.
    pub(super) fn can_take_over(self) -> bool {
        self.is_up()
            && !self.is_held_up()
            && !self.is_cut_off()
            && (self.rules == Rules::Ordinary || self.is_eligible())
    }

    /// Returns whether the site passes its probes and is in service.
    pub fn is_eligible(self) -> bool {
        let Self { state, pool, region, .. } = self;
        let is_sound = |pool: &Pool, it: &Endpoint| {
            state.passes(pool, it) && !state.held.contains_key(&it.id) && !state.is_offline(it)
        };
        let mut behind = state.endpoints_behind(pool, region).into_iter();
        self.has_enough(&|it| {
            is_sound(pool, it) && state.endpoint_state(pool, it).0 == EndpointState::Up
        }) && behind.any(|(pool, it)| state.steered_target(it).is_none() && is_sound(pool, it))
    }

    /// Returns whether the site is up only because the brake holds back its failures.
    pub(super) fn is_held_up(self) -> bool {
        let held = &self.state.held;
        !held.is_empty() && self.is_up() && !self.works_without(&|it| held.contains_key(&it.id))
    }

    /// Returns whether the site is up only because its endpoints have no replacement for their lost uplink.
    fn is_cut_off(self) -> bool {
        !self.state.offline_regions.is_empty()
            && self.is_up()
            && !self.works_without(&|it| self.state.is_offline(it))
    }

    /// Returns whether the site would work if the endpoints with a problem were down.
    fn works_without(self, has_problem: &dyn Fn(&Endpoint) -> bool) -> bool {
        let Self { state, pool, region, .. } = self;
        match self.rules {
            Rules::Ordinary => {
                state.endpoints_behind(pool, region).into_iter().any(|(pool, it)| {
                    state.is_forced_up(pool, it)
                        || (state.steered_target(it).is_none()
                            && !has_problem(it)
                            && state.state_without_nesting(pool, it).0 == EndpointState::Up)
                })
            }
            Rules::SingleSite => self.has_enough(&|it| {
                // A new address has not failed.
                let passes = state.passes(pool, it) || state.awaiting_verdict.contains(&it.id);
                !self.is_forced_down(it)
                    && ((passes && !has_problem(it))
                        || state.is_forced(pool, it, OverrideKind::ForceUp))
            }),
        }
    }

    /// A longer drain by another author can cover a `force down` of the same target.
    pub(super) fn is_forced_down(self, endpoint: &Endpoint) -> bool {
        let mut all = self.state.overrides_for(self.pool, endpoint).flat_map(|(set, _)| set.all());
        all.any(|set| set.kind == OverrideKind::ForceDown)
    }

    /// Returns whether the endpoints that count meet the minimum, and include an IPv4 endpoint if the site has any.
    pub(crate) fn has_enough(self, counts: &dyn Fn(&Endpoint) -> bool) -> bool {
        let ipv4 = self.endpoints().filter(|it| self.state.ipv4_state(self.pool, it).is_some());
        self.endpoints().filter(|it| counts(it)).count()
            >= self.pool.required_endpoints(self.endpoints().count())
            && ipv4.map(counts).max() != Some(false)
    }

    /// Returns whether the site is down because of its probes rather than an operator or a drill. An endpoint that
    /// failed while it was drained, for example during a restart, does not count as failed. This holds even if the
    /// drain ends before the endpoint recovers. If the nodes of its site have failed too, the failure was not planned.
    pub(super) fn is_lost(self) -> bool {
        let Self { state, pool, region, .. } = self;
        // If the IPv4 addresses are all out, the clients have already moved, so IPv6 failures do not count.
        let is_ipv4_out = self.is_ipv4_out();
        let is_sick = |it: &Endpoint| {
            let own = if is_ipv4_out {
                state.ipv4_state(pool, it)
            } else {
                Some(state.endpoint_state(pool, it).0)
            };
            (own == Some(EndpointState::Sick) && !state.failed_while_out.contains(&it.id))
                || (state.has(Feature::RememberedFailovers)
                    && !state.health.is_up(&it.id)
                    && state.has_lost_site_of(region))
        };
        !self.is_up() && self.endpoints().any(is_sick)
    }

    /// Returns whether an operator or a drill has taken out endpoints of the site, and its other endpoints are up.
    pub fn is_only_taken_out(self) -> bool {
        let states = BTreeSet::from_iter(
            self.endpoints().map(|it| self.state.endpoint_state(self.pool, it).0),
        );
        states.last() > Some(&EndpointState::Sick) && !states.contains(&EndpointState::Sick)
    }

    pub fn has_lost_ipv4(self) -> bool {
        self.best_ipv4_state() == Some(EndpointState::Sick)
    }

    fn is_ipv4_out(self) -> bool {
        self.best_ipv4_state().is_some_and(|best| best != EndpointState::Up)
    }

    /// Returns `None` before format generation 16, when only whole regions failed over.
    fn best_ipv4_state(self) -> Option<EndpointState> {
        let states = self.endpoints().filter_map(|it| self.state.ipv4_state(self.pool, it));
        self.state.has(Feature::FamilyFailover).then(|| states.min()).flatten()
    }

    pub(super) fn endpoints(self) -> impl Iterator<Item = &'s Endpoint> {
        self.pool.endpoints.iter().filter(move |it| it.region == *self.region)
    }
}

impl State {
    /// Returns whether an endpoint is healthy regardless of its overrides, and has not lost all its IPv4 addresses.
    pub(super) fn passes(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        let excluded = self.excluded_addresses.get(&endpoint.id);
        let all =
            self.address_health.get(&endpoint.id).into_iter().flat_map(|it| it.addresses.keys());
        let are_out = all
            .filter(|it| it.is_ipv4())
            .map(|it| excluded.is_some_and(|all| all.contains_key(it)));
        self.is_healthy(pool, endpoint) && are_out.min() != Some(true)
    }

    /// Returns the best state of an endpoint's IPv4 addresses. Returns `None` if the endpoint has none. A host name
    /// whose addresses are not probed individually is assumed to have one.
    fn ipv4_state(&self, pool: &Pool, endpoint: &Endpoint) -> Option<EndpointState> {
        let state = self.endpoint_state(pool, endpoint).0;
        if let Target::Address(address) = endpoint.target {
            return address.is_ipv4().then_some(state);
        }
        let Some(host) = self.address_health.get(&endpoint.id) else { return Some(state) };
        let excluded = self.excluded_addresses.get(&endpoint.id);
        let excluded = excluded.filter(|_| !self.is_forced_up(pool, endpoint));
        let state_of = |address| match excluded.is_some_and(|all| all.contains_key(address)) {
            true => state.max(EndpointState::Sick),
            false => state,
        };
        host.addresses.keys().filter(|address| address.is_ipv4()).map(state_of).min()
    }

    /// Returns whether an alias fails its probes because the steered name behind it is drained.
    pub(super) fn follows_drain(&self, pool: &Pool, alias: &Endpoint) -> bool {
        let others = || {
            self.endpoints_behind(pool, &alias.region)
                .into_iter()
                .filter(|(of, _)| of.id != pool.id)
        };
        self.nested_failure(pool, alias).is_some() && self.was_drained_last(others().collect())
    }

    /// Returns whether an operator or a drill took out one of these endpoints after the last failure among the others.
    fn was_drained_last(&self, endpoints: Vec<(&Pool, &Endpoint)>) -> bool {
        let event = |(pool, it): (&Pool, &Endpoint)| {
            let down_ms = self.health.agreed.get(&it.id).filter(|it| !it.up).map(|it| it.since_ms);
            let overrides = OverrideTarget::covering(pool, it)
                .filter_map(|(at, _)| Some(self.overrides.get(&at)?.since_ms));
            let drills =
                it.regions().filter_map(|id| Some(self.drill_on(&pool.id, id)?.started_ms));
            match self.state_without_nesting(pool, it).0 {
                EndpointState::Up => self.excluded_addresses.get(&it.id).map(|_| (u64::MAX, true)),
                EndpointState::Sick => {
                    Some((down_ms.unwrap_or(u64::MAX), !self.failed_while_out.contains(&it.id)))
                }
                _ => Some((overrides.chain(drills).min()?, false)),
            }
        };
        endpoints.into_iter().filter_map(event).max().is_some_and(|(_, is_failure)| !is_failure)
    }
}
