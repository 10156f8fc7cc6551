//! Gradually moves traffic away from regions whose load balancers exceed their limits, and back again.
//!
//! A step takes effect with a delay, because resolvers cache answers for their TTL, connections stay open, and load
//! reports are a few seconds old. Each step therefore waits until the previous step has taken effect, and a region only
//! gets back as much traffic as fits within its limits.

use crate::capacity::Capacity;
use crate::capacity::balancers::used;
use gslb_data_path::demand::Kept;
use gslb_model::{PoolId, RegionId};
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// Time in addition to the TTL that a step needs to take effect, for connections to close and load reports to arrive.
const SETTLES: Duration = Duration::from_secs(45);
/// Maximum interval between steps, regardless of the TTL.
const SLOWEST: Duration = Duration::from_secs(600);
/// How long a region's traffic share stays unchanged while its load reports are missing.
const BLIND: Duration = Duration::from_secs(600);
/// Ratio of load to limit below which a region accepts traffic from other regions and gets its own traffic back.
const ROOM: f64 = 0.9;
/// Smallest factor by which one step multiplies the share of its traffic that a region keeps.
const LESS: f64 = 0.8;
/// Largest and smallest increase of a region's share in one step, in per mille of its full traffic.
const MORE: f64 = 100.0;
const LITTLE: f64 = 10.0;
/// Smallest share that a region keeps, in per mille. Without any traffic, its recovery could not be detected.
const LEAST: f64 = 50.0;
const WHOLE: f64 = 1_000.0;

/// The load of a region relative to its limits.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Use {
    /// The highest ratio of load to limit.
    Part(f64),
    /// Load reports have been missing for less than `REPORT_TIMEOUT`.
    Unclear,
    /// Load reports have been missing for at least `REPORT_TIMEOUT`, or the region has no limits.
    Unknown,
}

impl Use {
    fn has_room(&self) -> bool {
        match self {
            Self::Part(part) => *part < ROOM,
            Self::Unclear => false,
            Self::Unknown => true,
        }
    }
}

#[derive(Default)]
pub(crate) struct LoadLimiter {
    kept: Kept,
    stepped: Option<Instant>,
    heard: BTreeMap<RegionId, Instant>,
    /// Description of the limits that were exceeded at the last step.
    pub(crate) why: Option<String>,
}

impl LoadLimiter {
    /// Creates a limiter that continues from the shares that the previous leader committed.
    pub(crate) fn begin(state: &State) -> Self {
        let limited = state.load_shedding.iter().filter(|(region, _)| is_limited(state, region));
        let kept = limited.map(|(region, kept)| (region.clone(), *kept)).collect();
        // The previous leader's last step may not have taken effect yet.
        let stepped = (!state.load_shedding.is_empty()).then(Instant::now);
        Self { kept, stepped, ..Self::default() }
    }

    /// Takes the next step if it is due. Returns the share of its traffic that each region keeps, in per mille. Regions
    /// that are not listed keep all of their traffic.
    pub(crate) async fn look(&mut self, capacity: &Capacity, state: &State) -> &Kept {
        let regions = &state.config.regions;
        // Regions whose limits were removed no longer shed load.
        self.kept.retain(|region, _| is_limited(state, region));
        if self.kept.is_empty() && regions.values().all(|region| region.limits.is_none()) {
            return &self.kept;
        }
        let loads = capacity.balancer_loads(state).await;
        let (now, mut uses) = (Instant::now(), BTreeMap::new());
        let mut over = Vec::new();
        for region in regions.values().filter(|region| state.is_enabled(&region.id)) {
            let part = region.limits.as_ref().map(|of| used(of, loads.get(&region.id)?));
            let since = *self.heard.entry(region.id.clone()).or_insert(now);
            let of = match part {
                None => Use::Unknown,
                Some(Some((part, what))) => {
                    self.heard.insert(region.id.clone(), now);
                    if part > 1.0 {
                        over.push(format!("{} has {what}", region.id));
                    }
                    Use::Part(part)
                }
                Some(None) if now - since < BLIND => Use::Unclear,
                Some(None) => Use::Unknown,
            };
            uses.insert(region.id.clone(), of);
        }
        let is_due = |at| now - at >= SETTLES && now - at >= rest(state);
        if self.stepped.is_none_or(is_due) {
            let takers = takers(state, &uses);
            let kept = step(&self.kept, &uses, |region| takers.contains(region));
            if kept != self.kept {
                (self.kept, self.stepped) = (kept, Some(now));
                self.why = (!over.is_empty()).then(|| over.join(", "));
            }
        }
        &self.kept
    }
}

fn is_limited(state: &State, region: &RegionId) -> bool {
    state.config.regions.get(region).is_some_and(|region| region.limits.is_some())
}

/// Returns how long a step needs to take effect.
fn rest(state: &State) -> Duration {
    let pools = state.config.pools.values();
    let limited = pools.filter(|pool| pool.regions().iter().any(|of| is_limited(state, of)));
    let limited: BTreeSet<&PoolId> = limited.map(|pool| &pool.id).collect();
    let names = state.config.names.values().filter(|name| limited.contains(&name.pool));
    let ttl = names.map(|name| name.ttl).max().unwrap_or(0);
    (Duration::from_secs(ttl.into()) + SETTLES).min(SLOWEST)
}

/// Returns the regions that share a pool with another region that has headroom.
fn takers<'s>(state: &'s State, uses: &BTreeMap<RegionId, Use>) -> BTreeSet<&'s RegionId> {
    let mut found = BTreeSet::new();
    for pool in state.config.pools.values() {
        let regions = pool.regions();
        let roomy = |region: &&RegionId| uses.get(*region).is_some_and(Use::has_room);
        let mut with_room = regions.iter().copied().filter(roomy);
        match (with_room.next(), with_room.next()) {
            (None, _) => {}
            (Some(only), None) => found.extend(regions.iter().copied().filter(|of| *of != only)),
            _ => found.extend(regions),
        }
    }
    found
}

/// Computes the shares after the next step. A region only sheds load if another region has headroom, because the
/// overload would otherwise just move between regions.
fn step(kept: &Kept, uses: &BTreeMap<RegionId, Use>, can_give: impl Fn(&RegionId) -> bool) -> Kept {
    let next = |(region, of): (&RegionId, &Use)| {
        let now = kept.get(region).map_or(WHOLE, |kept| f64::from(*kept));
        let then = match of {
            Use::Part(part) if *part > 1.0 && can_give(region) => now * (1.0 / part).max(LESS),
            Use::Part(part) if *part < ROOM => {
                (now * ROOM / part.max(0.01)).clamp(now + LITTLE, now + MORE)
            }
            Use::Unknown => now + MORE,
            Use::Part(_) | Use::Unclear => now,
        };
        let then = then.clamp(LEAST, WHOLE) as u16;
        (then < 1_000).then(|| (region.clone(), then))
    };
    // A disabled region keeps its reduced share, so that it does not get all of its traffic at once when it returns.
    let out = kept.iter().filter(|(region, _)| !uses.contains_key(*region));
    let out = out.map(|(region, kept)| (region.clone(), *kept));
    out.chain(uses.iter().filter_map(next)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Computes the next step for regions that are all in one pool.
    fn next_step(kept: &Kept, uses: &BTreeMap<RegionId, Use>) -> Kept {
        step(kept, uses, |region| uses.iter().any(|(id, of)| id != region && of.has_room()))
    }

    const REGIONS: usize = 3;

    fn id(region: usize) -> RegionId {
        format!("r{region}").parse().unwrap()
    }

    /// A simulation of regions whose clients follow the shares with the delay of caches and open connections.
    struct World {
        /// The connection limit of each region.
        most: [f64; REGIONS],
        connections: [f64; REGIONS],
        kept: Kept,
    }

    /// The result of a simulation run.
    struct Seen {
        /// Number of times that a region's share changed direction.
        turns: usize,
        /// The highest ratio of load to limit of any region in the last hour.
        fullest: f64,
        kept: Kept,
    }

    impl World {
        /// Returns the steady-state connections of each region. Clients are spread evenly, and shed traffic is
        /// distributed in proportion to the shares.
        fn aimed_at(&self, clients: f64) -> [f64; REGIONS] {
            let keeps = std::array::from_fn(|at| {
                self.kept.get(&id(at)).map_or(1.0, |k| f64::from(*k) / WHOLE)
            });
            let own = clients / REGIONS as f64;
            let away: f64 = keeps.iter().map(|keep: &f64| own * (1.0 - keep)).sum();
            let all: f64 = keeps.iter().sum();
            keeps.map(|keep| own * keep + away * keep / all)
        }

        /// Simulates `hours` hours in steps of one second, with load reports that are `report_delay_s` seconds old.
        fn run(&mut self, hours: usize, late: usize, clients: impl Fn(usize) -> f64) -> Seen {
            let (mut past, mut directions) = (Vec::new(), [0_i32; REGIONS]);
            let mut seen = Seen { turns: 0, fullest: 0.0, kept: Kept::new() };
            for second in 0..hours * 3_600 {
                let aim = self.aimed_at(clients(second));
                for (now, aim) in self.connections.iter_mut().zip(aim) {
                    // Models a TTL of 30 s and connections that last about as long.
                    *now += (aim - *now) / 40.0;
                }
                past.push(self.connections);
                let parts = past[second.saturating_sub(late)];
                if second % 75 == 74 {
                    let uses =
                        (0..REGIONS).map(|at| (id(at), Use::Part(parts[at] / self.most[at])));
                    let next = next_step(&self.kept, &uses.collect());
                    for (at, direction) in directions.iter_mut().enumerate() {
                        let of =
                            |kept: &Kept| i32::from(kept.get(&id(at)).copied().unwrap_or(1_000));
                        let now = (of(&next) - of(&self.kept)).signum();
                        seen.turns += usize::from(now != 0 && *direction == -now);
                        *direction = if now == 0 { *direction } else { now };
                    }
                    self.kept = next;
                }
                if second > (hours - 1) * 3_600 {
                    let parts =
                        self.connections.iter().zip(self.most).map(|(now, most)| now / most);
                    seen.fullest = parts.fold(seen.fullest, f64::max);
                }
            }
            seen.kept = self.kept.clone();
            seen
        }
    }

    #[test]
    fn traffic_settles_within_the_limits_and_does_not_swing() {
        for late in [1, 10, 30] {
            for most in [[300.0, 500.0, 500.0], [300.0, 320.0, 500.0], [250.0, 400.0, 400.0]] {
                let start = || World { most, connections: [333.0; REGIONS], kept: Kept::new() };
                let steady = start().run(6, late, |_| 1_000.0);
                assert!(steady.turns <= 3, "{most:?} {late}: {} turns", steady.turns);
                assert!(steady.fullest <= 1.02, "{most:?} {late}: {}", steady.fullest);
                // Twice as many clients by day as by night, plus some noise.
                let clients = |second: usize| {
                    let hour = second as f64 / 3_600.0;
                    let noise = (second as f64 / 7.0).sin() * 20.0;
                    750.0 + 250.0 * (hour * std::f64::consts::TAU / 24.0).sin() + noise
                };
                let mut world = start();
                let days = world.run(48, late, clients);
                assert!(days.turns <= 16, "{most:?} {late}: {} turns in two days", days.turns);
                assert_eq!(world.run(3, late, |_| 400.0).kept, Kept::new(), "all traffic returns");
            }
        }
    }

    #[test]
    fn nothing_moves_without_room_elsewhere_or_without_fresh_reports() {
        let uses = |of: [Use; 2]| of.into_iter().enumerate().map(|(at, of)| (id(at), of)).collect();
        let kept = Kept::from([(id(0), 500)]);
        for (of, expected) in [
            ([Use::Part(1.5), Use::Part(1.1)], Some(500)),
            ([Use::Part(1.5), Use::Part(0.95)], Some(500)),
            ([Use::Part(1.1), Use::Part(0.5)], Some(454)),
            ([Use::Part(9.0), Use::Unknown], Some(400)),
            ([Use::Part(0.95), Use::Part(0.1)], Some(500)),
            ([Use::Part(0.8), Use::Part(0.1)], Some(562)),
            ([Use::Part(0.1), Use::Part(0.1)], Some(600)),
            ([Use::Unclear, Use::Part(0.1)], Some(500)),
            ([Use::Unknown, Use::Part(0.1)], Some(600)),
        ] {
            assert_eq!(next_step(&kept, &uses(of)).get(&id(0)).copied(), expected, "{of:?}");
        }
        let worst = uses([Use::Part(9.0), Use::Unknown]);
        assert_eq!(next_step(&Kept::from([(id(0), 55)]), &worst)[&id(0)], 50, "a region keeps the minimum share");
        let well = uses([Use::Part(0.89), Use::Unknown]);
        assert_eq!(next_step(&Kept::from([(id(0), 50)]), &well)[&id(0)], 60, "the minimum increase applies");
        let away = BTreeMap::from([(id(1), Use::Unknown)]);
        assert_eq!(next_step(&kept, &away), kept, "a disabled region keeps its share");
        assert_eq!(next_step(&Kept::from([(id(0), 950)]), &uses([Use::Unknown; 2])), Kept::new());
    }

    #[test]
    fn only_a_region_of_the_same_pool_can_take_traffic() {
        let text = r#"
regions = [{ id = "r0" }, { id = "r1" }, { id = "r2" }]
[[pools]]
id = "both"
endpoints = [
  { id = "a", region = "r0", address = "192.0.2.1" },
  { id = "b", region = "r1", address = "192.0.2.2" },
]
[[pools]]
id = "own"
endpoints = [{ id = "c", region = "r2", address = "192.0.2.3" }]
"#;
        let config = gslb_model::document::read(text, None, &|_| Err(String::new())).unwrap();
        let state = State { config: std::sync::Arc::new(config), ..State::default() };
        for (uses, expected) in [
            ([Use::Part(1.5), Use::Part(0.5), Use::Part(1.5)], vec![id(0)]),
            ([Use::Part(1.5), Use::Part(1.5), Use::Unknown], vec![]),
            ([Use::Unknown, Use::Unknown, Use::Unknown], vec![id(0), id(1)]),
        ] {
            let uses = uses.into_iter().enumerate().map(|(at, of)| (id(at), of)).collect();
            let takers: Vec<RegionId> = takers(&state, &uses).into_iter().cloned().collect();
            assert_eq!(takers, expected);
        }
    }
}
