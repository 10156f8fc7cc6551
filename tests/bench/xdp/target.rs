//! One server of the AF_XDP benchmark, with its wire and its measurements.

use super::idle::IdleMeter;
use super::reflector::{Checksum, Counter, IN_FLIGHT, Reflector};
use crate::options::Options;
use crate::{cpu, world};
use gslb_tests::client::Query;
use gslb_tests::node::DNS_PORT;
use gslb_tests::wire::{RawSocket, Wire};
use nix::libc;
use nix::unistd::Pid;
use std::net::UdpSocket;
use std::os::fd::AsFd;
use std::process::Command;
use std::time::{Duration, Instant};

const WARM_UP: Duration = Duration::from_millis(20);
/// Time after which a missing answer counts as lost.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct Target {
    pub(super) name: &'static str,
    /// The busy time of the server's core per query, for each time slice.
    pub(super) ns_per_query: Vec<f64>,
    reflector: Reflector,
    raw: RawSocket,
    /// A socket that polls the client's device, so that the server does not pay for waking the client.
    poller: UdpSocket,
}

impl Target {
    /// Makes the server's device receive through NAPI, like a network card, even without an XDP program.
    pub(super) fn enable_napi(wire: &Wire) {
        shell(&format!("ethtool -K {} gro on", wire.server.device));
    }

    pub(super) fn new(
        name: &'static str,
        wire: &Wire,
        checksum: Checksum,
        options: &Options,
    ) -> Self {
        let reflector = Reflector::attach(wire, checksum);
        receive_on_core(&wire.server.device, options.server_core());
        let (raw, poller) = wire.as_client(|| {
            receive_on_core(&wire.client.device, options.client_core());
            (wire.client.raw_socket(), UdpSocket::bind((wire.client.v4, 0)).unwrap())
        });
        // A socket polls the queue from which it has last received a packet.
        poller.connect((wire.server.v4, DNS_PORT)).unwrap();
        poller.set_read_timeout(Some(ANSWER_TIMEOUT)).unwrap();
        poller.send(&Query::new(world::ZONE, "SOA").encode(1)).unwrap();
        poller.recv(&mut [0; 512]).expect("the server answers");
        poller.set_read_timeout(Some(Duration::from_micros(1))).unwrap();
        Self { name, ns_per_query: Vec::new(), reflector, raw, poller }
    }

    /// Runs the closed loop for one time slice.
    pub(super) fn measure(&mut self, options: &Options) {
        let meter = IdleMeter::start(options.server_core());
        self.reflector.set_running(true);
        self.reflector.queries.iter().for_each(|frame| self.raw.send(frame));
        self.poll(WARM_UP);
        let before = self.answers();
        let busy = meter.busy_during(|| self.poll(options.slice()));
        self.ns_per_query.push(busy.as_nanos() as f64 / (self.answers() - before) as f64);
        self.reflector.set_running(false);
        let stopped = Instant::now();
        while !self.is_all_correct() && stopped.elapsed() < ANSWER_TIMEOUT {
            self.poll(Duration::from_millis(1));
        }
        meter.stop();
    }

    pub(super) fn answers(&self) -> u64 {
        self.reflector.count(Counter::Reflected)
    }

    /// Returns whether every query stayed in the loop until the end of its time slice.
    pub(super) fn is_all_correct(&self) -> bool {
        self.reflector.count(Counter::Retired) == IN_FLIGHT * self.ns_per_query.len() as u64
    }

    fn poll(&self, duration: Duration) {
        let micros = duration.as_micros() as i32;
        gslb_serve::set_option(self.poller.as_fd(), libc::SOL_SOCKET, libc::SO_BUSY_POLL, &micros)
            .expect("the kernel supports busy polling");
        self.poller.recv(&mut [0; 512]).expect_err("the reflector takes all answers");
    }
}

/// Moves the receiving work of a device to a kernel thread on `core`. veth would do this work on the sender's core.
fn receive_on_core(device: &str, core: usize) {
    shell(&format!("mount -t sysfs sysfs /sys && echo 1 > /sys/class/net/{device}/threaded"));
    let threads = std::fs::read_dir("/proc").unwrap().flatten().filter(|process| {
        let name = std::fs::read_to_string(process.path().join("comm"));
        name.is_ok_and(|name| name.starts_with(&format!("napi/{device}-")))
    });
    let ids: Vec<i32> =
        threads.map(|thread| thread.file_name().to_string_lossy().parse().unwrap()).collect();
    assert_eq!(ids.len(), 1, "expected one NAPI thread for {device}");
    cpu::pin_thread(Pid::from_raw(ids[0]), core);
    // The thread must not preempt the server. Otherwise the socket servers would pay for a context switch after every
    // few packets, which a network card avoids by coalescing its interrupts.
    shell(&format!("chrt --batch --pid 0 {}", ids[0]));
}

/// Runs a shell command in its own mount namespace.
fn shell(line: &str) {
    let status = Command::new("unshare").args(["--mount", "sh", "-c", line]).status();
    assert!(status.is_ok_and(|status| status.success()), "{line}");
}
