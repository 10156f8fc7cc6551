//! Tests incidents with real nodes: in `status`, in the history, and at the receivers of webhooks.

use crate::traffic::{self, REGIONS};
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::operator::{Operator, find, list};
use gslb_tests::receiver::{RESPONSE_BODY, Receiver, Request};
use gslb_tests::{loopback, programs, wait};
use nix::libc::O_NONBLOCK;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

/// The number of incidents across leader kills, unless `GSLB_INCIDENTS` is set.
const INCIDENTS: usize = 3;

/// Returns the file of an app with one endpoint per region, which is probed at the region's server.
fn app(name: &str, servers: [&Endpoint; 3]) -> String {
    let mut file = TrafficFile::default();
    file.pool(name).monitor("http").string("brake", "off");
    for (region, server) in REGIONS.iter().zip(servers) {
        file.endpoint(format!("{name}-{}", region.id), region.id)
            .address(region.v4())
            .probe(server.address());
    }
    file.name(format!("{name}.shop.example."), name).policy("first-fra");
    file.finish()
}

fn apply_app(cluster: &Cluster, name: &str, servers: [&Endpoint; 3]) {
    let file = cluster.write(name, app(name, servers));
    cluster.operator.run(&format!("apply --app {name} -f"), &[&file]);
}

/// Registers a webhook with the path `/NAME`, and returns its secret.
fn add_webhook(cluster: &Cluster, receiver: &Receiver, name: &str, flags: &str) -> String {
    let added = cluster
        .operator
        .json(&format!("notify add {name} --url {}{flags}", receiver.url(&format!("/{name}"))));
    added["secret"].as_str().unwrap().to_owned()
}

/// Returns the accepted messages, without repeats.
fn messages(receiver: &Receiver, path: &str) -> Vec<Value> {
    let (mut ids, all) = (BTreeSet::new(), receiver.requests(path));
    let first =
        all.iter().filter(|it| it.status == 200 && ids.insert(it.headers["webhook-id"].clone()));
    first.map(Request::json).collect()
}

fn wait_for_events(receiver: &Receiver, path: &str, event: &str, count: usize) {
    let seen = || messages(receiver, path).into_iter().filter(|it| it["event"] == event).count();
    let label = format!("{count} of {event} at {path}");
    wait::until(&label, || Some(seen()).filter(|seen| *seen >= count).ok_or_else(seen));
}

#[test]
fn the_figures_of_an_app_follow_its_own_queries() {
    let (cluster, sites) = traffic::probed(1);
    for name in ["pay", "blog"] {
        apply_app(&cluster, name, sites.each_ref());
    }
    let answers = |app: &str| {
        let status = cluster.operator.json(&format!("status --app {app}"));
        ["fra", "iad"]
            .map(|id| find(&status["regions"], "id", id)["answers_per_second"].as_f64() > Some(0.0))
    };
    wait::until_true("the queries to be counted", || {
        (0..50)
            .for_each(|_| drop(Query::new("pay.shop.example.", "A").ask(cluster.nodes[0].dns())));
        answers("pay") == [true, false]
    });
    assert_eq!(answers("blog"), [false, false]);
}

#[test]
fn explain_names_the_force_that_keeps_a_failed_endpoint() {
    let (cluster, sites) = traffic::probed(1);
    apply_app(&cluster, "pay", sites.each_ref());
    cluster.operator.run("force pay-fra up --for 1h --reason INC-4", &[]);
    sites[0].answer_with(503);
    cluster.operator.wait_for(
        "explain pay.shop.example --client DE --json",
        "pay-fra fails its health checks but is forced up",
    );
}

#[test]
fn a_lost_site_and_a_broken_app_are_shown_announced_and_kept() {
    let ((mut cluster, sites), receiver) = (traffic::probed(3), Receiver::start());
    let wiki = Endpoint::start(loopback::fresh());
    apply_app(&cluster, "wiki", [&wiki; 3]);
    for name in ["pay", "blog", "mail"] {
        apply_app(&cluster, name, sites.each_ref());
    }
    let secret = add_webhook(&cluster, &receiver, "ops", "");
    add_webhook(&cluster, &receiver, "pay", " --app pay");
    let operator = cluster.operator.clone();
    operator.wait_for("status", "All well");
    operator.run("notify test ops", &[]);

    wiki.answer_with(503);
    wait_for_events(&receiver, "/ops", "incident.opened", 1);
    assert_eq!(operator.attempt("status --app pay --check", &[]).code, 0);
    sites[0].answer_with(503);
    let titles = ["app wiki fails in iad and sin", "fra is down for all 5 applications"];
    let status = operator.until("two incidents", "status", |status| {
        list(&status["incidents"]).iter().map(|it| &it["title"]).eq(&titles.map(Value::from))
    });
    let states = ["fra", "iad"]
        .map(|id| find(&status["regions"], "id", id))
        .map(|it| [&it["state"], &it["site_state"]]);
    assert_eq!(json!(states), json!([["failing", "down"], ["partial", "up"]]));
    assert!(!status["summary"].as_str().unwrap().contains("undo"), "{status}");
    let codes = ["", " --app pay", " --app wiki"]
        .map(|app| operator.attempt(&format!("status --check{app}"), &[]).code);
    assert_eq!(codes, [2, 1, 2]);
    assert!(!operator.run("status --app pay --wide", &[]).out.contains("wiki"));
    wait_for_events(&receiver, "/pay", "incident.opened", 1);
    wait_for_events(&receiver, "/ops", "incident.opened", 2);

    // A receiver that fails gets its messages later, and changes no exit code.
    receiver.answer_with(503);
    [&wiki, &sites[0]].into_iter().for_each(|server| server.answer_with(200));
    let shown = operator.wait_for("status --wide", "webhook ops cannot deliver");
    assert!(!shown.contains(RESPONSE_BODY) && !shown.contains("/ops"), "{shown}");
    operator.retry("status --check", &[]);
    assert_eq!(operator.attempt("notify test ops", &[]).code, 1);
    receiver.answer_with(200);
    wait_for_events(&receiver, "/ops", "incident.resolved", 2);
    wait_for_events(&receiver, "/pay", "incident.resolved", 1);
    assert!(!json!(messages(&receiver, "/pay")).to_string().contains("wiki"));
    assert!(
        !cluster.logs().contains(&receiver.url("/ops"))
            && cluster.logs().contains("an endpoint is down")
    );
    verify_signatures(&cluster, &secret, &receiver.requests("/ops"));
    a_new_node_has_the_history(&mut cluster);
}

fn a_new_node_has_the_history(cluster: &mut Cluster) {
    let operator = cluster.operator.clone();
    operator.run("drain fra --app pay --for 1h --reason CHG-7 --wait", &[]);
    cluster.add("late", &Setup::default());
    let late = operator_at(cluster, 3);
    let timeline = late.wait_for("events --name pay.shop.example --since 1h", "iad (admin: drain");
    assert_eq!(
        timeline.matches("drain").count(),
        2,
        "one change, and one reason for new answers: {timeline}"
    );
    for text in ["pay-fra is down", "get working endpoints in iad (pay-fra failed; failover"] {
        assert!(timeline.contains(text) && !timeline.contains("wiki-"), "{timeline}");
    }
    // The site and the app are repaired together, so either can pass its probes first.
    let ends = ["fra has recovered", "the incident of fra has ended"];
    assert!(ends.iter().any(|text| timeline.contains(text)), "{timeline}");
    let report = late.json("report --since 1d");
    let [pay, wiki] = ["pay", "wiki"].map(|app| find(&report["apps"], "app", app));
    assert_eq!([&pay["unhealthy_ms"], &pay["incidents"], &pay["failovers"]], [0, 1, 1], "{report}");
    assert!(
        wiki["unhealthy_ms"].as_u64() > Some(2_000)
            && report["unknown_ms"].as_u64() > Some(80_000_000),
        "{report}"
    );
    for line in ["audit --since 1h --limit 2 --json", "events --since 1h --limit 2 --json"] {
        assert!(operator.run(line, &[]).err.contains("raise --limit"), "{line}");
    }
    assert_eq!(operator.run("audit --since 1h --limit 999 --json", &[]).err, "");
}

/// Returns an operator who contacts only one node.
fn operator_at(cluster: &Cluster, node: usize) -> Operator {
    let text = std::fs::read_to_string(cluster.operator.context()).unwrap();
    let mut context: toml::Table = text.parse().unwrap();
    context.insert(
        "servers".to_owned(),
        vec![format!("https://{}", cluster.nodes[node].api())].into(),
    );
    let path = cluster.operator.context().with_file_name("one-node.toml");
    std::fs::write(&path, context.to_string()).unwrap();
    Operator::new(&path)
}

/// Verifies requests with the reference implementation of Standard Webhooks.
fn verify_signatures(cluster: &Cluster, secret: &str, requests: &[Request]) {
    programs::need(&[&programs::python_package("standardwebhooks")]);
    let requests = Vec::from_iter(requests.iter().map(|it| json!([it.body, it.headers])));
    let script = "import json, sys, standardwebhooks\n\
                  for body, headers in json.load(open(sys.argv[2])):\n  \
                  standardwebhooks.Webhook(sys.argv[1]).verify(body, headers)";
    let file = cluster.write("requests.json", json!(requests).to_string());
    let python = programs::python_environment().join("bin/python");
    let verify =
        |secret: &str| Command::new(&python).args(["-c", script, secret, &file]).output().unwrap();
    assert!(verify(secret).status.success(), "{:?}", verify(secret));
    assert!(!verify("whsec_MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIz").status.success());
}

#[test]
fn no_incident_is_missed_across_leader_kills() {
    let count = std::env::var("GSLB_INCIDENTS").map_or(INCIDENTS, |count| count.parse().unwrap());
    let ((mut cluster, sites), receiver) = (traffic::probed(3), Receiver::start());
    add_webhook(&cluster, &receiver, "ops", "");
    // Each incident has its own app, because a region that keeps failing is one incident.
    let servers: Vec<Endpoint> = (0..count).map(|_| Endpoint::start(loopback::fresh())).collect();
    for (number, server) in servers.iter().enumerate() {
        apply_app(&cluster, &format!("app{number}"), [server, &sites[1], &sites[2]]);
    }
    cluster.operator.wait_for("status", "All well");

    let mut failovers = Vec::new();
    let restart_leader = |cluster: &mut Cluster| {
        let leader = cluster.leader();
        cluster.nodes[leader].kill();
        cluster.nodes[leader].start();
    };
    for (number, server) in servers.iter().enumerate() {
        let name = Query::new(&format!("app{number}.shop.example."), "A");
        let observed = (cluster.leader() + 1) % 3;
        let wait_for_region = |cluster: &Cluster, region| {
            name.until(cluster.nodes[observed].dns(), traffic::steers_to(region))
        };
        server.answer_with(503);
        wait_for_region(&cluster, 1);
        failovers.push(Instant::now());
        // The leader dies before it can queue the start, while the receiver refuses the start, or between incidents.
        if number % 3 == 1 {
            receiver.answer_with(500);
            wait::until_true("an attempt", || {
                receiver.requests("/ops").last().is_some_and(|it| it.status == 500)
            });
        }
        match number % 3 {
            2 => wait_for_events(&receiver, "/ops", "incident.opened", number + 1),
            _ => restart_leader(&mut cluster),
        }
        receiver.answer_with(200);
        server.answer_with(200);
        wait_for_region(&cluster, 0);
        if number % 3 == 2 {
            restart_leader(&mut cluster);
        }
        wait_for_events(&receiver, "/ops", "incident.resolved", number + 1);
    }

    let all = messages(&receiver, "/ops");
    assert_eq!(all.len(), 2 * count, "{all:#?}");
    for pair in all.chunks(2) {
        assert_eq!(
            [&pair[0]["event"], &pair[1]["event"]],
            ["incident.opened", "incident.resolved"]
        );
        assert_eq!(pair[0]["incident_id"], pair[1]["incident_id"]);
    }
    assert_eq!(BTreeSet::from_iter(all.iter().map(|it| it["incident_id"].as_str())).len(), count);
    let (requests, mut bodies) = (receiver.requests("/ops"), BTreeMap::new());
    for request in &requests {
        assert_eq!(
            *bodies.entry(&request.headers["webhook-id"]).or_insert(&request.body),
            &request.body
        );
    }
    assert!(bodies.len() == 2 * count && requests.len() > bodies.len());
    let first_attempt =
        |number: usize| requests.iter().find(|it| it.json() == all[2 * number]).unwrap().at;
    let with_leader = (0..count).filter(|number| number % 3 != 0);
    let slowest =
        with_leader.map(|number| first_attempt(number).duration_since(failovers[number])).max();
    println!(
        "{count} incidents, {} repeats, slowest first message {slowest:?}",
        requests.len() - bodies.len()
    );
}

/// Replaces each file below a directory with a full pipe. A write then blocks, as on a stalled disk, until the
/// returned pipes are dropped.
fn stall_files(directory: &Path) -> Vec<File> {
    let stall = |path: PathBuf| {
        if path.is_dir() {
            return stall_files(&path);
        }
        let staged = path.with_extension("pipe");
        assert!(Command::new("mkfifo").arg(&staged).status().unwrap().success());
        let mut pipe =
            File::options().read(true).write(true).custom_flags(O_NONBLOCK).open(&staged).unwrap();
        while pipe.write(&[b'\n'; 4096]).is_ok() {}
        std::fs::rename(staged, path).unwrap();
        vec![pipe]
    };
    let paths = Vec::from_iter(directory.read_dir().unwrap().map(|entry| entry.unwrap().path()));
    paths.into_iter().flat_map(stall).collect()
}

#[test]
fn followers_announce_an_incident_that_the_leader_misses() {
    let ((cluster, sites), receiver) = (traffic::probed(3), Receiver::start());
    add_webhook(&cluster, &receiver, "ops", "");
    // The leader sees no further incident while it waits to write its history.
    let pipes = stall_files(&cluster.nodes[cluster.leader()].directory.join("data/events"));
    assert!(!pipes.is_empty());
    for (status, event) in [(503, "incident.opened"), (200, "incident.resolved")] {
        sites[0].answer_with(status);
        wait_for_events(&receiver, "/ops", event, 1);
    }
    assert_eq!(messages(&receiver, "/ops").len(), 2);
}

#[test]
fn each_side_announces_a_lost_quorum() {
    let (mut cluster, receiver) = (traffic::cluster(2), Receiver::start());
    add_webhook(&cluster, &receiver, "ops", "");
    cluster.operator.run("cluster rotate-key", &[]);
    cluster.operator.run("notify test ops", &[]);
    cluster.nodes[0].kill();
    wait_for_events(&receiver, "/ops", "quorum.lost", 1);
    cluster.nodes[0].start();
    wait_for_events(&receiver, "/ops", "quorum.restored", 1);
    assert_eq!(messages(&receiver, "/ops").len(), 3);
}
