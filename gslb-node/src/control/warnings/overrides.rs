//! Warnings about overrides that are forgotten or end soon, and about runtime weights that end soon, or that were set
//! before an upgrade and do not work under every policy.

use crate::context::finding::Finding;
use crate::context::text::{attribution, first_and_more, format_span};
use gslb_api::WarningCode;
use gslb_model::{AppId, PoolId, RegionId};
use gslb_state::{Override, OverrideKind, OverrideTarget, State, WeightKey};
use std::collections::{BTreeMap, BTreeSet};

/// Time before an override expires at which the warning appears, in ms.
const EXPIRY_WARNING_MS: u64 = 3_600_000;

const EXTEND: &str = "To extend it, set it again";

/// An endpoint that fails its health checks, and the override that forces it up.
struct ForcedEndpoint<'s> {
    pool: &'s PoolId,
    entry: &'s Override,
    target: OverrideTarget,
}

/// Returns all warnings. With `app`, the state has only the pools of that app.
pub(super) fn findings(state: &State, app: Option<&AppId>, now_ms: u64) -> Vec<Finding> {
    let mut findings = forced_warnings(state, app);
    findings.extend(override_warnings(state, now_ms));
    findings.extend(old_weight_warnings(state));
    findings
}

/// Returns warnings for permanent overrides that are older than 72 h, and for overrides and runtime weights that
/// expire within an hour.
fn override_warnings(state: &State, now_ms: u64) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for (target, entry) in state.all_overrides() {
        if entry.is_forgotten(now_ms) {
            warnings.push(forgotten_warning(target, entry, now_ms));
        }
    }

    let remaining = |entry: &Override| ends_soon(entry.since_ms, entry.expires_ms?, now_ms);
    let ending = state.overrides.iter().filter(|(_, entry)| remaining(entry).is_some());
    for (target, entry) in state.group_overrides(ending) {
        let Some(remaining) = remaining(entry) else { continue };
        let by = attribution(&entry.owner, &entry.reason);
        let problem = format!("the {} on {target} ends in {remaining}{by}", entry.kind);
        let warning = Finding::warning(WarningCode::Override, "ending", problem);
        warnings.push(warning.object(target).advice(EXTEND));
    }

    for (key, expiry) in state.weights.expiries() {
        warnings.extend(weight_expiry_warning(state, &key, expiry.at_ms, now_ms));
    }
    warnings
}

fn forgotten_warning(target: &OverrideTarget, entry: &Override, now_ms: u64) -> Finding {
    let age = format_span(now_ms.saturating_sub(entry.since_ms) / 1_000);
    let by = attribution(&entry.owner, &entry.reason);
    let problem = format!("the {} on {target} was set {age} ago without an end{by}", entry.kind);
    Finding::warning(WarningCode::Override, "forgotten", problem)
        .object(target)
        .change("Is it still needed? To remove it", clear_command(target))
}

/// Returns a warning if the runtime weight, which expires at `ends_ms`, ends soon.
fn weight_expiry_warning(
    state: &State,
    key: &WeightKey,
    ends_ms: u64,
    now_ms: u64,
) -> Option<Finding> {
    let runtime = state.weights.get(key)?;
    let remaining = ends_soon(runtime.at_ms, ends_ms, now_ms)?;
    let next = state.weight_after_expiry(key)?;

    let place = match key {
        (Some(pool), region) => format!("{region} in pool {pool}"),
        (None, region) => region.to_string(),
    };
    let (weight, actor) = (runtime.weight, &runtime.actor);
    let problem =
        format!("the weight {weight} of {place} (by {actor}) returns to {next} in {remaining}");
    let warning = Finding::warning(WarningCode::Override, "weight_ending", problem);
    Some(warning.object(place).advice(EXTEND))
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

    let mut by_region: BTreeMap<&RegionId, Vec<ForcedEndpoint<'_>>> = BTreeMap::new();
    for (pool, endpoint) in state.config.endpoints() {
        if !state.health.is_up(&endpoint.id)
            && let Some((entry, source)) = state.override_for(pool, endpoint)
            && entry.kind == OverrideKind::ForceUp
            && let Some((target, _)) =
                OverrideTarget::covering(pool, endpoint).find(|(_, covering)| *covering == source)
        {
            let forced = ForcedEndpoint { pool: &pool.id, entry, target };
            by_region.entry(&endpoint.region).or_default().push(forced);
        }
    }

    let mut warnings = Vec::new();
    for (region, endpoints) in by_region {
        warnings.extend(forced_warning(state, app, region, &endpoints));
    }
    warnings
}

/// Returns the warning about the forced endpoints of one region, or `None` if there are none.
fn forced_warning(
    state: &State,
    app: Option<&AppId>,
    region: &RegionId,
    endpoints: &[ForcedEndpoint<'_>],
) -> Option<Finding> {
    let first = endpoints.first()?;
    let is_standby = |pool: &&PoolId| {
        state.active_sites.get(*pool).is_some_and(|active| !active.regions.contains(region))
    };
    let (standby, active): (BTreeSet<&PoolId>, BTreeSet<&PoolId>) =
        endpoints.iter().map(|forced| forced.pool).partition(is_standby);
    let (pools, verb) = if active.is_empty() { (standby, "may be") } else { (active, "are still") };

    let count = endpoints.len();
    let (noun, are) = if count == 1 { ("endpoint", "is") } else { ("endpoints", "are") };
    let listed = first_and_more(&pools);
    let by = attribution(&first.entry.owner, &first.entry.reason);
    let problem = format!(
        "{count} {noun} of region {region} {are} forced up despite failing health checks: clients of pool {listed} \
         {verb} sent there{by}"
    );
    let warning = Finding::warning(WarningCode::ForcedUp, "failing", problem)
        .pool(first.pool)
        .region(region)
        .group(region);

    // Advise `clear` only if one override is the cause, and its end moves the clients of no other pool.
    let is_only_override = endpoints.iter().all(|forced| forced.target == first.target);
    let covers_others = match &first.target {
        OverrideTarget::Region(id) => {
            let mut others = state.config.pools.values().filter(|pool| !pools.contains(&pool.id));
            app.is_some() || others.any(|pool| pool.reaches(id))
        }
        OverrideTarget::Endpoint(_) | OverrideTarget::Pool(..) => false,
    };
    if is_only_override && !covers_others {
        Some(warning.change("To end the override", clear_command(&first.target)))
    } else {
        Some(warning.command("To list the overrides", "gslbctl overrides"))
    }
}

fn clear_command(target: &OverrideTarget) -> String {
    match target {
        OverrideTarget::Region(id) => format!("gslbctl clear {id}"),
        OverrideTarget::Endpoint(id) => format!("gslbctl clear {id}"),
        OverrideTarget::Pool(pool, region) => format!("gslbctl clear {region} --pool {pool}"),
    }
}

/// Returns warnings for runtime weights that were set before format generation 13. Such a weight only applies among
/// regions that a policy ranks equally, whereas a newer weight reduces a region's traffic under every policy.
fn old_weight_warnings(state: &State) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for ((pool, region), set) in state.weights.iter().filter(|(_, set)| !set.is_dial) {
        let pool_flag = pool.map_or_else(String::new, |pool| format!(" --pool {pool}"));
        let weight = set.weight;
        let problem = format!(
            "the weight {weight} of {region}{pool_flag} was set before the upgrade, and only works among regions \
             that a policy ranks equally"
        );
        let advice = "To make it work under every policy, set it again";
        let command = format!("gslbctl set-weight {region} {weight}{pool_flag}");
        let warning = Finding::warning(WarningCode::OldWeight, "before_upgrade", problem);
        warnings.push(warning.object(format!("{region}{pool_flag}")).change(advice, command));
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::finding::texts;
    use crate::control::live::test_node::{declared, set_weight, traffic_file};
    use gslb_state::command::{AfterExpiry, SetWeight, TimeLimit};
    use gslb_state::{Command, Generation, Health, RuntimeWeight};
    use std::sync::Arc;

    const HOUR: u64 = 3_600_000;

    fn set(target: OverrideTarget, kind: OverrideKind, expires_ms: Option<u64>) -> State {
        let (reason, owner) = ("x".to_owned(), "ann".to_owned());
        let entry = Override { reason, owner, expires_ms, ..Override::anonymous(kind) };
        State { overrides: Arc::new([(target, entry)].into()), ..declared(&traffic_file()) }
    }

    fn drain_warnings(expires_ms: Option<u64>, now_ms: u64) -> Vec<String> {
        let target = OverrideTarget::Pool("web".parse().unwrap(), "fra".parse().unwrap());
        texts(&override_warnings(&set(target, OverrideKind::Drain, expires_ms), now_ms))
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
            warnings.len() == 1 && warnings[0].problem.starts_with("1 endpoint of region fra"),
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
        let ending = texts(&override_warnings(&state, 23 * HOUR + 30 * 60_000));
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
        let warnings = texts(&old_weight_warnings(&state));
        assert_eq!(warnings.len(), 2, "{warnings:?}");
        assert!(warnings[0].ends_with("gslbctl set-weight fra 20"), "{warnings:?}");
        assert!(warnings[1].ends_with("gslbctl set-weight fra 20 --pool web"), "{warnings:?}");
    }
}
