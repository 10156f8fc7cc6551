//! Warnings about load balancers that pass their probes but fail most requests, or have errors
//! that `"auto"` cannot shed.

use super::balancers::ProbeResult;
use super::leader::errors::pools::automatic_limit;
use crate::context::finding::{Finding, MayDrain};
use crate::context::text::first_and_more;
use crate::probe::error_rate::clearly_exceeds_limit;
use gslb_api::{BalancerLoad, WarningCode};
use gslb_model::percent::format_per_mille;
use gslb_model::{EndpointId, PoolId, RegionId};
use gslb_state::{EndpointState, State};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Error rate above which a load balancer gets a warning, per mille.
const MOST: u16 = 500;

fn exceeds_automatic_limit(state: &State, probe: &ProbeResult, accepted: u16) -> bool {
    state.config.monitors.get(&probe.monitor).is_some_and(|it| it.sheds_errors())
        && probe
            .load
            .and_then(|it| it.latest_errors)
            .is_some_and(|it| clearly_exceeds_limit(&it, automatic_limit(accepted)))
}

/// The facts that follow from the measured requests, and that the probes lack.
#[derive(Default)]
pub(crate) struct KnownFromRequests {
    /// The pools and regions whose error rate and next step an incident shows.
    pub(crate) reported: BTreeSet<(PoolId, RegionId)>,
    /// The load balancers that get no clients, or have too few present errors for a rate.
    pub(crate) harmless: BTreeSet<EndpointId>,
}

/// Returns one warning for each region in which such a load balancer is in the answers.
pub(super) fn warnings(
    state: &State,
    probes: &[ProbeResult],
    known: &KnownFromRequests,
    may_drain: MayDrain<'_>,
) -> Vec<Finding> {
    let mut regions: BTreeMap<_, BTreeMap<_, (u16, bool)>> = BTreeMap::new();
    for probe in probes {
        if let Some(permille) = probe.load.as_ref().and_then(BalancerLoad::present_errors)
            && !known.harmless.contains(&probe.endpoint)
            && let Some((pool, endpoint)) = state.config.endpoint(&probe.endpoint)
            && state.endpoint_state(pool, endpoint).0 == EndpointState::Up
            && let is_shedding = state.error_share(&pool.id, &endpoint.region).is_some()
            && let accepted = state.accepted_errors(&(pool.id.clone(), endpoint.region.clone()))
            && (permille > MOST
                || (exceeds_automatic_limit(state, probe, accepted) && !is_shedding))
        {
            let highest =
                regions.entry(&endpoint.region).or_default().entry(&endpoint.id).or_default();
            *highest = (permille.max(highest.0), is_shedding);
        }
    }
    regions
        .into_iter()
        .filter_map(|(region, rates)| {
            region_warning(state, region, rates, &known.reported, may_drain)
        })
        .collect()
}

/// Returns the warning for one region. `rates` has the error rate of each load balancer in per mille, and whether its
/// pool already sheds traffic there.
fn region_warning(
    state: &State,
    region: &RegionId,
    rates: BTreeMap<&EndpointId, (u16, bool)>,
    reported: &BTreeSet<(PoolId, RegionId)>,
    may_drain: MayDrain<'_>,
) -> Option<Finding> {
    let mut worst = Vec::from_iter(rates);
    worst.sort_by_key(|(_, (permille, _))| Reverse(*permille));
    let &(first, (permille, is_shedding)) = worst.first()?;
    let (pool, endpoint) = state.config.endpoint(first)?;
    let balancers = first_and_more(worst.iter().map(|(id, _)| id));
    let warning = |problem: String| {
        Finding::warning(WarningCode::BalancerErrors, "errors", problem)
            .pool(&pool.id)
            .region(endpoint.physical_region())
            .group(region)
    };

    if reported.contains(&(pool.id.clone(), region.clone())) {
        let problem = format!(
            "region {region}: load balancer {balancers} passes its health checks, but fails requests"
        );
        return Some(warning(problem));
    }

    let up_to = if worst.len() > 1 { "up to " } else { "" };
    let percent = permille / 10;
    let problem = format!(
        "region {region}: {up_to}{percent} % of the requests to load balancer {balancers} end with server errors, \
         although its health checks pass"
    );
    // Below that rate, the other regions fail too, or the failures have stayed behind when the clients left.
    if permille > MOST && !is_shedding && may_drain(&pool.id, region) {
        let command = format!("gslbctl drain {first} --for 1h --reason \"...\"");
        return Some(warning(problem).change(format!("To move the clients of {first}"), command));
    }
    let advice = "If this lasts, roll back the release or add capacity. Clients move only while that helps them";
    Some(warning(problem).advice(advice))
}

/// Returns a note for each region whose limit `relearn` has raised in a pool.
pub(super) fn accepted_notes(state: &State) -> Vec<Finding> {
    let accepted = state.relearned.keys().map(|key| (key, state.accepted_errors(key)));
    let mut notes = Vec::new();
    for ((pool, region), rate) in accepted.filter(|(_, rate)| *rate > 0) {
        let limit = format_per_mille(automatic_limit(rate));
        let command = format!("gslbctl relearn {region} --pool {pool} --clear");
        let problem = format!(
            "for a day after `relearn`, pool {pool} sheds no traffic in {region} while up to {limit} of the requests \
             fail"
        );
        let note = Finding::note(WarningCode::Degraded, "errors-accepted", problem);
        notes.push(note.pool(pool).region(region).change("To end this", command));
    }
    notes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::{declared, traffic_file};
    use gslb_api::LatestErrors;

    fn warnings_for(errors_permille: Option<u16>, latest: u16, is_idle: bool) -> Vec<Finding> {
        let probes = [probe(errors_permille, latest, is_idle)];
        warnings(&declared(&traffic_file()), &probes, &KnownFromRequests::default(), &|_, _| true)
    }

    fn probe(errors_permille: Option<u16>, latest: u16, is_idle: bool) -> ProbeResult {
        let latest = LatestErrors { permille: Some(latest), is_idle, ..LatestErrors::default() };
        ProbeResult {
            node: 1,
            endpoint: "web-fra-1".parse().unwrap(),
            monitor: "lb".parse().unwrap(),
            is_down: false,
            servers_up: None,
            load: Some(BalancerLoad {
                errors_permille,
                latest_errors: Some(latest),
                ..BalancerLoad::default()
            }),
        }
    }

    #[test]
    fn warning_repeats_no_incident_and_advises_no_harmful_drain() {
        let (state, probes) = (declared(&traffic_file()), [probe(None, 900, false)]);
        let warning =
            warnings(&state, &probes, &KnownFromRequests::default(), &|_, _| false).remove(0);
        assert!(warning.problem.contains("90 %"), "{warning:?}");
        assert_eq!(warning.advice.unwrap().command, None);

        let reported = BTreeSet::from([(warning.subject.pool.unwrap(), "fra".parse().unwrap())]);
        let mut known = KnownFromRequests { reported, ..KnownFromRequests::default() };
        let warning = warnings(&state, &probes, &known, &|_, _| true).remove(0).text();
        assert!(warning.ends_with("passes its health checks, but fails requests"), "{warning}");

        known.harmless.insert("web-fra-1".parse().unwrap());
        assert_eq!(warnings(&state, &probes, &known, &|_, _| true), []);
    }

    #[test]
    fn most_recent_requests_must_fail() {
        for (average, latest, is_idle, count) in [
            (Some(500), 500, false, 0),
            (Some(501), 0, false, 0),
            (None, 501, false, 1),
            (None, 1_000, true, 0),
        ] {
            assert_eq!(warnings_for(average, latest, is_idle).len(), count, "{average:?} {latest}");
        }
        let warning = warnings_for(Some(300), 1_000, false).remove(0).text();
        assert!(warning.starts_with("region fra: 100 % of the requests"), "{warning}");
        assert!(
            warning.ends_with(": gslbctl drain web-fra-1 --for 1h --reason \"...\""),
            "{warning}"
        );
    }
}
