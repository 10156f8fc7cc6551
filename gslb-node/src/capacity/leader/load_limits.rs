//! Gradually moves traffic away from regions whose load balancers exceed their limits, and back again.
//!
//! A step takes effect with a delay, because resolvers cache answers for their TTL, connections stay open, and load
//! reports are a few seconds old. Each step therefore waits until the previous step has taken effect, and a region only
//! gets back as much traffic as fits within its limits. Each region has its own timer.
//!
//! Failed requests cannot wait for small steps, so `errors` decides on the error limits. Only pools with manual failback
//! follow its shares in small steps.

use super::errors::regions::ErrorLimits;
use super::shares::{Shares, cap_shares, committed};
use super::ttls::region_ttls;
use crate::capacity::Capacity;
use crate::capacity::balancers::{ProbeResult, RegionLoads, by_region, highest_load_ratio};
use gslb_api::BalancerLoad;
use gslb_data_path::demand::KeptShares;
use gslb_model::{LoadLimits, RegionId};
use gslb_state::{Feature, State};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// Time that an adjustment of the traffic shares needs in addition to the TTL to take effect. It lets connections close
/// and load reports arrive.
const SETTLE_TIME: Duration = Duration::from_secs(45);
/// Maximum interval between two adjustments of the traffic shares, regardless of the TTL.
const STEP_INTERVAL_MAX: Duration = Duration::from_secs(600);
/// How long a region's traffic share stays unchanged while its load reports are missing.
const REPORT_TIMEOUT: Duration = Duration::from_secs(600);
/// A region has headroom while its ratio of load to limit is below this value. It then accepts traffic from other
/// regions, and gets back the traffic that it has shed.
pub(super) const HEADROOM_THRESHOLD: f64 = 0.9;
/// Limits how fast a region sheds load. After one adjustment, the region keeps at least this fraction of its previous
/// traffic share.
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
enum Utilization {
    /// The highest ratio of load to limit.
    Ratio(f64),
    /// Load reports have been missing for less than `REPORT_TIMEOUT`.
    Stale,
    /// Load reports have been missing for at least `REPORT_TIMEOUT`, or the region has no limits.
    Unknown,
}

impl Utilization {
    fn has_headroom(&self) -> bool {
        match self {
            Self::Ratio(ratio) => *ratio < HEADROOM_THRESHOLD,
            Self::Stale => false,
            Self::Unknown => true,
        }
    }
}

#[derive(Default)]
pub(crate) struct LoadLimiter {
    ordinary: Steps,
    /// The shares in pools with manual failback, which never shed a failing share at once.
    manual: Steps,
    errors: ErrorLimits,
    /// The shares that `errors` sets in ordinary pools.
    by_errors: KeptShares,
    last_report_at: BTreeMap<RegionId, Instant>,
    /// Description of the limits that were exceeded at the last adjustment of the traffic shares.
    pub(crate) exceeded_limits: Option<String>,
}

/// The traffic shares of the regions, and the steps that led to them.
#[derive(Default)]
struct Steps {
    /// The share of its traffic that each region keeps, in per mille. Regions that are not listed keep all of it.
    shares: KeptShares,
    /// The time of each region's last step.
    last: BTreeMap<RegionId, Instant>,
}

impl LoadLimiter {
    /// Creates a limiter that continues from the shares that the previous leader committed. Each region waits first,
    /// because its last step may not have taken effect yet.
    pub(crate) fn from_state(state: &State) -> Self {
        let [ordinary, manual] = committed(state).map(|shares| Steps {
            last: shares.keys().map(|id| (id.clone(), Instant::now())).collect(),
            shares,
        });
        Self { ordinary, manual, ..Self::default() }
    }

    pub(super) fn shares(&self) -> Shares {
        [cap_shares(self.ordinary.shares.clone(), &self.by_errors), self.manual.shares.clone()]
    }

    pub(super) fn is_shedding(&self) -> bool {
        !(self.ordinary.shares.is_empty() && self.by_errors.is_empty())
    }

    /// Adjusts the traffic shares if an adjustment is due. Returns whether failed requests have changed a share.
    pub(crate) async fn update(&mut self, capacity: &Capacity, state: &State) -> bool {
        if state.config.regions.values().all(|region| region.limits.is_none()) {
            *self = Self::default();
            return false;
        }
        let before = self.by_errors.clone();
        self.adjust(state, &capacity.balancer_probes(state).await, Instant::now());
        before != self.by_errors
    }

    pub(super) fn adjust(&mut self, state: &State, probes: &[ProbeResult], now: Instant) {
        let (loads, before) = (by_region(state, probes), self.shares());
        let judges_errors = state.has(Feature::ErrorShedding);
        let stepped_limits = |region: &RegionId| {
            let limits = state.config.regions.get(region)?.limits?;
            let errors_per_mille = limits.errors_per_mille.filter(|_| !judges_errors);
            Some(LoadLimits { errors_per_mille, ..limits })
                .filter(|it| *it != LoadLimits::default())
        };
        let mut utilizations = BTreeMap::new();
        for id in state.config.regions.keys().filter(|id| state.is_enabled(id)) {
            let ratio =
                stepped_limits(id).map(|limits| highest_load_ratio(&limits, loads.get(id)?));
            let since = self.last_report_at.entry(id.clone()).or_insert(now);
            let utilization = match ratio {
                Some(Some((ratio, _))) => {
                    *since = now;
                    Utilization::Ratio(ratio)
                }
                Some(None) if now - *since < REPORT_TIMEOUT => Utilization::Stale,
                _ => Utilization::Unknown,
            };
            utilizations.insert(id.clone(), utilization);
        }
        if judges_errors {
            self.errors.adjust(state, probes, &loads, now);
        }
        self.by_errors = self.errors.shares();
        // Regions whose limits were removed no longer shed load.
        self.ordinary.shares.retain(|id, _| stepped_limits(id).is_some());
        self.manual
            .shares
            .retain(|id, _| stepped_limits(id).is_some() || self.by_errors.contains_key(id));
        self.ordinary.step_due_regions(state, &utilizations, now);
        for (id, &wanted) in &self.by_errors {
            let kept = self.manual.shares.get(id).map_or(SHARE_FULL, |kept| f64::from(*kept));
            let ratio = kept / f64::from(wanted);
            utilizations.entry(id.clone()).and_modify(|it| {
                *it = Utilization::Ratio(if let Utilization::Ratio(own) = *it {
                    own.max(ratio)
                } else {
                    ratio
                });
            });
        }
        self.manual.step_due_regions(state, &utilizations, now);
        for (id, kept) in &mut self.by_errors {
            let mut pools = state.config.pools.values().filter(|it| it.reaches(id));
            if pools.all(|it| state.has_manual_failback(&it.id)) {
                *kept = self.manual.shares.get(id).map_or(*kept, |own| *own.max(kept));
            }
        }
        if self.shares() != before {
            self.exceeded_limits = exceeded_limits(state, &loads);
        }
    }
}

/// Describes the limits that are exceeded, if there are any.
fn exceeded_limits(state: &State, loads: &RegionLoads) -> Option<String> {
    let exceeded = loads.iter().filter_map(|(id, load)| {
        let errors_permille = load.latest_errors.map_or(load.errors_permille, |it| it.permille);
        let limits = state.config.regions.get(id)?.limits?;
        let (ratio, description) =
            highest_load_ratio(&limits, &BalancerLoad { errors_permille, ..*load })?;
        (ratio > 1.0).then(|| format!("{id} has {description}"))
    });
    Some(Vec::from_iter(exceeded).join(", ")).filter(|it| !it.is_empty())
}

impl Steps {
    /// Adjusts the share of each region whose previous adjustment has taken effect.
    fn step_due_regions(
        &mut self,
        state: &State,
        utilizations: &BTreeMap<RegionId, Utilization>,
        now: Instant,
    ) {
        let is_calm = |utilization: &Utilization| !matches!(utilization, Utilization::Ratio(ratio) if *ratio > 1.0);
        if self.shares.is_empty() && utilizations.values().all(is_calm) {
            return;
        }
        let ttls = LazyCell::new(|| region_ttls(state));
        let has_headroom = LazyCell::new(|| regions_able_to_shed(state, utilizations));
        self.last.retain(|region, at| {
            let ttl = || (*ttls).get(region).copied().unwrap_or_default();
            now - *at < SETTLE_TIME || now - *at < STEP_INTERVAL_MAX.min(ttl() + SETTLE_TIME)
        });
        let mut due = utilizations.clone();
        due.retain(|region, _| !self.last.contains_key(region));
        let kept = step(&self.shares, &due, |region| has_headroom.contains(region));
        let stepped = due.into_keys().filter(|region| kept.get(region) != self.shares.get(region));
        self.last.extend(stepped.map(|region| (region, now)));
        self.shares = kept;
    }
}

/// Returns the regions that can shed load. A region can do so if another region in one of its pools has headroom.
fn regions_able_to_shed<'s>(
    state: &'s State,
    utilizations: &BTreeMap<RegionId, Utilization>,
) -> BTreeSet<&'s RegionId> {
    let mut found = BTreeSet::new();
    for pool in state.config.pools.values() {
        let regions = pool.regions();
        let has_headroom =
            |region: &&RegionId| utilizations.get(*region).is_some_and(Utilization::has_headroom);
        let mut with_headroom = regions.iter().copied().filter(has_headroom);
        match (with_headroom.next(), with_headroom.next()) {
            (None, _) => {}
            (Some(only), None) => {
                found.extend(regions.iter().copied().filter(|region| *region != only))
            }
            _ => found.extend(regions),
        }
    }
    found
}

/// Computes the shares after the next step. A region only sheds load if another region has headroom, because the
/// overload would otherwise just move between regions.
fn step(
    kept: &KeptShares,
    utilizations: &BTreeMap<RegionId, Utilization>,
    can_shed: impl Fn(&RegionId) -> bool,
) -> KeptShares {
    let next = |(region, utilization): (&RegionId, &Utilization)| {
        let current = kept.get(region).map_or(SHARE_FULL, |kept| f64::from(*kept));
        let target = match utilization {
            Utilization::Ratio(ratio) if *ratio > 1.0 && can_shed(region) => {
                current * (1.0 / ratio).max(DECREASE_FACTOR_MIN)
            }
            Utilization::Ratio(ratio) if *ratio < HEADROOM_THRESHOLD => {
                (current * HEADROOM_THRESHOLD / ratio.max(0.01))
                    .clamp(current + INCREASE_MIN, current + INCREASE_MAX)
            }
            Utilization::Unknown => current + INCREASE_MAX,
            Utilization::Ratio(_) | Utilization::Stale => current,
        };
        let target = target.clamp(SHARE_MIN, SHARE_FULL) as u16;
        (target < 1_000).then(|| (region.clone(), target))
    };
    // A region that is disabled or not due keeps its reduced share. A disabled region must not get all of its traffic
    // at once when it returns.
    let disabled = kept.iter().filter(|(region, _)| !utilizations.contains_key(*region));
    let disabled = disabled.map(|(region, kept)| (region.clone(), *kept));
    disabled.chain(utilizations.iter().filter_map(next)).collect()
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
}
