//! Explains the choice among the pools of a name.

use super::client::{Asker, Lookup, classify};
use crate::compile::client_hash::StickyClient;
use crate::compile::pool::rulings::Service;
use crate::compile::pool_choice::{Sources, candidate};
use crate::compile::pool_view::{Kind, PoolView};
use crate::compile::{AnswerSource, Causes, Contender, Group};
use crate::steer::{Preference, pool_parts};
use geo::PlaceTable;
use gslb_api::{ExplainedPool, ExplainedPools, PoolStanding};
use gslb_model::SteeredName;
use gslb_state::{EndpointState, State};
use std::sync::Arc;

pub(super) struct Question<'q> {
    pub(super) state: &'q State,
    pub(super) geoip: &'q Arc<PlaceTable>,
    pub(super) name: &'q SteeredName,
    pub(super) origin: Asker,
    pub(super) kind: Kind,
    pub(super) lookup: Lookup<'q>,
    pub(super) sticky_client: StickyClient,
}

/// The pool whose decision is explained in detail.
pub(super) struct ChosenPool<'q> {
    pub(super) causes: Causes<'q>,
    pub(super) source: AnswerSource,
    /// `None` if the name has only one pool.
    pub(super) pools: Option<ExplainedPools>,
    /// The ECS scope that the choice of the pool needs.
    pub(super) scope: u8,
}

impl<'q> Question<'q> {
    /// Returns the client's pool, or its most likely pool. Returns the main pool if no entry serves the client.
    pub(super) fn choose_pool(&self) -> Option<ChosenPool<'q>> {
        let Self { state, name, origin, .. } = *self;
        let (resolver, is_resolved) =
            (origin.source().to_canonical(), state.config.resolves_aliases(name));
        let position = Sources::new(name).group_of(resolver);
        let group = position.and_then(|at| Group::all_of(name, is_resolved).nth(at));
        let explained = group.unwrap_or(Group::new(name, is_resolved));
        let mut lineup = explained.lineup(state)?;
        let (continent, mut scope) =
            if lineup.detours.is_empty() { (None, 0) } else { origin.continent(self.geoip) };
        let detour = continent.and_then(|it| lineup.detours.remove(&it));
        let all = Vec::from_iter(detour.unwrap_or(lineup).contenders());
        let has_peers = all.len() > 1;
        let offers = Vec::from_iter(all.iter().map(|pool| {
            let client = pool
                .is_fenced()
                .then(|| classify(state, self.geoip, &pool.source, origin, self.lookup));
            let (ranks, own_scope) = client.map(|it| (it.ranks, it.scope)).unwrap_or_default();
            scope = scope.max(if has_peers { own_scope } else { 0 });
            let [a, other] = pool.offers(&ranks);
            (if self.kind == Kind::V4 { a } else { other }, pool.share)
        }));
        let pools = Vec::from_iter(all.iter().zip(pool_parts(&offers)));
        let is_sticky =
            has_peers && all.first()?.source.policy.as_ref().is_some_and(|it| it.is_sticky());
        let score = |(pool, part): &(&Contender, f64)| match is_sticky {
            true => part * candidate(&pool.source.view.pool.id).score(self.sticky_client.pool()),
            false => *part,
        };
        let (best, _) = *pools.iter().rev().max_by(|a, b| score(a).total_cmp(&score(b)))?;
        let causes = explained.causes_in(state, continent);
        let listed = pools
            .iter()
            .zip(offers)
            .filter(|((pool, _), _)| group.is_some() && !pool.is_fallback());
        let listed = listed.map(|(&(pool, part), (offer, usual_share))| ExplainedPool {
            pool: pool.source.view.pool.id.to_string(),
            usual_share,
            share: if is_sticky { f64::from(std::ptr::eq(pool, best)) } else { part },
            standing: standing(offer.preference, &pool.source.view),
            reason: causes
                .iter()
                .filter(|((id, _), _)| **id == pool.source.view.pool.id)
                .flat_map(|(_, all)| all)
                .min()
                .filter(|_| part < usual_share - 1e-6)
                .map(|it| format!("{} {}", it.region, it.detailed(state))),
        });
        let mut sources = name.pools.iter().flat_map(|entry| &entry.sources);
        let source =
            sources.clone().filter(|it| it.contains(resolver)).max_by_key(|it| it.length());
        let (source, has_sources) = (source.map(ToString::to_string), sources.next().is_some());
        let pools = (!name.pools.is_empty()).then(|| ExplainedPools {
            resolver,
            has_sources,
            source,
            pools: listed.collect(),
        });
        let scope = scope.max(if is_sticky { origin.sticky_network().1 } else { 0 });
        Some(ChosenPool { causes, source: best.source.clone(), pools, scope })
    }
}

fn standing(preference: Preference, view: &PoolView) -> PoolStanding {
    let up = view.rulings.0.values().filter(|it| it.whole.state == EndpointState::Up);
    match preference {
        Preference::Healthy => match up.map(|it| it.whole.service).min() {
            Some(Service::Failing) => PoolStanding::Failing,
            Some(Service::Degraded | Service::Unreachable { .. }) => PoolStanding::Degraded,
            _ => PoolStanding::Healthy,
        },
        Preference::Degraded => PoolStanding::Degraded,
        Preference::RuntimeWeight0 => PoolStanding::TurnedOff,
        Preference::AllDownAnswer | Preference::BelowMinHealthy | Preference::Failed => {
            PoolStanding::Failing
        }
        Preference::Drained => PoolStanding::Out,
        Preference::Absent => PoolStanding::Absent,
    }
}
