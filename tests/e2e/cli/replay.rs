//! Tests `gslbctl replay` with the logs that a node and tcpdump write for the same queries.

use crate::traffic;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::{Operator, find, list};
use gslb_tests::process::Process;
use gslb_tests::{programs, tree, wait};
use serde_json::{Value, json};
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

/// Indexes of Frankfurt, Ashburn and Singapore in the test GeoIP database.
const LOCATIONS: [u8; 3] = [1, 11, 27];
/// Total number of queries. Ten clients at each location query two names each, and there are two additional queries.
const QUERIES: usize = 62;

fn send_queries(cluster: &Cluster) {
    let server = cluster.nodes[0].dns();
    for (location, client) in
        LOCATIONS.iter().flat_map(|location| (0..10).map(move |n| (location, n)))
    {
        let source = format!("127.{location}.0.{}", client + 1).parse().unwrap();
        Query::new("Near.Shop.Example.", "A").source(source).ask(server);
        let subnet = format!("2001:db8:{location:x}:{client}00::/56");
        Query::new("shares.shop.example.", "AAAA").subnet(&subnet).ask(server);
    }
    Query::new("www-static.shop.example.", "A").tcp().ask(server);
    Query::new("none.shop.example.", "A").ask(server);
}

fn replay(operator: &Operator, log: &Path, more: &str) -> String {
    let geoip = tree::data("place/lab/lab-city.mmdb");
    operator.run(&format!("replay {} --places {} {more}", log.display(), geoip.display()), &[]).out
}

/// Starts tcpdump to capture the queries to the node.
fn capture(cluster: &Cluster, file: &Path) -> Process {
    programs::need(&["tcpdump"]);
    let (server, log) = (cluster.nodes[0].dns(), file.with_extension("log"));
    let mut command = Command::new(programs::find("tcpdump").unwrap());
    command.args(["-i", "lo", "-n", "-p", "-U", "-s", "600", "--immediate-mode", "-w"]).arg(file);
    command.args(["-Z", "root"]).arg(format!(
        "dst host {} and dst port {}",
        server.ip(),
        server.port()
    ));
    let mut tcpdump = Process::start("tcpdump", &mut command, &log);
    let is_listening = |process: &Process| process.log().contains("listening on");
    wait::until_true("tcpdump to start", || {
        is_listening(&tcpdump) || tcpdump.exit_status().is_some()
    });
    if !is_listening(&tcpdump) {
        programs::lacking(&tcpdump.log());
    }
    tcpdump
}

#[test]
fn replay_matches_log_and_reports_changes() {
    let mut cluster = Cluster::init(&["n1"], &Setup { nodes: 1, ..Setup::default() });
    cluster.nodes[0].edit_config(|text| format!("{text}\n[query_log]\n[dnstap]\n"));
    cluster.start();
    cluster.apply(&traffic::file(&[]));
    let (operator, data) = (&cluster.operator, cluster.nodes[0].directory.join("data"));
    let (lines, pcap) = (data.join("queries/queries.jsonl"), cluster.directory().join("dns.pcap"));
    let _tcpdump = capture(&cluster, &pcap);
    send_queries(&cluster);
    let read = || std::fs::read_to_string(&lines).unwrap_or_default();
    let logged =
        wait::until_matches("all lines", read, |text| text.matches('\n').count() == QUERIES);

    let same = cluster.write("same.toml", traffic::file(&[]));
    let each = replay(operator, &lines, &format!("-f {same} --each --json"));
    assert_eq!(each.lines().count(), QUERIES);
    let (mut mismatches, mut sin) = (Vec::new(), 0);
    for (logged, replayed) in logged.lines().zip(each.lines()) {
        let [logged, replayed]: [Value; 2] = [logged, replayed].map(|line| line.parse().unwrap());
        sin += usize::from(replayed["now"]["region"] == "sin");
        if logged["rcode"] == "NOERROR" && replayed["after"]["answer"] != logged["answers"] {
            mismatches.push((logged, replayed));
        }
    }
    // Only the answers to AAAA queries may differ from the log. These queries are for a weighted name, whose random
    // draw depends on the exact time.
    assert!(mismatches.iter().all(|(logged, _)| logged["type"] == "AAAA"), "{mismatches:#?}");

    // The candidate file moves the Singapore region to the other side of the earth and removes a name.
    let moved =
        traffic::file(&[]).replace("lon = 103.85", "lon = -76.0").replace("www-static", "old");
    let candidate = format!("-f {}", cluster.write("new.toml", moved));
    let report: Value = replay(operator, &lines, &format!("{candidate} --json")).parse().unwrap();
    assert_eq!(report["regions"]["sin"], json!({ "now": sin, "after": sin - 10 }), "{report:#}");
    assert_eq!(report["moves"], json!([{ "from": "sin", "to": "fra", "queries": 10 }]));
    assert_eq!((&report["changed"], list(&report["warnings"])), (&json!(11), &[][..]));
    assert_eq!(
        find(&report["failures"], "name", "www-static.shop.example.")["answered_in_log"],
        true
    );
    let changed = replay(operator, &lines, &format!("{candidate} --changed"));
    let first = "127.27.0.1 - near.shop.example. A: 198.51.100.3 (sin) -> 198.51.100.1 (fra)\n";
    assert!(changed.starts_with(first) && changed.lines().count() == 11, "{changed}");

    let offline = Operator::new(Path::new("none.toml"));
    for log in [data.join("dnstap/dnstap.fstrm"), pcap] {
        let line = format!("{candidate} --against {same}");
        let geoip = tree::data("place/lab/lab-city.mmdb");
        let line = format!("replay {} --places {} {line}", log.display(), geoip.display());
        let other = offline.until("all queries", &line, |report| report["queries"] == QUERIES);
        assert_eq!((&other["moves"], &other["changed"]), (&report["moves"], &json!(11)));
    }
    let output = operator.run(&format!("replay {} {candidate}", lines.display()), &[]).out;
    assert!(output.contains("! the nodes use different GeoIP data"), "{output}");
    let output = offline.attempt(&format!("replay {same} {candidate} --alone"), &[]);
    assert!(output.code == 1 && output.err.contains("no query was found"), "{output:?}");
    replay_exits_when_stdout_is_closed(&same, &logged);
}

fn replay_exits_when_stdout_is_closed(file: &str, log: &str) {
    let mut command = Command::new(programs::gslbctl());
    command.args(["replay", "-", "--alone", "--each", "-f", file]);
    let mut replay = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    drop(replay.stdout.take());
    let mut input = replay.stdin.take().unwrap();
    let has_stopped = (0..1_000).any(|_| input.write_all(log.as_bytes()).is_err());
    drop(input);
    assert!(replay.wait().unwrap().success() && has_stopped);
}
