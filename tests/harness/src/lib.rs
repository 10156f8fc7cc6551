//! The test harness. It runs the real binaries on loopback, and uses them from outside as an operator and a resolver
//! would.
//!
//! ```text
//! process    a child process that logs to a file and is stopped when its test ends
//! node       one gslb-node: directories, ports, settings
//! cluster    a cluster of nodes, with gslbctl to operate it
//! operator   runs gslbctl with a context, and returns its output and exit code
//! loopback   addresses of 127.0.0.0/8 that no other test uses
//! history    linearizability checker for concurrent operations
//! machine    a container copy of this machine with its own systemd, for package tests
//! cgroup     the child cgroup in which that systemd runs
//! hosts      network namespaces for nodes, with links that can be cut, slowed and repaired
//! wire       a veth pair to a client's namespace, with access to raw frames
//! delay      a TCP proxy that delays all data
//! injection  makes system calls of a running node fail or run slowly
//! registers  clients that set and read weights, and record the results
//! endpoint   a mock HTTP endpoint with a configurable status
//! name_server BIND, Knot, NSD and PowerDNS as primaries and secondaries
//! client     a DNS client over UDP and TCP, with EDNS and client subnets
//! alerts     scrapes nodes, and evaluates the shipped alert rules with promtool
//! page       the files and commands on a page of the manual
//! browser    Chromium, controlled through WebDriver
//! load       the pure parts of the load generator in bench/
//! standalone support for tests with their own main function
//! tally      event counters for a run
//! traffic    the traffic file of most tests, and clusters that serve it
//! wait       polls a condition until a deadline; used instead of fixed sleeps
//! ```

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "the harness is test code: a panic on unexpected input fails the test"
)]

pub mod alerts;
pub mod browser;
mod cgroup;
pub mod client;
pub mod cluster;
pub mod delay;
pub mod endpoint;
pub mod history;
pub mod hosts;
pub mod injection;
pub mod load;
pub mod machine;
pub mod name_server;
pub mod node;
pub mod operator;
pub mod page;
pub mod process;
pub mod receiver;
pub mod registers;
pub mod standalone;
pub mod tally;
pub mod traffic;
pub mod wait;
pub mod wire;

pub use gslb_test_loopback as loopback;
pub use gslb_tools::{old, programs, tree};
