//! Notes for the caller that sets a weight or an override.

use super::address_overrides::{ended_and_remaining, endpoint_overrides_in};
use crate::context::finding::{Finding, distinct};
use crate::context::now_ms;
use crate::context::text::awaits_failback;
use crate::context::text::format_span;
use gslb_data_path::compile::AllDownAnswer;
use gslb_data_path::outlook::shortage::all_down_names;
use gslb_model::document::units::format_ms;
use gslb_model::{Endpoint, Feature, Pool, PoolId, RegionId};
use gslb_state::command::{AfterExpiry, OverrideAddresses, OverrideApp, SetWeight};
use gslb_state::{
    Command, EndpointState, Override, OverrideKind, OverrideTarget, ServedState, State,
};
use std::sync::Arc;

/// Maximum number of notes on the single pools of an app.
const POOL_NOTES_MAX: usize = 10;

/// Returns notes for a caller that sets a weight. The notes name the runtime weight that is replaced, and anything that
/// limits the effect of the new weight.
pub(crate) fn weight_notes(state: &State, command: &Command) -> Vec<Finding> {
    let Command::SetWeight(set) = command else { return Vec::new() };
    if let Some(app) = &set.app {
        let parts = set
            .parts(state)
            .into_iter()
            .flat_map(|part| weight_notes(state, &Command::SetWeight(part)));
        let covered = pools_note(&state.app_pools_in(app, &set.region));
        return [covered]
            .into_iter()
            .chain(distinct(parts.collect()).into_iter().take(POOL_NOTES_MAX))
            .collect();
    }
    let mut notes: Vec<Finding> = ended_weight_note(state, set).into_iter().collect();
    notes.extend(expiry_note(state, set));
    let empties_all_pools = set.weight == Some(0) && state.has(Feature::RegionWeight0Wins);
    if set.pool.is_none() && !empties_all_pools {
        let pools = state.weights.pools.iter().filter(|((_, region), _)| *region == set.region);
        notes.extend(pools.map(|((pool, region), own)| {
            let own = own.weight;
            Finding::reply(format!(
                "pool {pool} has its own runtime weight {own} for {region}, which stays"
            ))
        }));
    }
    notes.extend(suspended_weight_note(state, set));
    let declared = state.config.regions.get(&set.region).map(|it| it.weight);
    if let Some(pool) = set.pool.as_ref().filter(|_| set.limit.is_none() && set.weight == declared)
    {
        let problem = format!("pool {pool} now ignores later weights above 0 of the whole region");
        let command = format!("gslbctl set-weight {} --clear --pool {pool}", set.region);
        notes.push(Finding::reply(problem).change("To return it to normal instead", command));
    }
    if set.weight.is_some() && !set.dial {
        let note = "the cluster is being upgraded: this weight only works among regions that a policy ranks \
                    equally, until you set it again after the upgrade";
        notes.push(Finding::reply(note));
    }
    notes
}

/// Returns a note if the new weight of a pool has no effect yet, because the whole region has the weight 0.
fn suspended_weight_note(state: &State, set: &SetWeight) -> Option<Finding> {
    let region = &set.region;
    if set.pool.is_none() || set.weight? == 0 || !state.suspends_pool_weights(region) {
        return None;
    }

    let problem = format!("{region} stays out: the weight 0 of the whole region takes precedence");
    let command = format!("gslbctl set-weight {region} --clear");
    Some(Finding::reply(problem).change("To end it", command))
}

/// Describes the runtime weight that a change ends, with its author, age and reason.
fn ended_weight_note(state: &State, set: &SetWeight) -> Option<Finding> {
    let previous = set.current(state)?;
    let since = format_span(now_ms(state).saturating_sub(previous.at_ms) / 1_000);
    let record = state.audit.at(previous.changed);
    let reason_text = record.map(|entry| entry.reason.as_str()).filter(|reason| !reason.is_empty());
    let reason_suffix = reason_text.map_or_else(String::new, |reason| format!(": {reason}"));
    let (weight, actor) = (previous.weight, &previous.actor);
    let is_suspended =
        set.returning_weight(state).is_some_and(|next| next.runtime.changed == previous.changed);
    let verb = if is_suspended { "suspends" } else { "ends" };
    Some(Finding::reply(format!(
        "this {verb} the runtime weight {weight} set by {actor} {since} ago{reason_suffix}"
    )))
}

/// Describes the weight that returns after a temporary weight, or the expiry that a change cancels.
fn expiry_note(state: &State, set: &SetWeight) -> Option<Finding> {
    let (key, region) = (set.key(), &set.region);
    let Some(limit) = &set.limit else {
        let (at_ms, after) = (state.weights.expiry(&key)?.at_ms, state.weight_after_expiry(&key)?);
        let left = format_span(at_ms.saturating_sub(now_ms(state)).div_ceil(1_000));
        let changes_outcome = set.weight.is_some() || state.lasting_weight(&key).is_some();
        return changes_outcome.then(|| {
            Finding::reply(format!("this cancels the return to the weight {after} in {left}"))
        });
    };
    let previous = match (set.returning_weight(state), &set.pool) {
        (Some(previous), _) => {
            format!(
                "the runtime weight {} set by {}",
                previous.runtime.weight, previous.runtime.actor
            )
        }
        (None, Some(pool)) => {
            format!("the region's weight {} in pool {pool}", state.region_weight(region))
        }
        (None, None) => format!("its declared weight {}", state.config.regions.get(region)?.weight),
    };
    let duration = match limit.then {
        AfterExpiry::Previous => format_ms(limit.for_ms),
        // An undo restores the remaining time, which is not a round number.
        AfterExpiry::Fixed(_) => format_span(limit.for_ms.div_ceil(1_000)),
    };
    Some(Finding::reply(format!("after {duration}, {region} returns to {previous}")))
}

/// Returns notes for a caller that sets or clears an override. The notes name the overrides that end or remain in the
/// resulting state `after`, and anything that limits the effect of the change.
pub(crate) fn override_notes(
    state: &ServedState,
    after: &State,
    command: &Command,
) -> Vec<Finding> {
    let (target, verb, set) = match command {
        Command::SetOverride(set) => (&set.target, "replaces", Some(set)),
        Command::ClearOverride(clear) => (&clear.target, "ends", None),
        Command::OverrideApp(change) => return app_notes(state, after, change, command),
        _ => return Vec::new(),
    };
    let (now_ms, staying) = (now_ms(state), after.overrides_on(target));
    let describe = |existing: Override| {
        let (kind, owner, reason) = (existing.kind, &existing.owner, &existing.reason);
        let remaining =
            existing.expires_ms.map(|at| format_span(at.saturating_sub(now_ms).div_ceil(1_000)));
        let remaining =
            remaining.map_or_else(|| "no end".to_owned(), |span| format!("{span} left"));
        Finding::reply(if staying.contains(&existing) {
            format!("the {kind} by {owner} ({remaining}) remains: {reason}")
        } else {
            format!("this {verb} the {kind} by {owner} ({remaining}): {reason}")
        })
    };
    let mut notes: Vec<Finding> = state.overrides_on(target).into_iter().map(describe).collect();
    match set {
        Some(set) if set.kind == OverrideKind::ForceUp => {
            notes.extend(wider_override(state, target));
            let consequence = "clients can be sent there although the health checks fail";
            notes.extend(still_down(state, target, consequence));
            notes.extend(awaiting_failback(state, target));
        }
        Some(_) => {}
        None if !staying.is_empty() => {}
        None => {
            notes.extend(still_down(state, target, &consequence_of_clear(state, target)));
            notes.extend(narrower_overrides(state, target));
            notes.extend(remaining_weight_notes(state, target));
        }
    }
    notes
}

/// Returns notes that list the pools of an app, the overrides that end or remain, and a drain of the whole region.
fn app_notes(
    state: &State,
    after: &State,
    change: &OverrideApp,
    command: &Command,
) -> Vec<Finding> {
    let pools = change.pools(state);
    let Some(first) = pools.first() else { return Vec::new() };
    let mut notes = vec![pools_note(&pools)];
    notes.extend(ended_and_remaining(state, after, command));
    let OverrideApp { app, region, .. } = change;
    if change.kind.is_none()
        && pools
            .iter()
            .any(|pool| state.weights.pools.contains_key(&(pool.clone(), region.clone())))
    {
        notes.push(Finding::reply(format!(
            "a runtime weight remains: gslbctl set-weight {region} --clear --app {app} ends it"
        )));
    }
    if change.kind.is_none_or(|kind| kind == OverrideKind::ForceUp) {
        notes.extend(wider_override(
            state,
            &OverrideTarget::Pool(first.clone(), change.region.clone()),
        ));
    }
    notes
}

fn pools_note(pools: &[PoolId]) -> Finding {
    let noun = if pools.len() == 1 { "pool" } else { "pools" };
    Finding::reply(format!("this covers the {noun} {}", OverrideAddresses::list(pools)))
}

/// Describes an override and its author. `clause` starts with the target, as in `region fra remains`.
pub(super) fn describe_override(set: &Override, clause: &str) -> String {
    format!("the {} on {clause} (by {}: {})", set.kind, set.owner, set.reason)
}

/// Returns the region of a target, and the pool to which the target is limited. Returns `None` for an endpoint.
pub(super) fn region_and_pool(target: &OverrideTarget) -> Option<(&RegionId, Option<&PoolId>)> {
    match target {
        OverrideTarget::Region(region) => Some((region, None)),
        OverrideTarget::Pool(pool, region) => Some((region, Some(pool))),
        OverrideTarget::Endpoint(_) => None,
    }
}

fn awaiting_failback(state: &State, target: &OverrideTarget) -> Option<Finding> {
    let (region, only) = region_and_pool(target)?;
    let waiting = state
        .awaiting_failback
        .keys()
        .filter(|(pool, left)| left == region && only.is_none_or(|it| it == pool));
    let pools = Vec::from_iter(waiting.map(|(pool, _)| pool));
    (!pools.is_empty()).then(|| {
        Finding::reply(format!(
            "{region} failed over and still {}",
            awaits_failback(state, region, pools)
        ))
    })
}

fn narrower_overrides(state: &State, target: &OverrideTarget) -> Vec<Finding> {
    let OverrideTarget::Region(region) = target else { return Vec::new() };
    let is_in_region = |candidate: &OverrideTarget| matches!(candidate, OverrideTarget::Pool(_, own) if own == region);
    let remaining = state.all_overrides().filter(|(target, _)| is_in_region(target));
    let notes = remaining.map(|(target, set)| describe_override(set, &format!("{target} remains")));
    notes.map(Finding::reply).chain(endpoint_overrides_in(state, region)).collect()
}

/// Returns a note for each runtime weight that remains on a region after its override ends.
fn remaining_weight_notes(state: &State, target: &OverrideTarget) -> Vec<Finding> {
    let Some((region, only_pool)) = region_and_pool(target) else { return Vec::new() };
    let remaining = state.weights.iter().filter(|((pool, own), _)| {
        own == region && (only_pool.is_none() || only_pool == pool.as_ref())
    });
    let mut notes = Vec::new();
    for ((pool, _), weight) in remaining {
        let flag = pool.as_ref().map_or_else(String::new, |pool| format!(" --pool {pool}"));
        let target = pool.map_or(target.clone(), |pool| OverrideTarget::Pool(pool, region.clone()));
        let note = format!(
            "{target} still has the weight {} set by {}: gslbctl set-weight {region} --clear{flag} ends it",
            weight.weight, weight.actor
        );
        notes.push(Finding::reply(note));
    }
    notes
}

/// Describes whether the failed endpoints of `target` are served once its override has ended.
fn consequence_of_clear(state: &ServedState, target: &OverrideTarget) -> String {
    let mut after = state.clone();
    after.edit(|state| {
        Arc::make_mut(&mut state.overrides).remove(target);
    });
    let is_sick = |pool: &Pool, it: &Endpoint| {
        is_targeted(target, pool, it) && after.endpoint_state(pool, it).0 == EndpointState::Sick
    };
    let served = all_down_names(&after).into_iter().find(|down| {
        let pool = after.config.pools.get(down.pool);
        down.all_down_answer == AllDownAnswer::All
            && pool.is_some_and(|pool| pool.endpoints.iter().any(|it| is_sick(pool, it)))
    });
    match served.as_ref().and_then(|down| Some((down.names.first()?, down.pool))) {
        Some((name, pool)) => format!(
            "failed endpoints are served for {}, because no endpoint of pool {pool} is up (all_down = \"all\")",
            name.name
        ),
        None => "they stay out because their health checks fail".to_owned(),
    }
}

pub(super) fn is_targeted(target: &OverrideTarget, pool: &Pool, endpoint: &Endpoint) -> bool {
    match target {
        OverrideTarget::Region(region) => endpoint.is_in(region),
        OverrideTarget::Pool(pool_id, region) => pool.id == *pool_id && endpoint.is_in(region),
        OverrideTarget::Endpoint(id) => endpoint.id == *id,
    }
}

/// Returns a note if endpoints of an override's target fail their health checks. `consequence` describes the effect on
/// the answers.
fn still_down(state: &State, target: &OverrideTarget, consequence: &str) -> Option<Finding> {
    let targeted = || state.config.endpoints().filter(|(pool, it)| is_targeted(target, pool, it));
    let down = targeted().filter(|(_, endpoint)| !state.health.is_up(&endpoint.id)).count();
    if down == 0 {
        return None;
    }

    let all = targeted().count();
    Some(Finding::reply(format!("{down} of its {all} endpoints are down: {consequence}")))
}

/// Returns a note if a forced-up target stays out of service because a wider override, on its region or pool, takes
/// precedence.
fn wider_override(state: &State, target: &OverrideTarget) -> Option<Finding> {
    let wider = target.wider(&state.config);
    let mut overrides =
        wider.iter().filter_map(|target| Some((target, state.overrides.get(target)?)));
    let (target, set) = overrides.find(|(_, candidate)| candidate.kind != OverrideKind::ForceUp)?;
    let cause = describe_override(set, &format!("{target} takes precedence"));
    Some(Finding::reply(format!("it stays out: {cause}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::declared;
    use gslb_state::Health;
    use gslb_test_traffic::TrafficFile;

    fn traffic_file(all_down: &str) -> String {
        let mut file = TrafficFile::default();
        file.zone("a.example")
            .records("@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n");
        file.region("fra");
        file.region("iad");
        file.monitor("m", "tcp").port(80);
        file.pool("web").monitor("m");
        file.endpoint("f1", "fra").address("192.0.2.1");
        file.endpoint("i1", "iad").address("192.0.2.2");
        file.policy("p").string("all_down", all_down);
        file.filter("weighted");
        file.name("www.a.example", "web").policy("p");
        file.finish()
    }

    #[test]
    fn clear_reports_whether_failed_endpoints_are_served() {
        let consequence = |all_down: &str, is_iad_up: bool| {
            let mut state = declared(&traffic_file(all_down));
            for (id, up) in [("f1", false), ("i1", is_iad_up)] {
                let committed = &mut Arc::make_mut(&mut state.health).agreed;
                committed.insert(id.parse().unwrap(), Health::new(up, 1));
            }
            let target = OverrideTarget::Region("fra".parse().unwrap());
            let forced = Override::anonymous(OverrideKind::ForceDown);
            Arc::make_mut(&mut state.overrides).insert(target.clone(), forced);
            consequence_of_clear(&ServedState::without_additions(state), &target)
        };
        assert!(consequence("all", false).contains("are served for www.a.example"));
        assert!(consequence("all", true).contains("stay out"));
        assert!(consequence("servfail", false).contains("stay out"));
    }
}
