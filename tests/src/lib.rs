//! The test harness. It runs the real binaries on loopback, and uses them from outside as an operator and a resolver
//! would.
//!
//! ```text
//! process    one running program: its log is kept, it ends with its test
//! node       one gslb-node: folders, ports, settings
//! cluster    three nodes that agree, and gslbctl beside them
//! operator   gslbctl with a context: what it printed, and how it ended
//! loopback   addresses of 127.0.0.0/8 that no other test uses
//! history    whether what concurrent clients saw could have happened one at a time
//! machine    a copy of this machine with a systemd of its own, for packages
//! hosts      network namespaces for nodes, cut off, slowed and mended
//! delay      a TCP proxy that holds everything up
//! injection  system calls of a running node that fail or take long
//! registers  clients that set and read weights, and what they were told
//! endpoint   an HTTP server with a switch
//! name_server BIND, Knot, NSD and PowerDNS as primaries and secondaries
//! client     a DNS client over UDP and TCP, with EDNS and client subnets
//! browser    Chromium, driven as a person would
//! load       the pure parts of the load generator in bench/
//! standalone tests that are programs of their own
//! tally      how often each thing happened in a run
//! traffic    the traffic file of most tests, and clusters that serve it
//! wait       polls a condition until a deadline; nothing sleeps for a guess
//! ```

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "the harness is test code: what it does not expect ends the test"
)]

pub mod browser;
pub mod client;
pub mod cluster;
pub mod delay;
pub mod endpoint;
pub mod history;
pub mod hosts;
pub mod injection;
pub mod load;
pub mod loopback;
pub mod machine;
pub mod name_server;
pub mod node;
pub mod operator;
pub mod process;
pub mod registers;
pub mod standalone;
pub mod tally;
pub mod traffic;
pub mod wait;

pub use gslb_tools::{old, programs, tree};
