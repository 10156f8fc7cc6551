//! Notes about requests that clients abandon before any response.
//!
//! Long polling looks the same as requests that hang, so these requests cause no warning and move no traffic.

use super::balancers::ProbeResult;
use crate::context::finding::Finding;
use crate::context::text::first_and_more;
use gslb_api::{AbandonedRequests, WarningCode};
use gslb_model::percent::format_per_mille;
use gslb_model::{EndpointId, RegionId};
use gslb_state::State;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The share of abandoned requests above which a load balancer gets a note, per mille.
const MANY_PER_MILLE: u16 = 50;
/// Minimum number of recently abandoned requests for a note.
const MIN_COUNT: u64 = 20;

fn are_many(abandoned: &AbandonedRequests) -> bool {
    abandoned.permille > MANY_PER_MILLE && abandoned.count >= MIN_COUNT
}

/// Returns one note for each region in which clients abandon many requests to a load balancer. Each load balancer is
/// judged separately, because the average of a region would hide a small application.
pub(super) fn notes(state: &State, probes: &[ProbeResult]) -> Vec<Finding> {
    let mut regions: BTreeMap<&RegionId, BTreeMap<&EndpointId, u16>> = BTreeMap::new();
    for probe in probes {
        if let Some(abandoned) = probe.load.and_then(|load| load.abandoned).filter(are_many)
            && let Some((_, endpoint)) = state.config.endpoint(&probe.endpoint)
        {
            let shares = regions.entry(&endpoint.region).or_default();
            let highest = shares.entry(&endpoint.id).or_default();
            *highest = abandoned.permille.max(*highest);
        }
    }
    regions.into_iter().filter_map(|(region, shares)| region_note(region, shares)).collect()
}

/// Returns the note for one region. `shares` has the abandoned requests of each load balancer, per mille.
fn region_note(region: &RegionId, shares: BTreeMap<&EndpointId, u16>) -> Option<Finding> {
    let mut worst = Vec::from_iter(shares);
    worst.sort_by_key(|(_, permille)| Reverse(*permille));
    let &(_, highest) = worst.first()?;

    let up_to = if worst.len() > 1 { "up to " } else { "" };
    let share = format_per_mille(highest);
    let balancers = first_and_more(worst.iter().map(|(id, _)| id));
    let problem = format!(
        "region {region}: clients abandon {up_to}{share} of the requests to load balancer {balancers} before any \
         response"
    );
    let advice =
        "Check whether requests hang. No traffic moves, because long polling looks the same";
    Some(
        Finding::note(WarningCode::RequestsAbandoned, "many", problem)
            .region(region)
            .advice(advice),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::{declared, traffic_file};
    use gslb_api::BalancerLoad;

    fn notes_for(permille: u16, count: u64) -> Vec<Finding> {
        let abandoned = Some(AbandonedRequests { permille, count, requests_per_second: 10 });
        let probe = |node| ProbeResult {
            node,
            endpoint: "web-fra-1".parse().unwrap(),
            monitor: "lb".parse().unwrap(),
            is_down: false,
            servers_up: None,
            load: Some(BalancerLoad { abandoned, ..BalancerLoad::default() }),
        };
        notes(&declared(&traffic_file()), &[probe(1), probe(2)])
    }

    #[test]
    fn note_needs_a_high_share_and_a_minimum_count() {
        assert!(notes_for(50, 1_000).is_empty());
        assert!(notes_for(1_000, 19).is_empty());

        let notes = notes_for(51, 20);
        let start =
            "region fra: clients abandon 5.1 % of the requests to load balancer web-fra-1 before";
        assert_eq!(notes.len(), 1);
        assert!(notes[0].problem.starts_with(start), "{notes:?}");
    }
}
