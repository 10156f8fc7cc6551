//! A veth pair that connects the test's network namespace to a client's namespace, and raw access to its frames.
//!
//! ```text
//! the test and its nodes: wireN, 10.78.N.1, fd78:N::1 <--> peerN, 10.78.N.2, fd78:N::2: the client
//! ```

use crate::hosts::{Hosts, ip};
use crate::wait::DEFAULT_TIMEOUT;
use nix::sched::{CloneFlags, setns};
use nix::sys::socket::{self, AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, sockopt};
use nix::sys::time::TimeVal;
use std::fs::File;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::os::fd::{AsRawFd, OwnedFd};
use std::process::Command;

/// A veth pair. Dropping this value deletes the pair and the client's namespace.
#[derive(Debug)]
pub struct Wire {
    pub server: End,
    pub client: End,
    namespace: String,
}

#[derive(Clone, Debug)]
pub struct End {
    pub device: String,
    pub mac: [u8; 6],
    pub v4: Ipv4Addr,
    pub v6: Ipv6Addr,
}

impl Wire {
    /// Creates the pair with the given number. The client routes all traffic to the server.
    pub fn new(number: u8, queues: u8) -> Self {
        assert!(Hosts::is_inside(), "the wire would change the network of this machine");
        let end = |name: &str, host: u8| End {
            device: format!("{name}{number}"),
            mac: [2, 0, 0, 0, number, host],
            v4: Ipv4Addr::new(10, 78, number, host),
            v6: Ipv6Addr::new(0xfd78, number.into(), 0, 0, 0, 0, 0, host.into()),
        };
        let namespace = format!("gslb-{}-peer{number}", std::process::id());
        ip(&format!("netns add {namespace}"));
        let wire = Self { server: end("wire", 1), client: end("peer", 2), namespace };
        let [server, client] = [&wire.server, &wire.client].map(|End { device, mac, .. }| {
            let mac = mac.map(|byte| format!("{byte:02x}")).join(":");
            format!("name {device} address {mac} numrxqueues {queues} numtxqueues {queues}")
        });
        ip(&format!("link add {server} type veth peer {client} netns {}", wire.namespace));
        wire.server.bring_up();
        wire.as_client(|| {
            wire.client.bring_up();
            ip(&format!("route add default via {}", wire.server.v4));
            ip(&format!("route add default via {}", wire.server.v6));
        });
        wire
    }

    /// Runs `work` in the client's namespace. Sockets that it opens stay in that namespace.
    pub fn as_client<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        let enter = || {
            let namespace = File::open(format!("/run/netns/{}", self.namespace)).unwrap();
            setns(namespace, CloneFlags::CLONE_NEWNET).expect("the namespace can be entered");
            work()
        };
        std::thread::scope(|scope| scope.spawn(enter).join()).expect("the client does not panic")
    }

    /// Returns whether an XDP program is attached to the server's device.
    pub fn has_program(&self) -> bool {
        let shown = Command::new("ip").args(["link", "show", &self.server.device]).output();
        String::from_utf8_lossy(&shown.expect("ip can be started").stdout).contains("prog/xdp")
    }
}

impl Drop for Wire {
    fn drop(&mut self) {
        let _ = Command::new("ip").args(["link", "del", &self.server.device]).status();
        let _ = Command::new("ip").args(["netns", "del", &self.namespace]).status();
    }
}

impl End {
    fn bring_up(&self) {
        let Self { device, v4, v6, .. } = self;
        // Neighbour discovery needs the link-local address, which duplicate address detection would delay.
        std::fs::write(format!("/proc/sys/net/ipv6/conf/{device}/accept_dad"), "0").unwrap();
        ip(&format!("addr add {v4}/24 dev {device}"));
        ip(&format!("addr add {v6}/64 dev {device} nodad"));
        ip(&format!("link set {device} up"));
    }

    /// Opens a packet socket on the device, which must be in the calling thread's namespace.
    pub fn raw_socket(&self) -> RawSocket {
        let (kind, flags) = (SockType::Raw, SockFlag::SOCK_CLOEXEC);
        let fd = socket::socket(AddressFamily::Packet, kind, flags, SockProtocol::EthAll).unwrap();
        let mut entries = nix::ifaddrs::getifaddrs().unwrap();
        let link = entries.find(|entry| entry.interface_name == self.device).unwrap().address;
        socket::bind(fd.as_raw_fd(), link.unwrap().as_link_addr().unwrap()).unwrap();
        let timeout = TimeVal::new(DEFAULT_TIMEOUT.as_secs() as _, 0);
        socket::setsockopt(&fd, sockopt::ReceiveTimeout, &timeout).unwrap();
        RawSocket(fd)
    }
}

/// Sends whole frames, and receives the frames that tcpdump would see.
#[derive(Debug)]
pub struct RawSocket(OwnedFd);

impl RawSocket {
    pub fn send(&self, frame: &[u8]) {
        socket::send(self.0.as_raw_fd(), frame, MsgFlags::empty()).expect("the device is up");
    }

    /// Waits for the next frame. The kernel has removed its outer VLAN tag.
    pub fn receive(&self) -> Vec<u8> {
        let mut frame = vec![0; 4_096];
        let length = socket::recv(self.0.as_raw_fd(), &mut frame, MsgFlags::empty());
        frame.truncate(length.expect("a frame arrives"));
        frame
    }
}
