//! The small steps in which traffic leaves a region that exceeds a limit, and returns.
//!
//! A step takes effect with a delay, because resolvers cache answers for their TTL, connections stay open, and load
//! reports are a few seconds old. Each step therefore waits until the previous step has taken effect, and a region only
//! gets back as much traffic as fits within its limits. Each region has its own timer.

use super::shares::share_of;
use super::ttls::region_ttls;
use gslb_data_path::demand::KeptShares;
use gslb_data_path::steer::blend::WHOLE;
use gslb_model::RegionId;
use gslb_state::State;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// Time that a step needs in addition to the TTL to take effect. It lets connections close and load reports arrive.
const SETTLE_TIME: Duration = Duration::from_secs(45);
/// Maximum interval between two steps, regardless of the TTL.
const STEP_INTERVAL_MAX: Duration = Duration::from_secs(600);
/// A region has headroom while its ratio of load to limit is below this value. It then accepts traffic from other
/// regions, and gets back the traffic that it has shed.
pub(super) const HEADROOM_THRESHOLD: f64 = 0.9;
/// Limits how fast a region sheds load. After one step, the region keeps at least this fraction of its previous share.
const DECREASE_FACTOR_MIN: f64 = 0.8;
/// Largest and smallest increase of a region's share in one step, in per mille of its full traffic.
const INCREASE_MAX: f64 = 100.0;
const INCREASE_MIN: f64 = 10.0;
/// Smallest share of its traffic that a region keeps, in per mille. A region needs some traffic, or else its recovery
/// could not be detected.
const SHARE_MIN: f64 = 50.0;
const SHARE_FULL: f64 = 1_000.0;

/// The load of a region relative to its limits.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Utilization {
    /// The highest ratio of load to limit.
    Ratio(f64),
    /// Load reports have been missing for a short time. The region's share stays.
    Stale,
    /// Load reports have been missing for a long time, or the region has no limits. Its traffic returns.
    Unknown,
}

impl Utilization {
    /// Returns a utilization of `ratio`, or this one if it is known and higher.
    pub(super) fn at_least(self, ratio: f64) -> Self {
        match self {
            Self::Ratio(own) => Self::Ratio(own.max(ratio)),
            Self::Stale | Self::Unknown => Self::Ratio(ratio),
        }
    }

    fn exceeds_limit(&self) -> bool {
        matches!(self, Self::Ratio(ratio) if *ratio > 1.0)
    }

    fn has_headroom(&self) -> bool {
        match self {
            Self::Ratio(ratio) => *ratio < HEADROOM_THRESHOLD,
            Self::Stale => false,
            Self::Unknown => true,
        }
    }
}

/// The traffic shares of the regions, and the steps that led to them.
#[derive(Default)]
pub(super) struct Steps {
    /// The share of its traffic that each region keeps, in per mille. Regions that are not listed keep all of it.
    pub(super) shares: KeptShares,
    /// The time of each region's last step, until that step has taken effect.
    pending: BTreeMap<RegionId, Instant>,
}

impl Steps {
    /// Continues from the shares of another leader. Each region waits first, because its last step may not have taken
    /// effect yet.
    pub(super) fn continuing(shares: KeptShares) -> Self {
        let pending = shares.keys().map(|region| (region.clone(), Instant::now())).collect();
        Self { shares, pending }
    }

    /// Adjusts the share of each region whose previous step has taken effect. A region whose share changes then waits
    /// for its longest TTL plus `SETTLE_TIME`.
    pub(super) fn step_due_regions(
        &mut self,
        state: &State,
        utilizations: &BTreeMap<RegionId, Utilization>,
        now: Instant,
    ) {
        if self.shares.is_empty() && !utilizations.values().any(Utilization::exceeds_limit) {
            return;
        }

        self.forget_settled_steps(state, now);
        let mut due = utilizations.clone();
        due.retain(|region, _| !self.pending.contains_key(region));

        // The search visits all pools, and only a due region above its limit needs it.
        let able_to_shed = LazyCell::new(|| regions_able_to_shed(state, utilizations));
        let shares = step(&self.shares, &due, |region| able_to_shed.contains(region));

        for region in due.into_keys() {
            if shares.get(&region) != self.shares.get(&region) {
                self.pending.insert(region, now);
            }
        }
        self.shares = shares;
    }

    /// Drops the pending steps that have taken effect.
    fn forget_settled_steps(&mut self, state: &State, now: Instant) {
        // The search visits all names, and a recent step does not need it.
        let ttls = LazyCell::new(|| region_ttls(state));
        self.pending.retain(|region, stepped_at| {
            let age = now - *stepped_at;
            if age < SETTLE_TIME {
                return true;
            }
            let ttl = (*ttls).get(region).copied().unwrap_or_default();
            age < STEP_INTERVAL_MAX.min(ttl + SETTLE_TIME)
        });
    }
}

/// Returns the regions that can shed load. A region can do so if another region in one of its pools has headroom. An
/// enabled region without limits always has headroom.
fn regions_able_to_shed<'s>(
    state: &'s State,
    utilizations: &BTreeMap<RegionId, Utilization>,
) -> BTreeSet<&'s RegionId> {
    let mut found = BTreeSet::new();
    for pool in state.config.pools.values() {
        let mut regions = pool.regions();
        let mut with_headroom = regions
            .iter()
            .copied()
            .filter(|region| utilizations.get(*region).is_some_and(Utilization::has_headroom));
        let Some(first) = with_headroom.next() else { continue };

        // The only region with headroom cannot shed to itself.
        if with_headroom.next().is_none() {
            regions.remove(first);
        }
        found.extend(regions);
    }
    found
}

/// Computes the shares after the next step of the regions in `utilizations`. A region only sheds load if `can_shed`
/// finds headroom in another region, because the overload would otherwise just move between regions.
///
/// A region above its limit sheds its excess, but at most a fifth of its share. A region with headroom gets back what
/// fits, between `INCREASE_MIN` and `INCREASE_MAX`. With an unknown utilization, it gets `INCREASE_MAX`. All other
/// shares stay.
fn step(
    kept: &KeptShares,
    utilizations: &BTreeMap<RegionId, Utilization>,
    can_shed: impl Fn(&RegionId) -> bool,
) -> KeptShares {
    // A region that is disabled or not due keeps its reduced share. A disabled region must not get all of its traffic
    // at once when it returns.
    let mut next = kept.clone();

    for (region, utilization) in utilizations {
        let current = f64::from(share_of(kept, region));
        let target = match *utilization {
            Utilization::Ratio(ratio) if ratio > 1.0 && can_shed(region) => {
                current * (1.0 / ratio).max(DECREASE_FACTOR_MIN)
            }
            Utilization::Ratio(ratio) if ratio < HEADROOM_THRESHOLD => {
                let fitting = current * HEADROOM_THRESHOLD / ratio.max(0.01);
                fitting.clamp(current + INCREASE_MIN, current + INCREASE_MAX)
            }
            Utilization::Unknown => current + INCREASE_MAX,
            Utilization::Ratio(_) | Utilization::Stale => current,
        };

        let share = target.clamp(SHARE_MIN, SHARE_FULL) as u16;
        if share < WHOLE {
            next.insert(region.clone(), share);
        } else {
            next.remove(region);
        }
    }
    next
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_test_traffic::TrafficFile;

    /// Computes the traffic shares after one adjustment, for regions that are all in one pool.
    fn next_step(kept: &KeptShares, utilizations: &BTreeMap<RegionId, Utilization>) -> KeptShares {
        step(kept, utilizations, |region| {
            utilizations.iter().any(|(id, utilization)| id != region && utilization.has_headroom())
        })
    }

    const REGIONS: usize = 3;

    fn id(region: usize) -> RegionId {
        format!("r{region}").parse().unwrap()
    }

    /// A simulation of the load of several regions. The load follows changes of the traffic shares with a delay, which
    /// models DNS caches and open connections.
    struct Simulation {
        /// The connection limit of each region.
        limits: [f64; REGIONS],
        connections: [f64; REGIONS],
        kept: KeptShares,
    }

    /// The result of a simulation run.
    struct RunResult {
        /// Number of times that a region's share changed direction.
        reversals: usize,
        /// The highest ratio of load to limit of any region in the last hour.
        peak_ratio: f64,
        kept: KeptShares,
    }

    impl Simulation {
        /// Returns the steady-state connections of each region. Clients are spread evenly, and shed traffic is
        /// distributed in proportion to the shares.
        fn target_connections(&self, clients: f64) -> [f64; REGIONS] {
            let keeps = std::array::from_fn(|at| {
                self.kept.get(&id(at)).map_or(1.0, |k| f64::from(*k) / SHARE_FULL)
            });
            let own = clients / REGIONS as f64;
            let away: f64 = keeps.iter().map(|keep: &f64| own * (1.0 - keep)).sum();
            let all: f64 = keeps.iter().sum();
            keeps.map(|keep| own * keep + away * keep / all)
        }

        /// Simulates `hours` hours in steps of one second, with load reports that are `report_delay_s` seconds old.
        fn run(
            &mut self,
            hours: usize,
            report_delay_s: usize,
            clients: impl Fn(usize) -> f64,
        ) -> RunResult {
            let (mut past, mut directions) = (Vec::new(), [0_i32; REGIONS]);
            let mut result = RunResult { reversals: 0, peak_ratio: 0.0, kept: KeptShares::new() };
            for second in 0..hours * 3_600 {
                let aim = self.target_connections(clients(second));
                for (now, aim) in self.connections.iter_mut().zip(aim) {
                    // Models a TTL of 30 s and connections that last about as long.
                    *now += (aim - *now) / 40.0;
                }
                past.push(self.connections);
                let parts = past[second.saturating_sub(report_delay_s)];
                if second % 75 == 74 {
                    let utilizations = (0..REGIONS)
                        .map(|at| (id(at), Utilization::Ratio(parts[at] / self.limits[at])));
                    let next = next_step(&self.kept, &utilizations.collect());
                    for (at, direction) in directions.iter_mut().enumerate() {
                        let share = |kept: &KeptShares| {
                            i32::from(kept.get(&id(at)).copied().unwrap_or(1_000))
                        };
                        let now = (share(&next) - share(&self.kept)).signum();
                        result.reversals += usize::from(now != 0 && *direction == -now);
                        *direction = if now == 0 { *direction } else { now };
                    }
                    self.kept = next;
                }
                if second > (hours - 1) * 3_600 {
                    let parts =
                        self.connections.iter().zip(self.limits).map(|(now, most)| now / most);
                    result.peak_ratio = parts.fold(result.peak_ratio, f64::max);
                }
            }
            result.kept = self.kept.clone();
            result
        }
    }

    #[test]
    fn shedding_requires_headroom_and_fresh_reports() {
        let utilizations = |pair: [Utilization; 2]| {
            pair.into_iter().enumerate().map(|(at, utilization)| (id(at), utilization)).collect()
        };
        let kept = KeptShares::from([(id(0), 500)]);
        for (pair, expected) in [
            ([Utilization::Ratio(1.5), Utilization::Ratio(1.1)], Some(500)),
            ([Utilization::Ratio(1.5), Utilization::Ratio(0.95)], Some(500)),
            ([Utilization::Ratio(1.1), Utilization::Ratio(0.5)], Some(454)),
            ([Utilization::Ratio(9.0), Utilization::Unknown], Some(400)),
            ([Utilization::Ratio(0.95), Utilization::Ratio(0.1)], Some(500)),
            ([Utilization::Ratio(0.8), Utilization::Ratio(0.1)], Some(562)),
            ([Utilization::Ratio(0.1), Utilization::Ratio(0.1)], Some(600)),
            ([Utilization::Stale, Utilization::Ratio(0.1)], Some(500)),
            ([Utilization::Unknown, Utilization::Ratio(0.1)], Some(600)),
        ] {
            assert_eq!(
                next_step(&kept, &utilizations(pair)).get(&id(0)).copied(),
                expected,
                "{pair:?}"
            );
        }
        let worst = utilizations([Utilization::Ratio(9.0), Utilization::Unknown]);
        assert_eq!(
            next_step(&KeptShares::from([(id(0), 55)]), &worst)[&id(0)],
            50,
            "a region keeps the minimum share"
        );
        let recovered = utilizations([Utilization::Ratio(0.89), Utilization::Unknown]);
        assert_eq!(
            next_step(&KeptShares::from([(id(0), 50)]), &recovered)[&id(0)],
            60,
            "the minimum increase applies"
        );
        let away = BTreeMap::from([(id(1), Utilization::Unknown)]);
        assert_eq!(next_step(&kept, &away), kept, "a disabled region keeps its share");
        assert_eq!(
            next_step(&KeptShares::from([(id(0), 950)]), &utilizations([Utilization::Unknown; 2])),
            KeptShares::new()
        );
    }

    #[test]
    fn each_region_steps_by_its_own_timer_and_ttl() {
        let mut file = TrafficFile::default();
        file.zone("shop.example").records(
            "@ 3600 SOA ns1 hostmaster 1 7200 900 1209600 60\n\
             @ 3600 NS ns1\n\
             ns1 3600 A 192.0.2.53\n",
        );
        file.region("r0");
        file.region("r1");
        file.region("r2");
        file.pool("slow");
        file.endpoint("a", "r0").address("192.0.2.1");
        file.endpoint("b", "r2").address("192.0.2.2");
        file.pool("fast");
        file.endpoint("c", "r1").address("192.0.2.3");
        file.endpoint("d", "r2").address("192.0.2.4");
        file.policy("any");
        file.filter("weighted");
        file.name("slow.shop.example", "slow").policy("any").ttl(300);
        file.name("fast.shop.example", "fast").policy("any").ttl(15);
        let text = file.finish();
        let config = gslb_model::document::read(&text, None, &|_| Err(String::new())).unwrap();
        let state = State { config: std::sync::Arc::new(config), ..State::default() };
        let (mut limiter, start) = (Steps::default(), Instant::now());
        for (second, ratios, expected) in [
            (0, [2.0, 0.5, 0.1], [800, 1_000]),
            (1, [2.0, 2.0, 0.1], [800, 800]),
            (60, [2.0, 2.0, 0.1], [800, 800]),
            (61, [2.0, 2.0, 0.1], [800, 640]),
            (344, [2.0, 0.95, 0.1], [800, 640]),
            (345, [2.0, 0.95, 0.1], [640, 640]),
            (346, [2.0, 0.1, 0.1], [640, 740]),
        ] {
            let utilizations = (0..REGIONS).map(|at| (id(at), Utilization::Ratio(ratios[at])));
            let now = start + Duration::from_secs(second);
            limiter.step_due_regions(&state, &utilizations.collect(), now);
            let shares = [0, 1].map(|at| limiter.shares.get(&id(at)).copied().unwrap_or(1_000));
            assert_eq!(shares, expected, "after {second} s");
        }
    }

    #[test]
    fn traffic_moves_only_within_a_pool() {
        let mut file = TrafficFile::default();
        file.region("r0");
        file.region("r1");
        file.region("r2");
        file.pool("both");
        file.endpoint("a", "r0").address("192.0.2.1");
        file.endpoint("b", "r1").address("192.0.2.2");
        file.pool("own");
        file.endpoint("c", "r2").address("192.0.2.3");
        let text = file.finish();
        let config = gslb_model::document::read(&text, None, &|_| Err(String::new())).unwrap();
        let state = State { config: std::sync::Arc::new(config), ..State::default() };
        for (utilizations, expected) in [
            (
                [Utilization::Ratio(1.5), Utilization::Ratio(0.5), Utilization::Ratio(1.5)],
                vec![id(0)],
            ),
            ([Utilization::Ratio(1.5), Utilization::Ratio(1.5), Utilization::Unknown], vec![]),
            (
                [Utilization::Unknown, Utilization::Unknown, Utilization::Unknown],
                vec![id(0), id(1)],
            ),
        ] {
            let utilizations = utilizations
                .into_iter()
                .enumerate()
                .map(|(at, utilization)| (id(at), utilization))
                .collect();
            let can_shed: Vec<RegionId> =
                regions_able_to_shed(&state, &utilizations).into_iter().cloned().collect();
            assert_eq!(can_shed, expected);
        }
    }

    mod long {
        use super::*;

        #[test]
        fn traffic_settles_within_limits_without_oscillating() {
            for report_delay_s in [1, 10, 30] {
                for most in [[300.0, 500.0, 500.0], [300.0, 320.0, 500.0], [250.0, 400.0, 400.0]] {
                    let start = || Simulation {
                        limits: most,
                        connections: [333.0; REGIONS],
                        kept: KeptShares::new(),
                    };
                    let steady = start().run(6, report_delay_s, |_| 1_000.0);
                    assert!(
                        steady.reversals <= 3,
                        "{most:?} {report_delay_s}: {} turns",
                        steady.reversals
                    );
                    assert!(
                        steady.peak_ratio <= 1.02,
                        "{most:?} {report_delay_s}: {}",
                        steady.peak_ratio
                    );
                    // Twice as many clients by day as by night, plus some noise.
                    let clients = |second: usize| {
                        let hour = second as f64 / 3_600.0;
                        let noise = (second as f64 / 7.0).sin() * 20.0;
                        750.0 + 250.0 * (hour * std::f64::consts::TAU / 24.0).sin() + noise
                    };
                    let mut world = start();
                    let days = world.run(48, report_delay_s, clients);
                    assert!(
                        days.reversals <= 16,
                        "{most:?} {report_delay_s}: {} turns in two days",
                        days.reversals
                    );
                    assert_eq!(
                        world.run(3, report_delay_s, |_| 400.0).kept,
                        KeptShares::new(),
                        "all traffic returns"
                    );
                }
            }
        }
    }
}
