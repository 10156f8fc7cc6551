//! Explains why a client gets its answer, using the same code that makes the decision.
//!
//! `client` ranks the regions for the client. This module then describes each filter, and `regions` the outcome.

mod client;
mod pools;
mod regions;

pub use client::{Asker, Lookup, client_in};

use super::decision::answer_source::Decider;
use super::decision::class_answers::ClassAnswers;
use super::decision::client_hash::{StickyClient, draw_key};
use super::pool::pool_view::{Kind, PoolView};
use crate::steer::blend::WHOLE;
use crate::steer::explain::{Step, explain as trace};
use crate::steer::{Basis, Part};
use client::{Classified, classify};
use geo::PlaceTable;
use gslb_api::{DecisionBasis, ExplainedFence, ExplainedPools, ExplainedStep, Explanation};
use gslb_model::limits::ANSWERS_MAX;
use gslb_model::percent::format_per_mille;
use gslb_model::{DnsName, Endpoint, Failover, Filter, Policy, SteeredName};
use gslb_state::{ServedState, State};
use pools::{ChosenPool, Question};
use regions::{chosen_regions, regions};
use std::collections::BTreeSet;
use std::iter::successors;
use std::sync::Arc;

/// Explains the answer that `origin` gets for `name`. Returns `None` if no steered name matches.
///
/// `geoip` must be the GeoIP database with the operator's prefixes applied, as used to build the serving set.
pub fn explain(
    state: &ServedState,
    geoip: &Arc<PlaceTable>,
    name: &DnsName,
    origin: Asker,
    kind: Kind,
    lookup: Lookup<'_>,
) -> Option<Explanation> {
    let client = origin.address();
    let steered = find(state, name)?;
    let (address, length) = origin.sticky_network();
    let salt = state.sticky.salts.get(&steered.name).copied().unwrap_or(0);
    let sticky_client = StickyClient::new(draw_key(state), salt, (address, length));
    let question = Question { state, geoip, name: steered, origin, kind, lookup, sticky_client };
    let ChosenPool { causes, source: answer_source, pools, scope: pool_scope } =
        question.choose_pool()?;
    let (view, policy) = (&*answer_source.view, answer_source.policy.as_deref());
    let pool = &view.pool;
    let (location, prefix) = geoip.place_of(client);
    let Classified { class, scope, ranks } = classify(state, geoip, &answer_source, origin, lookup);
    let answers = ClassAnswers::new(&answer_source, &ranks);
    // The scope of a sticky answer is no wider than the client's network.
    let scope =
        if answers.depends_on_network() { scope.max(length) } else { scope }.max(pool_scope);
    let (outcome, all_down_answer) = answer_source.outcome_for(&ranks);
    let (own, fallback) = chosen_regions(state, view, (&outcome, all_down_answer), &ranks, kind);
    let own = own.assign(&answers, sticky_client).within(pools.as_ref());
    let trace = trace(policy, &view.regions(), &view.status, &ranks);
    let unsettled = state.unsettled(pool);
    Some(Explanation {
        name: name.clone(),
        steered: steered.name.clone(),
        zone: state.config.zone_of(name).map(|z| z.name.clone()),
        pool: pool.id.to_string(),
        policy: steered.policy.as_ref().map(ToString::to_string),
        ttl: if unsettled.is_some() { steered.ttl_min() } else { steered.ttl },
        ttl_why: unsettled
            .filter(|_| steered.ttl_min() < steered.ttl)
            .map(|reason| reason.to_string()),
        max_answers: policy.map_or(ANSWERS_MAX, |policy| policy.max_answers),
        client,
        place: location.clone(),
        place_prefix: prefix.to_string(),
        class,
        scope,
        revision: state.revision(),
        steps: steps(state, view, policy, &trace),
        basis: decision_basis(&Decider::new(view, policy).parts(&ranks, kind)),
        all_down: all_down_answer.map(|all_down_answer| all_down_answer.keyword().into()),
        regions: regions(state, view, &own, &causes),
        fallback,
        varies: answers.varies(kind) || pools.as_ref().is_some_and(ExplainedPools::is_split),
        denies_aaaa: kind == Kind::V6 && answers.lacks(kind),
        pools,
        sticky: own.assignment((address, length)),
        fence: fence(view, &trace, &answers, kind),
    })
}

/// Describes the effect of `fence` filters, which are the only filters that remove regions from the tiers. Returns
/// `None` if the client may get every region.
fn fence(
    view: &PoolView,
    steps: &[Step],
    answers: &ClassAnswers,
    kind: Kind,
) -> Option<ExplainedFence> {
    let allowed: BTreeSet<usize> =
        steps.last()?.tiers.iter().flat_map(|tier| tier.iter()).collect();
    let regions = allowed.iter().filter_map(|region| view.regions.get(*region));
    let family = if kind == Kind::V6 { Kind::V6 } else { Kind::V4 };
    let has_type = |endpoint: &Endpoint| family.matches(&endpoint.target);
    (allowed.len() < view.regions.len()).then(|| ExplainedFence {
        regions: regions.map(|region| region.id.to_string()).collect(),
        lacks_type: view.pool.endpoints.iter().any(has_type)
            && answers.lacks(kind)
            && kind != Kind::V6,
    })
}

/// Returns the steered name that answers `name`: an exact match, or the wildcard at its closest encloser (RFC 4592
/// 3.3.1).
fn find<'s>(state: &'s State, name: &DnsName) -> Option<&'s SteeredName> {
    let config = &state.config;
    if let Some(own) = config.names.get(name) {
        return Some(own);
    }
    let zone = config.zone_of(name)?;
    // In canonical order, the descendants of a name directly follow it.
    let exists = |name: &DnsName| {
        zone.records.from_owner(name).next().is_some_and(|r| r.is_in(name))
            || config.names.range(name..).next().is_some_and(|(n, _)| n.is_in(name))
    };
    let ancestry = successors(Some(name.clone()), DnsName::parent);
    let encloser = ancestry.take_while(|above| above.is_in(&zone.name)).find(exists)?;
    config.names.get(&encloser.wildcard_below()?).map(AsRef::as_ref).filter(|_| encloser != *name)
}

fn decision_basis(parts: &[Part]) -> DecisionBasis {
    match parts.first().map(|part| part.choice.basis) {
        Some(Basis::Up) => DecisionBasis::Up,
        Some(Basis::Short | Basis::AllSick) => DecisionBasis::AllSick,
        Some(Basis::AllOut) | None => DecisionBasis::AllOut,
    }
}

fn steps(
    state: &State,
    view: &PoolView,
    policy: Option<&Policy>,
    steps: &[Step],
) -> Vec<ExplainedStep> {
    let id = |region: usize| view.regions.get(region).map_or(String::new(), |r| r.id.to_string());
    let each = |label: &str, numbers: Vec<u16>| {
        let numbers = numbers.iter().enumerate();
        numbers.map(|(region, number)| format!("{} {label} {number}", id(region))).collect()
    };
    let step = |(n, step): (usize, &Step)| {
        let tiers = step.tiers.iter().map(|t| t.iter().map(id).collect()).collect();
        let filter = policy.and_then(|p| p.filters.get(n));
        let notes = match (&step.ranks, filter) {
            // No notes are needed, because the filter's reasons already give the weight of each rule.
            (_, Some(Filter::Weights(_))) => Vec::new(),
            (Some(ranks), _) => each("rank", ranks.iter().copied().map(u16::from).collect()),
            (None, Some(Filter::Failover(failover))) => stage_notes(view, policy, failover),
            (None, Some(_)) => Vec::new(),
            (None, None) => {
                // With weights of the pool, the effective weight is an internal product.
                let own = state.pool_weights(&view.pool);
                let weights =
                    view.regions.iter().zip(&view.status).map(|(region, status)| {
                        own.get(&region.id).copied().unwrap_or(status.weight)
                    });
                each("weight", weights.collect())
            }
        };
        ExplainedStep { filter: step.filter.into(), tiers, notes }
    };
    steps.iter().enumerate().map(step).collect()
}

/// Describes how the failover tiers share traffic. Returns no notes if they do not share any.
fn stage_notes(view: &PoolView, policy: Option<&Policy>, failover: &Failover) -> Vec<String> {
    let Some(stages) = Decider::new(view, policy).stages else { return Vec::new() };
    let lacking = stages.stages.iter().filter_map(|stage| {
        let (up, kept) = (stages.up(stage, &view.status), stages.kept(stage, &view.status));
        let ids: Vec<&str> = stage
            .regions
            .iter()
            .filter_map(|region| Some(view.regions.get(region)?.id.as_str()))
            .collect();
        (kept < WHOLE).then(|| {
            let (ids, needs, kept) = (ids.join(" and "), stage.needs, format_per_mille(kept));
            format!("{ids}: {up} endpoints are up, and the tier needs {needs}: ")
                + &format!("it keeps {kept} of its traffic")
        })
    });
    let mut notes: Vec<String> = lacking.collect();
    if failover.trickle > 0 {
        notes.push(format!(
            "{} always go to the next tier (trickle)",
            format_per_mille(failover.trickle)
        ));
    }
    notes
}
