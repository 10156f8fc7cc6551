//! Describes why the condition of a name has changed.

use super::recorder::Turn;
use crate::context::text::first_and_more;
use crate::outcomes::conditions::Condition;
use crate::outcomes::effect::Effect;
use crate::outcomes::names::to_percent;
use crate::outcomes::requests::NameRequests;
use gslb_api::percent;
use gslb_data_path::compile::{Cause, Reason};
use gslb_model::{Endpoint, Pool, PoolId, RegionId};
use gslb_state::State;
use std::collections::BTreeSet;

/// Describes each reason once. The audit record already describes a planned change.
pub(super) fn describe_causes(causes: &BTreeSet<Cause<'_>>, is_planned: bool) -> Vec<String> {
    let causes = Vec::from_iter(causes.iter().filter(|_| !is_planned));
    let texts = causes.chunk_by(|a, b| a.reason == b.reason).filter_map(|same| {
        let (first, ids) = (same.first()?, first_and_more(same.iter().map(|it| it.endpoint)));
        Some(match first.reason {
            Reason::Failed => format!("{ids} failed"),
            Reason::Degraded => format!("{ids} degraded"),
            _ => first.to_string(),
        })
    });
    texts.collect()
}

/// Describes a switch that the failure of a linked pool has caused.
fn describe_linked_failure(last: &State, state: &State, pool: &Pool) -> Option<String> {
    let (old, new) = (last.active_sites.get(&pool.id)?, state.active_sites.get(&pool.id)?);
    let left =
        old.regions.difference(&new.regions).find(|id| !state.site(pool, id).has_failed())?;
    let failed = state
        .linked_pools(&pool.id)
        .pools
        .into_iter()
        .find(|it| state.site(it, left).has_failed())?;
    Some(format!("{left} failed in the linked pool {}", failed.id))
}

/// Describes why clients have left or returned to regions that were up all along.
pub(super) fn describe_returns(
    last: &State,
    state: &State,
    pools: &BTreeSet<&PoolId>,
) -> BTreeSet<String> {
    let mut texts = BTreeSet::new();
    for pool in pools.iter().filter_map(|id| state.config.pools.get(*id)) {
        let undone =
            |state: &State| state.undone_moves.get(&pool.id).filter(|it| !it.is_over).cloned();
        texts.extend(undone(state).filter(|_| undone(last).is_none()).map(|it| it.to_string()));
        texts.extend(describe_linked_failure(last, state, pool));
        let has_ended = |id: &&RegionId| {
            last.error_share(&pool.id, id).is_some() && state.error_share(&pool.id, id).is_none()
        };
        let ended = pool.regions().into_iter().filter(has_ended);
        texts.extend(ended.map(|id| format!("{id} no longer sheds traffic")));
        let is_healthy_again = |it: &&Endpoint| {
            last.degraded(pool, it).is_some()
                && state.degraded(pool, it).is_none()
                && state.health.is_up(&it.id)
        };
        let ids = first_and_more(pool.endpoints.iter().filter(is_healthy_again).map(|it| &it.id));
        texts.extend((!ids.is_empty()).then(|| format!("{ids} no longer degraded")));
    }
    texts
}

/// Describes the recoveries, and the failures unless `causes` explains a move.
pub(super) fn describe_turns(
    turns: &[&Turn<'_>],
    causes: &BTreeSet<Cause<'_>>,
) -> impl Iterator<Item = String> {
    let failures = [((true, false), "failed"), ((true, true), "stopped while drained")];
    let recoveries = [((false, false), "recovered"), ((false, true), "started while drained")];
    let kinds = causes.is_empty().then_some(failures).into_iter().flatten().chain(recoveries);
    kinds.filter_map(move |(kind, verb)| {
        let ids = turns
            .iter()
            .filter(|it| (it.is_failing, it.is_drained) == kind)
            .map(|it| &it.endpoint.id);
        Some(first_and_more(ids)).filter(|ids| !ids.is_empty()).map(|ids| format!("{ids} {verb}"))
    })
}

/// Describes the start or the end of a harm that the answers do not show.
pub(super) fn describe_harm(
    before: Option<&Condition>,
    now: Option<&Condition>,
    requests: Option<&NameRequests>,
) -> Option<String> {
    let old = before.and_then(|condition| condition.harm);
    let new = now?.harm;
    if old == new {
        return None;
    }
    if new == Some(Effect::NoLeader) {
        return Some("the pool has no leader".to_owned());
    }
    if new.is_none() && old == Some(Effect::NoLeader) {
        return Some("the pool has a leader again".to_owned());
    }

    if new.is_some() {
        let share = percent(to_percent(requests?.failing_ratio()?));
        return Some(format!("{share} of the requests fail"));
    }
    Some(match requests.and_then(|requests| requests.rate.failed_ratio()) {
        Some(ratio) => format!("failed requests are down to {}", percent(to_percent(ratio))),
        None => "too few requests are counted to show errors".to_owned(),
    })
}
