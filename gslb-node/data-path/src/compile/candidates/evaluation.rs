//! Runs the stages of the decision for one name: collect the facts, judge them, and build a view of each pool.

use super::candidate::Candidate;
use super::cause;
use super::facts::{self, ActiveHolds, Facts, Role, UsedPool};
use super::judge::{NameRules, judge};
use super::lineup::{self, Lineup};
use super::rulings::rulings;
use crate::compile::pool::families::Ipv6Rule;
use crate::compile::pool::rulings::Rulings;
use crate::compile::pool_view::PoolView;
use crate::compile::{AnswerSource, Group};
use geo::Continent;
use gslb_model::{AllDown, DnsName, Endpoint, Failover, Policy, Pool, PoolId, RegionId};
use gslb_state::State;
use gslb_state::served::Hold;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

/// Everything by which the views of one state can differ.
#[derive(PartialEq, Eq, Hash)]
struct ViewKey {
    pool: PoolId,
    is_resolved: bool,
    ipv6: Ipv6Rule,
    rulings: Rulings,
    /// The regions that precede all others.
    chosen: Vec<RegionId>,
    /// The regions to which clients fail open only if they may get no other one.
    long_failed: Vec<RegionId>,
    /// The regions that skip their slow start because the name is held, each with its share in per mille.
    held_shares: Vec<(RegionId, u16)>,
}

/// The views that names share.
#[derive(Default)]
pub(in crate::compile) struct Views(HashMap<ViewKey, Arc<PoolView>>);

impl Views {
    fn get_or_build(&mut self, state: &State, pool: &Arc<Pool>, key: ViewKey) -> Arc<PoolView> {
        let view = self.0.entry(key).or_insert_with_key(|key| {
            let view = PoolView::with_rulings(state, pool, key.is_resolved, &key.rulings);
            let view = view.ranking_last(&key.long_failed).keeping(&key.held_shares);
            let view = view.preferring(state, &key.chosen);
            Arc::new(view.with_ipv6_rule(key.ipv6))
        });
        Arc::clone(view)
    }
}

/// The work on one queried name, including the names behind its aliases.
pub(super) struct Evaluation<'s, 'v> {
    pub(super) state: &'s State,
    views: &'v mut Views,
    /// The nested names that are being decided, outermost first.
    pub(super) path: Vec<&'s DnsName>,
    /// The number of names that were decided behind the current outermost alias.
    pub(super) steps: usize,
    /// Whether the name that is being decided, or an outer name, has manual failback.
    pub(super) serves_manual_failback: bool,
    pub(super) holds: ActiveHolds<'s>,
    /// Whether the facts include the settings that reports name as causes.
    pub(super) needs_causes: bool,
    /// The continent of the clients for which the name is decided.
    pub(super) continent: Option<Continent>,
    /// The continents with a broken or recovering path to a working candidate. Each call of `decide` adds to them.
    pub(super) detours: BTreeSet<Continent>,
}

/// The result for one group of a name.
pub(super) struct Decided<'s> {
    pub(super) lineup: Lineup,
    /// Empty if there was nothing to decide.
    pub(super) candidates: Vec<Candidate<'s>>,
}

impl<'s, 'v> Evaluation<'s, 'v> {
    pub(super) fn new(state: &'s State, views: &'v mut Views) -> Self {
        Self {
            state,
            views,
            path: Vec::new(),
            steps: 0,
            serves_manual_failback: false,
            holds: ActiveHolds::default(),
            needs_causes: false,
            continent: None,
            detours: BTreeSet::new(),
        }
    }

    /// Decides how a group uses its pools. Returns `None` if a pool does not exist. `flattens` is set if the client
    /// gets addresses, from this name or from an outer one.
    ///
    /// The result is for the clients in `self.continent`, and its lineup has no detours yet. The continents that need
    /// one are added to `self.detours`, and new views to `self.views`.
    pub(super) fn decide(&mut self, group: Group<'s>, flattens: bool) -> Option<Decided<'s>> {
        let Some(hold) = group.hold(self.state) else {
            return self.decide_pools(group, None, flattens);
        };
        self.holds.push(hold);
        let decided = self.decide_pools(group, Some(hold), flattens);
        self.holds.pop();
        decided
    }

    fn decide_pools(
        &mut self,
        group: Group<'s>,
        hold: Option<&Hold>,
        flattens: bool,
    ) -> Option<Decided<'s>> {
        let state = self.state;
        let policy = group.policy.and_then(|id| state.config.policies.get(id));
        let fallback_pool =
            policy.and_then(|policy| state.config.pools.get(policy.all_down.pool()?));
        let members = lineup::members(state, group)?;

        // The candidates of all pools are judged together, so that one pool can replace another.
        let mut pools = Vec::new();
        for member in &members {
            let is_canary = member.is_canary;
            pools.push(UsedPool { pool: member.pool, role: Role::Regular, is_canary });
        }
        if let Some(pool) = fallback_pool {
            pools.push(UsedPool { pool, role: Role::Fallback, is_canary: false });
        }
        let candidates = self.candidates(&pools, policy.map(Arc::as_ref), hold, flattens);

        // A preferred reply precedes later failures, so the age of a failure counts from the latest such reply.
        let replies = candidates.iter().filter(|it| it.treatment.is_first_of_failed);
        let reply_ms = replies.filter_map(|it| it.facts().failed_ms).max();
        let outage_ms = state.total_failure_ms(members.iter().map(|member| member.pool.as_ref()));
        let outage_ms = outage_ms.map(|last_ms| reply_ms.unwrap_or(last_ms));

        // Each pool then gets a view with its part of the result.
        let mut view_of = |pool: &Arc<Pool>, order: Option<&Failover>, ipv6| {
            let key = ViewKey {
                pool: pool.id.clone(),
                is_resolved: group.is_resolved,
                ipv6,
                rulings: rulings(&candidates, pool, group.is_resolved, order.is_some()),
                chosen: chosen_regions(state, pool, order),
                long_failed: match outage_ms {
                    Some(outage_ms) => state.long_failed_regions(pool, outage_ms),
                    None => Vec::new(),
                },
                held_shares: self.holds.shares_in(&pool.id),
            };
            self.views.get_or_build(state, pool, key)
        };
        let fallback = fallback_pool.map(|pool| view_of(pool, None, Ipv6Rule::Separate));
        let order = manual_order(policy.map(Arc::as_ref));
        let ipv6 = Ipv6Rule::declared(state, policy.map(Arc::as_ref));
        let mut sources = Vec::new();
        for member in members {
            let view = view_of(member.pool, order, ipv6);
            let source = AnswerSource { policy: policy.cloned(), view, fallback: fallback.clone() };
            sources.push((member, source));
        }

        Some(Decided { lineup: Lineup::new(sources), candidates })
    }

    /// Collects and judges the candidates of a name's pools. The list is empty if there is nothing to decide, which is
    /// the usual case. With `single_site`, the standbys come last and are not judged.
    pub(super) fn candidates(
        &mut self,
        pools: &[UsedPool<'s>],
        policy: Option<&Policy>,
        hold: Option<&Hold>,
        flattens: bool,
    ) -> Vec<Candidate<'s>> {
        let state = self.state;
        let has_manual_failback = manual_order(policy).is_some();
        let single_site = match pools.first() {
            Some(first) if has_manual_failback => state.single_site(first.pool),
            _ => None,
        };
        let last_resorts = facts::needed_by_fences(state, pools, policy);
        if single_site.is_none() && last_resorts.is_empty() && !self.needs_candidates(pools) {
            return Vec::new();
        }

        let outer_has_manual_failback = self.serves_manual_failback;
        let serves_manual_failback = outer_has_manual_failback || has_manual_failback;
        self.serves_manual_failback = serves_manual_failback;

        // The standbys of a single site are no alternative, so they are not judged.
        let mut eligible = Vec::new();
        let mut standbys = Vec::new();
        for &used in pools {
            let site = if used.role == Role::Regular { single_site } else { None };
            for own in self.endpoints(used, policy) {
                match site {
                    None if last_resorts.contains(&own.entry.id) => {
                        eligible
                            .extend(self.addresses(self.as_held(own.as_last_resort()), flattens));
                    }
                    None => eligible.extend(self.addresses(self.as_held(own), flattens)),
                    Some(site) if *site == own.entry.region => {
                        let own = self.as_held(own.at_single_site(state));
                        eligible.extend(self.addresses(own, flattens));
                    }
                    Some(_) => standbys.extend(self.addresses(own, flattens)),
                }
            }
        }

        self.serves_manual_failback = outer_has_manual_failback;
        if let Some(hold) = hold {
            for facts in &mut eligible {
                *facts = facts.at_held_site(hold);
            }
        }

        let rules = NameRules {
            audiences: policy.map_or_else(|| [None].into(), Policy::audiences),
            all_down: policy.map_or(&AllDown::All, |policy| &policy.all_down),
            has_manual_failback,
            prefers_replies: !serves_manual_failback,
        };
        let mut candidates = judge(eligible, &rules);
        candidates.extend(standbys.into_iter().map(Candidate::undecided));
        candidates
    }

    /// Gives an endpoint its committed health if this name, or an outer one, is held at its site.
    fn as_held(&self, own: Facts<'s>) -> Facts<'s> {
        match self.holds.health_of(&own.entry.id) {
            Some(committed) => own.with_committed_health(self.state, committed),
            None => own,
        }
    }

    /// Returns whether a report or an outer name reads the candidates, or the states of the endpoints alone may not give
    /// the right answers.
    fn needs_candidates(&self, pools: &[UsedPool<'_>]) -> bool {
        if self.needs_causes || !self.path.is_empty() || !self.holds.is_empty() {
            return true;
        }

        // A check that has broken in several pools is visible only to the whole name.
        let down = pools.iter().filter(|used| self.state.is_down_unconfirmed(used.pool));
        if pools.len() > 1 && down.count() > 1 {
            return true;
        }
        pools.iter().any(|used| facts::needs_judging(self.state, used.pool))
    }

    /// Returns the facts about the endpoints of one pool, with the causes for reports and the pool's election.
    fn endpoints(&self, used: UsedPool<'s>, policy: Option<&Policy>) -> Vec<Facts<'s>> {
        let state = self.state;
        let has_manual_failback = manual_order(policy).is_some();
        let mut endpoints = facts::endpoints(state, used, has_manual_failback);

        if self.needs_causes {
            for facts in &mut endpoints {
                facts.setting = cause::of_settings(state, facts, has_manual_failback);
            }
        }
        if used.pool.expects_one() {
            let leader = self.offered_leader(used.pool, policy);
            for facts in &mut endpoints {
                *facts = facts.in_election(state, leader);
            }
        }
        endpoints
    }

    /// Returns the leader that a name answers with, or `None` if it has none.
    ///
    /// A declared `all_down` replaces the last leader after a minute, unless the name is held. A node that is probably
    /// cut off from a majority offers no demoted leader, so that resolvers try another node.
    fn offered_leader<'p>(&self, pool: &'p Pool, policy: Option<&Policy>) -> Option<&'p Endpoint> {
        let state = self.state;
        let leader = state.leader(pool)?;
        if state.holds.safeguards.demoted.contains(&leader.id) {
            return None;
        }

        let has_lapsed = policy.is_some_and(|policy| policy.all_down.is_declared())
            && state.has_leader_lapsed(leader)
            && self.holds.health_of(&leader.id).is_none();
        if has_lapsed { None } else { Some(leader) }
    }
}

/// Returns the failover order of a policy with manual failback.
fn manual_order(policy: Option<&Policy>) -> Option<&Failover> {
    policy?.failover().filter(|failover| failover.is_manual())
}

/// Returns the regions that precede all others, because of an election or a switchover in the manual failover `order`.
fn chosen_regions(state: &State, pool: &Pool, order: Option<&Failover>) -> Vec<RegionId> {
    if pool.expects_one() {
        return Vec::from_iter(state.leader(pool).map(|leader| leader.region.clone()));
    }
    order.map(|order| state.chosen_tier(pool, order)).unwrap_or_default()
}
