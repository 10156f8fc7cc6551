//! Tests emergency changes: drains and weights without a quorum, and their fate when the quorum returns.

use crate::cli::console::Visitor;
use crate::traffic::{self, REGIONS, steers_to, www};
use gslb_slowdown::scaled;
use gslb_tests::client::{Query, Response};
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::node::Node;
use gslb_tests::operator::{Operator, find, list};
use gslb_tests::registers::{first, for_node, only};
use gslb_tests::{programs, wait};
use serde_json::{Value, json};
use std::time::Duration;

const DRAIN: &str = "drain fra --for 1h --reason INC-45 --emergency";

/// Creates a token with a role, and returns its user.
fn token(cluster: &Cluster, name: &str, role: &str) -> Operator {
    let directory = cluster.directory().join(name);
    let out = directory.to_str().unwrap();
    cluster.operator.run(&format!("token add {name} --role {role} --out"), &[out]);
    Operator::new(&directory.join("ctl.toml"))
}

#[track_caller]
fn assert_refused(operator: &Operator, line: &str, code: i32, text: &str) {
    let output = operator.attempt(line, &[]);
    assert!(output.code == code && output.err.contains(text), "{line}: {output:?}");
}

/// Asserts, without waiting, that each node gives a signed answer with the address of `region`.
#[track_caller]
fn assert_signed_answer(nodes: [&Node; 2], region: usize) {
    for node in nodes {
        let Response { answers, .. } = www().dnssec().ask(node.dns());
        let has = |text: &str| answers.iter().any(|record| record.contains(text));
        let fits = answers.len() == 2 && has(&REGIONS[region].v4()) && has("RRSIG");
        assert!(fits, "{}: {answers:?}", node.name);
    }
}

fn changes(operator: &Operator) -> Value {
    operator.json("emergency list")["changes"].clone()
}

#[test]
fn survivor_serves_a_drain_and_commits_it_without_a_gap() {
    let (mut cluster, servers) = traffic::probed(3);
    let (ann, viewer) = (token(&cluster, "ann", "operator"), token(&cluster, "vic", "viewer"));
    let (setup, upstream) = (Setup::default(), [cluster.nodes[2].raft()]);
    let edge = cluster.add_observer("edge", &setup, &upstream, &setup.geoip_files);
    www().until(edge.dns(), steers_to(0));
    cluster.operator.run("rule add two-left --reason test", &["at-least 2 of fra,iad,sin"]);
    cluster.operator.run("dnssec enable shop.example --reason test --wait", &[]);
    is_an_ordinary_change_with_a_quorum(&cluster.operator);

    // The contexts list these two nodes first. One never responds, and the other refuses connections.
    cluster.nodes[0].process().signal("STOP");
    cluster.nodes[1].kill();
    let applied = ann.json(&format!("{DRAIN} --wait"));
    assert_signed_answer([&cluster.nodes[2], &edge], 1);
    let delivery = &applied["emergency"];
    assert_eq!(delivery["serving"], json!(["n3", "edge"]), "{applied}");
    assert_eq!(delivery["unreachable"], json!(["n1", "n2"]), "{applied}");
    assert_eq!(applied["wait"]["done"], true, "{applied}");
    assert_eq!(changes(&for_node(&cluster, &edge))[0]["id"], delivery["id"]);
    cluster.nodes[0].kill();

    status_agrees_with_the_answers(&cluster);
    assert_refused(&cluster.operator, "drain sin --for 1h --reason test", 1, "--emergency");
    assert_refused(&viewer, "clear fra --reason test --emergency", 1, "viewer");
    safety_rule_applies_and_change_expires(&cluster, &edge, &ann);
    own_probes_count(&ann, &servers[1..]);

    cluster.nodes[2].kill();
    cluster.nodes[2].start();
    let after_restart = www().until(cluster.nodes[2].dns(), |_| true);
    assert!(steers_to(1)(&after_restart), "{after_restart:?}");

    cluster.nodes[0].start();
    cluster.nodes[1].start();
    let survivors = [&cluster.nodes[2], &edge];
    wait::until_true("the changes to be committed", || {
        assert_signed_answer(survivors, 1);
        survivors.iter().all(|node| changes(&for_node(&cluster, node)) == json!([]))
    });
    assert_signed_answer(survivors, 1);
    cluster.wait_for_answer(&[0, 1], &www(), steers_to(1));
    let audit = only(&cluster, 2).json("audit");
    let record = find(&audit["entries"], "reason", "INC-45");
    assert_eq!(record["actor"], "ann", "{audit}");
    assert!(record["change"].to_string().contains(delivery["id"].as_str().unwrap()), "{record}");
    assert_eq!(record["emergency"]["id"], delivery["id"], "{record}");
    assert!(record["emergency"]["at_ms"].as_u64().unwrap() < record["at_ms"].as_u64().unwrap());
    let committed = only(&cluster, 2).json("overrides");
    assert_eq!([&committed[0]["owner"], &committed[0]["reason"]], ["ann", "renewed"]);
}

#[test]
fn changes_of_an_app_reach_an_observer_and_survive_a_restart() {
    let mut cluster = traffic::cluster(3);
    let file = cluster.write(
        "app.toml",
        "names = [{ name = 'app.shop.example', pool = 'app' }]\n[[pools]]\nid = 'app'\nendpoints = [\n\
         { id = 'a1', region = 'fra', address = '192.0.2.201' },\n\
         { id = 'a2', region = 'iad', address = '192.0.2.202' },\n\
         { id = 'a3', region = 'iad', address = '192.0.2.203' }]",
    );
    let (setup, upstream) = (Setup::default(), [cluster.nodes[2].raft()]);
    let edge = cluster.add_observer("edge", &setup, &upstream, &setup.geoip_files);
    cluster.operator.retry("apply --app team --wait -f", &[&file]);
    cluster.nodes[..2].iter_mut().for_each(Node::kill);
    for change in ["set-weight fra 0", "drain 192.0.2.202"] {
        only(&cluster, 2)
            .retry(&format!("{change} --app team --for 1h --reason x --emergency --wait"), &[]);
    }
    cluster.nodes[2].kill();
    cluster.nodes[2].start();
    let assert_served = |node: &Node| {
        for _ in 0..20 {
            let answer = Query::new("app.shop.example.", "A").until(node.dns(), |_| true);
            assert_eq!(answer.data(), ["192.0.2.203"], "{}", node.name);
        }
    };
    [&cluster.nodes[2], &edge].into_iter().for_each(assert_served);
    cluster.nodes[0].start();
    wait::until_true("the changes to be committed", || changes(&only(&cluster, 2)) == json!([]));
    assert_served(&cluster.nodes[2]);
}

fn is_an_ordinary_change_with_a_quorum(operator: &Operator) {
    let applied = operator.json("drain sin --for 24h --reason test --emergency --wait");
    assert!(applied["emergency"].is_null() && applied["wait"]["done"] == true, "{applied}");
    assert_eq!(changes(operator), json!([]));
    operator.run("clear sin --reason test --emergency --wait", &[]);
    assert_refused(operator, "drain sin --for 86401s --reason test --emergency", 1, "24h");
    assert_refused(operator, "set-weight sin 1 --reason test --emergency", 2, "--for");
}

fn status_agrees_with_the_answers(cluster: &Cluster) {
    let operator = &cluster.operator;
    let status = operator.until("the loss of the quorum", "status", |status| {
        status["summary"].to_string().contains("No quorum")
    });
    let headline = "1 emergency change is in effect, so the nodes may differ.";
    assert!(status["summary"].as_str().unwrap().starts_with(headline), "{status}");
    assert_eq!(status["codes"][0], "emergency");
    assert_eq!(status["emergency"][0]["actor"], "ann");
    assert_eq!(find(&status["regions"], "id", "fra")["state"], "drained");
    assert_eq!(operator.json("overrides")[0]["target"], "fra");
    let explained = operator.run("explain www.shop.example --client 10.9.0.1", &[]).out;
    assert!(explained.contains(&REGIONS[1].v4()), "{explained}");
    let (_, metrics) = cluster.nodes[2].get("/metrics");
    assert!(metrics.contains("gslb_emergency_changes{state=\"active\"} 1"), "{metrics}");
}

fn safety_rule_applies_and_change_expires(cluster: &Cluster, edge: &Node, ann: &Operator) {
    let seconds = scaled(Duration::from_secs(5)).as_secs();
    let second = format!("force iad down --for {seconds}s --reason test --emergency");
    assert_refused(ann, &second, 1, "two-left");
    assert_refused(ann, &format!("{second} --plan"), 1, "two-left");
    assert_refused(ann, &format!("{second} --override-safety"), 1, "admin");
    let plan = cluster.operator.run(&format!("{second} --override-safety --dry-run"), &[]).out;
    assert!(plan.contains("as an emergency change"), "{plan}");
    assert_eq!(list(&changes(ann)).len(), 1);

    let made = cluster.operator.run(&format!("{second} --override-safety --wait"), &[]).out;
    assert_signed_answer([&cluster.nodes[2], edge], 2);
    assert!(made.contains("served by n3, edge") && made.contains("n1, n2"), "{made}");
    for node in [&cluster.nodes[2], edge] {
        www().until(node.dns(), steers_to(1));
    }
    assert_eq!(changes(ann)[1]["state"], "expired");
}

/// Fails the other regions, which only the survivor's own probes can detect, and previews a drain that relies on them.
/// Then drains the region again.
fn own_probes_count(operator: &Operator, others: &[Endpoint]) {
    operator.run("clear fra --reason test --emergency", &[]);
    let preview = "drain fra --for 1h --reason test --emergency --plan";
    operator.run(preview, &[]);
    others.iter().for_each(|server| server.answer_with(500));
    let attempt = || operator.attempt(preview, &[]);
    wait::until_matches("the refusal", attempt, |output| output.err.contains("own probes"));
    others.iter().for_each(|server| server.answer_with(200));
    operator.until("the probes to pass", "health", |health| {
        list(&health["endpoints"]).iter().all(|endpoint| endpoint["state"] == "up")
    });
    operator.run("drain fra --for 2h --reason renewed --emergency --wait", &[]);
}

#[test]
fn majority_wins_and_dropped_change_warns_until_acknowledged() {
    programs::need(&["curl"]);
    let mut cluster = traffic::cluster(3);
    let survivor = only(&cluster, 2);
    let visitor = Visitor::start(survivor.context(), cluster.directory());
    visitor.request(&visitor.address, &[]);
    assert!(!visitor.open("/change").contains("name=\"emergency\""));
    cluster.nodes[0].kill();
    cluster.nodes[1].kill();
    drain_in_the_console(&visitor);
    www().until(cluster.nodes[2].dns(), steers_to(1));
    change_weights_and_addresses(&survivor);
    wait_fails_if_a_node_does_not_serve(&mut cluster.nodes[2], &survivor);

    cluster.nodes[2].kill();
    cluster.nodes[0].start();
    cluster.nodes[1].start();
    cluster.operator.retry("force fra up --for 1h --reason majority", &[]);
    cluster.operator.retry("set-weight sin 9", &[]);
    cluster.nodes[2].start();
    let listed = survivor.until("two dropped changes", "emergency list", |listed| {
        let states = list(&listed["changes"]).iter().map(|change| &change["state"]);
        states.eq([&json!("dropped"); 2])
    });
    cluster.wait_for_answer(&[0, 1, 2], &www(), steers_to(0));
    let overrides = survivor.json("overrides");
    assert_eq!(find(&overrides, "target", "fra")["reason"], "majority");
    assert_eq!(find(&overrides, "target", "web-iad-6")["kind"], "drain", "{overrides}");

    let [drain, weight] = [0, 1].map(|index| listed["changes"][index]["id"].as_str().unwrap());
    let check = first(&cluster, 2).wait_for("status --check", "GSLB WARNING");
    assert!(check.contains(&format!("gslbctl emergency acknowledge {drain}")), "{check}");
    let form = format!("/emergency/{drain}/acknowledge");
    assert!(visitor.open("/nodes").contains(&form));
    for click in ["first", "second"] {
        assert_eq!(visitor.send(&form, &["form_id=1"]).0, 200, "the {click} click");
    }
    assert_refused(&survivor, &format!("emergency acknowledge {drain}"), 1, "no dropped");
    assert_refused(&survivor, "emergency acknowledge fra", 1, "expected the ID");
    survivor.run(&format!("emergency acknowledge {weight} --reason seen"), &[]);
    survivor.until("the warnings to end", "status", |status| {
        status["emergency"].is_null()
            && !list(&status["codes"]).contains(&json!("emergency_dropped"))
    });
}

fn wait_fails_if_a_node_does_not_serve(node: &mut Node, operator: &Operator) {
    node.restart_with_dns("when_stale = \"servfail\"");
    www().until(node.dns(), |answer| answer.rcode == "SERVFAIL");
    let line = "drain web-sin-6 --for 1h --reason test --emergency --wait --timeout 1s";
    let output = operator.attempt(line, &[]);
    assert!(output.code == 1 && output.out.contains("not served by n3"), "{output:?}");
}

fn drain_in_the_console(visitor: &Visitor) {
    let form = "/change?region=fra&action=drain&for=1h";
    let is_offered = |page: &String| page.contains("name=\"emergency\"");
    let page = wait::until_matches("the offer", || visitor.open(form), is_offered);
    assert!(page.contains("This would be refused"), "{page}");
    let page = visitor.open(&format!("{form}&emergency=yes"));
    assert!(!page.contains("This would be refused") && page.contains(" --emergency "), "{page}");

    let fields = ["region=fra", "action=drain", "for=1h", "emergency=yes", "reason=<b>INC-46</b>"];
    let (status, page) = visitor.send("/change", &fields);
    assert!(status == 200 && page.contains("served by n3") && !page.contains("<b>INC"), "{page}");
    let position = |text: &str| page.find(text).unwrap_or_else(|| panic!("{text}: {page}"));
    assert!(position("Emergency change: drain region fra") < position("id=\"state\""));
}

fn change_weights_and_addresses(survivor: &Operator) {
    let emergency = |line: &str| survivor.json(&format!("{line} --reason test --emergency"));
    emergency("set-weight iad 50% --for 1h");
    assert_eq!(survivor.json("weights")["weights"][0]["region"], "iad");
    emergency("clear iad");
    assert_eq!(survivor.json("weights")["weights"], json!([]));
    let repeated = emergency("clear iad");
    assert_eq!(repeated["change"], "no changes");
    assert!(repeated["notes"].to_string().contains("unreachable nodes may have"), "{repeated}");
    emergency("set-weight sin 7 --for 1h");
    let applied = emergency(&format!("drain {} --for 1h", REGIONS[1].v6()));
    assert_eq!(applied["endpoints"], json!(["web-iad-6"]));
}

#[test]
fn preview_of_a_clear_reports_an_unconfirmed_drain() {
    let mut cluster = traffic::cluster(3);
    // On a slow machine, the leader can step down before the drain arrives.
    let survivor = wait::until("a drain to remain unconfirmed", || {
        let leader = cluster.leader();
        let (survivor, others) = (only(&cluster, leader), [1, 2].map(|step| (leader + step) % 3));
        others.iter().for_each(|other| cluster.nodes[*other].kill());
        survivor.attempt("drain fra --for 1h --reason test --timeout 2s", &[]);
        let status = survivor.until("the loss of the quorum", "status", |status| {
            status["summary"].to_string().contains("No quorum")
        });
        if status.to_string().contains("unconfirmed changes") {
            return Ok(survivor);
        }
        others.iter().for_each(|other| cluster.nodes[*other].start());
        Err(status)
    });
    let clear = "clear fra --reason test --emergency";
    let plan = survivor.json(&format!("{clear} --plan"));
    assert!(plan["notes"].to_string().contains("would cancel an unconfirmed change"), "{plan}");
    assert_eq!(plan["change"], survivor.json(clear)["change"]);
    assert_eq!(survivor.json(&format!("{clear} --plan"))["change"], "no changes");
}
