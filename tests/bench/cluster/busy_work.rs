//! The large changes during which [failover is measured](crate::busy). Each change is repeated until the measurement
//! ends.

use crate::lab;
use crate::options::Options;
use crate::primary::{Content, Primary};
use clap::ValueEnum;
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::Cluster;
use gslb_tests::{tree, wait};
use serde_json::{Value, json};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::runtime::Runtime;

const TIMEOUT: Duration = Duration::from_secs(300);
const REGIONS: usize = 20;
const ZONES_PER_ROUND: usize = 1_000;
/// Maximum number of rounds of zone transfers, chosen to stay below the limit of 10,000 zones.
const ZONE_ROUNDS_MAX: usize = 9;
const POLICIES: usize = 8_000;
const COUNTRIES: [&str; 16] = [
    "DE", "FR", "GB", "US", "CA", "BR", "JP", "CN", "IN", "AU", "ZA", "IT", "ES", "NL", "SE", "PL",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Work {
    /// No large change. This is the baseline for comparison.
    Nothing,
    /// The zone is signed for the first time.
    FirstSigning,
    /// The zone is already signed, so each endpoint failure requires new signatures.
    Signing,
    /// New latency tables for 60 pools, from 10,800 client networks.
    Latency,
    /// GeoIP files are rolled out and rolled back while 60 pools are steered by proximity.
    Geoip,
    /// Secondary zones are transferred for the first time, 1,000 in each round.
    Transfers,
    /// Traffic files with 8,000 policies are applied.
    Policies,
}

pub(crate) struct Worker<'b> {
    work: Work,
    runtime: &'b Runtime,
    options: &'b Options,
    cluster: &'b Cluster,
    file: String,
    round: usize,
}

impl Work {
    pub(crate) fn describe(self) -> &'static str {
        match self {
            Self::Nothing => "no other work",
            Self::FirstSigning => "dnssec enable",
            Self::Signing => "signing after failures",
            Self::Latency => "new latency tables",
            Self::Geoip => "GeoIP rollouts",
            Self::Transfers => "1,000 zone transfers",
            Self::Policies => "applies of 8,000 policies",
        }
    }
}

impl<'b> Worker<'b> {
    /// Applies the traffic file `file`, extended with the regions and pools that `work` needs.
    pub(crate) fn prepare(
        work: Work,
        runtime: &'b Runtime,
        options: &'b Options,
        cluster: &'b Cluster,
        mut file: String,
    ) -> Self {
        file.push_str(&regions());
        match work {
            Work::Latency => file.push_str(&pools("latency")),
            Work::Geoip => file.push_str(&pools("proximity")),
            _ => {}
        }
        cluster.apply_within(&file, TIMEOUT);
        let worker = Self { work, runtime, options, cluster, file, round: 0 };
        match work {
            Work::Signing => worker.change("dnssec enable shop.example", &[]),
            Work::Latency => worker.report_latency(1),
            _ => {}
        }
        worker
    }

    pub(crate) fn repeat_while(&mut self, is_wanted: &AtomicBool) {
        while self.round() {
            if !is_wanted.load(Ordering::Relaxed) {
                return;
            }
        }
    }

    /// Makes one large change and waits until it is served. Returns whether another round is possible.
    fn round(&mut self) -> bool {
        self.round += 1;
        match self.work {
            Work::Nothing | Work::Signing => return false,
            Work::FirstSigning => {
                self.change("dnssec enable shop.example", &[]);
                return false;
            }
            Work::Latency => {
                self.cluster.operator.run("latency rollback --reason benchmark", &[]);
                // The leader checks for a rollback every two seconds, and builds the next table only after it has seen
                // the rollback.
                std::thread::park_timeout(Duration::from_millis(2_500));
                self.report_latency(12);
            }
            Work::Geoip => {
                let mut files: Vec<&str> = self.options.geoip.iter().map(String::as_str).collect();
                let sample = tree::data("place/lab/lab-city.mmdb").display().to_string();
                if files.is_empty() {
                    files.push(&sample);
                }
                self.change("geo rollout", &files);
                self.change("geo rollback", &[]);
            }
            Work::Transfers => {
                self.transfer_zones();
                return self.round < ZONE_ROUNDS_MAX;
            }
            Work::Policies => drop(
                self.cluster.apply_within(&(self.file.clone() + &policies(self.round)), TIMEOUT),
            ),
        }
        true
    }

    fn change(&self, command: &str, files: &[&str]) {
        let timeout = TIMEOUT.as_secs();
        let line = format!("{command} --reason benchmark --wait --timeout {timeout}s");
        self.cluster.operator.run(&line, files);
    }

    /// Reports RTTs for `groups` groups of 900 networks, each measured from four regions. Then waits for the new
    /// latency table.
    fn report_latency(&self, groups: usize) {
        let api = lab::clients(self.cluster).remove(0);
        for report in 0..4 * groups {
            let network = |n: usize| {
                let clients = format!("11.{}.{}.0/24", n >> 8, n & 255);
                json!({ "clients": clients, "ms": 150 + scatter(n + report + self.round) % 250, "connections": 400 })
            };
            let first = report / 4 * 900;
            let networks: Vec<Value> = (first..first + 900).map(network).collect();
            let body = json!({ "region": format!("r{}", report % REGIONS), "networks": networks });
            self.runtime.block_on(api.post("/v1/latency/reports", &body)).expect("a report");
        }
        // `latency resume` builds a new table immediately, instead of after ten minutes.
        self.cluster.operator.attempt("latency resume", &[]);
        wait::until_within(TIMEOUT, "the new table", || {
            let status = self.cluster.operator.attempt("latency status", &["--json"]).json();
            let networks = status["measured"]["networks"].as_u64();
            if networks > Some(450 * groups as u64) { Ok(()) } else { Err(networks) }
        });
    }

    fn transfer_zones(&mut self) {
        let primary = Primary::start(Content::Zones { records: 12, text_bytes: 10 }).address;
        let zones = (self.round - 1) * ZONES_PER_ROUND..self.round * ZONES_PER_ROUND;
        let mut file = TrafficFile::default();
        for zone in zones.clone() {
            file.zone(format!("z{zone}.example")).strings("primaries", [primary]);
        }
        self.file += &file.finish();
        self.cluster.apply_within(&self.file, TIMEOUT);
        for zone in zones {
            let query = Query::new(&format!("z{zone}.example."), "SOA");
            wait::until_within(TIMEOUT, "a transferred zone", || {
                let answer = query.ask(self.cluster.nodes[0].dns());
                if answer.rcode == "NOERROR" { Ok(()) } else { Err(answer.rcode) }
            });
        }
    }
}

/// Returns a pseudo-random number that depends only on `seed`.
fn scatter(seed: usize) -> usize {
    (seed + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 40
}

fn regions() -> String {
    let mut file = TrafficFile::default();
    for region in 0..REGIONS {
        let (lat, lon) = (scatter(region) % 60, scatter(region + REGIONS) % 340);
        file.region(format!("r{region}")).location(lat as f64, lon as f64 - 170.0);
    }
    file.finish()
}

/// Declares a pool with one endpoint in each of the regions, and a name for it.
fn pool(file: &mut TrafficFile, number: usize, regions: impl Iterator<Item = usize>, policy: &str) {
    file.pool(format!("p{number}"));
    for region in regions {
        let address = format!("192.0.2.{}", region + 1);
        file.endpoint(format!("p{number}-{region}"), format!("r{region}")).address(address);
    }
    file.name(format!("p{number}.shop.example."), format!("p{number}")).policy(policy);
}

/// Declares 60 pools, each in a different selection of 16 regions.
fn pools(filter: &str) -> String {
    let mut file = TrafficFile::default();
    file.policy("best");
    file.filter(filter);
    for number in 0..60 {
        let mut regions: Vec<usize> = (0..REGIONS).collect();
        regions.sort_by_key(|region| scatter(scatter(number * REGIONS + region)));
        pool(&mut file, number, regions.into_iter().take(16), "best");
    }
    file.finish()
}

/// Declares `POLICIES` names, each with its own geo policy for four countries. The rules differ in each round.
fn policies(round: usize) -> String {
    let mut file = TrafficFile::default();
    for number in 0..POLICIES {
        let rules = [0, 1, 2, 3].map(|rule| {
            let draw = scatter(scatter((round * POLICIES + number) * 4 + rule));
            let (country, region) = (COUNTRIES[4 * rule + draw % 4], draw / 4 % 5);
            format!("{{ country = \"{country}\", regions = [\"r{region}\"] }}, ")
        });
        let rules = format!("[{}{{ anywhere = true, regions = [\"r0\"] }}]", rules.concat());
        file.policy(format!("g{number}"));
        file.filter("geo").value("rules", rules);
        pool(&mut file, number, 0..5, &format!("g{number}"));
    }
    file.finish()
}
