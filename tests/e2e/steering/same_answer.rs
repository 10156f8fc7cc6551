//! Tests that status, metrics, the console and `top` all agree with the actual DNS answers and the health of the
//! servers.
//!
//! ```text
//! DNS answer for www --> is the server of that address up? --+
//! status, metrics, console, top --> reported state ----------+--> the same, at every moment of an outage
//! ```

use crate::cli::console::Visitor;
use crate::cli::top::Terminal;
use crate::traffic::{self, REGIONS};
use gslb_tests::browser::Browser;
use gslb_tests::client::Query;
use gslb_tests::cluster::Cluster;
use gslb_tests::endpoint::Endpoint;
use gslb_tests::{programs, wait};
use std::cell::Cell;
use std::process::Command;
use std::time::Duration;

struct Fixture {
    cluster: Cluster,
    servers: [Endpoint; 3],
    works: [Cell<bool>; 3],
    browser: Browser,
    terminal: Terminal,
}

impl Fixture {
    fn set(&self, server: usize, works: bool) {
        self.works[server].set(works);
        self.servers[server].answer_with(if works { 200 } else { 503 });
    }

    /// Classifies the first node's answer for the name `www`. Returns `well` for region `fra`, `moved` for another
    /// region, and `failing` if the answer has no working server.
    fn clients_get(&self) -> &'static str {
        let query = Query::new("www.shop.example.", "A").within(Duration::from_secs(1));
        let answer = query.send(self.cluster.nodes[0].dns()).map(|answer| answer.data());
        let addresses = answer.unwrap_or_default();
        match REGIONS.iter().position(|region| addresses == [region.v4()]) {
            Some(region) if !self.works[region].get() => "failing",
            Some(0) => "well",
            Some(_) => "moved",
            None => "failing",
        }
    }

    fn state_from_metrics(&self) -> &'static str {
        let (_, text) = self.cluster.nodes[0].get("/metrics");
        let value = |name: &str| {
            let line = text.lines().find(|line| line.starts_with(name));
            line.and_then(|line| line.rsplit(' ').next())
                .map_or(0.0, |value| value.parse().unwrap())
        };
        let ratio = |get: &str| value(&format!("gslb_clients_ratio{{get=\"{get}\"}}"));
        match () {
            () if ratio("failing") + ratio("fallback") + ratio("nothing") > 0.0 => "failing",
            () if value("gslb_clients_away_ratio") > 0.0 => "moved",
            () if ratio("healthy") > 0.0 => "well",
            () => "not known",
        }
    }

    /// Waits until the DNS answer has the `wanted` state and all views report that state.
    fn wait_for_all_views(&self, moment: &str, wanted: &str) {
        wait::until(&format!("{moment}: {wanted}"), || {
            let status = self.cluster.operator.json("status");
            let summary = status["summary"].as_str().unwrap_or_default();
            // Compare only the start of the summary, which has names and causes but no durations.
            let start = summary.split([':', ';']).next().unwrap_or_default();
            let start = start.split(" for ").next().unwrap_or_default();
            let (page, screen) = (self.browser.text("#summary"), self.terminal.screen());
            let states = [
                self.clients_get(),
                self.state_from_metrics(),
                status["clients"]["state"].as_str().unwrap_or("not told"),
            ];
            match states.iter().all(|state| *state == wanted)
                && page.contains(start)
                && screen.contains(start)
            {
                true => Ok(()),
                false => Err(format!("{states:?}\nstatus: {summary}\npage: {page}\ntop: {screen}")),
            }
        });
    }

    /// Checks that the console and `top` mark their data as unknown while all nodes are frozen.
    fn assert_stale_views_are_marked(&mut self) {
        self.cluster.nodes.iter_mut().for_each(|node| node.process().signal("STOP"));
        self.browser.wait_for("#state", "Unknown since");
        self.terminal.wait_for("Unknown since");
        self.cluster.nodes.iter_mut().for_each(|node| node.process().signal("CONT"));
    }
}

#[test]
fn all_views_agree_with_dns_answers() {
    programs::need(&["chromium", "chromedriver"]);
    let (cluster, servers) = traffic::probed(3);
    let visitor = Visitor::start(cluster.operator.context(), cluster.directory());
    let browser = Browser::start(cluster.directory());
    browser.open(&visitor.address);
    let mut top = Command::new(&cluster.operator.program);
    top.arg("--context").arg(cluster.operator.context()).arg("top");
    let terminal = Terminal::start(&mut top);
    let works = [true; 3].map(Cell::new);
    let mut fixture = Fixture { cluster, servers, works, browser, terminal };
    fixture.wait_for_all_views("all regions are up", "well");
    fixture.set(0, false);
    fixture.wait_for_all_views("fra has failed", "moved");
    fixture.cluster.operator.run("force fra up --for 1h --reason INC-1", &[]);
    fixture.wait_for_all_views("fra has failed and is forced up", "failing");
    fixture.cluster.operator.run("clear fra", &[]);
    fixture.wait_for_all_views("fra has failed, and health checks decide again", "moved");
    fixture.assert_stale_views_are_marked();
    fixture.set(1, false);
    fixture.set(2, false);
    fixture.wait_for_all_views("all have failed", "failing");
    (0..3).for_each(|server| fixture.set(server, true));
    fixture.wait_for_all_views("all regions are up again", "well");

    fixture.cluster.nodes[1].kill();
    fixture.cluster.nodes[2].kill();
    fixture.browser.wait_for("#state", "No quorum");
    fixture.set(0, false);
    // With `when_stale = "serve"`, the node keeps serving the committed state, so clients get the failed region.
    fixture.wait_for_all_views("fra fails without a quorum", "failing");
}
