//! Computes how much of its traffic a region really keeps while it sheds traffic.
//!
//! The share in the state applies only to the clients that can move. A fence, a single site or the lack of another
//! region keeps the other clients in place.

use super::cells::Cells;
use crate::outlook::{Answer, Outlooks};
use crate::steer::blend::WHOLE;
use gslb_model::{PoolId, RegionId};
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The shares of their traffic that shedding regions keep, per mille. A region without measured demand has no entry.
#[derive(Clone, Debug, Default)]
pub struct KeptTraffic {
    under_load: BTreeMap<RegionId, u16>,
    with_errors: BTreeMap<(PoolId, RegionId), u16>,
}

impl KeptTraffic {
    /// Compares the load of each shedding region with the load that it would get if it alone stopped shedding.
    pub fn new(cells: &Cells, state: &State) -> Self {
        let mut kept = Self::default();
        if state.load_shedding.is_empty() && state.error_shares.is_empty() {
            return kept;
        }

        let cells = cells.largest();
        kept.measure_load_shedding(&cells, state);
        let with_errors: BTreeSet<&RegionId> =
            state.error_shares.keys().map(|(_, region)| region).collect();
        for region in with_errors {
            kept.measure_error_shedding(&cells, state, region);
        }
        kept
    }

    /// Returns the share that a region keeps of all its traffic, or `None` if it sheds no load.
    pub fn under_load(&self, state: &State, region: &RegionId) -> Option<u16> {
        self.under_load.get(region).or(state.load_shedding.get(region)).copied()
    }

    /// Returns the share that a region keeps in a pool, or `None` if it sheds no failing requests there.
    pub fn with_errors(&self, state: &State, pool: &PoolId, region: &RegionId) -> Option<u16> {
        let set = state.error_share(pool, region)?.kept;
        Some(self.with_errors.get(&(pool.clone(), region.clone())).copied().unwrap_or(set))
    }

    fn measure_load_shedding(&mut self, cells: &Cells, state: &State) {
        if state.load_shedding.is_empty() {
            return;
        }

        let loads = cells.loads(state);
        for region in state.load_shedding.keys() {
            let mut unshed = state.clone();
            Arc::make_mut(&mut unshed.load_shedding).remove(region);
            if let Some(share) = share(loads.get(region), cells.loads(&unshed).get(region)) {
                self.under_load.insert(region.clone(), share);
            }
        }
    }

    fn measure_error_shedding(&mut self, cells: &Cells, state: &State, region: &RegionId) {
        let mut unshed = state.clone();
        Arc::make_mut(&mut unshed.error_shares).retain(|(_, shedding), _| shedding != region);
        let cells = cells.touched_by(state, &unshed);

        let loads = loads_of_pools(&cells, state, region);
        for (pool, whole) in loads_of_pools(&cells, &unshed, region) {
            if let Some(share) = share(loads.get(&pool), Some(&whole)) {
                self.with_errors.insert((pool, region.clone()), share);
            }
        }
    }
}

/// Returns the answers per second that each pool gets in a region.
fn loads_of_pools(cells: &Cells, state: &State, region: &RegionId) -> BTreeMap<PoolId, f64> {
    let mut loads = BTreeMap::new();
    let mut outlooks = Outlooks::for_load(state);
    for (group, classes) in cells.classes() {
        let Some(outlook) = outlooks.get(group) else { continue };
        for (class, rate) in classes {
            let (steps, _) = outlook.steps(class);
            for step in steps {
                for (answer, part) in step.outlook.used_answers(&step.class) {
                    add_pools(&mut loads, &answer, region, rate * step.part * part);
                }
            }
        }
    }
    loads
}

/// Adds the load that the endpoints of an answer get in a region, if `rate` queries per second use the answer.
fn add_pools(loads: &mut BTreeMap<PoolId, f64>, answer: &Answer<'_>, region: &RegionId, rate: f64) {
    for (pool, endpoint, share) in answer.endpoints_in_pools() {
        if endpoint.region == *region {
            *loads.entry(pool.id.clone()).or_default() += rate * share;
        }
    }
}

/// Returns the ratio of two loads in per mille, or `None` if there is no `whole` load. A shedding region stays in service,
/// so the ratio is never 0.
fn share(part: Option<&f64>, whole: Option<&f64>) -> Option<u16> {
    let whole = whole.filter(|whole| **whole > 0.0)?;
    let per_mille = part.copied().unwrap_or(0.0) / whole * f64::from(WHOLE);
    Some((per_mille.round() as u16).clamp(1, WHOLE))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compile::{Compiler, Steered};
    use crate::demand::{Sample, Tally};
    use crate::tests::{self, name, sampled_a_query, two_regions};
    use geo::PlaceTable;
    use gslb_state::{ErrorShare, Generation};
    use gslb_test_traffic::TrafficFile;

    /// Returns a name that prefers `fra`, and its demand. Four fifths of the clients are fenced into `fra`.
    fn fenced() -> (State, Cells) {
        let mut file = TrafficFile::extending(two_regions());
        file.policy("fenced");
        file.filter("fence").value("rules", r#"[{ country = "DE", regions = ["fra"] }]"#);
        file.filter("failover").strings("order", ["fra", "iad"]);
        file.name("www.g.example", "web").policy("fenced");
        let mut state = State { generation: Generation::NEWEST, ..tests::state(&file.finish()) };
        tests::set_health(&mut state, &["f1", "f2", "i1"], true);

        let key = Steered::key_of(&name("www.g.example"));
        let mut sample = Sample::default();
        sample.add(1, 80, &[sampled_a_query(key, "10.1.0.1")]);
        sample.add(1, 20, &[sampled_a_query(key, "10.2.0.1")]);
        let geoip = Compiler::new(1).patched_geoip(&state, &Arc::new(PlaceTable::empty())).unwrap();
        let cells = Cells::new(&Tally::new(&sample, &geoip), &state);
        (state, cells)
    }

    #[test]
    fn overloaded_region_keeps_its_fenced_clients() {
        let (state, cells) = fenced();
        let fra: RegionId = "fra".parse().unwrap();
        assert_eq!(KeptTraffic::new(&cells, &state).under_load(&state, &fra), None);

        for (set, kept) in [(1, 800), (500, 900)] {
            let state = state.with_load_shedding([(fra.clone(), set)].into());
            assert_eq!(KeptTraffic::new(&cells, &state).under_load(&state, &fra), Some(kept));

            let without_demand = KeptTraffic::new(&Cells::default(), &state);
            assert_eq!(without_demand.under_load(&state, &fra), Some(set));
        }
    }

    #[test]
    fn region_that_fails_requests_keeps_its_fenced_clients() {
        let (mut state, cells) = fenced();
        let web: PoolId = "web".parse().unwrap();
        let fra: RegionId = "fra".parse().unwrap();
        let share = ErrorShare { kept: 50, errors_per_mille: 400, since_ms: 0 };
        Arc::make_mut(&mut state.error_shares).insert((web.clone(), fra.clone()), share);

        assert_eq!(KeptTraffic::new(&cells, &state).with_errors(&state, &web, &fra), Some(810));
    }
}
