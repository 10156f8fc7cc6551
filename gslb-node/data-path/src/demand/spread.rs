//! Computes how much load each region must shed so that no region exceeds its capacity.
//!
//! ```text
//! current loads --> overloaded regions shed load --> the shed load moves to other regions --> new loads ----+
//!                    ^                                                                                      |
//!                    +--------------------------------------------------------------------------------------+
//! ```
//!
//! This is a water-filling algorithm. Load above a region's capacity overflows into the regions that come next for the
//! same clients. If the demand exceeds all capacities, every region is overloaded by the same factor.

use super::cells::{Cells, Loads};
use gslb_model::RegionId;
use gslb_state::State;
use std::collections::BTreeMap;

/// Maximum number of iterations for redistributing shed load.
const ROUNDS_MAX: usize = 24;
/// Number of bisection steps in the search for the lowest achievable ratio of load to capacity. They find the ratio to
/// about 1 %.
const BISECTION_STEPS: usize = 8;
/// Ratio of load to capacity up to which an overload is ignored. It tolerates an overload of half a percent.
const TOLERANCE_FACTOR: f64 = 1.005;
/// The share that a region keeps if it sheds nothing, in per mille.
const WHOLE: u16 = 1_000;

/// The share of its traffic that each region keeps, in per mille. A region without an entry keeps all of it.
pub type KeptShares = BTreeMap<RegionId, u16>;

/// Returns the share that each region must keep so that no region exceeds its capacity. `caps` has the shares that
/// regions keep at most for other reasons, whose shed load counts in the other regions.
///
/// Each region keeps at least 1 per mille, so load alone never takes a region out of service.
pub fn spread(cells: &Cells, state: &State, caps: &KeptShares) -> KeptShares {
    let declared = capacities(state);
    let unshed = cells.loads(&state.with_load_shedding(caps.clone()));
    let over = |region: &RegionId, capacity: f64| load(&unshed, region) / capacity;
    if declared.iter().all(|(region, capacity)| over(region, *capacity) <= TOLERANCE_FACTOR) {
        return caps.clone();
    }
    let to_capacity = |(region, capacity): (RegionId, f64)| {
        let least = KeptShares::from([(region.clone(), 1)]);
        let immovable = load(&cells.loads(&state.with_load_shedding(least)), &region);
        (region, RegionCapacity { answers_max: capacity.max(immovable), immovable })
    };
    let limits: BTreeMap<_, _> = declared.into_iter().map(to_capacity).collect();
    let mut fits = fill_to_level(cells, state, &limits, caps, 1.0);
    if fits.is_none() {
        let fullest = limits.iter().map(|(region, limit)| over(region, limit.answers_max));
        let (mut low, mut high) = (1.0, fullest.fold(1.0, f64::max));
        for _ in 0..BISECTION_STEPS {
            let level = (low + high) / 2.0;
            match fill_to_level(cells, state, &limits, caps, level) {
                Some(kept) => (high, fits) = (level, Some(kept)),
                None => low = level,
            }
        }
    }
    fits.unwrap_or_else(|| caps.clone())
}

struct RegionCapacity {
    /// The region's capacity, in answers per second.
    answers_max: f64,
    /// Answers per second that no other region can take over. This load stays in the region, and must not cause other
    /// regions to be overloaded.
    immovable: f64,
}

/// Returns the share of its traffic that each region may keep, so that no load exceeds `level` times the region's
/// capacity. Returns `None` if the demand is too high for that.
fn fill_to_level(
    cells: &Cells,
    state: &State,
    limits: &BTreeMap<RegionId, RegionCapacity>,
    caps: &KeptShares,
    level: f64,
) -> Option<KeptShares> {
    let mut kept = caps.clone();
    for _ in 0..ROUNDS_MAX {
        let loads = cells.loads(&state.with_load_shedding(kept.clone()));
        let mut is_full = false;
        for (region, RegionCapacity { answers_max: capacity, immovable: stays }) in limits {
            let (load, room) = (load(&loads, region), capacity * level);
            if load <= room * TOLERANCE_FACTOR {
                continue;
            }
            is_full = true;
            let now = f64::from(kept.get(region).copied().unwrap_or(WHOLE));
            let less = now * (room - stays) / (load - stays).max(f64::MIN_POSITIVE);
            let less = less.floor().clamp(1.0, f64::from(WHOLE - 1));
            kept.insert(region.clone(), less as u16);
        }
        if !is_full {
            return Some(kept);
        }
    }
    None
}

fn load(loads: &Loads, region: &RegionId) -> f64 {
    loads.get(region).copied().unwrap_or(0.0)
}

/// Returns the capacity in answers per second of each region that declares one.
pub fn capacities(state: &State) -> BTreeMap<RegionId, f64> {
    let regions = state.config.regions.values();
    regions.filter_map(|region| Some((region.id.clone(), region.answers_max()?))).collect()
}

/// Returns the regions that a change would overload, or overload further. Each region comes with three values in
/// answers per second: its load before the change, its load after the change, and its capacity.
///
/// `now` and `after` each hold the demand and the state. The demand must be grouped by the pools and policies of that
/// state.
pub fn overloaded(now: (&Cells, &State), after: (&Cells, &State)) -> Vec<(RegionId, [f64; 3])> {
    let limits = capacities(after.1);
    if limits.is_empty() {
        return Vec::new();
    }
    let after = after.0.loads(after.1);
    if limits.iter().all(|(region, capacity)| load(&after, region) <= *capacity) {
        return Vec::new();
    }

    let now = now.0.loads(now.1);
    // Accept a change that does not increase the total overload, such as a region returning while the others are
    // overloaded.
    let excess = |loads: &Loads| -> f64 {
        limits.iter().map(|(region, capacity)| (load(loads, region) - capacity).max(0.0)).sum()
    };
    if excess(&after) <= excess(&now) {
        return Vec::new();
    }
    let over = limits.into_iter().filter_map(|(region, capacity)| {
        let (now, after_load) = (load(&now, &region), load(&after, &region));
        (after_load > capacity && after_load > now * TOLERANCE_FACTOR)
            .then_some((region, [now, after_load, capacity]))
    });
    over.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compile::{Compiler, Steered};
    use crate::demand::{Sample, Tally};
    use crate::tests::{self, sampled_a_query, with_override};
    use geo::PlaceTable;
    use gslb_model::DnsName;
    use gslb_state::OverrideKind;
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    /// Returns a state with the regions `a`, `b` and `c` in failover order. The pool `fixed` has only region `a`.
    fn world(capacities: [Option<u32>; 3]) -> State {
        let mut file = TrafficFile::default();
        for (id, capacity) in ["a", "b", "c"].iter().zip(capacities) {
            let region = file.region(id);
            if let Some(most) = capacity {
                region.value("capacity", most);
            }
        }
        file.pool("web");
        file.endpoint("a1", "a").address("192.0.2.1");
        file.endpoint("b1", "b").address("192.0.2.2");
        file.endpoint("c1", "c").address("192.0.2.3");
        file.pool("fixed");
        file.endpoint("a2", "a").address("192.0.2.4");
        file.policy("order");
        file.filter("failover").strings("order", ["a", "b", "c"]);
        file.name("order.g.example", "web").policy("order");
        file.name("even.g.example", "web");
        file.name("fixed.g.example", "fixed");
        tests::state(&file.finish())
    }

    /// Returns the demand for the given queries per second of each name.
    fn cells(state: &State, queries: &[(&str, u64)]) -> Cells {
        let geoip = Compiler::new(1).patched_geoip(state, &Arc::new(PlaceTable::empty())).unwrap();
        let mut all = Tally::default();
        for (name, queries) in queries {
            let name: DnsName = format!("{name}.g.example").parse().unwrap();
            let sampled = sampled_a_query(Steered::key_of(name.wire()), "192.0.2.1");
            let mut sample = Sample::default();
            sample.add(1, *queries, &[sampled]);
            all.add(Tally::new(&sample, &geoip));
        }
        Cells::new(&all, state)
    }

    fn drained(state: &State, region: &str) -> State {
        with_override(state, region, OverrideKind::Drain)
    }

    /// Returns the load of each region after load shedding.
    fn loads_after_shedding(state: &State, demand: &[(&str, u64)]) -> [f64; 3] {
        let cells = cells(state, demand);
        let loads = cells.loads(&state.with_load_shedding(spread(&cells, state, &[].into())));
        assert!(
            (loads.values().sum::<f64>() - cells.queries()).abs() < 1e-6,
            "no queries are lost"
        );
        ["a", "b", "c"].map(|id| load(&loads, &id.parse().unwrap()).round())
    }

    #[test]
    fn excess_load_overflows_to_next_region() {
        let state = world([Some(100), Some(50), Some(1_000)]);
        for (demand, expected) in [
            (90, [90.0, 0.0, 0.0]),
            (140, [100.0, 40.0, 0.0]),
            (200, [100.0, 50.0, 50.0]),
            (1_150, [100.0, 50.0, 1_000.0]),
        ] {
            let got = loads_after_shedding(&state, &[("order", demand)]);
            let close = got
                .iter()
                .zip(expected)
                .all(|(got, wanted)| (got - wanted).abs() <= demand as f64 / 100.0);
            assert!(close, "{demand}: {got:?}, expected {expected:?}");
        }
    }

    #[test]
    fn load_that_a_limit_sheds_counts_in_the_next_region() {
        let state = world([None, Some(50), None]);
        let caps = KeptShares::from([("a".parse().unwrap(), 50)]);
        let kept = spread(&cells(&state, &[("order", 100)]), &state, &caps);
        assert_eq!(Vec::from_iter(kept.into_values()), [50, 526]);
    }

    #[test]
    fn total_overload_is_shared_proportionally() {
        let state = world([Some(100), Some(50), Some(50)]);
        let [a, b, c] = loads_after_shedding(&state, &[("order", 400)]);
        assert!((190.0..=210.0).contains(&a), "{a} {b} {c}");
        assert!((90.0..=110.0).contains(&b) && (90.0..=110.0).contains(&c), "{a} {b} {c}");
        // A region without a declared capacity takes all remaining load.
        let one = world([Some(100), Some(50), None]);
        let [a, b, c] = loads_after_shedding(&one, &[("order", 400)]);
        assert!(a <= 101.0 && b <= 51.0 && c >= 248.0, "{a} {b} {c}");
    }

    #[test]
    fn drained_region_overflows_and_last_keeps_all() {
        let state = world([Some(100), Some(60), Some(100)]);
        let [a, b, c] = loads_after_shedding(&drained(&state, "a"), &[("order", 100)]);
        assert!(a == 0.0 && b <= 61.0 && c >= 39.0, "{a} {b} {c}");
        let last = drained(&drained(&state, "a"), "c");
        assert_eq!(spread(&cells(&last, &[("order", 900)]), &last, &[].into()), KeptShares::new());
    }

    #[test]
    fn immovable_load_does_not_overload_others() {
        let state = world([Some(100), Some(100), Some(100)]);
        let demand = [("fixed", 300), ("even", 90)];
        let [a, b, c] = loads_after_shedding(&state, &demand);
        assert!((300.0..310.0).contains(&a) && b <= 100.0 && c <= 100.0, "{a} {b} {c}");
    }

    #[test]
    fn only_worsening_changes_are_reported() {
        let now = world([Some(100), Some(50), None]);
        let demand = cells(&now, &[("order", 80)]);
        let report = |now: &State, after: &State| overloaded((&demand, now), (&demand, after));
        assert_eq!(report(&now, &drained(&now, "a")), [("b".parse().unwrap(), [0.0, 80.0, 50.0])]);
        assert_eq!(report(&drained(&now, "a"), &now), []);
        assert_eq!(report(&drained(&now, "a"), &drained(&now, "c")), []);
        // Regions `b` and `c` are overloaded while region `a` is drained. Ending the drain overloads `a`, but is not
        // reported because the total overload does not grow.
        let small = world([Some(100), Some(50), Some(50)]);
        let demand = cells(&small, &[("order", 120)]);
        let back = overloaded((&demand, &drained(&small, "a")), (&demand, &small));
        assert_eq!(back, []);
    }
}
