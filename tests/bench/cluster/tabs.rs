//! Measures the CPU usage of a node with 5,000 names while console tabs are open.

use crate::figures::Figures;
use crate::lab;
use crate::options::Options;
use crate::time_used;
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::process::Process;
use gslb_tests::{programs, traffic};
use serde_json::Value;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

const NAMES: usize = 5_000;
const TABS: usize = 10;
const PAGES: [&str; 4] = ["/", "/names", "/regions/fra", "/names/n0.shop.example"];

/// The interval at which the script of a page requests an update.
const UPDATE_INTERVAL: Duration = Duration::from_secs(1);
/// The pause between two queries. The queries keep the rates on the pages changing.
const QUERY_INTERVAL: Duration = Duration::from_millis(5);

/// A console, and the cookies of a browser that has signed in to it.
struct Console {
    _process: Process,
    site: String,
    cookies: PathBuf,
}

/// Measures the CPU usage of one node that answers queries, first without and then with tabs.
pub(crate) fn run(options: &Options, figures: &mut Figures) {
    let mut cluster = Cluster::form(&Setup { nodes: 1, ..lab::setup("region") });
    cluster.apply(&traffic_file());
    let (node, dns) = (cluster.nodes[0].process().id(), cluster.nodes[0].dns());
    time_used::wait_until_idle(&[node]);
    let (console, is_done) = (Console::start(&cluster), AtomicBool::new(false));

    thread::scope(|scope| {
        scope.spawn(|| send_queries(dns, &is_done));
        let [alone] = time_used::percent([node], options.seconds);

        let pages = PAGES.into_iter().cycle().take(TABS);
        let tabs = Vec::from_iter(pages.map(|page| scope.spawn(|| console.follow(page, &is_done))));
        let [watched] = time_used::percent([node], options.seconds);

        is_done.store(true, Ordering::Relaxed);
        let failures: usize = tabs.into_iter().map(|tab| tab.join().unwrap()).sum();
        figures.add("node with 5,000 names, without tabs", "% of a core", alone);
        figures.add("node with 5,000 names, with ten tabs", "% of a core", watched);
        figures.add("failed updates of the tabs", "updates", failures as f64);
    });
}

impl Console {
    fn start(cluster: &Cluster) -> Self {
        let directory = lab::admin_directory(cluster);
        let mut command = Command::new(programs::gslbctl());
        command.arg("--context").arg(cluster.operator.context()).args(["console", "--no-browser"]);
        let mut process = Process::start("console", &mut command, &directory.join("console.log"));
        process.wait_for("The address works once");

        let log = process.log();
        let entry = log.lines().find(|line| line.starts_with("http://127.0.0.1:")).unwrap();
        let (site, path) = entry.split_at(entry.find("/enter").unwrap());
        let console =
            Self { _process: process, site: site.to_owned(), cookies: directory.join("cookies") };
        let signed_in = console.curl(path).arg("--cookie-jar").arg(&console.cookies).output();
        assert!(signed_in.unwrap().status.success());
        console
    }

    fn curl(&self, path: &str) -> Command {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--fail", "--cookie"]).arg(&self.cookies);
        curl.arg(format!("{}{path}", self.site));
        curl
    }

    /// Requests the updates of a page, as the console's script does. Returns the number of failed updates.
    fn follow(&self, page: &str, is_done: &AtomicBool) -> usize {
        let (mut version, mut failures) = ("none".to_owned(), 0);
        while !is_done.load(Ordering::Relaxed) {
            let header = format!("Page-Version: {version}");
            let response = self.curl(page).args(["--header", &header]).output().unwrap();
            failures += usize::from(!response.status.success());
            if let Ok(update) = serde_json::from_slice::<Value>(&response.stdout) {
                update["version"].as_str().unwrap().clone_into(&mut version);
            }
            thread::park_timeout(UPDATE_INTERVAL);
        }
        failures
    }
}

fn send_queries(node: SocketAddr, is_done: &AtomicBool) {
    for name in (0..NAMES).cycle().take_while(|_| !is_done.load(Ordering::Relaxed)) {
        drop(Query::new(&format!("n{name}.shop.example."), "A").ask(node));
        thread::park_timeout(QUERY_INTERVAL);
    }
}

/// Builds a traffic file in which each name has its own pool in two regions.
fn traffic_file() -> String {
    let mut file = TrafficFile::extending(traffic::base(traffic::ZONE));
    for name in 0..NAMES {
        let (pool, host) = (format!("p{name}"), format!("{}.{}", name / 250, name % 250 + 1));
        file.pool(&pool);
        file.endpoint(format!("a{name}"), "fra").address(format!("10.1.{host}"));
        file.endpoint(format!("b{name}"), "iad").address(format!("10.2.{host}"));
        file.name(format!("n{name}.shop.example."), &pool).policy("first-fra");
    }
    file.finish()
}
