//! A cluster of real nodes, set up with `gslbctl` as an operator would do it.

use crate::client::{Query, Response};
use crate::hosts::Hosts;
use crate::node::{DNS_PORT, Node};
use crate::operator::{CommandOutput, Operator, list};
use crate::programs::Programs;
use crate::{loopback, tree, wait};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;

#[derive(Debug)]
pub struct Cluster {
    /// The nodes, in the order in which they were added.
    pub nodes: Vec<Node>,
    pub operator: Operator,
    directory: TempDir,
}

#[derive(Clone, Debug)]
pub struct Setup {
    pub nodes: usize,
    pub dns_port: u16,
    /// Size of a separate file system for each node's data, in MiB. If `None`, the data is stored in the test's
    /// directory.
    pub disk_mib: Option<u32>,
    /// The nodes' GeoIP databases. If empty, the nodes use the built-in table.
    pub geoip_files: Vec<PathBuf>,
    /// Separate network namespaces for the nodes. If `None`, the nodes run on loopback addresses.
    pub hosts: Option<Arc<Hosts>>,
    /// The nodes' Raft timer preset, as in `[raft] timers`.
    pub timers: &'static str,
    pub programs: Programs,
}

impl Default for Setup {
    /// Returns a setup of three nodes with the test GeoIP database `lab-city.mmdb`.
    fn default() -> Self {
        let geoip_files = vec![tree::data("place/lab/lab-city.mmdb")];
        Self {
            nodes: 3,
            dns_port: DNS_PORT,
            disk_mib: None,
            geoip_files,
            hosts: None,
            timers: "patient",
            programs: Programs::built(),
        }
    }
}

impl Setup {
    /// Creates a node whose directory is below `parent`, without starting it.
    fn node(&self, name: &str, parent: &Path, index: usize) -> Node {
        let hosts = self.hosts.as_ref();
        let address = hosts.map_or_else(loopback::fresh, |hosts| hosts.address(index));
        let mut node = Node::new(name, parent.join(name), address, self.dns_port);
        node.program = self.programs.node();
        node.host = hosts.map(|hosts| hosts.name(index).to_owned());
        node.timers = self.timers;
        node.disk_mib = self.disk_mib;
        node
    }

    /// Writes `node.toml` for a node whose identity exists. If the setup has both separate hosts and small data disks,
    /// also mounts the node's disk, so that it survives restarts.
    fn prepare(&self, node: &Node) {
        node.write_config(&self.geoip_files);
        if let (Some(mib), Some(_)) = (self.disk_mib, &self.hosts) {
            Hosts::mount_disk(&node.directory.join("data"), mib);
        }
    }
}

impl Cluster {
    /// Forms a cluster and waits until every node is a voter.
    pub fn form(setup: &Setup) -> Self {
        let names: Vec<String> = (1..=setup.nodes).map(|number| format!("n{number}")).collect();
        let mut cluster = Self::init(&names, setup);
        cluster.start();
        cluster
    }

    /// Forms a cluster whose nodes look up host names at `resolver`.
    pub fn with_resolver(names: &[&str], resolver: std::net::SocketAddr) -> Self {
        let mut cluster = Self::init(names, &Setup::default());
        let line = format!("[dns]\nresolvers = [\"{resolver}\"]\n");
        for node in &cluster.nodes {
            node.edit_config(|text| text.replacen("[dns]\n", &line, 1));
        }
        cluster.start();
        cluster
    }

    /// Creates the directories of a cluster with `gslbctl cluster init`, without starting any node.
    pub fn init(names: &[impl AsRef<str>], setup: &Setup) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory can be created");
        let dir = directory.path().join("cluster");
        let node = |(index, name): (usize, &_)| setup.node(AsRef::as_ref(name), &dir, index);
        let nodes: Vec<Node> = names.iter().enumerate().map(node).collect();
        let mut init = Command::new(setup.programs.ctl());
        init.args(["cluster", "init", "--name", "lab", "--dir"]).arg(&dir);
        for node in &nodes {
            init.arg("--node").arg(format!("{}={}", node.name, node.address()));
        }
        let output = CommandOutput::from_output(&init.output().expect("gslbctl can be started"));
        assert_eq!(output.code, 0, "{}{}", output.out, output.err);
        nodes.iter().for_each(|node| setup.prepare(node));
        let mut operator = Operator::new(&dir.join("ctl.toml"));
        operator.program = setup.programs.ctl();
        Self { nodes, operator, directory }
    }

    /// Starts all nodes at once, and waits until every node is a voter.
    pub fn start(&mut self) {
        self.nodes.iter_mut().for_each(Node::start);
        self.wait_for_voters();
    }

    /// Creates a join token for a new node, and starts the node with it. Returns the path of the token file.
    pub fn invite(&mut self, name: &str) -> PathBuf {
        let node = Node::new(name, self.directory().join(name), loopback::fresh(), DNS_PORT);
        let token = self.token(&node, "1h");
        self.start_with(node, token.clone());
        token
    }

    /// Starts a node that joins the cluster with the given token file.
    pub fn start_with(&mut self, mut node: Node, token: PathBuf) {
        std::fs::create_dir_all(&node.directory).expect("the directory can be created");
        node.write_config(&[]);
        node.joins = Some((self.nodes[0].api(), token));
        node.start();
        self.nodes.push(node);
    }

    pub fn token(&self, node: &Node, validity: &str) -> PathBuf {
        let out = self.directory.path().join(format!("{}.token", node.name));
        let shown = out.display().to_string();
        let (raft, api) = (node.raft(), node.api());
        let args = ["--raft", &raft, "--api", &api, "--for", validity, "--out", &shown];
        self.operator.retry(&format!("node invite {}", node.name), &args);
        out
    }

    /// Adds a node, starts it, and waits until the cluster has a leader.
    pub fn add(&mut self, name: &str, setup: &Setup) {
        let mut node = setup.node(name, self.directory(), self.nodes.len());
        let out = node.directory.display().to_string();
        let addresses = ["--raft", &node.raft(), "--api", &node.api(), "--out", &out];
        self.operator.retry(&format!("node add {name}"), &addresses);
        setup.prepare(&node);
        node.start();
        self.nodes.push(node);
        self.operator
            .until("the cluster to have a leader", "status", |reply| !reply["leader"].is_null());
    }

    /// Adds and starts an observer with the upstream nodes `from` (`host:port`). The observer is not added to `nodes`.
    /// If the nodes have separate network namespaces, the observer runs in the first namespace that no member uses.
    pub fn add_observer(
        &mut self,
        name: &str,
        setup: &Setup,
        from: &[String],
        geoip_files: &[PathBuf],
    ) -> Node {
        let mut node = setup.node(name, self.directory(), self.nodes.len());
        let out = node.directory.display().to_string();
        let addresses = ["--feed", &node.raft(), "--api", &node.api(), "--out", &out];
        self.operator.retry(&format!("node add {name} --observer"), &addresses);
        node.observe(from, geoip_files);
        node.start();
        node
    }

    pub fn wait_for_voters(&self) {
        self.operator.until("every node to be a voter", "node list", |listed| {
            let voters = list(&listed["nodes"]).iter().filter(|node| node["member"] == "voter");
            voters.count() == self.nodes.len()
        });
    }

    /// Returns a temporary directory for the test's files.
    pub fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// Writes a file into the test's directory, and returns its path as a command-line argument.
    pub fn write(&self, name: &str, text: impl AsRef<[u8]>) -> String {
        let file = self.directory().join(name);
        std::fs::write(&file, text).expect("the directory is writable");
        file.display().to_string()
    }

    /// Applies a traffic file given as text, and waits until every node serves it.
    pub fn apply(&self, traffic: &str) -> Value {
        self.apply_within(traffic, wait::DEFAULT_TIMEOUT)
    }

    /// Applies a traffic file, and waits up to `timeout` until every node serves it. Intended for large files.
    pub fn apply_within(&self, traffic: &str, timeout: Duration) -> Value {
        let line = format!("apply --wait --timeout {}s --json -f", timeout.as_secs());
        self.operator.run(&line, &[&self.write("traffic.toml", traffic)]).json()
    }

    pub fn apply_dry(&self, traffic: &str) -> Value {
        // Do not check the exit code, which is 1 if the file would be refused.
        self.operator
            .attempt("apply --dry-run --json -f", &[&self.write("dry.toml", traffic)])
            .json()
    }

    pub fn leader(&self) -> usize {
        let leader = |listed: &Value| {
            let leads = list(&listed["nodes"]).iter().find(|node| node["leads"] == true)?;
            self.nodes.iter().position(|node| leads["name"] == node.name.as_str())
        };
        let listed = self.operator.until("a leader", "node list", |reply| leader(reply).is_some());
        leader(&listed).expect("there is a leader")
    }

    #[track_caller]
    pub fn wait_for_answer(
        &self,
        nodes: &[usize],
        query: &Query,
        predicate: impl Fn(&Response) -> bool,
    ) {
        for node in nodes {
            query.until(self.nodes[*node].dns(), &predicate);
        }
    }

    /// Returns the logs of all nodes, for failure messages.
    pub fn logs(&self) -> String {
        let log = |node: &Node| format!("----- {}\n{}\n", node.name, node.log());
        self.nodes.iter().map(log).collect()
    }
}
