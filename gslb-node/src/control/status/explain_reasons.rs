//! Describes why each filter of a policy ranked each region as it did.

use crate::context::text::awaits_failback;
use gslb_api::{ExplainedRegion, ExplainedStep, Explanation, RegionReason, StepReasons};
use gslb_model::{Filter, Region};
use gslb_state::{Dial, State};

/// Returns the reasons for each step of a steering decision, with one entry per region.
pub(crate) fn step_reasons(state: &State, decision: &Explanation) -> Vec<StepReasons> {
    let policy = decision.policy.as_ref().and_then(|id| state.config.policies.get(id.as_str()));
    let filters = policy.map_or(&[][..], |policy| &policy.filters);
    let location = &decision.place;
    let measured = &state.latency.measured;
    let client =
        policy.map_or(location.into(), |policy| policy.client(location, decision.client, measured));
    let step = |(n, step): (usize, &ExplainedStep)| {
        let regions = decision.regions.iter().filter_map(|explained| {
            let region = state.config.regions.get(explained.id.as_str())?;
            let kept = step.tiers.first().is_some_and(|tier| tier.contains(&explained.id));
            let by_filter =
                filters.get(n).and_then(|filter| Some((filter, filter.reason(region, client)?)));
            let reason = region_reason(state, &decision.pool, by_filter, explained, region);
            Some(RegionReason { region: explained.id.clone(), kept, why: reason })
        });
        StepReasons { filter: step.filter.clone(), regions: regions.collect() }
    };
    decision.steps.iter().enumerate().map(step).collect()
}

fn region_reason(
    state: &State,
    pool: &str,
    by_filter: Option<(&Filter, String)>,
    explained: &ExplainedRegion,
    region: &Region,
) -> String {
    match by_filter {
        Some((Filter::Failover(failover), reason)) if failover.is_manual() && explained.left => {
            format!(
                "{reason}; it failed over and {}",
                awaits_failback(state, &region.id, state.config.pools.get(pool).map(|it| &it.id))
            )
        }
        Some((Filter::Failover(order), reason))
            if order.is_manual()
                && state
                    .config
                    .pools
                    .get(pool)
                    .is_some_and(|it| state.chosen_tier(it, order).contains(&region.id)) =>
        {
            format!("{reason}; comes first as the active site")
        }
        Some((_, reason)) => reason,
        None => {
            let weight = weight_reason(state, pool, explained.weight, region);
            let pool = state.config.pools.get(pool);
            let dial = pool.map_or(Dial::WHOLE, |pool| state.region_in(pool, &region.id).dial);
            weight + &kept_reason(dial, explained)
        }
    }
}

/// Describes the share of its traffic that a region keeps under a runtime weight and a drill.
fn kept_reason(dial: Dial, explained: &ExplainedRegion) -> String {
    let drill = explained.drill.map(|id| format!("drill {id}: "));
    if drill.is_none() && (dial == Dial::WHOLE || dial == Dial::ZERO) {
        return String::new();
    }

    let set = u16::try_from(dial.scale(explained.kept_per_mille.into())).unwrap_or(u16::MAX);
    let kept = if explained.up { explained.client_kept_per_mille } else { Some(0) };
    format!("; {}{}", drill.unwrap_or_default(), ExplainedRegion::describe_kept(set, kept))
}

fn weight_reason(state: &State, pool: &str, weight: u16, region: &Region) -> String {
    let pool = state.config.pools.get(pool);
    let own = pool.and_then(|pool| state.pool_weights(pool).get(&region.id));
    let runtime = pool
        .and_then(|pool| state.own_runtime_weight(&pool.id, &region.id))
        .map(|set| (set.weight, " for this pool"))
        .or_else(|| Some((state.weights.regions.get(&region.id)?.weight, "")));
    let origin = runtime.map_or_else(String::new, |(runtime, scope)| {
        // Show the value of the runtime weight only if the pool declares a weight for the region. Otherwise the text
        // already starts with the runtime weight.
        let value = own.map_or_else(String::new, |_| format!(" {runtime}"));
        format!(", runtime weight{value}{scope} (declared: {})", region.weight)
    });
    match own.copied().filter(|_| weight > 0).unwrap_or(weight) {
        0 => format!("weight 0{origin}: used only if nothing else is up"),
        weight => format!("weight {weight}{origin}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::declared;
    use gslb_state::{RuntimeWeight, Weights};
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    #[test]
    fn runtime_weight_shown_with_pool_weight() {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.pool("own").value("weights", "{ fra = 3 }");
        file.endpoint("f1", "fra").address("192.0.2.1");
        file.pool("web");
        file.endpoint("f2", "fra").address("192.0.2.2");
        let mut state = declared(&file.finish());
        let describe = |state: &State, pool: &str| {
            let region = &state.config.regions["fra"];
            let weight = state.share(&state.config.pools[pool], &region.id);
            weight_reason(state, pool, weight, region)
        };
        assert_eq!(["own", "web"].map(|pool| describe(&state, pool)), ["weight 3", "weight 100"]);
        let (declared, actor, changed) = (100, "ann".to_owned(), state.revision());
        let set = RuntimeWeight { weight: 50, declared, actor, changed, ..Default::default() };
        let regions = [("fra".parse().unwrap(), set)].into();
        state.weights = Arc::new(Weights { regions, ..Weights::default() });
        assert_eq!(describe(&state, "own"), "weight 3, runtime weight 50 (declared: 100)");
        assert_eq!(describe(&state, "web"), "weight 50, runtime weight (declared: 100)");
    }
}
