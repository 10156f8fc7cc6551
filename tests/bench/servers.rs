//! Starts the nodes and the bare responder together on one core.

use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::node::{DNS_PORT, Node};
use gslb_tests::process::Process;
use gslb_tests::{loopback, programs};
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Instant;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Server {
    pub(crate) address: SocketAddr,
    pub(crate) process: u32,
}

/// The running nodes and the bare responder. Dropping this value stops the processes.
pub(crate) struct Servers {
    pub(crate) cluster: Cluster,
    pub(crate) bare: Server,
    _bare: Process,
}

impl Server {
    pub(crate) fn from_node(node: &mut Node) -> Self {
        Self { address: node.dns(), process: node.process().id() }
    }
}

impl Servers {
    /// Builds any missing binaries, pins the current thread to `core`, and starts all servers on that core.
    pub(crate) fn start(setup: &Setup, core: usize) -> Self {
        let start = Instant::now();
        let log_progress =
            |message: &str| eprintln!("{:5.1} s  {message}", start.elapsed().as_secs_f64());
        log_progress("building the binaries if necessary");
        // Build before pinning this thread, because the compiler would inherit the affinity.
        let _ = programs::gslb_node();
        crate::cpu::pin(core);
        log_progress(&format!("forming a cluster of {}", setup.nodes));
        let cluster = Cluster::form(setup);
        let address = SocketAddr::new(loopback::fresh(), DNS_PORT);
        let process = start_bare(address, cluster.directory());
        log_progress("the servers are ready");
        let bare = Server { address, process: process.id() };
        Self { cluster, bare, _bare: process }
    }

    pub(crate) fn node(&mut self, index: usize) -> Server {
        Server::from_node(&mut self.cluster.nodes[index])
    }
}

/// Starts the bare responder on the calling thread's core, with its log in `directory`.
pub(crate) fn start_bare(address: SocketAddr, directory: &Path) -> Process {
    let this = std::env::current_exe().expect("the path of the benchmark binary is known");
    let mut command = Command::new(this);
    command.arg("bare").arg(address.to_string());
    let mut process =
        Process::start("the bare responder", &mut command, &directory.join("bare.txt"));
    process.wait_for("ready on");
    process
}
