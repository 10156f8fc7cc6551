//! The ports that the demo uses.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};

use crate::config::{describe_bind_error, try_bind};

/// The control server address of the first demo on a machine. Binding the control port also reserves the demo's port
/// range.
pub const CONTROL_ADDRESS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 5300);

/// Size of the port range of one demo.
const SPAN: u16 = 20;
const MAX_DEMOS: u16 = 100;

/// The port range of a demo: the control port, the ports of each node, one port shared by all endpoints, and the
/// console's port.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ports {
    base: u16,
    /// The address on which DNS and the console are open. All other ports are open only on loopback.
    listen: IpAddr,
}

impl Ports {
    /// Finds the first port range that is completely free, and binds its control port. No other demo uses the range
    /// while the returned listener is open.
    pub(super) fn find(listen: Option<IpAddr>) -> Result<(Self, TcpListener), String> {
        let listen = listen.unwrap_or(CONTROL_ADDRESS.ip());
        try_bind(SocketAddr::new(listen, 0))
            .map_err(|error| format!("--listen {listen}: {}", describe_bind_error(&error)))?;
        let found = (0..MAX_DEMOS).find_map(|index| {
            let base = CONTROL_ADDRESS.port() + index * SPAN;
            let control = TcpListener::bind(SocketAddr::new(CONTROL_ADDRESS.ip(), base)).ok()?;
            let ports = Self { base, listen };
            let free = |n: usize| {
                [ports.api(n), ports.raft(n), ports.plain(n), ports.console()]
                    .into_iter()
                    .chain(ports.dns_listeners(n))
                    .all(|address| try_bind(address).is_ok())
            };
            (1..=3).all(free).then_some((ports, control))
        });
        found.ok_or_else(|| "no free ports between 5300 and 7300".to_owned())
    }

    pub(super) fn control(self) -> SocketAddr {
        self.at(0)
    }

    /// Returns the DNS address of node `n` (counted from 1).
    pub(super) fn dns(self, n: usize) -> SocketAddr {
        self.at(n)
    }

    /// Returns the addresses that node `n` binds for DNS. They always cover [`Self::dns`], which the demo queries.
    pub(super) fn dns_listeners(self, n: usize) -> Vec<SocketAddr> {
        let (own, open) = (self.dns(n), SocketAddr::new(self.listen, self.dns(n).port()));
        if open == own || self.listen == Ipv4Addr::UNSPECIFIED {
            vec![open]
        } else {
            vec![own, open]
        }
    }

    pub(super) fn console(self) -> SocketAddr {
        SocketAddr::new(self.listen, self.at(14).port())
    }

    pub(super) fn api(self, n: usize) -> SocketAddr {
        self.at(3 + n)
    }

    pub(super) fn raft(self, n: usize) -> SocketAddr {
        self.at(6 + n)
    }

    /// Returns the address at which node `n` serves metrics without TLS.
    pub(super) fn plain(self, n: usize) -> SocketAddr {
        self.at(9 + n)
    }

    /// Returns the port that all endpoints share. Each endpoint has its own IP address.
    pub(super) fn endpoints(self) -> u16 {
        self.at(13).port()
    }

    fn at(self, offset: usize) -> SocketAddr {
        let offset = u16::try_from(offset).unwrap_or_default();
        SocketAddr::new(CONTROL_ADDRESS.ip(), self.base + offset)
    }
}
