//! Tests of clusters that run for years, or with wrong clocks.
//!
//! libfaketime reads the offset of each process's wall clock from a file, which [`Clock`] changes.

mod expiries;
mod ten_years;

use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::loopback;
use gslb_tests::node::{DNS_PORT, Node};
use gslb_tests::operator::{Operator, list};
use std::path::PathBuf;

pub(crate) struct Clock(pub(crate) PathBuf);

impl Clock {
    pub(crate) fn new(cluster: &Cluster, name: &str) -> Self {
        Self(cluster.write(name, "+0").into())
    }

    pub(crate) fn set_day(&self, day: i64) {
        let next = self.0.with_extension("next");
        std::fs::write(&next, format!("{day:+}d")).unwrap();
        std::fs::rename(next, &self.0).unwrap();
    }
}

/// Starts the founders, a joined node and an observer. Their clock and that of the operator is the returned one.
fn mixed_cluster(founders: &[&str], setup: &Setup) -> (Cluster, Node, Clock) {
    let mut cluster = Cluster::init(founders, setup);
    let clock = Clock::new(&cluster, "clock");
    cluster.operator.clock = Some(clock.0.clone());
    cluster.nodes.iter_mut().for_each(|node| node.clock = Some(clock.0.clone()));
    cluster.start();
    let mut joined =
        Node::new("joined", cluster.directory().join("joined"), loopback::fresh(), DNS_PORT);
    (joined.program, joined.clock) = (setup.programs.node(), Some(clock.0.clone()));
    let token = cluster.token(&joined, "1h");
    cluster.start_with(joined, token);
    cluster.wait_for_voters();
    let mut edge = cluster.add_observer("edge", setup, &[cluster.nodes[0].raft()], &[]);
    edge.kill();
    edge.clock = Some(clock.0.clone());
    edge.start();
    (cluster, edge, clock)
}

/// Gives the first admin a new certificate, and makes the operator use it.
fn renew_admin(cluster: &Cluster) {
    let out = tempfile::tempdir().unwrap();
    cluster.operator.run("cluster add-admin admin --out", &[out.path().to_str().unwrap()]);
    for file in ["admin.key", "admin.pem"] {
        std::fs::copy(out.path().join(file), cluster.operator.context().with_file_name(file))
            .unwrap();
    }
}

fn wait_for_all_nodes(operator: &Operator) {
    operator.until("all nodes and a leader", "status", |status| {
        !status["leader"].is_null()
            && list(&status["nodes"]).iter().all(|node| node["heard"] == true)
    });
}
