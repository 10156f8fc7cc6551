//! Tests the ordinary mistakes with weights, health toggles and addresses: each is harmless, refused, or reported.

use crate::traffic;
use gslb_tests::cluster::Cluster;
use gslb_tests::endpoint::Endpoint;
use gslb_tests::operator::Operator;

const DATABASE: &str = r#"
[[pools]]
id = "db"
endpoints = [
    { id = "db-fra", region = "fra", address = "192.0.2.1" },
    { id = "db-iad", region = "iad", address = "192.0.2.2" },
]

[[policies]]
id = "manual"
filters = [{ kind = "failover", order = ["fra", "iad"], resume = "manual" }]

[[names]]
name = "db.shop.example."
pool = "db"
policy = "manual"
single_site = true
"#;

#[test]
fn ordinary_mistakes_are_harmless_refused_or_reported() {
    let (cluster, servers) = traffic::probed(1);
    repeated_clear_keeps_the_weight_of_another_author(&cluster);
    weight_0_of_a_region_moves_a_pool_with_its_own_weight(&cluster);
    futile_settings_get_a_note(&cluster, &servers);
    typo_needs_acceptance(&cluster, &servers);
    toggle_switches_a_database_only_if_accepted(&cluster, &servers);
}

#[test]
fn repeated_clear_keeps_the_weight_of_another_author_without_a_quorum() {
    let mut cluster = traffic::cluster(2);
    let (on_call, job) = (cluster.operator.clone(), job_of(&cluster));
    job.retry("drain fra --for 1h --reason patching", &[]);
    on_call.run("set-weight fra 0 --wait", &[]);
    cluster.nodes[1].kill();
    job.retry("clear fra --reason done --emergency", &[]);
    assert_prints(
        &job,
        "clear fra --reason done --emergency",
        &[],
        0,
        "another author's weight stays",
    );
    assert!(traffic::steers_to(1)(&traffic::www().ask(cluster.nodes[0].dns())));
}

fn job_of(cluster: &Cluster) -> Operator {
    let directory = cluster.directory().join("job");
    cluster
        .operator
        .run("token add job --role operator --out", &[&directory.display().to_string()]);
    Operator::new(&directory.join("ctl.toml"))
}

#[track_caller]
fn assert_prints(operator: &Operator, line: &str, more: &[&str], code: i32, text: &str) {
    let output = operator.attempt(line, more);
    let is_printed = output.out.contains(text) || output.err.contains(text);
    assert!(output.code == code && is_printed, "{line}: no {text:?} in {output:?}");
}

fn repeated_clear_keeps_the_weight_of_another_author(cluster: &Cluster) {
    let (on_call, job) = (&cluster.operator, job_of(cluster));
    let is_in = |region| traffic::steers_to(region)(&traffic::www().ask(cluster.nodes[0].dns()));

    job.run("drain fra --for 1h --reason patching", &[]);
    on_call.run("set-weight fra 0", &[]);
    job.run("clear fra --wait", &[]);
    assert_prints(&job, "clear fra --wait", &[], 0, "gslbctl set-weight fra --clear");
    assert!(is_in(1));

    // The job's last change is now a weight, so its `clear` means the weight.
    job.run("set-weight fra 10", &[]);
    on_call.run("set-weight fra 0", &[]);
    job.run("clear fra --wait", &[]);
    assert!(is_in(0));
    let history = on_call.json("history")["changes"].clone();
    assert_prints(&job, "set-weight fra --clear", &[], 0, "no changes");
    let repeated = on_call.json("set-weight fra --clear");
    assert!(repeated["effect"]["summary"].is_string(), "{repeated}");
    assert!(history.is_array() && on_call.json("history")["changes"] == history);
}

fn weight_0_of_a_region_moves_a_pool_with_its_own_weight(cluster: &Cluster) {
    let operator = &cluster.operator;
    let advice = "set-weight fra --clear --pool web";
    assert_prints(operator, "set-weight fra 100% --pool web", &[], 0, advice);
    operator.run("set-weight fra 0 --wait", &[]);
    assert!(traffic::steers_to(1)(&traffic::www().ask(cluster.nodes[0].dns())));
    assert_prints(operator, "set-weight fra 80% --pool web", &[], 0, "fra stays out");
    operator.run(advice, &["--wait"]);
    operator.run("set-weight fra --clear --wait", &[]);
}

fn futile_settings_get_a_note(cluster: &Cluster, servers: &[Endpoint]) {
    let operator = &cluster.operator;
    assert_prints(
        operator,
        "force fra up --permanent --reason test --plan",
        &[],
        0,
        "turns failover off",
    );
    let spf = "@ 300 NS ns1\n@ 300 TXT \"v=spf1 mx -all\"\n@ 300 TXT \"v=spf1 a -all\"";
    let file = traffic::file(servers).replace("@ 300 NS ns1", spf);
    let file = file.replace("198.51.100.2", "198.51.100.1").replace("db8::2", "db8::1");
    let file = cluster.write("futile.toml", file);
    for note in ["the same server: fra and iad of pool web", "more than one SPF record"] {
        assert_prints(operator, "apply --plan -f", &[&file], 0, note);
    }
}

fn typo_needs_acceptance(cluster: &Cluster, servers: &[Endpoint]) {
    let (operator, dead) = (&cluster.operator, gslb_tests::loopback::fresh());
    let typo =
        traffic::file(servers).replace(&servers[0].address().to_string(), &format!("{dead}:1"));
    let (file, problem) = (cluster.write("typo.toml", typo), "fail their probes: fra in pool web");
    assert_prints(operator, "apply --plan --probe -f", &[&file], 1, problem);
    assert_prints(operator, "apply -f", &[&file], 1, problem);
    let renamed = std::fs::read_to_string(&file).unwrap().replace("\"web\"", "\"web2\"");
    assert_prints(
        operator,
        "apply -f",
        &[&cluster.write("renamed.toml", renamed)],
        1,
        "fra in pool web2",
    );
    operator.run("apply --plan --probe --accept failing-endpoints -f", &[&file]);
}

fn toggle_switches_a_database_only_if_accepted(cluster: &Cluster, servers: &[Endpoint]) {
    let (operator, toggle) = (&cluster.operator, "force fra down --for 10m --reason drill");
    cluster.apply(&format!("{}{DATABASE}", traffic::file(servers)));
    assert_prints(operator, toggle, &[], 1, "db.shop.example from fra to iad");
    operator.run(toggle, &["--emergency", "--plan"]);
    operator.run(toggle, &["--accept", "switches-site", "--wait"]);
    let cleared = operator.json("clear fra");
    let advice = "failback fra --pool db";
    assert!(
        ["stays switched to iad", advice]
            .iter()
            .all(|it| cleared["notes"].to_string().contains(it)),
        "{cleared}"
    );
    operator.run(advice, &["--reason", "test"]);
    assert_prints(operator, "undo", &[cleared["revision"].as_str().unwrap()], 1, "from fra to iad");
}
