//! Runs one node and `gslbctl`, and measures their CPU time and peak memory.

use crate::cpu;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::wait;
use serde_json::{Value, json};
use std::fs::{self, File};
use std::net::SocketAddr;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// Timeout for one step of a workload.
pub(super) const TIMEOUT: Duration = Duration::from_secs(120);

/// How often the peak memory of a running `gslbctl` is read.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

pub(super) struct Lab {
    pub(super) cluster: Cluster,
    node_process: u32,
    /// CPU time that the node used for preparation, in ns. It is subtracted from the result.
    node_start_ns: u64,
    gslbctl_start_ns: u64,
    gslbctl_mib: f64,
}

#[derive(Clone, Copy)]
pub(super) struct Usage {
    node_s: f64,
    gslbctl_s: f64,
    pub(super) node_mib: f64,
    pub(super) gslbctl_mib: f64,
}

impl Usage {
    pub(super) fn cpu_s(self) -> f64 {
        self.node_s + self.gslbctl_s
    }

    pub(super) fn json(self) -> Value {
        json!({
            "node_cpu_s": self.node_s,
            "gslbctl_cpu_s": self.gslbctl_s,
            "node_peak_mib": self.node_mib,
            "gslbctl_peak_mib": self.gslbctl_mib,
        })
    }
}

impl Lab {
    /// Runs a workload and `gslbctl status` against a new node, and returns the resource usage of the node and of
    /// `gslbctl`.
    pub(super) fn measure(workload: impl FnOnce(&mut Self)) -> Usage {
        let mut cluster =
            Cluster::form(&Setup { nodes: 1, geoip_files: Vec::new(), ..Setup::default() });
        let node_process = cluster.nodes[0].process().id();
        let mut lab =
            Self { cluster, node_process, node_start_ns: 0, gslbctl_start_ns: 0, gslbctl_mib: 0.0 };
        lab.reset_cpu_time();
        workload(&mut lab);
        lab.gslbctl("status", &[]);
        Usage {
            node_s: (cpu::process_time(node_process) - lab.node_start_ns) as f64 / 1e9,
            gslbctl_s: (cpu::time_of_children() - lab.gslbctl_start_ns) as f64 / 1e9,
            node_mib: peak_mib(node_process).expect("the node is running"),
            gslbctl_mib: lab.gslbctl_mib,
        }
    }

    /// Excludes the CPU time so far, which was spent on preparation.
    pub(super) fn reset_cpu_time(&mut self) {
        self.node_start_ns = cpu::process_time(self.node_process);
        self.gslbctl_start_ns = cpu::time_of_children();
    }

    /// Runs `gslbctl`, which must succeed, and discards its output.
    pub(super) fn gslbctl(&mut self, line: &str, more: &[&str]) {
        self.gslbctl_with_stdin(Stdio::null(), line, more);
    }

    /// Runs `gslbctl` with `input` as its stdin. The command must succeed, and its output is discarded.
    pub(super) fn gslbctl_with_stdin(&mut self, input: Stdio, line: &str, more: &[&str]) {
        let (operator, errors) = (&self.cluster.operator, self.cluster.directory().join("errors"));
        let mut command = Command::new(&operator.program);
        command.arg("--context").arg(operator.context()).args(line.split_whitespace()).args(more);
        command.stdin(input).stdout(Stdio::null()).stderr(File::create(&errors).unwrap());
        let mut child = command.spawn().expect("gslbctl starts");
        let deadline = Instant::now() + TIMEOUT;
        let status = loop {
            if Instant::now() > deadline {
                child.kill().unwrap();
            }
            if let Some(status) = child.try_wait().unwrap() {
                break status;
            }
            self.gslbctl_mib = self.gslbctl_mib.max(peak_mib(child.id()).unwrap_or(0.0));
            std::thread::park_timeout(POLL_INTERVAL);
        };
        let errors = fs::read_to_string(errors).unwrap();
        assert!(status.success(), "gslbctl {line}: {status}: {errors:.2000}");
    }

    /// Applies a traffic file and waits until it is served.
    pub(super) fn apply(&mut self, traffic: &str) {
        let file = self.cluster.write("traffic.toml", traffic);
        self.gslbctl(&format!("apply --wait --timeout {}s -f", TIMEOUT.as_secs()), &[&file]);
    }

    pub(super) fn dns(&self) -> SocketAddr {
        self.cluster.nodes[0].dns()
    }

    /// Waits until the node has records of this name and type.
    pub(super) fn wait_for(&self, name: &str, rtype: &str) {
        wait::until_within(TIMEOUT, name, || match Query::new(name, rtype).send(self.dns()) {
            Ok(response) if !response.answers.is_empty() => Ok(()),
            other => Err(format!("{other:?}")),
        });
    }
}

/// Returns the peak resident memory of a process, or `None` if it has ended.
fn peak_mib(process: u32) -> Option<f64> {
    let status = fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    Some(line.split_whitespace().next()?.parse::<f64>().ok()? / 1024.0)
}
