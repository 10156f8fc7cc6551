//! Warnings about sites that cannot reach a region, and are outvoted by the sites that can.

use super::remarks::Remarks;
use crate::context::finding::{Finding, MayDrain};
use crate::context::text::{first_and_more, format_span};
use gslb_api::{ProbePhase, WarningCode};
use gslb_model::{Endpoint, Pool, PoolId, RegionId};
use gslb_state::sites::Site;
use gslb_state::{EndpointState, State};
use std::collections::{BTreeMap, BTreeSet};

/// Time for which a site must be outvoted before a warning appears, in ms. Sites probe at different times, so they
/// disagree briefly during every failure and recovery.
const OUTVOTED_MIN_MS: u64 = 30_000;

/// The failing probes of one node. A later loss is greater.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Loss<'s> {
    /// In cluster time.
    since_ms: u64,
    reason: &'s str,
}

/// Returns one warning for each site and region between which the path is lost.
pub(super) fn warnings(
    state: &State,
    remarks: &Remarks<'_>,
    now_ms: u64,
    may_drain: MayDrain<'_>,
) -> Vec<Finding> {
    let mut lost: BTreeMap<(Site<'_>, &RegionId), (Loss<'_>, Vec<&PoolId>)> = BTreeMap::new();
    for pool in state.config.pools.values() {
        for (site, region) in disputed_paths(state, pool) {
            let Some(loss) = loss_of_region(state, remarks, site, pool, region) else { continue };
            let tolerated_ms = OUTVOTED_MIN_MS.max(longest_interval(state, pool));
            if now_ms.saturating_sub(loss.since_ms) > tolerated_ms {
                let (_, pools) = lost.entry((site, region)).or_insert((loss, Vec::new()));
                pools.push(&pool.id);
            }
        }
    }

    let mut warnings = Vec::new();
    for ((site, region), (loss, pools)) in lost {
        let site = state.describe_site(site);
        let problem = format!(
            "{site} has not reached region {region} for {} ({}), but other sites reach it, so clients near that site \
             still get it from pool {}",
            format_span(now_ms.saturating_sub(loss.since_ms) / 1_000),
            loss.reason,
            first_and_more(&pools)
        );

        let mut warning = Finding::warning(WarningCode::RegionUnreachable, "outvoted", problem)
            .object(format!("{site}/{region}"));
        if let Some(command) = drain_command(state, region, &pools, may_drain) {
            warning = warning.change("To move all clients now", command);
        }
        warnings.push(warning);
    }
    warnings
}

/// Returns each site that votes against a disputed endpoint of a pool, with the region of that endpoint.
fn disputed_paths<'s>(state: &'s State, pool: &'s Pool) -> BTreeSet<(Site<'s>, &'s RegionId)> {
    let mut paths = BTreeSet::new();
    for (_, endpoint) in state.disputes(pool).filter_map(|id| state.config.endpoint(id)) {
        for (node, vote) in state.live_votes(&endpoint.id) {
            if !vote.up {
                paths.insert((state.site_of(node), &endpoint.region));
            }
        }
    }
    paths
}

/// Returns the latest loss if every node at `site` has lost every endpoint that a pool serves in a region.
fn loss_of_region<'s>(
    state: &'s State,
    remarks: &Remarks<'_>,
    site: Site<'_>,
    pool: &Pool,
    region: &RegionId,
) -> Option<Loss<'s>> {
    let mut latest: Option<Loss<'s>> = None;
    for endpoint in pool.endpoints.iter() {
        if endpoint.region != *region || state.endpoint_state(pool, endpoint).0 != EndpointState::Up
        {
            continue;
        }
        for loss in losses(state, remarks, site, endpoint) {
            // One node without a loss shows that the path works.
            let loss = loss?;
            latest = latest.max(Some(loss));
        }
    }
    latest
}

/// Returns the command that moves the clients of `pools` out of a region, unless that is no safe advice.
fn drain_command(
    state: &State,
    region: &RegionId,
    pools: &[&PoolId],
    may_drain: MayDrain<'_>,
) -> Option<String> {
    // Without `--pool`, the drain also moves the clients of the pools that the site still reaches.
    let in_region = state.config.pools.values().filter(|pool| pool.reaches(region));
    let mut drained = in_region.filter(|pool| pools.len() > 1 || pools.contains(&&pool.id));
    if !drained.all(|pool| may_drain(&pool.id, region)) {
        return None;
    }

    let scope = if let [only] = pools { format!(" --pool {only}") } else { String::new() };
    Some(format!("gslbctl drain {region}{scope} --for 1h --reason \"...\""))
}

/// Returns the time within which every site probes every endpoint of a pool, in ms.
fn longest_interval(state: &State, pool: &Pool) -> u64 {
    let monitors = state.config.monitors_in(pool);
    let leaves = monitors.flat_map(|monitor| state.config.leaves(monitor));
    leaves.map(|monitor| monitor.interval_ms).max().unwrap_or(0)
}

/// Returns an item for each node at `site` that votes on an endpoint. The item is `None` unless the node's probes still
/// fail while another site votes the endpoint up. A vote alone is not enough, because it stays down during a cooldown.
fn losses<'s>(
    state: &'s State,
    remarks: &Remarks<'_>,
    site: Site<'_>,
    endpoint: &Endpoint,
) -> Vec<Option<Loss<'s>>> {
    let id = &endpoint.id;
    let votes = state.live_votes(id).filter(|(_, vote)| !vote.is_old);
    let (here, elsewhere): (Vec<_>, Vec<_>) =
        votes.partition(|(node, _)| state.site_of(*node) == site);
    let reached_ms =
        elsewhere.iter().filter(|(_, vote)| vote.up).map(|(_, vote)| vote.since_ms).min();

    let losses = here.into_iter().map(|(node, vote)| {
        let mut probes = remarks.probes(id).iter();
        let fails = probes.any(|probe| probe.node == node && probe.phase == ProbePhase::Down);
        // `detours` reports the paths that most sites of the node's continent have lost.
        let has_detour =
            state.avoided_paths(id).any(|(from, _)| state.continents.get(&node) == Some(&from));
        if vote.up || !fails || has_detour {
            return None;
        }
        Some(Loss { since_ms: vote.since_ms.max(reached_ms?), reason: vote.reason.as_str() })
    });
    losses.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::declared;
    use gslb_api::ProbeLine;
    use gslb_state::{ProbingNode, Vote};
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    /// Returns the warnings if each node in `failing` has voted its endpoint down since time 0. Nodes 3 and 4 are at
    /// site `sin`, and the region `fra` has the endpoints `a` and `b`.
    fn warnings_at(now_ms: u64, failing: &[(u64, &str)], phase: ProbePhase) -> Vec<Finding> {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.monitor("m", "tcp").port(80);
        file.pool("web").monitor("m");
        file.endpoint("a", "fra").address("192.0.2.1");
        file.endpoint("b", "fra").address("192.0.2.2");
        let (mut state, mut probes) = (declared(&file.finish()), Vec::new());
        for (node, site) in (1..).zip(["fra", "iad", "sin", "sin"]) {
            Arc::make_mut(&mut state.sites).insert(node, site.to_owned());
            let health = Arc::make_mut(&mut state.health);
            let known = ProbingNode { incarnation: 1, seq: 1, live: true, is_silent: false };
            health.probing_nodes.insert(node, known);
            for id in ["a", "b"] {
                let (up, reason) = (!failing.contains(&(node, id)), "no answer".to_owned());
                let vote = Vote {
                    up,
                    since_ms: 0,
                    reason,
                    is_confirmed: false,
                    is_old: false,
                    degraded: None,
                    has_reply: false,
                };

                let mut votes = health.votes.get(id).cloned().unwrap_or_default();
                votes.insert(node, vote);
                health.votes.insert(id.parse().unwrap(), votes);
                Arc::make_mut(&mut state.disputed).insert(id.parse().unwrap());
                let phase = if up { ProbePhase::Up } else { phase.clone() };
                probes.push(ProbeLine { node, endpoint: id.into(), phase, ..ProbeLine::default() });
            }
        }
        let remarks = Remarks::new(&probes);
        let without_drain = warnings(&state, &remarks, now_ms, &|_, _| false);
        assert!(without_drain.iter().all(|warning| warning.advice.is_none()));
        warnings(&state, &remarks, now_ms, &|_, _| true)
    }

    const FROM_SIN: [(u64, &str); 4] = [(3, "a"), (3, "b"), (4, "a"), (4, "b")];

    #[test]
    fn outvoted_site_is_reported_after_thirty_seconds() {
        assert!(warnings_at(30_000, &FROM_SIN, ProbePhase::Down).is_empty());
        let found = warnings_at(30_001, &FROM_SIN, ProbePhase::Down);
        assert_eq!(found.len(), 1);
        assert!(
            found[0]
                .problem
                .starts_with("site sin has not reached region fra for 30 s (no answer)")
        );
        assert!(
            found[0].text().ends_with(": gslbctl drain fra --pool web --for 1h --reason \"...\""),
            "{found:?}"
        );
    }

    #[test]
    fn one_passing_probe_shows_that_the_path_works() {
        assert!(warnings_at(60_000, &FROM_SIN[1..], ProbePhase::Down).is_empty());
        assert!(warnings_at(60_000, &FROM_SIN, ProbePhase::Rising).is_empty());
    }

    #[test]
    fn failure_that_all_sites_see_is_no_lost_path() {
        let all = Vec::from_iter((1..=4).flat_map(|node| [(node, "a"), (node, "b")]));
        assert!(warnings_at(60_000, &all, ProbePhase::Down).is_empty());
    }
}
