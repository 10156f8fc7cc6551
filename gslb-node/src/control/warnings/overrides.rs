//! Warnings about overrides that are forgotten or end soon, and about runtime weights that predate traffic dials.

use crate::context::words::{attribution, span_words};
use gslb_model::{PoolId, RegionId};
use gslb_state::{Generation, Override, OverrideKind, OverrideTarget, State};
use std::collections::BTreeMap;

/// Time before an override expires at which the warning appears, in ms.
const SOON_MS: u64 = 3_600_000;

/// Returns warnings for permanent overrides that are older than 72 h, and for overrides that expire within an hour.
///
/// An override that was set for two hours or less gets no expiry warning, because its author is still aware of it.
pub(crate) fn override_warnings(state: &State, now_ms: u64) -> Vec<String> {
    let forgotten = state.overrides.iter().filter(|(_, of)| of.is_forgotten(now_ms));
    let forgotten = forgotten.map(|(target, of)| {
        let stood = span_words(now_ms.saturating_sub(of.since_ms) / 1_000);
        let clear = clear_words(target);
        format!(
            "the {} on {target} was set {stood} ago without an end{}. Is it still needed? \
             To remove it: gslbctl clear {clear}",
            of.kind,
            attribution(&of.owner, &of.reason)
        )
    });
    let ending = state.overrides.iter().filter_map(|(target, of)| {
        let ends = of.expires_ms.filter(|ends| ends.saturating_sub(of.since_ms) > 2 * SOON_MS)?;
        let left = ends.checked_sub(now_ms).filter(|left| *left <= SOON_MS)?;
        let (left, kind) = (span_words(left.div_ceil(1_000)), of.kind);
        Some(format!(
            "the {kind} on {target} ends in {left}{}. To extend it, set it again",
            attribution(&of.owner, &of.reason)
        ))
    });
    forgotten.chain(ending).collect()
}

/// Returns warnings for force-up overrides that route clients to endpoints that fail their health checks.
pub(crate) fn forced_warnings(state: &State) -> Vec<String> {
    if state.overrides.values().all(|of| of.kind != OverrideKind::ForceUp) {
        return Vec::new();
    }
    let mut down: BTreeMap<&str, (usize, &Override)> = BTreeMap::new();
    for (pool, endpoint) in state.config.endpoints() {
        let forced =
            state.override_for(pool, endpoint).filter(|(of, _)| of.kind == OverrideKind::ForceUp);
        if let Some((of, _)) = forced.filter(|_| !state.health.is_up(&endpoint.id)) {
            down.entry(endpoint.region.as_str()).or_insert((0, of)).0 += 1;
        }
    }
    let told = down.into_iter().map(|(region, (count, of))| {
        let endpoints = if count == 1 { "endpoint" } else { "endpoints" };
        format!(
            "{count} {endpoints} of region {region} are forced up but fail their health checks: \
             clients are still sent there{}",
            attribution(&of.owner, &of.reason)
        )
    });
    told.collect()
}

/// Formats an override target as the arguments of `gslbctl clear`.
fn clear_words(target: &OverrideTarget) -> String {
    match target {
        OverrideTarget::Region(id) => id.to_string(),
        OverrideTarget::Endpoint(id) => id.to_string(),
        OverrideTarget::Pool(pool, region) => format!("{region} --pool {pool}"),
    }
}

/// Returns warnings for runtime weights that predate traffic dials. Such a weight does not reduce a region's traffic
/// under every policy.
pub(crate) fn old_weight_warnings(state: &State) -> Vec<String> {
    if state.generation < Generation::THIRTEENTH {
        return Vec::new();
    }
    let weights = &state.weights;
    let told = |region: &RegionId, pool: Option<&PoolId>, weight: u16| {
        let of_pool = pool.map_or_else(String::new, |pool| format!(" --pool {pool}"));
        let is_dial = weights.dials.contains(&(pool.cloned(), region.clone()));
        (!is_dial).then(|| {
            format!(
                "the weight {weight} of {region}{of_pool} was set before the upgrade, and only works \
                 among regions that a policy ranks equally. To make it work under every policy, set \
                 it again: gslbctl set-weight {region} {weight}{of_pool}"
            )
        })
    };
    let regions = weights.regions.iter().filter_map(|(region, of)| told(region, None, of.weight));
    let pools = weights.pools.iter();
    let pools = pools.filter_map(|((pool, region), of)| told(region, Some(pool), of.weight));
    regions.chain(pools).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    use crate::control::tests::test_node::{TRAFFIC, declared};
    use gslb_state::{Health, Revision, RuntimeWeight};
    use std::sync::Arc;

    const HOUR: u64 = 3_600_000;

    fn set(target: OverrideTarget, kind: OverrideKind, expires_ms: Option<u64>) -> State {
        let (reason, owner, changed) = ("x".to_owned(), "ann".to_owned(), Revision::default());
        let of = Override { kind, reason, owner, since_ms: 0, expires_ms, changed };
        State { overrides: Arc::new([(target, of)].into()), ..declared(TRAFFIC) }
    }

    fn told(lasts: Option<u64>, now_ms: u64) -> Vec<String> {
        let target = OverrideTarget::Pool("web".parse().unwrap(), "fra".parse().unwrap());
        override_warnings(&set(target, OverrideKind::Drain, lasts), now_ms)
    }

    #[test]
    fn what_is_forced_up_is_told_while_the_probes_call_it_down() {
        let target = OverrideTarget::Region("fra".parse().unwrap());
        let mut state = set(target, OverrideKind::ForceUp, None);
        assert!(forced_warnings(&state).is_empty());
        let down = Health { up: false, since_ms: 1 };
        for id in ["web-fra-1", "web-iad-1"] {
            let health = Arc::make_mut(&mut state.health);
            health.agreed.insert(id.parse().unwrap(), down.clone());
        }
        let told = forced_warnings(&state);
        assert!(told.len() == 1 && told[0].starts_with("1 endpoint of region fra"), "{told:?}");
    }

    #[test]
    fn forgotten_overrides_and_those_that_end_soon_are_told() {
        assert!(told(None, 72 * HOUR).is_empty());
        let forgotten = told(None, 72 * HOUR + 1);
        assert!(forgotten[0].contains("was set 3 days ago without an end"), "{forgotten:?}");
        assert!(
            forgotten[0].contains("To remove it: gslbctl clear fra --pool web"),
            "{forgotten:?}"
        );
        assert!(told(Some(24 * HOUR), 23 * HOUR - 1).is_empty());
        let ending = told(Some(24 * HOUR), 23 * HOUR + 30 * 60_000);
        assert!(ending[0].contains("ends in 30 minutes"), "{ending:?}");
        // Neither a short override nor an expired override causes a warning.
        assert!(told(Some(2 * HOUR), HOUR + 1).is_empty());
        assert!(told(Some(24 * HOUR), 24 * HOUR + 1).is_empty());
    }

    #[test]
    fn a_weight_from_before_the_upgrade_is_named_with_the_command_that_renews_it() {
        let mut state = State { generation: Generation::NEWEST, ..State::default() };
        let weight = RuntimeWeight {
            weight: 20,
            declared: 100,
            actor: "ann".to_owned(),
            at_ms: 1,
            changed: Revision::default(),
        };
        let weights = Arc::make_mut(&mut state.weights);
        weights.regions.insert("fra".parse().unwrap(), weight.clone());
        weights.regions.insert("iad".parse().unwrap(), weight.clone());
        weights.pools.insert(("web".parse().unwrap(), "fra".parse().unwrap()), weight);
        weights.dials.insert((None, "iad".parse().unwrap()));
        let told = old_weight_warnings(&state);
        assert_eq!(told.len(), 2, "{told:?}");
        assert!(told[0].ends_with("gslbctl set-weight fra 20"), "{told:?}");
        assert!(told[1].ends_with("gslbctl set-weight fra 20 --pool web"), "{told:?}");
        state.generation = Generation::FIRST;
        assert!(old_weight_warnings(&state).is_empty());
    }
}
