//! Runs the recipe for a script or database check, with its commands and `deploy/balancers/heartbeat.sh`.

use super::{FRA, IAD};
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::list;
use gslb_tests::page::{self, Step};
use gslb_tests::process::Process;
use gslb_tests::{loopback, programs, tree};
use std::process::Command;

pub(super) const PAGE: &str = "docs/recipes/script-check.md";

/// The shell script that replaces the database client, for each state of the database.
const WORKS: &str = "exit 0";
const FAILS: &str = "exit 1";
const HANGS: &str = "exec sleep 60";

#[test]
fn heartbeat_script_moves_clients_when_its_check_fails_or_hangs() {
    programs::need(&["curl", "timeout"]);
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let (node, directory) = (&cluster.nodes[0], cluster.directory());
    let [Step::Traffic(traffic)] = &page::steps(PAGE)[..] else { panic!("no traffic file") };
    let file = cluster.write("traffic.toml", traffic);
    cluster.operator.run("validate --strict -f", &[&file]);
    cluster.apply(&traffic.replace("\"5s\"", "\"1s\"\ncooldown = \"0ms\""));
    let page = std::fs::read_to_string(tree::root().join(PAGE)).unwrap();
    let lines = || page.lines().map(str::trim);
    for line in lines().filter_map(|line| line.strip_prefix("gslbctl token ")) {
        let out = format!("--out {}/", directory.display());
        cluster.operator.run(&format!("token {}", line.replace("--out ", &out)), &[]);
    }
    let script = tree::root().join("deploy/balancers/heartbeat.sh");
    std::fs::copy(script, directory.join("heartbeat.sh")).unwrap();
    let set_database = |region: &str, state: &str| cluster.write(&format!("{region}.sh"), state);
    // The first node in the list accepts connections, but never responds.
    let silent = std::net::TcpListener::bind((loopback::fresh(), 0)).unwrap();
    let nodes = format!("{} {}", silent.local_addr().unwrap(), node.api());
    let _scripts = ["fra", "iad"].map(|region| {
        set_database(region, WORKS);
        let line = lines().find(|line| line.starts_with("sh heartbeat.sh ")).unwrap();
        let line = line.replace("fra", region).replace("mariadb", &format!("sh {region}.sh"));
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("exec {line}")]).current_dir(directory);
        shell.env("NODES", &nodes).env("PAUSE", "0.5");
        Process::start(region, &mut shell, &directory.join(format!("{region}.log")))
    });
    let query = Query::new("db.gslb.example.com.", "A");
    for (state, address) in [(WORKS, FRA), (FAILS, IAD), (WORKS, FRA), (HANGS, IAD), (WORKS, FRA)] {
        set_database("fra", state);
        cluster.operator.until("the verdicts to match the checks", "health", |health| {
            list(&health["endpoints"]).iter().all(|endpoint| {
                let is_up = endpoint["region"] == "iad" || state == WORKS;
                endpoint["votes"][0]["up"] == is_up
            })
        });
        query.until(node.dns(), |response| response.data() == [address]);
    }
}
