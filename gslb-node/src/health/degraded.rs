//! Describes degraded endpoints for `status` and `health`.

use crate::context::text::first_and_more;
use gslb_api::{DegradedLine, WarningCode};
use gslb_data_path::compile::pool_view::PoolView;
use gslb_data_path::steer::Avoidance;
use gslb_model::{Endpoint, EndpointId, Pool, RegionId};
use gslb_state::{AvoidedEndpoints, Degradation, State};
use std::collections::BTreeMap;

/// Returns the degradation of an endpoint. `avoided` belongs to its pool.
pub(crate) fn line(
    state: &State,
    pool: &Pool,
    endpoint: &Endpoint,
    avoided: &AvoidedEndpoints,
) -> Option<DegradedLine> {
    let degraded = state.degraded(pool, endpoint)?;
    Some(DegradedLine {
        cause: degraded.cause.into(),
        since_ms: degraded.since_ms,
        avoided: avoided.contains_key(&endpoint.id),
        reason: reason(state, &endpoint.id, degraded.cause),
    })
}

/// Returns the finding of a node, or only the cause on an observer, which has no votes.
fn reason(state: &State, id: &EndpointId, cause: Degradation) -> String {
    let vote = state.live_votes(id).find(|(_, vote)| vote.degraded == Some(cause));
    vote.map_or_else(|| cause.to_string(), |(_, vote)| vote.reason.clone())
}

/// Returns the most serious cause among the degraded endpoints of a region.
pub(crate) fn cause_in(state: &State, region: &RegionId) -> Option<Degradation> {
    let here = state.config.endpoints().filter(|(_, endpoint)| endpoint.region == *region);
    here.filter_map(|(pool, endpoint)| Some(state.degraded(pool, endpoint)?.cause)).max()
}

/// The effect of a degraded endpoint on clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Effect {
    MostAreDegraded,
    NoHealthyRegion,
    ManualFailback,
    RegionAvoided,
    EndpointAvoided,
}

impl Effect {
    fn describe(self) -> &'static str {
        match self {
            Self::MostAreDegraded => "Most of the pool is degraded, so no traffic moves",
            Self::NoHealthyRegion => "No healthy region can take the clients",
            Self::ManualFailback => {
                "Names with manual failback do not switch; to move them, drain the region"
            }
            Self::RegionAvoided => "Clients get healthy regions where possible",
            Self::EndpointAvoided => "Clients get the healthy endpoints of the region",
        }
    }
}

/// The degraded endpoints, grouped by their effect, region and cause.
pub(crate) struct DegradedGroups<'s> {
    state: &'s State,
    groups: BTreeMap<(Effect, &'s RegionId, Degradation), Vec<&'s EndpointId>>,
}

impl<'s> DegradedGroups<'s> {
    pub(crate) fn new(state: &'s State) -> Self {
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for pool in state.config.pools.values() {
            let found =
                pool.endpoints.iter().filter_map(|it| Some((it, state.degraded(pool, it)?)));
            let found = Vec::from_iter(found);
            if found.is_empty() {
                continue;
            }
            let (view, avoided) = (PoolView::new(state, pool), state.avoided(pool));
            let regions = view.regions.iter().zip(&view.status);
            let healthy = regions.filter(|(_, it)| it.up && it.avoidance == Avoidance::None);
            let healthy = Vec::from_iter(healthy.map(|(region, it)| (&region.id, it.dial)));
            for (endpoint, degraded) in found {
                let effect = match () {
                    () if !avoided.contains_key(&endpoint.id) => Effect::MostAreDegraded,
                    () if healthy.iter().any(|(id, _)| **id == endpoint.region) => {
                        Effect::EndpointAvoided
                    }
                    () if healthy.iter().all(|(_, dial)| dial.millionths() == 0) => {
                        Effect::NoHealthyRegion
                    }
                    () if state.has_manual_failback(&pool.id) => Effect::ManualFailback,
                    () => Effect::RegionAvoided,
                };
                let group = groups.entry((effect, &endpoint.region, degraded.cause)).or_default();
                group.push(&endpoint.id);
            }
        }
        Self { state, groups }
    }

    /// Returns the warnings with one code. `DegradedServed` is for endpoints that fail requests and keep their clients.
    pub(crate) fn warnings(&self, code: &WarningCode) -> Vec<String> {
        self.texts(Some(code))
    }

    /// Returns notes on the endpoints that their region can do without.
    pub(crate) fn notes(&self) -> Vec<String> {
        self.texts(None)
    }

    fn texts(&self, wanted: Option<&WarningCode>) -> Vec<String> {
        let texts = self.groups.iter().filter_map(|(&(effect, region, cause), ids)| {
            let code = match (effect, cause) {
                (Effect::EndpointAvoided, _) => None,
                (Effect::RegionAvoided, _) | (_, Degradation::Cooldown) => {
                    Some(&WarningCode::Degraded)
                }
                _ => Some(&WarningCode::DegradedServed),
            };
            let first = ids.first().filter(|_| code == wanted)?;
            let verb = if ids.len() == 1 { "is" } else { "are" };
            let (reason, effect) = (reason(self.state, first, cause), effect.describe());
            Some(format!("{} in {region} {verb} degraded: {reason}. {effect}", first_and_more(ids)))
        });
        texts.collect()
    }
}
