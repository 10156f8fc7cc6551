//! Tests the preview of new GeoIP files, and the service that downloads them and rolls them out.

use crate::deploy::samples::verify_by_systemd;
use crate::traffic;
use gslb_test_geoip::Database;
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::{CommandOutput, Operator, find, list};
use gslb_tests::{programs, tree};
use serde_json::json;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

const LAB: &str = "place/lab/lab-city.mmdb";

/// Writes a stand-in for geoipupdate, which is not in Debian's main archive. The script copies the databases from the
/// directory `from`.
pub(crate) fn write_geoipupdate(script: &Path, from: &Path) {
    let copy = format!("test \"$1\" = --database-directory && cp {}/*.mmdb \"$2\"", from.display());
    // Let a shell write the script. Linux cannot execute a file that is open for writing, so the test process must
    // never hold the script open while it starts child processes.
    let write = format!("printf '#!/bin/sh\\n%s\\n' \"$1\" > {}", script.display());
    assert!(Command::new("sh").args(["-c", &write, "sh", &copy]).status().unwrap().success());
    std::fs::set_permissions(script, std::fs::Permissions::from_mode(0o755)).unwrap();
}

#[test]
fn new_geoip_files_are_previewed_and_rolled_out_once() {
    let setup = Setup { nodes: 2, ..Setup::default() };
    let mut cluster = Cluster::form(&setup);
    let mut file = TrafficFile::default();
    file.policy("by-country");
    file.filter("geo").value(
        "rules",
        r#"[{ country = "DE", regions = ["fra"] }, { anywhere = true, regions = ["iad"] }]"#,
    );
    file.name("geo.shop.example", "web").policy("by-country");
    file.place("10.1.7.0/24").string("country", "DE");
    let more = file.finish();
    cluster.apply(&(traffic::file(&[]) + &more));
    // This database has no record for the test networks.
    let other = Database::City.write_to(cluster.directory());
    lookup_works_on_node_and_in_file(&cluster.operator, &other);
    diff_shows_moves_between_regions(&cluster, &other);
    service_rolls_out_new_files_within_limit(&cluster, &other);
    diff_uses_the_queries_of_an_observer(&mut cluster, &setup, &other);
}

fn lookup_works_on_node_and_in_file(operator: &Operator, other: &Path) {
    let found = &operator.json("geo lookup 10.11.3.4 10.1.7.9/24 203.0.113.7")["addresses"];
    assert_eq!([&found[0]["place"]["city"], &found[0]["prefix"]], ["Ashburn", "10.11.0.0/16"]);
    assert_eq!(
        [&found[1]["declared"], &found[2]["place"]["country"]],
        [&json!("10.1.7.0/24"), &json!(null)]
    );
    let offline = Operator::new(Path::new("none.toml"));
    let output = offline.run("geo lookup 198.51.100.7 --places", &[other.to_str().unwrap()]).out;
    assert!(output.contains("EU GB ENG London"), "{output}");
}

fn diff_shows_moves_between_regions(cluster: &Cluster, other: &Path) {
    // The first node gets queries from Frankfurt. The second gets queries from a network whose location is set in the
    // traffic file.
    let send_queries = || {
        for (node, subnet) in cluster.nodes.iter().zip(["10.1.1.0/24", "10.1.7.0/24"]) {
            Query::new("geo.shop.example.", "A").subnet(subnet).ask(node.dns());
        }
    };
    let line = format!("geo diff {}", other.display());
    let diff = cluster.operator.until("both nodes to have sampled", &line, |diff| {
        send_queries();
        let regions = &diff["forecast"]["regions"];
        ["fra", "iad"].iter().all(|region| regions[region]["after"].as_f64() > Some(0.0))
    });
    let [moved] = list(&diff["moves"]) else { panic!("{diff:#}") };
    assert_eq!([&moved["from"], &moved["to"]], ["fra", "iad"]);
    assert_eq!(
        diff["forecast"]["regions"]["iad"],
        json!({ "now": 0.0, "after": moved["queries"] })
    );
    let own = cluster.operator.run(&format!("{line} --node {}", cluster.nodes[1].name), &[]).out;
    assert!(own.contains("no client would move"), "{own}");

    let dir = cluster.directory().join("wall");
    cluster.operator.run("token add wall --role viewer --out", &[dir.to_str().unwrap()]);
    let viewer = Operator::new(&dir.join("ctl.toml"));
    let refused = viewer.attempt(&line, &[]);
    assert!(refused.code == 1 && refused.err.contains("operator"), "{refused:?}");
}

fn diff_uses_the_queries_of_an_observer(cluster: &mut Cluster, setup: &Setup, other: &Path) {
    let upstream = [cluster.nodes[0].raft()];
    let edge = cluster.add_observer("edge", setup, &upstream, &setup.geoip_files);
    cluster.operator.until("the observer to report", "status", |status| {
        find(&status["nodes"], "name", "edge")["heard"] == true
    });
    let line = format!("geo diff {} --node edge", other.display());
    let diff = cluster.operator.until("the observer to have sampled", &line, |diff| {
        Query::new("geo.shop.example.", "A").subnet("10.1.1.0/24").ask(edge.dns());
        !list(&diff["moves"]).is_empty()
    });
    assert_eq!([&diff["nodes"][0], &diff["moves"][0]["to"]], ["edge", "iad"]);
    let with_token = Operator::new(&cluster.directory().join("wall/ctl.toml")).attempt(&line, &[]);
    assert!(with_token.err.contains("needs an admin certificate"), "{with_token:?}");
}

/// Runs the commands of `gslb-geoip.service` in a shell. The package test runs them with systemd.
fn service_rolls_out_new_files_within_limit(cluster: &Cluster, other: &Path) {
    let units = ["gslb-geoip.service", "gslb-geoip.timer"];
    let [service, timer] = units.map(|unit| tree::root().join("deploy/systemd").join(unit));
    verify_by_systemd(&timer);
    let unit = std::fs::read_to_string(service).unwrap().replace("\\\n", " ").replace("$$", "$");
    let commands: Vec<&str> =
        unit.lines().filter_map(|line| line.strip_prefix("ExecStart=")).collect();
    let (published, state) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    write_geoipupdate(&published.path().join("geoipupdate"), published.path());
    let programs = programs::gslbctl().with_file_name("");
    let run = |file: &Path, max_moved: &str| {
        std::fs::copy(file, published.path().join("GeoLite2-City.mmdb")).unwrap();
        let mut shell = Command::new("sh");
        shell.args(["-c", &commands.join(" && ")]).current_dir(state.path());
        shell.env(
            "PATH",
            format!("{}:{}:/usr/bin:/bin", published.path().display(), programs.display()),
        );
        shell.env("GSLBCTL_CONTEXT", cluster.operator.context()).env("MAX_MOVED", max_moved);
        let output = CommandOutput::from_output(&shell.output().unwrap());
        (output, list(&cluster.operator.json("geo status")["active"]["files"]).len())
    };
    let (output, files) = run(other, "5%");
    assert!(
        files == 0 && output.code == 1 && output.err.contains("more than --max-moved 5%"),
        "{output:?}"
    );
    let (output, files) = run(&tree::data(LAB), "5%");
    assert!(files == 1 && output.code == 0, "{output:?}");

    std::fs::remove_file(state.path().join("handed-over")).unwrap();
    let (output, _) = run(&tree::data(LAB), "5%");
    assert!(output.code == 0 && output.out.contains("already use this GeoIP data"), "{output:?}");
    cluster.operator.run("geo rollback --reason test --wait", &[]);
    let (output, files) = run(&tree::data(LAB), "5%");
    assert!(files == 0 && output.code == 0, "{output:?}");
}
