//! Warnings about overrides that are forgotten or end soon, and about runtime weights that end soon, or that were set
//! before an upgrade and do not work under every policy.

use crate::context::finding::Finding;
use crate::context::text::{attribution, first_and_more, format_span};
use gslb_model::{AppId, PoolId};
use gslb_state::{Feature, Override, OverrideKind, OverrideTarget, State, WeightKey};
use std::collections::{BTreeMap, BTreeSet};

/// Time before an override expires at which the warning appears, in ms.
const EXPIRY_WARNING_MS: u64 = 3_600_000;

/// Returns warnings for permanent overrides that are older than 72 h, and for overrides and runtime weights that
/// expire within an hour.
pub(crate) fn override_warnings(state: &State, now_ms: u64) -> Vec<Finding> {
    let forgotten = state.all_overrides().filter(|(_, entry)| entry.is_forgotten(now_ms));
    let forgotten = forgotten.map(|(target, entry)| {
        let age = format_span(now_ms.saturating_sub(entry.since_ms) / 1_000);
        let clear = clear_arguments(target);
        Finding::with_change(
            format!(
                "the {} on {target} was set {age} ago without an end{}. Is it still needed? \
             To remove it:",
                entry.kind,
                attribution(&entry.owner, &entry.reason)
            ),
            format!("clear {clear}"),
        )
    });
    let remaining = |entry: &Override| ends_soon(entry.since_ms, entry.expires_ms?, now_ms);
    let ending = state.overrides.iter().filter(|(_, entry)| remaining(entry).is_some());
    let ending = state.group_overrides(ending).into_iter().filter_map(|(target, entry)| {
        let (remaining, kind) = (remaining(entry)?, entry.kind);
        Some(Finding::from(format!(
            "the {kind} on {target} ends in {remaining}{}. To extend it, set it again",
            attribution(&entry.owner, &entry.reason)
        )))
    });
    let weights = state
        .weights
        .expiries()
        .filter_map(|(key, expiry)| weight_expiry_warning(state, &key, expiry.at_ms, now_ms));
    forgotten.chain(ending).chain(weights).collect()
}

/// Returns a warning if the runtime weight, which expires at `ends_ms`, ends soon.
fn weight_expiry_warning(
    state: &State,
    key: &WeightKey,
    ends_ms: u64,
    now_ms: u64,
) -> Option<Finding> {
    let (pool, region) = key;
    let runtime = state.weights.get(key)?;
    let remaining = ends_soon(runtime.at_ms, ends_ms, now_ms)?;
    let pool = pool.as_ref().map_or_else(String::new, |pool| format!(" in pool {pool}"));
    Some(Finding::from(format!(
        "the weight {} of {region}{pool} (by {}) returns to {} in {remaining}. To extend it, set it again",
        runtime.weight,
        runtime.actor,
        state.weight_after_expiry(key)?
    )))
}

/// Formats the remaining time of a setting that expires within an hour. Returns `None` for a setting that was made for
/// two hours or less, because its author is still aware of it.
fn ends_soon(since_ms: u64, ends_ms: u64, now_ms: u64) -> Option<String> {
    let remaining = ends_ms.checked_sub(now_ms).filter(|left| *left <= EXPIRY_WARNING_MS)?;
    let is_long = ends_ms.saturating_sub(since_ms) > 2 * EXPIRY_WARNING_MS;
    is_long.then(|| format_span(remaining.div_ceil(1_000)))
}

/// Returns warnings for force-up overrides that route clients to endpoints that fail their health checks. With
/// `app`, the state has only the pools of that app.
pub(crate) fn forced_warnings(state: &State, app: Option<&AppId>) -> Vec<Finding> {
    if state.overrides.values().all(|entry| entry.kind != OverrideKind::ForceUp) {
        return Vec::new();
    }
    let mut down: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (pool, endpoint) in state.config.endpoints().filter(|(_, it)| !state.health.is_up(&it.id)) {
        if let Some((entry, source)) = state.override_for(pool, endpoint)
            && entry.kind == OverrideKind::ForceUp
            && let Some((target, _)) =
                OverrideTarget::covering(pool, endpoint).find(|it| it.1 == source)
        {
            down.entry(&endpoint.region).or_default().push((&pool.id, entry, target));
        }
    }
    let warnings = down.into_iter().filter_map(|(region, all)| {
        let (count, (pool, entry, target)) = (all.len(), all.first()?);
        let (endpoints, are) = if count == 1 { ("endpoint", "is") } else { ("endpoints", "are") };
        let pools = BTreeSet::from_iter(all.iter().map(|it| it.0));
        let is_standby = |id: &&PoolId| {
            state.active_sites.get(*id).is_some_and(|it| !it.regions.contains(region))
        };
        let (standby, active): (BTreeSet<_>, BTreeSet<_>) = pools.into_iter().partition(is_standby);
        let (pools, verb) =
            if active.is_empty() { (standby, "may be") } else { (active, "are still") };
        let covers_others = match target {
            OverrideTarget::Region(id) => {
                app.is_some()
                    || state
                        .config
                        .pools
                        .values()
                        .any(|other| other.reaches(id) && !pools.contains(&other.id))
            }
            _ => false,
        };
        let advice = match !covers_others && all.iter().all(|it| it.2 == *target) {
            true => Finding::with_change(
                "To end the override:",
                format!("clear {}", clear_arguments(target)),
            ),
            false => Finding::with_command("To list the overrides:", "overrides"),
        };
        let text = format!(
            "{count} {endpoints} of region {region} {are} forced up despite failing health checks: \
             clients of pool {} {verb} sent there{}.",
            first_and_more(pools),
            attribution(&entry.owner, &entry.reason)
        );
        Some(Finding::about(pool, Some(region), advice.after(text)))
    });
    warnings.collect()
}

/// Formats an override target as the arguments of `gslbctl clear`.
fn clear_arguments(target: &OverrideTarget) -> String {
    match target {
        OverrideTarget::Region(id) => id.to_string(),
        OverrideTarget::Endpoint(id) => id.to_string(),
        OverrideTarget::Pool(pool, region) => format!("{region} --pool {pool}"),
    }
}

/// Returns warnings for runtime weights that were set before format generation 13. Such a weight only applies among
/// regions that a policy ranks equally, whereas a newer weight reduces a region's traffic under every policy.
pub(crate) fn old_weight_warnings(state: &State) -> Vec<Finding> {
    if !state.has(Feature::Dials) {
        return Vec::new();
    }
    let old = state.weights.iter().filter(|(_, set)| !set.is_dial);
    let mut warnings = Vec::new();
    for ((pool, region), set) in old {
        let pool_flag = pool.map_or_else(String::new, |pool| format!(" --pool {pool}"));
        let weight = set.weight;
        let text = format!(
            "the weight {weight} of {region}{pool_flag} was set before the upgrade, and only works \
             among regions that a policy ranks equally. To make it work under every policy, set \
             it again:"
        );
        let arguments = format!("set-weight {region} {weight}{pool_flag}");
        warnings.push(Finding::with_change(text, arguments));
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_state::Generation;

    use crate::control::tests::test_node::{declared, set_weight, traffic_file};
    use gslb_state::command::{AfterExpiry, SetWeight, TimeLimit};
    use gslb_state::{Command, Health, RuntimeWeight};
    use std::sync::Arc;

    const HOUR: u64 = 3_600_000;

    fn set(target: OverrideTarget, kind: OverrideKind, expires_ms: Option<u64>) -> State {
        let (reason, owner) = ("x".to_owned(), "ann".to_owned());
        let entry = Override { reason, owner, expires_ms, ..Override::anonymous(kind) };
        State { overrides: Arc::new([(target, entry)].into()), ..declared(&traffic_file()) }
    }

    fn drain_warnings(expires_ms: Option<u64>, now_ms: u64) -> Vec<Finding> {
        let target = OverrideTarget::Pool("web".parse().unwrap(), "fra".parse().unwrap());
        override_warnings(&set(target, OverrideKind::Drain, expires_ms), now_ms)
    }

    #[test]
    fn forced_up_failing_endpoint_warns() {
        let target = OverrideTarget::Region("fra".parse().unwrap());
        let mut state = set(target, OverrideKind::ForceUp, None);
        assert!(forced_warnings(&state, None).is_empty());
        let down = Health::new(false, 1);
        for id in ["web-fra-1", "web-iad-1"] {
            let health = Arc::make_mut(&mut state.health);
            health.agreed.insert(id.parse().unwrap(), down.clone());
        }
        let warnings = forced_warnings(&state, None);
        assert!(
            warnings.len() == 1 && warnings[0].text.starts_with("1 endpoint of region fra"),
            "{warnings:?}"
        );
    }

    #[test]
    fn forgotten_and_expiring_overrides_warn() {
        assert!(drain_warnings(None, 72 * HOUR).is_empty());
        let forgotten = drain_warnings(None, 72 * HOUR + 1);
        assert!(forgotten[0].contains("was set 3 days ago without an end"), "{forgotten:?}");
        assert!(
            forgotten[0].contains("To remove it: gslbctl clear fra --pool web"),
            "{forgotten:?}"
        );
        assert!(drain_warnings(Some(24 * HOUR), 23 * HOUR - 1).is_empty());
        let ending = drain_warnings(Some(24 * HOUR), 23 * HOUR + 30 * 60_000);
        assert!(ending[0].contains("ends in 30 minutes"), "{ending:?}");
        // Neither a short override nor an expired override causes a warning.
        assert!(drain_warnings(Some(2 * HOUR), HOUR + 1).is_empty());
        assert!(drain_warnings(Some(24 * HOUR), 24 * HOUR + 1).is_empty());
    }

    #[test]
    fn expiring_weight_warns() {
        let Command::SetWeight(set) = set_weight("fra", 20) else { panic!("not a weight") };
        let limit = Some(TimeLimit { for_ms: 24 * HOUR, then: AfterExpiry::Previous });
        let command = Command::SetWeight(SetWeight { limit, ..set });
        let state = State { generation: Generation::NEWEST, ..declared(&traffic_file()) };
        let state = state.dry_run_as("ann", command).unwrap();
        assert!(override_warnings(&state, 23 * HOUR - 1).is_empty());
        let ending = override_warnings(&state, 23 * HOUR + 30 * 60_000);
        assert!(ending[0].contains("(by ann) returns to 100 in 30 minutes"), "{ending:?}");
    }

    #[test]
    fn pre_upgrade_weight_warns_with_renewal_command() {
        let mut state = State { generation: Generation::NEWEST, ..State::default() };
        let weight = RuntimeWeight {
            weight: 20,
            declared: 100,
            actor: "ann".to_owned(),
            ..Default::default()
        };
        let weights = Arc::make_mut(&mut state.weights);
        weights.regions.insert("fra".parse().unwrap(), weight.clone());
        weights.regions.insert("iad".parse().unwrap(), weight.clone());
        weights.pools.insert(("web".parse().unwrap(), "fra".parse().unwrap()), weight);
        weights.regions.get_mut("iad").unwrap().is_dial = true;
        let warnings = old_weight_warnings(&state);
        assert_eq!(warnings.len(), 2, "{warnings:?}");
        assert!(warnings[0].ends_with("gslbctl set-weight fra 20"), "{warnings:?}");
        assert!(warnings[1].ends_with("gslbctl set-weight fra 20 --pool web"), "{warnings:?}");
        state.generation = Generation::FIRST;
        assert!(old_weight_warnings(&state).is_empty());
    }
}
