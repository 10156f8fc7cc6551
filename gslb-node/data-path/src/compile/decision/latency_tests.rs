//! Simulates steering by RTTs that load balancers measure, and checks how close clients get to their fastest region.
//! The base RTTs are real measurements between 49 locations.
//!
//! The simulation covers two days in ten-minute steps. Each client network has its own access line delay, and paths get
//! congested for hours. The RTTs that clients get on the second day are compared with the RTTs that they would get if
//! steering knew every true RTT.

use crate::compile::Outcome;
use crate::compile::pool::pool_view::Kind;
use crate::steer::{Classifier, shares};
use crate::tests::state;
use geo::distance::km;
use geo::{Place, Point, Prefix};
use gslb_model::Client;
use gslb_model::latency::{Connections, Measured, Sample, Samples, typical_rtt_tenths};
use gslb_state::State;
use gslb_test_traffic::TrafficFile;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Number of simulated regions.
const REGIONS: usize = 8;
/// Random seed, which determines the region locations. Other seeds give similar results.
const SEED: u64 = 1;
/// Number of recent connections that a measurement is based on, as in `gslbctl latency report`.
const RECENT_CONNECTIONS: u32 = 10;
const STEPS_A_DAY: usize = 144;
/// Number of client networks at each location.
const NETWORKS: usize = 2;
/// Tolerance within which an RTT counts as equal to the best: in ms, and as a fraction of the best RTT.
const RTT_TOLERANCE: (f64, f64) = (10.0, 0.15);

/// A deterministic pseudo-random number generator (splitmix64).
struct Rng(u64);

impl Rng {
    /// Returns a random number that is at least 0 and less than 1.
    fn next_f64(&mut self) -> f64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((z ^ (z >> 31)) >> 11) as f64 / (1_u64 << 53) as f64
    }
}

struct Network {
    prefix: Prefix,
    location: Place,
    /// The row of the network's location in the RTT matrix.
    matrix_row: usize,
    line_ms: f64,
    connections: usize,
    /// For each region, the RTTs that its load balancer measured and the number of connections in the last day.
    measured: Vec<(Connections, f64)>,
}

struct World {
    state: State,
    networks: Vec<Network>,
    /// Base RTTs in ms, by location and region.
    matrix: Vec<Vec<f64>>,
    /// For each location and region, the step at which congestion ends and the extra delay in ms.
    congested: Vec<Vec<(usize, f64)>>,
    rng: Rng,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Rule {
    Distance,
    /// A static table of uncongested RTTs, such as an operator might derive from old logs.
    Table,
    Measured,
    /// Like `Measured`, but one region is behind a proxy and measures only the RTT to that proxy.
    MeasuredButOne,
}

impl Rule {
    fn measures(self) -> bool {
        matches!(self, Self::Measured | Self::MeasuredButOne)
    }
}

fn world(rule: Rule) -> World {
    let file = include_str!("../../../../../tests/data/latency/azure.csv");
    let lines: Vec<Vec<&str>> = file.lines().map(|line| line.split(',').collect()).collect();
    let (head, rows) = lines.split_first().unwrap();
    let point_of = |row: &[&str]| {
        Point::from_degrees(row[2].parse().unwrap(), row[3].parse().unwrap()).unwrap()
    };
    let mut file = TrafficFile::default();
    file.name("www.g.example", "web").policy("fast");
    file.pool("web");
    let mut rng = Rng(SEED);
    let mut free: Vec<&Vec<&str>> = rows.iter().collect();
    for n in 0..REGIONS {
        let row = free.remove((rng.next_f64() * free.len() as f64) as usize);
        let location = format!("{{ lat = {}, lon = {} }}", row[2], row[3]);
        file.region(row[0]).value("location", location);
        file.endpoint(format!("e{n}"), row[0]).address(format!("192.0.2.{n}"));
    }
    file.policy("fast");
    file.filter("latency");
    let text = file.finish();
    let declared = |table: &str| state(&format!("{text}{table}"));
    let mut state = declared("");
    let ms = |row: &Vec<&str>, id: &String| {
        let column = head.iter().position(|heading| heading == id).unwrap();
        let there = rows.iter().find(|candidate| candidate[0] == *id).unwrap();
        // If the published data has no RTT for two locations, estimate it from their distance. Assume 2 ms within one
        // location.
        let usual = || {
            if row[0] == *id {
                2.0
            } else {
                f64::from(typical_rtt_tenths(km(point_of(row), point_of(there)))) / 10.0
            }
        };
        row[column].parse().unwrap_or_else(|_| usual())
    };
    // Use the same order as the state, which sorts regions by ID.
    let ids: Vec<String> = state.config.regions.keys().map(ToString::to_string).collect();
    let matrix: Vec<Vec<f64>> =
        rows.iter().map(|row| ids.iter().map(|id| ms(row, id)).collect()).collect();
    let network = |(n, row): (usize, &Vec<&str>)| Network {
        prefix: format!("10.{}.{}.0/24", n / NETWORKS, n % NETWORKS).parse().unwrap(),
        location: Place {
            country: row[1].parse().ok(),
            location: Some(point_of(row)),
            asn: Some(64_500 + (n % 2) as u32),
            ..Place::default()
        },
        matrix_row: n / NETWORKS,
        line_ms: rng.next_f64() * 40.0,
        connections: 20 + (rng.next_f64() * 200.0) as usize,
        measured: vec![Default::default(); REGIONS],
    };
    let all = rows.iter().flat_map(|row| std::iter::repeat_n(row, NETWORKS));
    let networks: Vec<Network> = all.enumerate().map(network).collect();
    if rule == Rule::Table {
        let mut table = String::from("table = '''\nclients,region,ms\n");
        for network in &networks {
            for (id, ms) in ids.iter().zip::<&Vec<f64>>(&matrix[network.matrix_row]) {
                table += &format!("{},{id},{:.1}\n", network.prefix, ms + network.line_ms);
            }
        }
        state = declared(&(table + "'''\n"));
    }
    let congested = vec![vec![(0, 0.0); REGIONS]; matrix.len()];
    World { state, networks, matrix, congested, rng }
}

impl World {
    /// Returns the true RTTs from a network to each region at a step, in ms. Occasionally a path is congested for
    /// hours.
    fn true_rtts(&mut self, network: usize, step: usize) -> Vec<f64> {
        let (client, rng) = (&self.networks[network], &mut self.rng);
        // Update congestion once per step for all networks of a location.
        if network.is_multiple_of(NETWORKS) {
            for (until, by) in &mut self.congested[client.matrix_row] {
                if *until <= step && rng.next_f64() < 0.003 {
                    *until = step + 6 + (rng.next_f64() * 30.0) as usize;
                    *by = 20.0 + rng.next_f64() * 60.0;
                }
            }
        }
        let path = |(ms, (until, by)): (&f64, &(usize, f64))| {
            ms + client.line_ms + if *until > step { *by } else { 0.0 }
        };
        self.matrix[client.matrix_row]
            .iter()
            .zip(&self.congested[client.matrix_row])
            .map(path)
            .collect()
    }

    /// Simulates a load balancer measuring the connections from a network to its region.
    fn measure(&mut self, network: usize, region: usize, real_ms: f64, connections: usize) {
        let (measured, day) = &mut self.networks[network].measured[region];
        for _ in 0..connections {
            let noise = (0..4).map(|_| self.rng.next_f64()).sum::<f64>() - 2.0;
            let outlier = if self.rng.next_f64() < 0.05 { 4.0 } else { 1.0 };
            let ms = real_ms * (1.0 + noise * 0.2) * outlier;
            measured.add(ms * 1_000.0);
        }
        *day += connections as f64;
    }

    /// Returns the samples that the load balancers report after a step.
    fn samples(&mut self, hour: u32) -> Vec<Sample> {
        let mut samples = Vec::new();
        let regions: Vec<_> = self.state.config.regions.keys().cloned().collect();
        for network in &mut self.networks {
            for ((measured, day), region) in network.measured.iter_mut().zip(&regions) {
                if measured.count() > 0 {
                    samples.push(Sample {
                        network: network.prefix,
                        region: region.clone(),
                        tenths: measured.median_tenths(),
                        connections: day.round() as u32,
                        hour,
                    });
                }
                measured.fade(RECENT_CONNECTIONS);
                *day *= 1.0 - 1.0 / STEPS_A_DAY as f64;
            }
        }
        samples
    }

    /// Returns the share of each region in the answers to each network.
    fn region_shares(&self) -> Vec<BTreeMap<usize, f64>> {
        let (pool, policy) = ("web".parse().unwrap(), "fast".parse().unwrap());
        let group = crate::compile::Group {
            pool: &pool,
            policy: Some(&policy),
            is_resolved: false,
            split: None,
        };
        let source = group.lineup(&self.state).unwrap().pools.remove(0).source;
        let (Outcome::Regions(decider), _) = source.outcome() else { panic!() };
        let classifier = Classifier::new(&self.state, source.policy.as_ref(), &source.view.pool);
        let shares_of = |network: &Network| {
            let client = Client { network: Some(network.prefix), ..(&network.location).into() };
            shares(&decider.parts(&classifier.ranks(client), Kind::V4))
        };
        self.networks.iter().map(shares_of).collect()
    }
}

/// Returns the mean RTT in ms that clients would get if steering had perfect knowledge.
fn ideal(real: &[f64]) -> f64 {
    let best = real.iter().copied().fold(f64::MAX, f64::min);
    let is_equal = |ms: &&f64| **ms - best <= RTT_TOLERANCE.0.max(best * RTT_TOLERANCE.1);
    let equal: Vec<f64> = real.iter().filter(is_equal).copied().collect();
    equal.iter().sum::<f64>() / equal.len() as f64
}

/// The results of the second simulated day.
#[derive(Default)]
struct Outcomes {
    /// Extra RTT of each network and step compared with ideal steering, in ms.
    extra_ms: Vec<f64>,
    /// Number of times that a network was moved to another region.
    moves: f64,
}

impl World {
    /// Stores a new latency table in the state if it differs from the current table, and returns whether it did.
    fn update_table(&mut self, step: usize) -> bool {
        let hour = 500_000 + (step / 6) as u32;
        let samples = self.samples(hour);
        let locations: BTreeMap<Prefix, &Place> =
            self.networks.iter().map(|network| (network.prefix, &network.location)).collect();
        let before = Arc::clone(&self.state.latency.measured);
        let samples =
            Samples::new(&self.state.config.regions, samples, |prefix| locations[&prefix].clone());
        let measured: Measured = samples.estimate(&before, hour);
        let is_new = measured.differs(&before);
        if is_new {
            Arc::make_mut(&mut self.state.latency).measured = Arc::new(measured);
        }
        is_new
    }

    fn run(mut self, rule: Rule, outcomes: &mut Outcomes) {
        let mut current = self.region_shares();
        for step in 0..2 * STEPS_A_DAY {
            for (network, shares) in current.iter().enumerate() {
                let real = self.true_rtts(network, step);
                if step >= STEPS_A_DAY {
                    let mean: f64 = shares.iter().map(|(region, part)| real[*region] * part).sum();
                    outcomes.extra_ms.push((mean - ideal(&real)).max(0.0));
                }
                let connections = self.networks[network].connections as f64;
                for (region, share) in shares.iter().filter(|_| rule.measures()) {
                    let expected = connections * share;
                    let more = usize::from(self.rng.next_f64() < expected.fract());
                    let is_proxy = rule == Rule::MeasuredButOne && *region == 0;
                    let ms = if is_proxy { 2.0 } else { real[*region] };
                    self.measure(network, *region, ms, expected as usize + more);
                }
            }
            if rule.measures() && self.update_table(step) {
                let new = self.region_shares();
                for (old, new) in current.iter().zip(&new).filter(|_| step >= STEPS_A_DAY) {
                    let more = |(region, part): (&usize, &f64)| {
                        (part - old.get(region).copied().unwrap_or(0.0)).max(0.0)
                    };
                    outcomes.moves += new.iter().map(more).sum::<f64>();
                }
                current = new;
            }
        }
    }
}

mod long {
    use super::*;

    #[test]
    fn measured_rtts_find_fastest_region_within_a_day() {
        for (rule, goal) in [
            (Rule::Distance, f64::MAX),
            (Rule::Table, f64::MAX),
            (Rule::Measured, 5.0),
            // Allow 10 ms instead of 5 ms in this case, because the region behind the proxy can be chosen only by distance.
            (Rule::MeasuredButOne, 10.0),
        ] {
            let mut all = Outcomes::default();
            world(rule).run(rule, &mut all);
            all.extra_ms.sort_by(f64::total_cmp);
            let mean = all.extra_ms.iter().sum::<f64>() / all.extra_ms.len() as f64;
            let p95 = all.extra_ms[all.extra_ms.len() * 95 / 100];
            let moves = all.moves * STEPS_A_DAY as f64 / all.extra_ms.len() as f64;
            println!(
                "{rule:?}: {mean:.1} ms slower than the ideal on average, {p95:.1} ms at the 95th percentile; a network \
                 moved {moves:.1} times a day"
            );
            assert!(p95 < goal && (!rule.measures() || mean < 2.0) && moves < 5.0, "{rule:?}");
        }
    }
}
