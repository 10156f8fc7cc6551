//! Follows the steps of a page on a real node.
//!
//! A traffic file keeps its names, addresses and policies, so the answers must be those that the page shows. Only its
//! probes are redirected, to one mock server per region.

use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::loopback;
use gslb_tests::node::DNS_PORT;
use gslb_tests::operator::{CommandOutput, list};
use gslb_tests::page::{self, Step};
use std::collections::{BTreeMap, BTreeSet};
use toml::Table;

/// The addresses of the nodes in the manual.
const NODES: [&str; 3] = ["192.0.2.53", "198.51.100.53", "203.0.113.53"];

/// The commands that are not replayed. The harness builds and starts the nodes itself and has no recursive resolver,
/// and `cli::demo` checks the commands of the demo.
const SKIPPED: [&str; 6] =
    ["cargo ", "gslb-node ", "export ", "dig www.example.com", "dig @127.0.0.1", "/tmp/gslb-demo/"];

/// Monitor settings that suit the mock servers and detect a failure quickly.
const MOCK_MONITOR: &str = r#"
kind = "http"
interval = "300ms"
recheck = "100ms"
rise = 1
cooldown = "0ms"
"#;

const APEX: &str = "@ 300 SOA ns.example.org. host 1 7200 900 86400 1\n@ 300 NS ns.example.org.\n";

/// The records of the cloud load balancers in the manual.
const BALANCERS: &str = "lb-fra 60 A 192.0.2.10\nlb-iad 60 A 198.51.100.10\n";

pub(super) struct Lab {
    cluster: Cluster,
    /// Serves the zones of others: the parent zone, and the zone of a cloud provider.
    outside: Cluster,
    /// The mock server of each region.
    servers: BTreeMap<String, Endpoint>,
    /// The pages that have been followed.
    pub followed: BTreeSet<String>,
}

impl Lab {
    pub(super) fn start() -> Self {
        // Like a new installation, the nodes use the built-in GeoIP table.
        let setup = Setup { nodes: 1, geoip_files: Vec::new(), ..Setup::default() };
        let outside = Cluster::form(&setup);
        outside.apply(&outside_zones(""));
        let mut cluster = Cluster::init(&["n1"], &setup);
        let resolver = format!("[dns]\nresolvers = [\"{}\"]\n", outside.nodes[0].dns());
        cluster.nodes[0].edit_config(|text| text.replacen("[dns]\n", &resolver, 1));
        cluster.start();
        let lab = Self { cluster, outside, servers: BTreeMap::new(), followed: BTreeSet::new() };
        // Each page replaces the names of the previous page, which have just been queried.
        lab.cluster.operator.retry("rule remove max-removal --reason test", &[]);
        lab
    }

    /// Performs the steps of a page, and checks the answers that the page shows.
    pub(super) fn follow(&mut self, path: &str) {
        println!("following {path}");
        self.set_down(&[]);
        let mut traffic = Table::new();
        for step in page::steps(path) {
            match step {
                Step::Traffic(text) => {
                    traffic.extend(text.parse::<Table>().unwrap());
                    self.write_traffic(traffic.clone());
                }
                Step::ParentRecords(records) => self.delegate(&records),
                Step::Command { line, output } => self.replay(&line, &output),
            }
        }
        self.followed.insert(path.to_owned());
    }

    /// Turns the fence of the current traffic file into a preference, so that the next page can replace the file.
    pub(super) fn open_fence(&self) {
        let path = self.cluster.directory().join("traffic.toml");
        let text = std::fs::read_to_string(path).unwrap().replace("\"fence\"", "\"geo\"");
        self.cluster.write("traffic.toml", text);
        self.gslbctl("apply -f traffic.toml --accept lost-answers");
    }

    /// Validates a traffic file as given, and writes it with redirected probes.
    fn write_traffic(&mut self, mut traffic: Table) {
        self.cluster.write("traffic.toml", traffic.to_string());
        self.gslbctl("validate -f traffic.toml");
        for monitor in traffic["monitors"].as_array_mut().unwrap() {
            if monitor["kind"].as_str() == Some("tcp") {
                monitor.as_table_mut().unwrap().insert("path".to_owned(), "/health".into());
            }
            monitor.as_table_mut().unwrap().extend(MOCK_MONITOR.parse::<Table>().unwrap());
        }
        let pools = traffic["pools"].as_array_mut().unwrap();
        for endpoint in pools.iter_mut().flat_map(|pool| pool["endpoints"].as_array_mut().unwrap())
        {
            let region = endpoint["region"].as_str().unwrap().to_owned();
            let server =
                self.servers.entry(region).or_insert_with(|| Endpoint::start(loopback::fresh()));
            server.serve_only("/health");
            let probe = server.address().to_string();
            endpoint.as_table_mut().unwrap().insert("probe".to_owned(), probe.into());
        }
        self.cluster.write("traffic.toml", traffic.to_string());
    }

    /// Adds records to the parent zone, with the address of the real node in place of those in the manual.
    fn delegate(&self, records: &str) {
        let node = self.cluster.nodes[0].address().to_string();
        let records = NODES.iter().fold(records.to_owned(), |text, old| text.replace(old, &node));
        self.outside.apply(&outside_zones(&records));
    }

    fn replay(&self, line: &str, shown: &[String]) {
        if let Some(arguments) = line.strip_prefix("gslbctl ") {
            let output = self.gslbctl(arguments).out;
            // The output of the other commands has times and revisions, which vary.
            if arguments.starts_with("explain ") {
                for expected in shown {
                    assert!(output.contains(expected), "{line}: no {expected:?} in\n{output}");
                }
            }
        } else if let Some(arguments) = line.strip_prefix(&format!("dig @{} ", NODES[0])) {
            let words: Vec<&str> = arguments.split_whitespace().collect();
            let query = match words[..] {
                [name, "+short"] => Query::new(name, "A"),
                [name, "+short", ecs] => {
                    Query::new(name, "A").subnet(ecs.strip_prefix("+subnet=").unwrap())
                }
                _ => panic!("unsupported arguments: {line}"),
            };
            query.until(self.cluster.nodes[0].dns(), |response| response.data() == shown);
        } else {
            assert!(SKIPPED.iter().any(|start| line.starts_with(start)), "unknown command: {line}");
        }
    }

    /// Runs `gslbctl` on the files in the test's directory. The command must succeed.
    pub(super) fn gslbctl(&self, arguments: &str) -> CommandOutput {
        let directory = self.cluster.directory().display();
        let mut line = arguments
            .replace("-f ", &format!("-f {directory}/"))
            .replace("--dir ", &format!("--dir {directory}/"));
        if line.starts_with("zone check-delegation") {
            line += &format!(" --parent {} --port {DNS_PORT}", self.outside.nodes[0].dns());
        }
        self.cluster.operator.run(&line, &[])
    }

    /// Makes exactly these regions fail their health checks, and waits until the verdicts are committed.
    pub(super) fn set_down(&self, regions: &[&str]) {
        for (region, server) in &self.servers {
            server.answer_with(if regions.contains(&region.as_str()) { 503 } else { 200 });
        }
        self.cluster.operator.until("the verdicts to match the servers", "health", |health| {
            list(&health["endpoints"]).iter().all(|endpoint| {
                let is_down = regions.iter().any(|region| endpoint["region"] == *region);
                (endpoint["agreed_up"] == false) == is_down
            })
        });
    }

    /// Returns the RDATA of the answer to a query.
    pub(super) fn answer(&self, query: &Query) -> Vec<String> {
        query.ask(self.cluster.nodes[0].dns()).data()
    }

    /// Waits until the answer to a query is exactly `address`.
    #[track_caller]
    pub(super) fn expect(&self, query: &Query, address: &str) {
        query.until(self.cluster.nodes[0].dns(), |response| response.data() == [address]);
    }
}

/// Returns the traffic file of the parent zone with the given records, and of the cloud provider's zone.
fn outside_zones(parent_records: &str) -> String {
    let mut file = TrafficFile::default();
    file.zone("example.com").records(format!("{APEX}{parent_records}"));
    file.zone("cloud.example.net").records(format!("{APEX}{BALANCERS}"));
    file.finish()
}
