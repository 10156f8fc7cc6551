//! Explains the choice among the pools of a name.

use super::client::{Asker, Lookup, classify};
use crate::compile::client_hash::StickyClient;
use crate::compile::pool_choice::{Sources, candidate};
use crate::compile::pool_view::Kind;
use crate::compile::{AnswerSource, Group, pool_shares};
use crate::steer::{Preference, Standing};
use geo::PlaceTable;
use gslb_api::{ExplainedPool, ExplainedPools, PoolStanding};
use gslb_model::{PoolId, SteeredName};
use gslb_state::State;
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
pub(super) struct ChosenPool {
    pub(super) source: AnswerSource,
    /// `None` if the name has only one pool.
    pub(super) pools: Option<ExplainedPools>,
    /// The ECS scope that the choice of the pool needs.
    pub(super) scope: u8,
}

impl Question<'_> {
    /// Returns the client's pool, or its most likely pool. Returns the main pool if no entry serves the client.
    pub(super) fn choose_pool(&self) -> Option<ChosenPool> {
        let Self { state, name, origin, .. } = *self;
        let plain = Group::new(name, state.config.resolves_aliases(name));
        let source_of = |pool| AnswerSource::for_pool(state, plain, pool);
        let mut chosen = ChosenPool { source: source_of(&name.pool)?, pools: None, scope: 0 };
        if name.pools.is_empty() {
            return Some(chosen);
        }
        let resolver = origin.source().to_canonical();
        let has_sources = name.pools.iter().any(|entry| !entry.sources.is_empty());
        let mut explained =
            ExplainedPools { resolver, has_sources, source: None, pools: Vec::new() };
        let groups = name.groups();
        let Some(group) = Sources::new(name).group_of(resolver).and_then(|at| groups.get(at))
        else {
            return Some(ChosenPool { pools: Some(explained), ..chosen });
        };
        let matching = group.sources.iter().filter(|prefix| prefix.contains(resolver));
        explained.source = matching.max_by_key(|prefix| prefix.length()).map(ToString::to_string);
        let (shares, mut preferences) = (pool_shares(state, name, group), Vec::new());
        let (has_peers, policy) = (shares.len() > 1, chosen.source.policy.clone());
        for (pool, share) in group.pool_ids().zip(&shares) {
            let source = source_of(pool)?;
            let client = classify(state, self.geoip, &source, origin, self.lookup);
            let [a, other] = source.view.standings().within(source.allowed(&client.ranks));
            preferences.push(Preference::of(if self.kind == Kind::V4 { a } else { other }, *share));
            if has_peers && policy.as_ref().is_some_and(|policy| policy.has_fence()) {
                chosen.scope = chosen.scope.max(client.scope);
            }
        }
        let parts = Preference::parts(&preferences);
        let is_sticky = has_peers && policy.is_some_and(|policy| policy.is_sticky());
        let score = |(pool, part): &(&PoolId, &f64)| match is_sticky && **part > 0.0 {
            true => candidate(pool, **part).score(self.sticky_client.pool()),
            false => **part,
        };
        let pools = Vec::from_iter(group.pool_ids().zip(&parts));
        let (best, _) = *pools.iter().rev().max_by(|a, b| score(a).total_cmp(&score(b)))?;
        for (((pool, part), share), (preference, _)) in
            pools.into_iter().zip(shares).zip(preferences)
        {
            explained.pools.push(ExplainedPool {
                pool: pool.to_string(),
                usual_share: share,
                share: if is_sticky { f64::from(pool == best) } else { *part },
                standing: standing(preference.standing),
            });
        }
        let scope = chosen.scope.max(if is_sticky { origin.sticky_network().1 } else { 0 });
        Some(ChosenPool { source: source_of(best)?, pools: Some(explained), scope })
    }
}

fn standing(standing: Standing) -> PoolStanding {
    match standing {
        Standing::Healthy => PoolStanding::Healthy,
        Standing::Degraded => PoolStanding::Degraded,
        Standing::TurnedOff => PoolStanding::TurnedOff,
        Standing::Failing => PoolStanding::Failing,
        Standing::Out => PoolStanding::Out,
        Standing::Absent => PoolStanding::Absent,
    }
}
