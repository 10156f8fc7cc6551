//! Tests that the preview of a change predicts its actual effect.

use crate::steering::geoip::numbers_with_one_region;
use crate::traffic::{self, REGIONS};
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use serde_json::Value;
use std::collections::BTreeMap;

/// Maximum difference between a forecast and the measured share, in percentage points.
const TOLERANCE_POINTS: f64 = 5.0;

/// Queries two names from clients in many locations, some more often than others. Returns each region's share of the
/// answers in percent, and the number of queries.
fn measure_shares(cluster: &Cluster) -> (BTreeMap<String, f64>, f64) {
    let mut counts: BTreeMap<String, f64> = BTreeMap::new();
    let mut all = 0.0;
    for (nth, number) in numbers_with_one_region().into_iter().enumerate() {
        for n in 0..12 + 12 * (nth % 3) {
            let name = if n % 3 == 0 { "shares.shop.example." } else { "near.shop.example." };
            let query = Query::new(name, "A").subnet(&format!("10.{number}.{n}.0/24"));
            // Send queries for both names to every node, so that all nodes see the same mix of names. Nodes report
            // queries per second, so the queries to a recently started node count more in the forecast.
            let answer = query.ask(cluster.nodes[n / 3 % cluster.nodes.len()].dns());
            let region = REGIONS.iter().find(|r| answer.data() == [r.v4()]).unwrap();
            *counts.entry(region.id.to_owned()).or_default() += 1.0;
            all += 1.0;
        }
    }
    let shares = counts.into_iter().map(|(region, count)| (region, 100.0 * count / all));
    (shares.collect(), all)
}

fn forecast_shares(plan: &Value, when: &str) -> BTreeMap<String, f64> {
    let all = plan["forecast"]["queries"].as_f64().unwrap();
    let regions = plan["forecast"]["regions"].as_object().unwrap();
    let share = |load: &Value| 100.0 * load[when].as_f64().unwrap() / all;
    regions.iter().map(|(region, load)| (region.clone(), share(load))).collect()
}

fn assert_near(forecast: &BTreeMap<String, f64>, measured: &BTreeMap<String, f64>) {
    for region in REGIONS.iter().map(|r| r.id) {
        let share = |shares: &BTreeMap<String, f64>| shares.get(region).copied().unwrap_or(0.0);
        let off = (share(forecast) - share(measured)).abs();
        assert!(off < TOLERANCE_POINTS, "{region}: forecast {forecast:?}, measured {measured:?}");
    }
}

#[test]
fn drain_forecast_is_within_five_points() {
    let cluster = traffic::cluster(3);
    let operator = &cluster.operator;
    let quiet = operator.run("drain fra --for 10m --reason test --plan", &[]).out;
    assert!(quiet.contains("the sample has no recent queries"), "{quiet}");

    let (before, sent) = measure_shares(&cluster);
    let drain = "drain fra --for 10m --reason test --plan";
    let plan = operator.until("the nodes to count the queries", drain, |plan| {
        plan["forecast"]["seen"].as_f64() > Some(0.98 * sent)
    });
    assert_eq!(plan["nodes"].as_array().map(Vec::len), Some(3), "{plan}");
    assert_near(&forecast_shares(&plan, "now"), &before);
    let output = operator.run(drain, &[]).out;
    assert!(
        output.contains("nothing was changed") && output.contains("of the queries would move"),
        "{output}"
    );
    assert_eq!(operator.json("overrides"), Value::Array(Vec::new()), "a plan changes nothing");
    // The forecast must show that the drain moves exactly the share of queries that is now routed to Frankfurt.
    let moved: f64 =
        plan["forecast"]["moved"].as_object().unwrap().values().filter_map(Value::as_f64).sum();
    let share = 100.0 * moved / plan["forecast"]["queries"].as_f64().unwrap();
    assert!((share - forecast_shares(&plan, "now")["fra"]).abs() < 0.01, "{plan}");

    operator.run("drain fra --for 10m --reason test --wait", &[]);
    assert_near(&forecast_shares(&plan, "after"), &measure_shares(&cluster).0);

    let wrong = operator.attempt("drain nowhere --for 10m --reason test --plan", &[]);
    assert!(wrong.err.contains("there is no region or endpoint nowhere"), "{wrong:?}");
    let clear = operator.json("clear fra --plan");
    assert!(forecast_shares(&clear, "after")["fra"] > 10.0, "{clear}");
}

#[test]
fn file_preview_shows_changes_and_forecast() {
    let cluster = Cluster::form(&Setup::default());
    let file = traffic::file(&[]);
    let now = cluster.apply(&file)["revision"].clone();
    let (before, sent) = measure_shares(&cluster);
    // The new file changes the policy of one name from the nearest region to Ashburn first. It also gives Ashburn
    // enough capacity for all of that name's traffic.
    let other = file
        .replace("policy = \"nearest\"", "policy = \"first-iad\"")
        .replace("id = \"iad\"\n", "id = \"iad\"\ncapacity = 9000\n")
        + "[[policies]]\nid = \"first-iad\"\nfilters = [{ kind = \"failover\", order = [\"iad\"] }]\n";
    let line = format!("apply --plan -f {}", cluster.write("other.toml", &other));
    let planned = cluster.operator.until("the nodes to count the queries", &line, |planned| {
        planned["plan"]["forecast"]["seen"].as_f64() > Some(0.98 * sent)
    });
    let plan = &planned["plan"];
    assert_eq!(planned["changes"], cluster.apply_dry(&other)["changes"]);
    assert_eq!((&planned["dry_run"], &plan["capacities"]["iad"]), (&true.into(), &9_000.0.into()));
    assert_near(&forecast_shares(plan, "now"), &before);
    let output = cluster.operator.run(&line, &[]).out;
    for part in
        ["~ names[near.shop.example.]", "OF CAPACITY", "of the queries would move", "n1, n2, n3"]
    {
        assert!(output.contains(part), "{part}: {output}");
    }
    assert!(output.lines().last().unwrap().contains("); would be accepted"), "{output}");
    // Renumbering a region keeps its clients there, but gives them other addresses.
    let renumbered = file.replace(&format!("\"{}\"", REGIONS[0].v4()), "\"198.51.100.77\"");
    let renumber = format!("apply --plan -f {}", cluster.write("renumbered.toml", &renumbered));
    let output = cluster.operator.run(&renumber, &[]).out;
    assert!(output.contains("answers of near.shop.example get other addresses ("), "{output}");
    assert!(output.contains("~ about ") && !output.contains("no client would move"), "{output}");
    assert_eq!(cluster.operator.json("status")["config"], now, "a plan changes nothing");

    cluster.apply(&other);
    assert_near(&forecast_shares(plan, "after"), &measure_shares(&cluster).0);
    let both = cluster.operator.attempt(&line, &["--wait"]);
    assert_eq!(both.code, 2, "{both:?}");
}
