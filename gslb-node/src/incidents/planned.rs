//! The metrics from which the alert rules decide whether a failure is planned, and whether harm has paged already.
//!
//! A failure is planned if an operator has taken the failed endpoints out and no incident has it, so the alerts and the
//! incidents always agree.

use super::grouping::Incident;
use crate::context::Context;
use crate::context::consistency::has_lost_quorum;
use crate::context::text::without_dot;
use crate::outcomes::conditions::{is_failing, taken_out_since};
use crate::telemetry::{Exposition, Labels, by};
use gslb_data_path::compile::{Group, Reason};
use gslb_model::{Endpoint, Pool, PoolId, RegionId};
use gslb_state::{Checks, State};
use std::collections::BTreeSet;
use std::fmt;

/// How many of a pool's endpoints in a region are taken out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Extent {
    Whole,
    Partial,
}

impl Extent {
    fn label(self) -> &'static str {
        match self {
            Self::Whole => "all",
            Self::Partial => "some",
        }
    }
}

pub(crate) fn write_pool_metrics(
    state: &State,
    checks: &Checks,
    incidents: &[Incident],
    out: &mut Exposition<'_>,
) -> fmt::Result {
    let mut regions = Vec::new();
    for (pool, region, extent) in regions_in_maintenance(state, checks, incidents) {
        let labels: Labels = vec![
            ("pool", pool.to_string()),
            ("region", region.to_string()),
            ("endpoints", extent.label().to_owned()),
        ];
        regions.push((labels, 1.0));
    }
    let help = "1 while all or some endpoints of a pool in a region are drained or forced down, and every failure there \
         is planned";
    out.gauges("region_maintenance", help, regions)?;

    let mut harmed: BTreeSet<Labels> = BTreeSet::new();
    for failure in incidents.iter().flat_map(|incident| &incident.failures) {
        for name in failure.harmed_names() {
            harmed.insert(vec![("name", without_dot(name)), ("pool", failure.pool.to_string())]);
        }
    }
    let help = "1 for each pool whose failure harms the clients of a name";
    out.gauges("name_harmed_by_pool", help, harmed.into_iter().map(|labels| (labels, 1.0)))
}

pub(crate) fn write_node_metrics(context: &Context, out: &mut Exposition<'_>) -> fmt::Result {
    let state = context.cluster.state();
    let own = state.nodes.get(&context.node_id()).map(|record| (&record.name, 1.0));
    out.gauges("node_info", "1, with the name of this member as a label", by("node", own))?;

    let has_quorum = !has_lost_quorum(&context.cluster.status());
    let mut drained = Vec::new();
    for (id, record) in state.nodes.iter() {
        if has_quorum && state.desired_roles.role(*id).drained {
            let labels: Labels = vec![("node", record.name.clone()), ("api", record.api.clone())];
            drained.push((labels, 1.0));
        }
    }
    let help = "1 for each drained node of the cluster, while this node has a quorum";
    out.gauges("node_drained", help, drained)
}

/// Returns the regions of each pool that have endpoints taken out, and no unplanned failure.
fn regions_in_maintenance<'s>(
    state: &'s State,
    checks: &Checks,
    incidents: &[Incident],
) -> Vec<(&'s PoolId, &'s RegionId, Extent)> {
    if state.overrides.is_empty() {
        return Vec::new();
    }

    let mut unplanned: BTreeSet<(&PoolId, &RegionId)> = BTreeSet::new();
    for failure in incidents.iter().flat_map(|incident| &incident.failures) {
        if let Some(site) = failure.failed_site() {
            unplanned.extend([(&failure.pool, site), (&failure.pool, &failure.region)]);
        }
    }

    let mut regions = Vec::new();
    for pool in state.config.pools.values() {
        for (region, endpoints) in pool.endpoints_by_region() {
            let has_incident = endpoints.iter().any(|endpoint| {
                unplanned.contains(&(&pool.id, region))
                    || unplanned.contains(&(&pool.id, endpoint.physical_region()))
            });
            let (taken_out, others): (Vec<&Endpoint>, Vec<&Endpoint>) =
                endpoints.into_iter().partition(|endpoint| is_taken_out(state, pool, endpoint));

            // A pool that no client needs has no incidents, so its other endpoints must be checked too.
            let has_other_failure =
                others.iter().any(|endpoint| is_failing(state, checks, pool, endpoint));
            if !taken_out.is_empty() && !has_incident && !has_other_failure {
                let extent = if others.is_empty() { Extent::Whole } else { Extent::Partial };
                regions.push((&pool.id, region, extent));
            }
        }
    }
    regions
}

/// Returns whether an endpoint is drained or forced down, or is an alias to a steered name that is down for that reason.
fn is_taken_out(state: &State, pool: &Pool, endpoint: &Endpoint) -> bool {
    if taken_out_since(state, pool, endpoint).is_some() {
        return true;
    }
    if state.nested_failure(pool, endpoint).is_none() {
        return false;
    }

    let nested = state.steered_target(endpoint).and_then(|name| state.config.names.get(name));
    let Some(name) = nested else { return false };
    Group::all_of(name, state.config.resolves_aliases(name)).any(|group| {
        group.causes(state).into_values().flatten().any(|cause| cause.reason == Reason::TakenOut)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::incidents::scene::Scene;
    use gslb_test_traffic::TrafficFile;

    fn in_maintenance(scene: &Scene) -> Vec<String> {
        let checks = Checks::from_state(&scene.0);
        let regions = regions_in_maintenance(&scene.0, &checks, &scene.incidents());
        let describe = |(pool, region, extent): (&PoolId, &RegionId, Extent)| {
            format!("{pool} {region} {}", extent.label())
        };
        regions.into_iter().map(describe).collect()
    }

    #[test]
    fn only_failures_that_began_during_a_drain_are_planned() {
        let mut scene = Scene::new(2);
        scene.fail([0], "fra");
        assert_eq!(in_maintenance(&scene), [""; 0]);

        scene.drain("fra");
        scene.fail([1], "fra");
        scene.fail([1], "iad");
        assert_eq!(in_maintenance(&scene), ["a1 fra all"]);
    }

    #[test]
    fn a_drained_endpoint_excuses_no_other_endpoint() {
        let mut file = TrafficFile::default();
        file.pool("pair").monitor("m");
        file.endpoint("a0-fra", "fra").address("198.19.0.1");
        file.endpoint("a1-fra", "fra").address("198.19.0.2");
        let mut scene = Scene::with_file(0, file);

        scene.drain("a0-fra");
        scene.fail([0], "fra");
        assert_eq!(in_maintenance(&scene), ["pair fra some"]);

        scene.fail([1], "fra");
        assert_eq!(in_maintenance(&scene), [""; 0]);
    }
}
