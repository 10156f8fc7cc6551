//! Compares the region loss forecast with the DNS answers during a real drill of each region of the demo.

use super::demo::{demo, lock_demo};
use gslb_tests::client::Query;
use gslb_tests::operator::{Operator, find, list};
use gslb_tests::process::Process;
use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use toml::Table;

/// Names that are steered by continent, distance, weight and failover order.
const NAMES: [&str; 5] = ["www.", "", "a.apps.", "split.", "main."];
/// Client networks in Germany, the United Kingdom, the United States, Brazil, Japan, India and Australia.
const CLIENTS: [&str; 7] =
    ["194.25.0", "81.2.69", "8.8.8", "200.160.2", "133.11.0", "14.139.0", "1.128.0"];

struct Clients {
    server: SocketAddr,
    region_by_address: BTreeMap<String, String>,
}

impl Clients {
    fn new(directory: &Path) -> Self {
        let read =
            |file| fs::read_to_string(directory.join(file)).unwrap().parse::<Table>().unwrap();
        let text = |value: &toml::Value| value.as_str().unwrap().to_owned();
        let (node, traffic) = (read("n1/node.toml"), read("traffic.toml"));
        let endpoints = traffic["pools"][0]["endpoints"].as_array().unwrap().iter();
        Self {
            server: text(&node["dns"]["listen"][0]).parse().unwrap(),
            region_by_address: endpoints
                .map(|it| (text(&it["address"]), text(&it["region"])))
                .collect(),
        }
    }

    /// Queries each name from each network `rounds` times, and returns each region's percentage of the answers.
    fn query(&self, rounds: usize) -> BTreeMap<&str, f64> {
        let (count, mut shares) = (rounds * NAMES.len() * CLIENTS.len(), BTreeMap::new());
        for (name, client) in NAMES.iter().cycle().zip(CLIENTS.iter().cycle()).take(count) {
            let query = Query::new(&format!("{name}gslb.example."), "A");
            let answer = query.subnet(&format!("{client}.0/24")).ask(self.server);
            let region = self.region_by_address[&answer.data()[0]].as_str();
            *shares.entry(region).or_default() += 100.0 / count as f64;
        }
        shares
    }
}

/// The demo's timers do not scale with the slowdown factor.
mod run_alone {
    use super::*;

    #[test]
    fn predicted_shares_are_within_5_points_of_real_drills() {
        let (_lock, temp) = (lock_demo(), tempfile::tempdir().unwrap());
        let mut process =
            Process::start("demo", &mut demo(temp.path()), &temp.path().join("log.txt"));
        process.wait_for("Ctrl-C ends the demo.");
        let directory = temp.path().join("gslb-demo");
        let (operator, clients) =
            (Operator::new(&directory.join("ctl.toml")), Clients::new(&directory));
        let set_capacity = |capacity: u32| {
            let text = fs::read_to_string(directory.join("traffic.toml")).unwrap();
            let path = directory.join("larger.toml");
            fs::write(&path, text.replace("capacity = 40", &format!("capacity = {capacity}")))
                .unwrap();
            operator.run("apply --wait -f", &[path.to_str().unwrap()]);
        };
        // The test's queries must outnumber those of the demo's own clients, without causing load shedding.
        set_capacity(100_000);
        operator.until("enough sampled queries", "set-weight eu 50 --plan", |plan| {
            clients.query(30);
            plan["forecast"]["sightings"].as_u64() > Some(3_000)
        });
        // A change discards the forecast that predates these queries.
        set_capacity(200_000);
        let forecast =
            operator.until("a new forecast", "region-loss", |it| list(&it["regions"]).len() == 3);
        for lost in ["eu", "na", "as"] {
            operator.run(&format!("drill start {lost} --for 10m --reason test --wait"), &[]);
            let measured = clients.query(30);
            assert!(!measured.contains_key(lost), "{measured:?}");
            let loads = &find(&forecast["regions"], "region", lost)["loads"];
            for (region, measured) in measured {
                let predicted = find(loads, "region", region)["share_percent"].as_f64().unwrap();
                println!(
                    "without {lost}, {region}: predicted {predicted:.1} %, measured {measured:.1} %"
                );
                assert!((predicted - measured).abs() <= 5.0);
            }
            operator.run("drill stop --wait", &[]);
        }
        process.signal("INT");
        assert!(process.wait().success(), "{}", process.log());
    }
}
