//! Computes the flows of queries from client countries to regions.

use super::projector::Projector;
use super::shift::country_code;
use super::tally::{Queries, Tally};
use crate::outlook::{baseline_state, share_of};
use gslb_api::TrafficFlow;
use gslb_model::RegionId;
use gslb_state::State;
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default)]
pub struct Flows {
    pub queries: f64,
    /// The steered name with the most queries.
    pub busiest_name: Option<String>,
    /// The flows by country and region, largest first.
    pub flows: Vec<TrafficFlow>,
}

/// Returns the flows from countries to regions that result from the measured demand.
pub fn flows(tally: &Tally, state: &State) -> Flows {
    let baseline = baseline_state(state);
    let (mut now, mut before) = (Projector::new(state), Projector::new(&baseline));
    let (mut all, mut sums) = (0.0, BTreeMap::<(String, RegionId), (f64, f64)>::new());
    let mut by_name = BTreeMap::<u64, f64>::new();
    for Queries { name, client, mix, rate } in tally.direct_lines() {
        let Some(shares) = now.shares(name, client, mix) else { continue };
        all += rate;
        *by_name.entry(name).or_default() += rate;
        let baseline_shares = before.shares(name, client, mix).unwrap_or_default();
        for (region, share) in shares.iter().filter(|(_, share)| *share > 0.0) {
            let country = country_code(client.place.country);
            let (queries, away) = sums.entry((country, region.clone())).or_default();
            *queries += rate * share;
            *away += rate * (share - share_of(&baseline_shares, region)).max(0.0);
        }
    }
    let flow =
        |((country, region), (queries, away))| TrafficFlow { country, region, queries, away };
    let mut flows: Vec<TrafficFlow> = sums.into_iter().map(flow).collect();
    flows.sort_by(|a, b| b.queries.total_cmp(&a.queries));
    let busiest = by_name.into_iter().max_by(|a, b| a.1.total_cmp(&b.1));
    let busiest_name = busiest.and_then(|(key, _)| now.name(key)).map(ToString::to_string);
    Flows { queries: all, busiest_name, flows }
}
