//! Findings about the clients that a drain or a runtime weight does not move out of a region.

use crate::context::finding::Finding;
use crate::control::status::affected_names::format_names;
use gslb_api::{StayingGroup, StayingNames, WarningCode};
use gslb_model::{DnsName, PoolId, RegionId};
use gslb_state::State;

pub(super) fn findings(state: &State, stays: &[StayingNames]) -> Vec<Finding> {
    let mut findings = staying_notes(stays);
    for (pool, region) in state.weights.pools.keys() {
        findings.extend(kept_by_pool_weight(state, pool, region));
    }
    findings
}

/// Returns one finding for each combination of region and resulting answer, worst first.
pub(crate) fn staying_notes(stays: &[StayingNames]) -> Vec<Finding> {
    StayingNames::groups(stays).map(staying_names).collect()
}

/// Returns a note if the owner of the names has asked for them to stay, and otherwise a warning.
fn staying_names(group: StayingGroup<'_>) -> Finding {
    let StayingGroup { first, problem, advice, command } = group;
    let finding = if first.is_by_choice() {
        let topic = if first.follows_leader { "leader" } else { "single_site" };
        Finding::note(WarningCode::NamesStay, topic, problem)
    } else {
        Finding::warning(WarningCode::NamesStay, "no_other_region", problem)
    };

    let fenced = if first.fenced.is_empty() { "" } else { ",fenced" };
    let finding = finding.object(format!("{},{:?}{fenced}", first.region, first.get));
    match (advice, command) {
        (Some(advice), Some(command)) => finding.change(advice, command),
        (Some(advice), None) => finding.advice(advice),
        (None, _) => finding,
    }
}

/// Reports the names that a region's runtime weight does not move, because their pool has its own weight there. That is
/// a warning for the weight 0, which moves them only after the upgrade, and otherwise a note.
fn kept_by_pool_weight(state: &State, id: &PoolId, region: &RegionId) -> Option<Finding> {
    let own_weight = state.own_runtime_weight(id, region)?.weight;
    let weight = state.weights.get(&(None, region.clone()))?.weight;
    let declared_weight = state.config.regions.get(region)?.weight;
    let pool = state.config.pools.get(id)?;
    let is_reduced = weight < own_weight && weight < declared_weight;
    if !is_reduced || !state.site(pool, region).is_up() {
        return None;
    }

    let kept = state.config.names.values().filter(|name| name.uses_pool(id) && !name.single_site);
    let names: Vec<&DnsName> = kept.map(|name| &name.name).collect();
    if names.is_empty() {
        return None;
    }

    let names = format_names(&names);
    let problem = format!(
        "the weight {weight} of {region} does not move the clients of {names}, because pool {id} has its own weight \
         {own_weight} there"
    );
    let finding = if weight == 0 {
        Finding::warning(WarningCode::NamesStay, "pool_weight", problem)
    } else {
        Finding::note(WarningCode::NamesStay, "pool_weight", problem)
    };
    let command = format!("gslbctl set-weight {region} --clear --pool {id}");
    Some(finding.object(format!("{id},{region}")).change("To end that", command))
}
