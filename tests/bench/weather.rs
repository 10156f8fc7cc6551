//! The disruptions of the storm benchmark: flapping endpoints, metrics scrapes, GeoIP reloads, large changes and a
//! killed leader.

use crate::world;
use gslb_tests::cluster::Cluster;
use gslb_tests::endpoint::Endpoint;
use gslb_tests::tree;
use serde_json::{Value, json};
use std::fmt;
use std::path::PathBuf;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Number of flapping endpoints. Each endpoint changes its health once per second.
pub(crate) const ENDPOINTS: usize = 10;
const FLIP_INTERVAL: Duration = Duration::from_millis(100);
const SCRAPE_INTERVAL: Duration = Duration::from_secs(1);
/// Interval between replacements of the GeoIP database. A node reloads the file only after two polls, one second apart,
/// find it unchanged.
const RELOAD_INTERVAL: Duration = Duration::from_millis(2500);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(4);
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Times at which the large zone is applied, in percent of the storm's duration. The second version changes every
/// record.
const APPLY_AT_PERCENT: [u32; 2] = [15, 65];
/// Time at which the leader is killed, in percent of the storm's duration.
const KILL_AT_PERCENT: u32 = 45;

pub(crate) struct Disruptions<'a> {
    cluster: &'a mut Cluster,
    queried: usize,
    endpoints: [Endpoint; ENDPOINTS],
    geoip_file: PathBuf,
    duration: Duration,
    events: Events,
    applying: Vec<JoinHandle<Applied>>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Events {
    flips: usize,
    reloads: u64,
    scrapes: u64,
    /// Number of serving sets that the queried node compiled during the storm, according to its metrics.
    rebuilds: f64,
    killed: Option<String>,
    applied: Vec<Applied>,
}

#[derive(Clone, Debug)]
struct Applied {
    version: u8,
    code: i32,
    seconds: f64,
}

/// The schedule of a periodic event.
struct Due {
    every: Duration,
    next: Duration,
}

impl Due {
    fn every(every: Duration) -> Self {
        Self { every, next: every }
    }

    /// Returns whether the event is due, and if so schedules it again one period later.
    fn is_due(&mut self, now: Duration) -> bool {
        let is_due = now >= self.next;
        if is_due {
            self.next += self.every;
        }
        is_due
    }
}

impl<'a> Disruptions<'a> {
    /// Prepares the storm by writing both versions of the large zone and the traffic files that refer to them.
    pub(crate) fn new(
        cluster: &'a mut Cluster,
        queried: usize,
        endpoints: [Endpoint; ENDPOINTS],
        geoip_file: PathBuf,
        traffic: &str,
        duration: Duration,
    ) -> Self {
        for version in [1, 2] {
            let zone = format!("large-{version}.zone");
            let write = |name: &str, text: String| {
                std::fs::write(cluster.directory().join(name), text).expect("a file is written");
            };
            write(&format!("large-{version}.toml"), world::large_zone(&zone) + traffic);
            write(&zone, world::large_records(version));
        }
        let (events, applying) = (Events::default(), Vec::new());
        Self { cluster, queried, endpoints, geoip_file, duration, events, applying }
    }

    pub(crate) fn run_until(&mut self, is_over: impl Fn() -> bool) {
        let start = Instant::now();
        let before = self.rebuilds();
        let [mut flip, mut scrape, mut reload, mut progress] =
            [FLIP_INTERVAL, SCRAPE_INTERVAL, RELOAD_INTERVAL, PROGRESS_INTERVAL].map(Due::every);
        let mut versions = APPLY_AT_PERCENT.iter().zip(1_u8..).peekable();
        while !is_over() {
            let now = start.elapsed();
            let reached = |percent: u32| now >= self.duration * percent / 100;
            let version = versions.next_if(|(percent, _)| reached(**percent));
            let kill = self.events.killed.is_none() && reached(KILL_AT_PERCENT);
            if flip.is_due(now) {
                self.flip();
            }
            if scrape.is_due(now) {
                let _ = self.cluster.nodes[self.queried].get("/metrics");
                self.events.scrapes += 1;
            }
            if reload.is_due(now) {
                self.reload();
            }
            if progress.is_due(now) {
                eprintln!("{:5.1} s  of the storm", now.as_secs_f64());
            }
            if kill {
                self.kill();
            }
            if let Some((_, version)) = version {
                self.apply(version);
            }
            std::thread::park_timeout(POLL_INTERVAL);
        }
        self.events.rebuilds = self.rebuilds() - before;
    }

    /// Waits for the running `apply` commands to finish, and returns the record of all events.
    pub(crate) fn events(mut self) -> Events {
        let applied =
            self.applying.drain(..).map(|a| a.join().expect("the apply thread does not panic"));
        self.events.applied = applied.collect();
        self.events
    }

    fn flip(&mut self) {
        let number = self.events.flips % ENDPOINTS;
        let is_failing = (self.events.flips / ENDPOINTS).is_multiple_of(2);
        self.endpoints[number].answer_with(if is_failing { 500 } else { 200 });
        self.events.flips += 1;
    }

    /// Replaces the GeoIP database by renaming a new copy over it.
    fn reload(&mut self) {
        let copy = self.geoip_file.with_extension("new");
        std::fs::copy(tree::data("place/lab/lab-city.mmdb"), &copy).expect("a copy");
        std::fs::rename(copy, &self.geoip_file).expect("a file is renamed");
        self.events.reloads += 1;
    }

    /// Kills the leader, unless the queried node has become the leader.
    fn kill(&mut self) {
        let leader = self.cluster.leader();
        let node = &mut self.cluster.nodes[leader];
        if leader == self.queried {
            self.events.killed =
                Some(format!("none: the queried node {} had become leader", node.name));
        } else {
            node.kill();
            self.events.killed = Some(node.name.clone());
        }
    }

    fn apply(&mut self, version: u8) {
        let operator = self.cluster.operator.clone();
        let file = self.cluster.directory().join(format!("large-{version}.toml"));
        self.applying.push(std::thread::spawn(move || {
            let start = Instant::now();
            let file = file.display().to_string();
            let output = operator.attempt("apply --wait --timeout 30s -f", &[&file]);
            if output.code != 0 {
                eprintln!(
                    "apply of the large zone, version {version}: {}{}",
                    output.out, output.err
                );
            }
            Applied { version, code: output.code, seconds: start.elapsed().as_secs_f64() }
        }));
    }

    fn rebuilds(&self) -> f64 {
        let (_, metrics) = self.cluster.nodes[self.queried].get("/metrics");
        let line =
            metrics.lines().find_map(|l| l.strip_prefix("gslb_compile_duration_seconds_count"));
        line.and_then(|count| count.trim().parse().ok()).expect("a count of serving sets")
    }
}

impl Events {
    pub(crate) fn json(&self) -> Value {
        let applied = |a: &Applied| json!({ "edition": a.version, "code": a.code, "s": a.seconds });
        json!({
            "flips": self.flips,
            "place_reloads": self.reloads,
            "scrapes": self.scrapes,
            "rebuilds": self.rebuilds,
            "killed": self.killed,
            "applied": self.applied.iter().map(applied).collect::<Vec<_>>(),
        })
    }
}

impl fmt::Display for Events {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            out,
            "during the storm: {} health changes, {} serving sets compiled, {} GeoIP reloads, {} scrapes",
            self.flips, self.rebuilds, self.reloads, self.scrapes
        )?;
        writeln!(out, "killed leader: {}", self.killed.as_deref().unwrap_or("none"))?;
        for Applied { version, code, seconds } in &self.applied {
            let many = world::LARGE_ZONE_RECORDS;
            writeln!(
                out,
                "a zone of {many} records, version {version}: exit code {code} after {seconds:.1} s"
            )?;
        }
        Ok(())
    }
}
