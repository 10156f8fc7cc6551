//! What names of one pool and policy are answered from.

use super::all_down_answer::AllDownAnswer;
use crate::compile::pool::pool_view::{Kind, PoolView};
use crate::steer::{Basis, Part, Ranks, Serving, Stages, Steering};
use gslb_model::{AllDown, Config, Fallback, Policy, PolicyId, Pool, PoolId, SteeredName};
use gslb_state::State;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

/// What names of one pool and policy are answered from. Equal sources are decided alike.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AnswerSource {
    pub policy: Option<Arc<Policy>>,
    pub view: Arc<PoolView>,
    /// The pool that the policy gives when no region of that is up.
    pub fallback: Option<Arc<PoolView>>,
}

#[derive(Clone, Debug)]
pub enum Outcome<'s> {
    /// Endpoints of regions, chosen by class.
    Regions(Decider<'s>),
    /// The same addresses to everybody.
    Addresses(&'s [IpAddr]),
    Nodata,
    Servfail,
}

#[derive(Clone, Debug)]
pub struct Decider<'s> {
    pub view: &'s PoolView,
    /// How; none: by weight.
    pub policy: Option<&'s Policy>,
    /// The tiers of the policy, if they share what is asked.
    pub stages: Option<Stages>,
    /// The regions that answer A and AAAA queries, where those are not all alike.
    pub serving: [Option<Serving>; 2],
}

/// Pool and policy of names: those that agree in both are decided together.
pub type Group<'s> = (&'s PoolId, Option<&'s PolicyId>);

/// All steered names, by what they are answered from.
pub fn names_by_group(config: &Config) -> BTreeMap<Group<'_>, Vec<&SteeredName>> {
    let mut groups: BTreeMap<Group<'_>, Vec<&SteeredName>> = BTreeMap::new();
    for name in config.names.values() {
        groups.entry((&name.pool, name.policy.as_ref())).or_default().push(name);
    }
    groups
}

impl AnswerSource {
    /// That of a group in a state; none: there is no such pool.
    pub fn of(state: &State, (pool, policy): Group<'_>) -> Option<Self> {
        let pool = state.config.pools.get(pool)?;
        let policy = policy.and_then(|id| state.config.policies.get(id));
        Some(Self::new(state, pool, policy, |pool| Arc::new(PoolView::new(state, pool))))
    }

    /// That of one name, with the addresses behind aliases if it is answered with them.
    pub fn of_name(state: &State, name: &SteeredName) -> Option<Self> {
        let pool = state.config.pools.get(&name.pool)?;
        let policy = name.policy.as_ref().and_then(|id| state.config.policies.get(id));
        let is_resolved = state.config.resolves_aliases(&name.name, pool);
        let view = |pool: &_| Arc::new(PoolView::of(state, pool, is_resolved));
        Some(Self::new(state, pool, policy, view))
    }

    /// The same, where `view` gives the view of a pool.
    pub fn new(
        state: &State,
        pool: &Arc<Pool>,
        policy: Option<&Arc<Policy>>,
        mut view: impl FnMut(&Arc<Pool>) -> Arc<PoolView>,
    ) -> Self {
        let own = view(pool);
        let instead = policy.and_then(|policy| policy.all_down.pool());
        let fallback = instead.and_then(|id| state.config.pools.get(id)).map(view);
        Self { policy: policy.cloned(), view: own, fallback }
    }

    /// What is answered, and what was resorted to if no region of the pool is up.
    pub fn outcome(&self) -> (Outcome<'_>, Option<AllDownAnswer>) {
        let policy = self.policy.as_deref();
        let own = Outcome::Regions(Decider::new(&self.view, policy));
        if self.view.is_up() {
            return (own, None);
        }
        let by = |outcome, all_down_answer| (outcome, Some(all_down_answer));
        match policy.map_or(&AllDown::All, |policy| &policy.all_down) {
            AllDown::All | AllDown::LastGood if self.view.lacks_addresses() => {
                by(Outcome::Servfail, AllDownAnswer::Servfail)
            }
            AllDown::All => by(own, AllDownAnswer::All),
            AllDown::LastGood => match &self.view.last_good {
                Some(view) => {
                    by(Outcome::Regions(Decider::new(view, policy)), AllDownAnswer::LastGood)
                }
                // Probes have not called anything down: operators took it out.
                None => by(own, AllDownAnswer::All),
            },
            AllDown::Fallback(Fallback::Addresses(addresses)) => {
                by(Outcome::Addresses(addresses), AllDownAnswer::Fallback)
            }
            AllDown::Fallback(Fallback::Pool(_)) => match &self.fallback {
                Some(view) => {
                    by(Outcome::Regions(Decider::new(view, None)), AllDownAnswer::Fallback)
                }
                None => by(own, AllDownAnswer::All),
            },
            AllDown::Nodata => by(Outcome::Nodata, AllDownAnswer::Nodata),
            AllDown::Servfail => by(Outcome::Servfail, AllDownAnswer::Servfail),
        }
    }
}

impl AnswerSource {
    /// The same for the clients of these ranks: a fence may keep them from regions that others get.
    pub fn outcome_for(&self, ranks: &Ranks) -> (Outcome<'_>, Option<AllDownAnswer>) {
        let (outcome, all_down_answer) = self.outcome();
        if let Outcome::Regions(decider) = &outcome
            && let Some((instead, why)) = decider.fenced_off(&decider.parts(ranks, Kind::V4))
        {
            return (instead, Some(why));
        }
        (outcome, all_down_answer)
    }
}

impl<'s> Decider<'s> {
    pub fn new(view: &'s PoolView, policy: Option<&'s Policy>) -> Self {
        let failover = policy.and_then(Policy::failover);
        let stages = Stages::of(failover, &view.regions(), &view.status);
        let serving = [Kind::V4, Kind::V6].map(|kind| view.serving(kind));
        Self { view, policy, stages, serving }
    }

    /// Returns what clients get instead if a fence keeps them from every region that is up.
    pub(crate) fn fenced_off(&self, parts: &[Part]) -> Option<(Outcome<'s>, AllDownAnswer)> {
        let chosen = parts.iter().filter(|part| !part.choice.candidates.is_empty());
        self.fenced_off_at(chosen.map(|part| part.choice.basis).min())
    }

    /// Returns the same for clients whose best regions are chosen on this basis; `None`: they may get no region.
    pub(in crate::compile) fn fenced_off_at(
        &self,
        best: Option<Basis>,
    ) -> Option<(Outcome<'s>, AllDownAnswer)> {
        let policy = self.policy.filter(|policy| policy.has_fence())?;
        let has_region = best.is_some();
        // If the whole pool is down, the same holds for everybody.
        let is_alike = has_region && !self.view.is_up();
        if is_alike || best == Some(Basis::Up) {
            return None;
        }
        Some(match &policy.all_down {
            // Their own regions, though these are down.
            AllDown::All | AllDown::LastGood if has_region => return None,
            AllDown::Fallback(Fallback::Addresses(addresses)) => {
                (Outcome::Addresses(addresses), AllDownAnswer::Fallback)
            }
            AllDown::Servfail => (Outcome::Servfail, AllDownAnswer::Servfail),
            _ => (Outcome::Nodata, AllDownAnswer::Nodata),
        })
    }

    /// Whether clients are led to the same regions by A and by AAAA answers.
    pub fn is_alike(&self) -> bool {
        self.serving.iter().all(Option::is_none)
    }

    /// The choices of a class by its ranks, for queries of one kind.
    pub fn parts(&self, ranks: &Ranks, kind: Kind) -> Vec<Part> {
        let [v4, v6] = &self.serving;
        let steering = Steering {
            policy: self.policy,
            regions: &self.view.regions,
            status: &self.view.status,
            stages: self.stages.as_ref(),
            serving: if kind == Kind::V6 { v6 } else { v4 }.as_ref(),
        };
        steering.decide(ranks).parts()
    }
}
