//! Notes for the caller that sets a weight or an override.

use crate::context::now_ms;
use crate::context::words::span_words;
use gslb_model::{Endpoint, Pool};
use gslb_state::command::SetWeight;
use gslb_state::{Command, OverrideKind, OverrideTarget, State as Agreed};

/// Returns notes for a caller that sets a weight: the runtime weight that it replaces, and any limits on its effect.
pub(crate) fn weight_notes(state: &Agreed, command: &Command) -> Vec<String> {
    let Command::SetWeight(set) = command else { return Vec::new() };
    let mut notes: Vec<String> = standing_weight(state, set).into_iter().collect();
    if set.pool.is_none() {
        let pools = state.weights.pools.iter().filter(|((_, region), _)| *region == set.region);
        notes.extend(pools.map(|((pool, region), own)| {
            let own = own.weight;
            format!("pool {pool} has its own runtime weight {own} for {region}, which stays")
        }));
    }
    if set.weight.is_some() && !set.dial {
        notes.push(
            "the cluster is being upgraded: this weight only works among regions that a policy ranks \
             equally, until you set it again after the upgrade"
                .to_owned(),
        );
    }
    notes
}

/// Describes the runtime weight that a change ends, with its author, age and reason.
fn standing_weight(state: &Agreed, set: &SetWeight) -> Option<String> {
    let was = set.standing(state)?;
    let since = span_words(now_ms(state).saturating_sub(was.at_ms) / 1_000);
    let record = state.audit.entries.iter().rev().find(|of| of.index == was.changed.index);
    let why = record.map(|of| of.reason.as_str()).filter(|reason| !reason.is_empty());
    let why = why.map_or_else(String::new, |reason| format!(": {reason}"));
    let (weight, actor) = (was.weight, &was.actor);
    Some(format!("this ends the runtime weight {weight} set by {actor} {since} ago{why}"))
}

/// Returns notes for a caller that sets or clears an override: the override that it ends, and any limits on its effect.
pub(crate) fn override_notes(state: &Agreed, command: &Command) -> Vec<String> {
    let (target, ends, set) = match command {
        Command::SetOverride(set) => (&set.target, "replaces", Some(set)),
        Command::ClearOverride(clear) => (&clear.target, "ends", None),
        _ => return Vec::new(),
    };
    let now_ms = now_ms(state);
    let standing = state.overrides.get(target).map(|of| {
        let (kind, owner, reason) = (of.kind, &of.owner, &of.reason);
        let left = of.expires_ms.map(|at| span_words(at.saturating_sub(now_ms).div_ceil(1_000)));
        let left = left.map_or_else(|| "no end".to_owned(), |left| format!("{left} left"));
        format!("this {ends} the {kind} by {owner} ({left}): {reason}")
    });
    let mut notes: Vec<String> = standing.into_iter().collect();
    match set {
        Some(set) if set.kind == OverrideKind::ForceUp => {
            notes.extend(wider_override(state, target));
            let led = "clients are sent there although the health checks fail";
            notes.extend(still_down(state, target, led));
            notes.extend(awaiting_failback(state, target));
        }
        Some(_) => {}
        None => {
            let out = "they stay out because their health checks fail";
            notes.extend(still_down(state, target, out));
            notes.extend(narrower_overrides(state, target));
            notes.extend(weights_by_hand(state, target));
        }
    }
    notes
}

fn awaiting_failback(state: &Agreed, target: &OverrideTarget) -> Option<String> {
    let (OverrideTarget::Region(region) | OverrideTarget::Pool(_, region)) = target else {
        return None;
    };
    state.awaiting_failback.keys().any(|(_, left)| left == region).then(|| {
        format!(
            "{region} failed over and still awaits failback: gslbctl failback {region} --reason \"...\""
        )
    })
}

fn narrower_overrides(state: &Agreed, target: &OverrideTarget) -> Vec<String> {
    let OverrideTarget::Region(region) = target else { return Vec::new() };
    let stands = |of: &OverrideTarget| match of {
        OverrideTarget::Region(_) => false,
        OverrideTarget::Pool(_, of) => of == region,
        OverrideTarget::Endpoint(id) => {
            state.config.endpoint(id).is_some_and(|(_, endpoint)| endpoint.region == *region)
        }
    };
    let left = state.overrides.iter().filter(|(target, _)| stands(target));
    let told = left.map(|(target, of)| {
        format!("the {} on {target} remains (by {}: {})", of.kind, of.owner, of.reason)
    });
    told.collect()
}

/// Returns a note for each runtime weight that remains on a region after its override ends.
fn weights_by_hand(state: &Agreed, target: &OverrideTarget) -> Vec<String> {
    let (region, only) = match target {
        OverrideTarget::Region(region) => (region, None),
        OverrideTarget::Pool(pool, region) => (region, Some(pool)),
        OverrideTarget::Endpoint(_) => return Vec::new(),
    };
    let own = state.weights.regions.get(region).filter(|_| only.is_none());
    let own = own.map(|weight| (target.clone(), String::new(), weight));
    let pools = state.weights.pools.iter();
    let pools = pools.filter(|((pool, of), _)| of == region && only.is_none_or(|one| one == pool));
    let pools = pools.map(|((pool, _), weight)| {
        (OverrideTarget::Pool(pool.clone(), region.clone()), format!(" --pool {pool}"), weight)
    });
    let told = own.into_iter().chain(pools).map(|(target, pool, weight)| {
        format!(
            "{target} still has the weight {} set by {}: gslbctl set-weight {region} --clear{pool} ends it",
            weight.weight, weight.actor
        )
    });
    told.collect()
}

/// Returns a note if endpoints of an override's target fail their health checks. `consequence` describes the effect on
/// the answers.
fn still_down(state: &Agreed, target: &OverrideTarget, but: &str) -> Option<String> {
    let is_meant = |pool: &Pool, endpoint: &Endpoint| match target {
        OverrideTarget::Region(region) => endpoint.region == *region,
        OverrideTarget::Pool(of, region) => pool.id == *of && endpoint.region == *region,
        OverrideTarget::Endpoint(id) => endpoint.id == *id,
    };
    let meant: Vec<&Endpoint> =
        state.config.endpoints().filter(|(pool, e)| is_meant(pool, e)).map(|(_, e)| e).collect();
    let down = meant.iter().filter(|endpoint| !state.health.is_up(&endpoint.id)).count();
    (down > 0).then(|| format!("{down} of its {} endpoints are down: {but}", meant.len()))
}

/// Returns a note if a forced-up target stays out of service because a wider override, on its region or pool, takes
/// precedence.
fn wider_override(state: &Agreed, target: &OverrideTarget) -> Option<String> {
    let wider: Vec<OverrideTarget> = match target {
        OverrideTarget::Region(_) => Vec::new(),
        OverrideTarget::Pool(_, region) => vec![OverrideTarget::Region(region.clone())],
        OverrideTarget::Endpoint(id) => {
            let (pool, endpoint) = state.config.endpoint(id)?;
            let region = endpoint.region.clone();
            vec![
                OverrideTarget::Pool(pool.id.clone(), region.clone()),
                OverrideTarget::Region(region),
            ]
        }
    };
    let mut said = wider.iter().filter_map(|target| Some((target, state.overrides.get(target)?)));
    let (target, of) = said.find(|(_, of)| of.kind != OverrideKind::ForceUp)?;
    let (kind, owner, reason) = (of.kind, &of.owner, &of.reason);
    Some(format!("it stays out: the {kind} on {target} takes precedence (by {owner}: {reason})"))
}
