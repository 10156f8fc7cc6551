//! Three sites in network namespaces, joined only by a relay that delays their Ethernet frames. No site has a default
//! route. Unlike netem, the relay needs no optional part of the kernel.

use crate::report::Lateness;
use gslb_tests::hosts::{Hosts, ip};
use gslb_tests::load::random::Random;
use gslb_tests::wait;
use nix::sched::{CloneFlags, setns};
use nix::sys::socket::{self, AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, sockopt};
use std::fs::File;
use std::net::Ipv4Addr;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::process::Command;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};

/// The RTT between each two sites.
const RTT_MS: [[u64; 3]; 3] = [[0, 90, 160], [90, 0, 230], [160, 230, 0]];
/// A frame that leaves the relay this long after its time is late.
const LATE: Duration = Duration::from_millis(50);

/// A frame, and the time at which it is due at its destination.
type Delayed = (Instant, Vec<u8>);

/// Frankfurt, Washington or Singapore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Site {
    Fra,
    Iad,
    Sin,
}

impl Site {
    pub(crate) const ALL: [Self; 3] = [Self::Fra, Self::Iad, Self::Sin];

    pub(crate) fn index(self) -> usize {
        self as usize
    }

    pub(crate) fn name(self) -> &'static str {
        ["fra", "iad", "sin"][self.index()]
    }

    pub(crate) fn continent(self) -> &'static str {
        ["EU", "NA", "AS"][self.index()]
    }

    pub(crate) fn country(self) -> &'static str {
        ["DE", "US", "SG"][self.index()]
    }

    /// Returns an address in the site's /24. Every address in that network is local to the site.
    pub(crate) fn address(self, number: u8) -> Ipv4Addr {
        Ipv4Addr::new(10, 78, self as u8, number)
    }

    fn others(self) -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().filter(move |other| *other != self)
    }
}

#[derive(Debug)]
pub(crate) struct Network {
    pub(crate) hosts: Arc<Hosts>,
    pub(crate) lateness: Arc<Lateness>,
    namespaces: [File; 3],
}

impl Network {
    /// Creates the sites, and starts the relay. Its threads run until the process exits.
    pub(crate) fn new() -> Self {
        let hosts = Arc::new(Hosts::new(Site::ALL.len()));
        let ports = Site::ALL.map(|site| Arc::new(connect(&hosts, site)));
        let lateness = Arc::new(Lateness::default());
        for from in Site::ALL {
            let link = |to: Site| {
                let (sender, receiver) = channel();
                let (port, lateness) = (Arc::clone(&ports[to.index()]), Arc::clone(&lateness));
                std::thread::spawn(move || deliver(&receiver, &port, &lateness));
                (to, sender)
            };
            let links: Vec<_> = from.others().map(link).collect();
            let port = Arc::clone(&ports[from.index()]);
            std::thread::spawn(move || receive(from, &port, &links));
        }
        let open = |site: Site| File::open(format!("/run/netns/{}", hosts.name(site.index())));
        let namespaces = Site::ALL.map(|site| open(site).expect("the namespace exists"));
        Self { hosts, lateness, namespaces }
    }

    /// Moves the calling thread to a site. The thread's next sockets and child processes belong to that site.
    pub(crate) fn enter(&self, site: Site) {
        setns(&self.namespaces[site.index()], CloneFlags::CLONE_NEWNET)
            .expect("the namespace exists");
    }

    /// Drops a share of the packets that arrive in a site and match an nftables expression.
    pub(crate) fn drop_packets(&self, site: Site, matching: &str, per_mille: u32) {
        let rule = format!("in {matching} numgen random mod 1000 lt {per_mille} drop");
        let always = format!("in {matching} drop");
        self.hosts.filter(site.index(), if per_mille < 1_000 { &rule } else { &always });
    }
}

/// Moves a site from the bridge to the relay, and returns the relay's packet socket for that site.
fn connect(hosts: &Hosts, site: Site) -> OwnedFd {
    let (index, device) = (site.index(), format!("host{}", site.index() + 1));
    let name = hosts.name(index);
    ip(&format!("link set {device} nomaster"));
    ip(&format!("-n {name} link set eth0 address 02:00:00:00:00:0{index}"));
    // Without `src`, a local client would send from the endpoint's address, and packet loss would also hit the replies.
    let (network, source) = (site.address(0), hosts.address(index));
    ip(&format!("-n {name} route add local {network}/24 dev lo src {source}"));
    for other in site.others() {
        let gateway = hosts.address(other.index());
        ip(&format!("-n {name} route add {}/24 via {gateway}", other.address(0)));
    }
    // With offloading, the relay would receive oversized frames without checksums.
    let arguments = ["netns", "exec", name, "ethtool", "-K", "eth0", "tx", "off"];
    let output = Command::new("ip").args(arguments).output().expect("ip can be started");
    assert!(output.status.success(), "ethtool cannot turn offloading off: {output:?}");

    let (kind, flags) = (SockType::Raw, SockFlag::SOCK_CLOEXEC);
    let port = socket::socket(AddressFamily::Packet, kind, flags, SockProtocol::EthAll).unwrap();
    let mut entries = nix::ifaddrs::getifaddrs().unwrap();
    let link = entries.find(|entry| entry.interface_name == device).unwrap().address;
    socket::bind(port.as_raw_fd(), link.unwrap().as_link_addr().unwrap()).unwrap();
    socket::setsockopt(&port, sockopt::RcvBufForce, &(8 << 20)).unwrap();
    port
}

/// Queues each frame of a site on the link to its destination, with half the RTT and 5 % of jitter.
fn receive(from: Site, port: &OwnedFd, links: &[(Site, Sender<Delayed>)]) {
    let (mut buffer, mut random) = ([0; 2_048], Random::new(from as u64));
    while let Ok(length) = socket::recv(port.as_raw_fd(), &mut buffer, MsgFlags::empty()) {
        // The last byte of a site's MAC address is its index.
        let (is_multicast, destination) = (buffer[0] & 1 == 1, usize::from(buffer[5]));
        for (to, link) in links.iter().filter(|(to, _)| is_multicast || to.index() == destination) {
            let delay_us = RTT_MS[from.index()][to.index()] * (475 + random.below(51) as u64);
            let due = Instant::now() + Duration::from_micros(delay_us);
            let _ = link.send((due, buffer[..length].to_vec()));
        }
    }
}

/// Sends the frames of one link in order, each when it is due.
fn deliver(link: &Receiver<Delayed>, port: &OwnedFd, lateness: &Lateness) {
    for (due, frame) in link {
        wait::let_time_pass(due.saturating_duration_since(Instant::now()));
        lateness.note(due.elapsed() > LATE);
        let _ = socket::send(port.as_raw_fd(), &frame, MsgFlags::empty());
    }
}
