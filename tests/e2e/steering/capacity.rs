//! Tests region capacities. A manual change that would overload a region is refused. If a region fails, the next region
//! takes traffic up to its capacity and sheds the excess.

use crate::failures::crashes::Load;
use crate::traffic::{self, REGIONS};
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::find;
use gslb_tests::wait;
use serde_json::Value;

/// Returns the traffic file with the given region capacities, in answers per second.
pub(super) fn with_capacities(file: &str, capacities: &[(&str, u64)]) -> String {
    capacities.iter().fold(file.to_owned(), |file, (region, capacity)| {
        let id = format!("[[regions]]\nid = {region:?}\n");
        assert!(file.contains(&id), "{file}");
        file.replace(&id, &format!("{id}capacity = {capacity}\n"))
    })
}

/// Returns the current demand in queries per second, and the number of queries that it is based on.
fn demand(cluster: &Cluster) -> (f64, u64) {
    let plan = cluster.operator.json("set-weight fra 1 --plan");
    let forecast = &plan["forecast"];
    (forecast["queries"].as_f64().unwrap(), forecast["seen"].as_u64().unwrap())
}

/// Returns each region's share of the answers, over many queries.
fn shares(cluster: &Cluster) -> [f64; 3] {
    const QUERIES: u16 = 200;
    let mut counts = [0.0; 3];
    for n in 0..QUERIES {
        let query = Query::new("www.shop.example.", "A").subnet(&format!("10.9.{}.0/24", n % 256));
        let answer = query.ask(cluster.nodes[usize::from(n) % cluster.nodes.len()].dns());
        let region = REGIONS.iter().position(|r| answer.data() == [r.v4()]).unwrap();
        counts[region] += 1.0;
    }
    counts.map(|count| count / f64::from(QUERIES))
}

fn shed_load(cluster: &Cluster, region: &str) -> Option<u64> {
    find(&cluster.operator.json("status")["regions"], "id", region)["kept_per_mille"].as_u64()
}

/// Checks that a file that gives Frankfurt weight 0 is refused like a drain, unless safety is overridden.
fn overloading_file_needs_override(cluster: &Cluster, file: &str) {
    let operator = &cluster.operator;
    let path = cluster.write("without-fra.toml", file.replace("weight = 60", "weight = 0"));
    let planned = operator.attempt("apply --plan -f", &[&path]);
    assert!(planned.code == 1, "{planned:?}");
    assert!(planned.out.contains("this would be refused: iad would get"), "{planned:?}");
    let refused = operator.attempt("apply -f", &[&path]);
    assert!(refused.code == 1 && refused.err.contains("iad would get"), "{refused:?}");
    operator.run("apply --override-safety --reason INC-1 --wait -f", &[&path]);
    let audit = operator.run("audit", &[]).out;
    assert!(audit.contains("with --override-safety") && audit.contains("INC-1"), "{audit}");
    cluster.apply(file);
}

#[test]
fn drill_check_uses_queries_that_arrived_after_the_last_check() {
    let cluster = traffic::cluster(1);
    let refusal = || {
        let drill = "drill start fra --for 10m --reason test --abort-if share(iad)>10%";
        cluster.operator.attempt(drill, &[]).err
    };
    assert!(refusal().contains("too few queries: assumes"));
    wait::until_true("the queries to be counted", || {
        shares(&cluster);
        demand(&cluster).1 > 400
    });
    let refusal = refusal();
    assert!(refusal.contains("it is 100.0%") && !refusal.contains("too few"), "{refusal}");
}

/// Tests that need a steady query rate. `cargo verify` runs them while no other test runs.
mod run_alone {
    #[test]
    fn overload_is_refused_or_shed() {
        super::check_overload_is_refused_or_shed();
    }
}

fn check_overload_is_refused_or_shed() {
    let servers = traffic::servers();
    let cluster = Cluster::form(&Setup::default());
    let file = traffic::file(&servers);
    cluster.apply(&file);
    let operator = &cluster.operator;
    let load = Load::start(&cluster.nodes.iter().map(|n| n.dns()).collect::<Vec<_>>());
    // Wait until the measured demand is stable. It stabilizes once the first seconds of the load have left the
    // measurement window.
    let mut last = 0.0;
    // Triple the timeout, because a slow machine needs half a minute just for the 2,000 queries.
    let rate = wait::until("the demand to stabilize", || {
        let (now, seen) = demand(&cluster);
        let before = std::mem::replace(&mut last, now);
        let is_stable = seen > 2_000 && (now - before).abs() < now / 50.0;
        if is_stable { Ok(now) } else { Err(now) }
    });
    // The drill must be refused, because it would move all measured demand to Ashburn and so meet its abort condition.
    // All queries are for the name that prefers Frankfurt.
    let drill = operator
        .attempt("drill start fra --for 10m --reason test", &["--abort-if", "share(iad)>90%"]);
    assert!(drill.err.contains("share(iad)>90%: it is 100.0%"), "{drill:?}");
    // Give Ashburn a capacity of 40 % of the demand, and each other region more than the whole demand.
    let (part, all) = ((rate * 0.4) as u64, (rate * 20.0) as u64);
    let file = with_capacities(&file, &[("fra", all), ("iad", part), ("sin", all)]);
    cluster.apply(&file);

    let plan = operator.attempt("drain fra --for 10m --reason test --plan", &[]);
    assert!(plan.code == 1 && plan.out.contains("OF CAPACITY"), "{plan:?}");
    let drill =
        operator.attempt("drill start fra --for 10m --reason test --plan --json", &[]).json();
    let (after, capacity) =
        (&drill["forecast"]["regions"]["iad"]["after"], &drill["capacities"]["iad"]);
    assert!(after.as_f64() > capacity.as_f64(), "{drill}");
    for change in [
        "drain fra --for 10m --reason test",
        "force fra down --for 10m --reason test",
        "drill start fra --for 10m --reason test",
    ] {
        let refused = operator.attempt(change, &[]);
        assert_eq!(refused.code, 1, "{change}: {refused:?}");
        let error = &refused.err;
        assert!(error.contains("iad would get") && error.contains("of its capacity"), "{error}");
    }
    assert_eq!(
        operator.json("overrides"),
        Value::Array(Vec::new()),
        "refused changes must have no effect"
    );
    overloading_file_needs_override(&cluster, &file);

    // When Frankfurt fails, traffic fails over, and Singapore takes the excess over Ashburn's capacity.
    servers[0].answer_with(500);
    wait::until("Ashburn to shed load", || shed_load(&cluster, "iad").ok_or("none"));
    let is_spread = |now: &[f64; 3]| now[0] == 0.0 && now[1] > 0.03 && now[1] < 0.55;
    let label = "the excess to move to Singapore";
    let spread = wait::until_matches(label, || shares(&cluster), is_spread);
    assert!(
        (spread.iter().sum::<f64>() - 1.0).abs() < 1e-9,
        "every query must be answered: {spread:?}"
    );
    let warnings = operator.json("status")["warnings"].to_string();
    assert!(warnings.contains("region iad sheds load and keeps"), "{warnings}");
    let trail = operator.run("audit", &[]).out;
    assert!(trail.contains("load shedding: iad sheds"), "{trail}");
    let explanation = operator.run("explain www.shop.example --client 192.0.2.1", &[]).out;
    assert!(explanation.contains("but       fra is down (by probes)"), "{explanation}");
    assert!(explanation.contains("% of its traffic: its capacity"), "{explanation}");

    // An admin can override the capacity check and drain Ashburn. Singapore is then the only region left, and sheds no
    // load.
    operator.run("drain iad --for 10m --reason test --override-safety --wait", &[]);
    wait::until_matches(
        "all to be answered by Singapore",
        || shares(&cluster),
        |now| now[2] == 1.0,
    );
    load.assert_all_answered(100);
}

#[test]
fn observer_queries_count_against_capacities() {
    let setup = Setup::default();
    let mut cluster = Cluster::form(&setup);
    let file = traffic::file(&[]);
    cluster.apply(&with_capacities(&file, &[("iad", 1)]));
    let near = cluster.add_observer("near", &setup, &[cluster.nodes[0].raft()], &[]);
    let mut far = cluster.add_observer("far", &setup, &[near.raft()], &[]);
    let servers = [near.dns(), far.dns()];
    for server in servers {
        wait::until("an answer", || Query::new("www.shop.example.", "A").send(server));
    }
    let load = Load::start(&servers);
    let operator = &cluster.operator;
    let plan = || operator.attempt("drain fra --for 10m --reason test --plan --json", &[]).json();
    let plan = wait::until_matches("both observers to report their queries", plan, |plan| {
        plan["observers"] == 2 && plan["forecast"]["queries"].as_f64() > Some(10.0)
    });
    let regions = &plan["forecast"]["regions"];
    assert_eq!(regions["fra"]["now"], plan["forecast"]["queries"], "{plan}");
    assert_eq!(regions["iad"]["after"], plan["forecast"]["queries"], "{plan}");
    // Retry, because the nodes cache the collected demand for a few seconds.
    let refused = wait::until("a refusal", || {
        let output = operator.attempt("drain fra --for 10m --reason test", &[]);
        if output.code == 1 {
            return Ok(output);
        }
        operator.run("clear fra", &[]);
        Err(output)
    });
    assert!(refused.err.contains("iad would get"), "{refused:?}");
    operator.until("status to count the observers' answers", "status", |status| {
        find(&status["regions"], "id", "fra")["answers_last_minute"].as_u64() > Some(100)
    });
    load.assert_all_answered(100);

    // An unreachable observer's last reported demand still counts, because the observer may be partitioned but still
    // answering queries.
    far.kill();
    let preview = operator.attempt("drain fra --for 10m --reason test --plan", &[]).out;
    assert!(preview.contains("n1, n2, n3 and 2 observers"), "{preview}");
    emergency_change_respects_capacities(&mut cluster);
}

/// Leaves one member without a quorum, and checks that it refuses an emergency drain that overloads Ashburn.
fn emergency_change_respects_capacities(cluster: &mut Cluster) {
    cluster.nodes[1].kill();
    cluster.nodes[2].kill();
    let (operator, load) = (&cluster.operator, Load::start(&[cluster.nodes[0].dns()]));
    let drain = "drain fra --for 10m --reason test --emergency";
    let plan = || operator.attempt(&format!("{drain} --plan"), &[]);
    wait::until_matches("a refusal", plan, |plan| plan.out.contains("iad would get"));
    let refused = operator.attempt(drain, &[]);
    assert!(refused.code == 1 && refused.err.contains("iad would get"), "{refused:?}");
    let applied = operator.json(&format!("{drain} --override-safety --wait"));
    assert_eq!(applied["emergency"]["serving"][0], "n1", "{applied}");
    load.assert_all_answered(0);
}
