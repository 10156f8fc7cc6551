//! The one decision per name. It sees every candidate of the name, across its pools, nested names and fallback.
//!
//! ```text
//! state --[facts: one candidate per address, with all its doubts]--> candidates
//!   alias to a steered name --[nested: the decision of that name]------^
//! candidates --[judge: which doubtful candidates the name can do without]--> rulings --> a view of each pool
//! ```
//!
//! The decision is repeated for each continent that cannot reach a candidate. Such a decision is a *detour*.
//!
//! The result is a [`Lineup`]. For each client, `steer` then only takes the best grade that the client may get. The
//! compiler, `explain` and all predictions start from [`Group::lineup`]. Reports read [`Group::causes`].

mod cause;
mod facts;
mod judge;
mod lineup;
mod nested;

pub use cause::{Cause, Causes, Reason};
pub use lineup::{Contender, Lineup};

use super::pool::rulings::Rulings;
use super::pool_view::PoolView;
use super::{AnswerSource, Group};
use facts::Candidate;
use geo::Continent;
use gslb_model::{DnsName, Endpoint, Failover, Policy, Pool, PoolId, RegionId};
use gslb_state::State;
use std::collections::BTreeSet;
use std::collections::HashMap;
use std::sync::Arc;

/// The pool, whether aliases are resolved, the rulings, and the chosen and the long failed regions.
type ViewKey = (PoolId, bool, Rulings, [Vec<RegionId>; 2]);

/// The views that names share.
#[derive(Default)]
pub(in crate::compile) struct Views(HashMap<ViewKey, Arc<PoolView>>);

/// The work on one queried name, including the names behind its aliases.
struct Decision<'s, 'v> {
    state: &'s State,
    views: &'v mut Views,
    /// The nested names that are being decided, outermost first.
    path: Vec<&'s DnsName>,
    /// The number of names that were decided behind the current outermost alias.
    steps: usize,
    needs_causes: bool,
    /// The continent of the clients for which the name is decided.
    continent: Option<Continent>,
    /// The continents that cannot reach a candidate.
    detours: BTreeSet<Continent>,
}

impl<'s> Group<'s> {
    /// Decides how the names of this group use their pools. Returns `None` if a pool does not exist.
    pub fn lineup(self, state: &'s State) -> Option<Lineup> {
        self.lineup_with(state, &mut Views::default())
    }

    pub(in crate::compile) fn lineup_with(
        self,
        state: &'s State,
        views: &mut Views,
    ) -> Option<Lineup> {
        let mut decision = Decision::new(state, views);
        let (mut lineup, _) = decision.decide(self, self.is_resolved)?;
        for continent in std::mem::take(&mut decision.detours) {
            decision.continent = Some(continent);
            lineup.detours.insert(continent, decision.decide(self, self.is_resolved)?.0);
        }
        Some(lineup)
    }

    /// Returns the pools that are down, but that the names of this group keep because their check may be broken.
    pub fn pools_kept_by_brake(self, state: &'s State) -> Vec<&'s PoolId> {
        let decided = Decision::new(state, &mut Views::default()).decide(self, self.is_resolved);
        let is_kept =
            |it: &Candidate<'_>| it.unbraked_failure.is_some() && it.is_offered && it.is_held();
        decided.into_iter().flat_map(|(_, all)| all).filter(is_kept).map(|it| it.home.0).collect()
    }

    /// Returns the causes for which the names of this group pass over endpoints.
    pub fn causes(self, state: &'s State) -> Causes<'s> {
        self.causes_in(state, None)
    }

    /// Like `causes`, but includes the broken paths from a continent.
    pub fn causes_in(self, state: &'s State, continent: Option<Continent>) -> Causes<'s> {
        let mut views = Views::default();
        let mut decision =
            Decision { needs_causes: true, continent, ..Decision::new(state, &mut views) };
        let decided = decision.decide(self, self.is_resolved);
        decided
            .map(|(_, candidates)| cause::by_region(state, &candidates, continent))
            .unwrap_or_default()
    }
}

/// Returns the leader that a name answers with. A declared `all_down` replaces the last leader after a minute.
fn offered_leader<'p>(
    state: &State,
    pool: &'p Pool,
    policy: Option<&Policy>,
) -> Option<&'p Endpoint> {
    let declares_all_down = policy.is_some_and(|it| it.all_down.is_declared());
    state.leader(pool).filter(|it| !(declares_all_down && state.has_leader_lapsed(it)))
}

/// Returns the regions that precede all others, because of a switchover or an election.
fn chosen_regions(state: &State, pool: &Pool, order: Option<&Failover>) -> Vec<RegionId> {
    match pool.expects_one() {
        true => Vec::from_iter(state.leader(pool).map(|it| it.region.clone())),
        false => order.map(|it| state.chosen_tier(pool, it)).unwrap_or_default(),
    }
}

/// Returns the rulings of a name that has only this pool, and no policy.
pub(super) fn rulings_of_pool(state: &State, pool: &Pool, is_resolved: bool) -> Rulings {
    let pools = [(pool, facts::Role::Regular, false)];
    let candidates = Decision::new(state, &mut Views::default()).judged(&pools, None, is_resolved);
    judge::rulings(&candidates, pool, is_resolved)
}

impl<'s, 'v> Decision<'s, 'v> {
    fn new(state: &'s State, views: &'v mut Views) -> Self {
        Self {
            state,
            views,
            path: Vec::new(),
            steps: 0,
            needs_causes: false,
            continent: None,
            detours: BTreeSet::new(),
        }
    }

    /// Returns the lineup of a group and its candidates. `flattens` is set if the client gets addresses, from this name
    /// or from an outer one.
    fn decide(&mut self, group: Group<'s>, flattens: bool) -> Option<(Lineup, Vec<Candidate<'s>>)> {
        let (state, config) = (self.state, &*self.state.config);
        let policy = group.policy.and_then(|id| config.policies.get(id));
        let fallback = policy.and_then(|policy| config.pools.get(policy.all_down.pool()?));
        let members = lineup::members(state, group)?;
        let pools =
            members.iter().map(|(pool, _, is_canary)| (&***pool, facts::Role::Regular, *is_canary));
        let pools = Vec::from_iter(
            pools.chain(fallback.map(|pool| (&**pool, facts::Role::Fallback, false))),
        );
        let candidates = self.judged(&pools, policy.map(AsRef::as_ref), flattens);
        let last_ms = state.total_failure_ms(members.iter().map(|(pool, ..)| &***pool));
        let long_failed =
            |pool: &Pool| last_ms.map(|ms| state.long_failed_regions(pool, ms)).unwrap_or_default();

        let mut view = |pool: &Arc<Pool>, order: Option<&Failover>| {
            let key = (
                pool.id.clone(),
                group.is_resolved,
                judge::rulings(&candidates, pool, group.is_resolved),
                [chosen_regions(state, pool, order), long_failed(pool)],
            );
            let new =
                |(_, is_resolved, rulings, [chosen, long_failed]): &(_, _, _, [Vec<_>; 2])| {
                    Arc::new(
                        PoolView::with_rulings(state, pool, *is_resolved, rulings)
                            .ranking_last(long_failed)
                            .preferring(state, chosen),
                    )
                };
            Arc::clone(self.views.0.entry(key).or_insert_with_key(new))
        };
        let fallback = fallback.map(|pool| view(pool, None));
        let order = policy.and_then(|it| it.failover()).filter(|it| it.is_manual());
        let pools = members.into_iter().map(|(pool, share, is_canary)| {
            let source = AnswerSource {
                policy: policy.cloned(),
                view: view(pool, order),
                fallback: fallback.clone(),
            };
            (source, share, is_canary)
        });
        Some((Lineup::new(pools.collect()), candidates))
    }

    /// Collects and judges the candidates of some pools, each with its role and whether it is a canary. Returns none if
    /// the queried name has nothing to decide, which is the usual case.
    fn judged(
        &mut self,
        pools: &[(&'s Pool, facts::Role, bool)],
        policy: Option<&Policy>,
        flattens: bool,
    ) -> Vec<Candidate<'s>> {
        // The standbys of a single site are no alternative, so they are not judged.
        let (mut candidates, mut standbys) = (Vec::new(), Vec::new());
        let is_manual = policy.and_then(Policy::failover).is_some_and(Failover::is_manual);
        let site =
            pools.first().filter(|_| is_manual).and_then(|(pool, ..)| self.state.single_site(pool));
        if self.needs_causes
            || site.is_some()
            || !self.path.is_empty()
            || pools
                .iter()
                .filter(|(pool, ..)| pools.len() > 1 && self.state.is_down_unconfirmed(pool))
                .count()
                > 1
            || pools.iter().any(|(pool, ..)| facts::needs_judging(self.state, pool))
        {
            for &(pool, role, is_canary) in pools {
                for mut own in facts::endpoints(self.state, pool, role, is_canary) {
                    if self.needs_causes {
                        own.setting = cause::own_cause(self.state, &own, is_manual);
                    }
                    if pool.expects_one() {
                        own.follow_election(self.state, offered_leader(self.state, pool, policy));
                    }
                    let site = site.filter(|_| role == facts::Role::Regular);
                    if site == Some(&own.entry.region) {
                        own.ignore_planned_work(self.state);
                    }
                    let is_standby = site.is_some_and(|it| *it != own.entry.region);
                    let list = if is_standby { &mut standbys } else { &mut candidates };
                    list.extend(self.addresses(own, flattens));
                }
            }
            judge::judge(&mut candidates, policy, !self.path.is_empty(), self.state);
            if is_manual {
                judge::hold_back_standbys(&mut candidates, self.state);
            }
        }
        candidates.append(&mut standbys);
        candidates
    }
}
