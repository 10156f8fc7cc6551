//! Tests that load balancers report the RTTs of their clients, and that clients are steered by these RTTs.

use crate::traffic::{self, steers_to};
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::{CommandOutput, Operator};
use gslb_tests::process::Process;
use gslb_tests::{loopback, programs, tree, wait};
use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Command, Stdio};

/// Returns a latency policy that never sends clients to slower regions to measure them (`explore = 0`), so that every
/// answer is predictable.
fn fast_name() -> String {
    let mut file = TrafficFile::default();
    file.policy("fast");
    file.filter("latency").value("explore", 0);
    file.name("fast.shop.example", "web").policy("fast");
    file.finish()
}

#[test]
fn clients_are_steered_by_measured_rtts() {
    programs::need(&["haproxy", "nginx", "curl"]);
    let cluster = Cluster::form(&Setup::default());
    cluster.apply(&(traffic::file(&[]) + &fast_name()));
    let london = Query::new("fast.shop.example.", "A").subnet("10.2.7.0/24");
    cluster.wait_for_answer(&[0, 1, 2], &london, steers_to(0));

    let lb = reporter_is_limited_to_reports_for_its_region(&cluster);
    // A bad reporter claims that region `fra` is very far from London.
    report(&cluster.operator, "fra", &"10.2.8.1 900000\n".repeat(400));
    cluster.operator.until("a table", "latency status", |status| status["at_ms"].is_u64());
    cluster.operator.run("latency rollback --reason test", &[]);
    let held = cluster.operator.run("latency status", &[]).out;
    assert!(held.contains("rolled back by") && held.contains("test"), "{held}");
    cluster.wait_for_answer(&[0, 1, 2], &london, steers_to(0));

    real_load_balancers_report(&cluster);
    // The reports of a removed token do not count either.
    let dir = cluster.directory().join("bad");
    let out = dir.display().to_string();
    cluster.operator.run("token add bad --role reporter --region fra --out", &[&out]);
    report(&Operator::new(&dir.join("ctl.toml")), "fra", &"10.2.9.1 900000\n".repeat(400));
    cluster.operator.run("token remove bad", &[]);
    // London is near region `fra`, but its network path to that region is congested.
    report(&cluster.operator, "fra", &"10.2.7.1 200000\n".repeat(40));
    report(&lb, "iad", &"10.2.7.1 80000\n".repeat(40));
    cluster.operator.run("latency resume", &[]);
    cluster.wait_for_answer(&[0, 1, 2], &london, steers_to(1));
    let explanation = cluster.operator.run("explain fast.shop.example --client 10.2.7.1", &[]).out;
    assert!(
        explanation.contains("about 80 ms (40 connections of GB since yesterday)"),
        "{explanation}"
    );
    // Only London and the clients of the two load balancers remain.
    cluster
        .operator
        .until("three networks", "latency status", |status| status["measured"]["networks"] == 3);
    let status = cluster.operator.run("latency status", &[]).out;
    assert!(status.contains("reporting now: fra, iad") && status.contains("GB"), "{status}");
    assert!(
        cluster.operator.run("status --wide", &[]).out.contains("another region than the nearest")
    );
}

fn reporter_is_limited_to_reports_for_its_region(cluster: &Cluster) -> Operator {
    let dir = cluster.directory().join("lb");
    let out = dir.display().to_string();
    cluster.operator.run("token add lb --role reporter --region iad --out", &[&out]);
    let lb = Operator::new(&dir.join("ctl.toml"));
    let refused = lb.attempt("status", &[]);
    assert!(refused.err.contains("may only report RTTs"), "{refused:?}");
    let refused = try_report(&lb, "fra", "10.2.7.1 900\n");
    assert!(refused.err.contains("this needs the role reporter for fra"), "{refused:?}");
    lb
}

fn report(caller: &Operator, region: &str, log: &str) {
    let output = try_report(caller, region, log);
    assert_eq!(output.code, 0, "{output:?}");
}

/// Runs `latency report` with `log` as its standard input, and returns the output.
fn try_report(caller: &Operator, region: &str, log: &str) -> CommandOutput {
    let file = caller.context().with_file_name("rtt.log");
    fs::write(&file, log).unwrap();
    let mut command = Command::new(programs::gslbctl());
    command.arg("--context").arg(caller.context());
    command.args(["latency", "report", "--region", region]).stdin(File::open(&file).unwrap());
    CommandOutput::from_output(&command.stderr(Stdio::piped()).output().unwrap())
}

/// Starts HAProxy and NGINX with the sample configurations, sends them clients, and reports their logs.
fn real_load_balancers_report(cluster: &Cluster) {
    let dir = cluster.directory().join("balancers");
    fs::create_dir(&dir).unwrap();
    let sample =
        |name: &str| fs::read_to_string(tree::root().join("deploy/latency").join(name)).unwrap();
    let [one, other] = [loopback::fresh(), loopback::fresh()];
    let file = dir.join("haproxy.cfg");
    let config = sample("haproxy.cfg").replace("bind :80", &format!("bind {one}:8080"));
    let config = config.replace("server one 192.0.2.80:80", "http-request return status 204");
    fs::write(&file, config).unwrap();
    let mut command = Command::new(programs::find("haproxy").unwrap());
    let haproxy_log = dir.join("haproxy.log");
    let haproxy = Process::start("haproxy", command.arg("-f").arg(&file), &haproxy_log);

    let shown = dir.display();
    let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        .map(|kind| format!("{kind}_temp_path {shown}/{kind};\n"));
    let config = sample("nginx.conf")
        .replace("listen 80", &format!("listen {other}:8080"))
        .replace("/var/log/nginx", &shown.to_string())
        .replace("http {", &format!("http {{\n{}", temporary.concat()))
        .replace("proxy_pass http://192.0.2.80", "return 204");
    let file = dir.join("nginx.conf");
    let global = format!("daemon off;\nmaster_process off;\npid {shown}/pid;\nerror_log stderr;\n");
    fs::write(&file, global + &config).unwrap();
    let mut command = Command::new(programs::find("nginx").unwrap());
    command.args(["-e", "stderr", "-c"]).arg(&file);
    let _nginx = Process::start("nginx", &mut command, &dir.join("nginx.log"));
    let nginx_log = dir.join("rtt.log");
    wait::until_true("nginx to write its log", || nginx_log.exists());

    let visit = |server, number: u8| {
        let (source, url) = (format!("127.1.{number}.9"), format!("http://{server}:8080/"));
        let mut curl = Command::new("curl");
        curl.args(["-s", "-m", "1", "--interface", &source, &url]);
        let _ = curl.output().unwrap();
    };
    let lines = |log: &str, from: &str| log.lines().filter(|line| line.contains(from)).count();
    wait::until_true("HAProxy to log connections", || {
        (0..4).for_each(|_| visit(one, 7));
        lines(&haproxy.log(), "127.1.7.9 127.1.7.9") >= 12
    });
    // HAProxy truncates these lines right after the text that imitates a measurement. The position of that text varies
    // with the number of digits in the timers before it, so each round corrects the padding by the last line.
    let mut padding = 700;
    wait::until_true("a truncated line", || {
        let mut stream = TcpStream::connect(format!("{one}:8080")).unwrap();
        let url = format!("/{},198.51.100.7,443000{}", "a".repeat(padding), "b".repeat(400));
        let before = haproxy.log().matches("GET /a").count();
        write!(stream, "GET {url} HTTP/1.0\r\n\r\n").unwrap();
        stream.read_to_end(&mut Vec::new()).unwrap();
        let is_logged =
            |log: &String| log.matches("GET /a").count() > before && log.ends_with('\n');
        let log = wait::until_matches("the request in the log", || haproxy.log(), is_logged);
        let line = log.lines().rfind(|line| line.contains("GET /a")).unwrap();
        let kept = line.split_once("GET /").unwrap().1.len();
        padding = kept - ",198.51.100.7,443000".len();
        line.ends_with(",198.51.100.7,443000")
    });
    let log = haproxy_log.display().to_string();
    let table = cluster.operator.run("latency table --region fra --least 1", &[&log]).out;
    assert!(table.contains("127.1.7.0/24") && !table.contains("198.51.100"), "{table}");
    let log = haproxy.log();
    let visits: Vec<&str> = log.lines().filter(|line| line.contains("127.1.7.9")).collect();
    report(&cluster.operator, "fra", &visits.join("\n"));
    wait::until_true("NGINX to log connections", || {
        (0..4).for_each(|_| visit(other, 8));
        lines(&fs::read_to_string(&nginx_log).unwrap(), "127.1.8.9 127.1.8.9") >= 12
    });
    report(&cluster.operator, "fra", &fs::read_to_string(&nginx_log).unwrap());
}
