//! The thread that attaches and detaches XDP programs when the switch, a device or a local address changes.

use super::interface::Interface;
use super::lane::covers;
use super::{InterfaceState, Order, Request, Xdp};
use crate::own_addresses::is_local;
use crate::sys;
use gslb_data_path::answer::Counters;
use gslb_xdp::{ADDRESSES_MAX, interface_addresses};
use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The running thread. Dropping this value detaches all programs, for which the workers must still be running.
#[derive(Debug)]
pub(crate) struct Supervisor {
    xdp: Arc<Xdp>,
    /// Counts the packets that the programs drop, like a worker that receives them from a socket.
    pub(crate) counters: Arc<Counters>,
    thread: Option<JoinHandle<()>>,
}

struct Task {
    xdp: Arc<Xdp>,
    counters: Arc<Counters>,
    interfaces: Vec<Interface>,
    listen: Vec<SocketAddr>,
    anycast: Vec<IpAddr>,
    served: BTreeSet<SocketAddr>,
    is_on: bool,
}

impl Supervisor {
    pub(crate) fn start(
        xdp: &Arc<Xdp>,
        listen: &[SocketAddr],
        anycast: &[IpAddr],
        workers: &[Sender<Order>],
    ) -> io::Result<Self> {
        let (sender, requests) = mpsc::channel();
        let mut switch = xdp.switch.lock();
        switch.supervisor = Some(sender);
        let interface =
            |report| Interface::new(report, xdp.preferred, xdp.memory_bytes, workers.to_vec());
        let task = Task {
            xdp: Arc::clone(xdp),
            counters: Arc::default(),
            interfaces: xdp.reports().into_iter().map(interface).collect(),
            listen: listen.to_vec(),
            anycast: anycast.to_vec(),
            served: BTreeSet::new(),
            is_on: !switch.is_off,
        };
        let counters = Arc::clone(&task.counters);
        let thread = thread::Builder::new().name("dns-xdp".to_owned());
        let thread = thread.spawn(move || task.run(&requests))?;
        Ok(Self { xdp: Arc::clone(xdp), counters, thread: Some(thread) })
    }

    /// Returns the number of packets that the kernel dropped because a queue was full.
    pub(crate) fn receive_drops(&self) -> u64 {
        self.xdp.reports().iter().map(|report| report.totals.overflowed).sum()
    }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        self.xdp.switch.lock().supervisor = None;
        // Ignore the result, because a thread that panicked has already reported the panic.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

impl Task {
    fn run(mut self, requests: &Receiver<Request>) {
        sys::leave_real_time_class();
        self.update();
        loop {
            match requests.recv_timeout(CHECK_INTERVAL) {
                Ok(request) => {
                    self.is_on = request.is_on;
                    self.interfaces.iter_mut().for_each(Interface::allow_retry);
                    self.update();
                }
                Err(RecvTimeoutError::Timeout) => self.update(),
                Err(RecvTimeoutError::Disconnected) => return self.stop(&InterfaceState::Starting),
            }
        }
    }

    fn update(&mut self) {
        if !self.is_on {
            return self.stop(&InterfaceState::SwitchedOff);
        }
        // Keep the previous addresses after an error, such as a lack of file descriptors.
        if let Ok(assigned) = interface_addresses() {
            // An anycast address can be local through a route, without being assigned to an interface.
            let mut candidates = self.anycast.clone();
            candidates.extend(self.listen.iter().map(SocketAddr::ip).chain(assigned));
            self.served = served_addresses(&self.listen, &candidates, is_local);
        }
        self.interfaces.iter_mut().for_each(|interface| interface.update(&self.served));
        self.publish();
    }

    fn stop(&mut self, state: &InterfaceState) {
        self.interfaces.iter_mut().for_each(|interface| interface.stop(state.clone()));
        self.publish();
    }

    fn publish(&self) {
        let reports: Vec<_> = self.interfaces.iter().map(Interface::report).collect();
        let rejected: u64 = reports.iter().map(|report| report.totals.rejected).sum();
        self.counters.dropped.add_many(rejected.saturating_sub(self.counters.dropped.get()));
        *self.xdp.reports.lock() = reports;
    }
}

/// Returns the addresses at which the sockets would receive queries from a network. Above the limit, the first
/// candidates are preferred, and the sockets serve the others.
fn served_addresses(
    listen: &[SocketAddr],
    candidates: &[IpAddr],
    is_local: impl Fn(IpAddr) -> bool,
) -> BTreeSet<SocketAddr> {
    let mut served = BTreeSet::new();
    for &ip in candidates {
        // A link-local address is valid on one interface only, which the kernel checks.
        let is_link_local = matches!(ip, IpAddr::V6(v6) if v6.is_unicast_link_local());
        if ip.is_loopback() || ip.is_unspecified() || is_link_local {
            continue;
        }
        for bound in listen.iter().filter(|bound| covers(**bound, ip)) {
            if served.len() < ADDRESSES_MAX && is_local(ip) {
                served.insert(SocketAddr::new(ip, bound.port()));
            }
        }
    }
    served
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv4Addr;

    #[test]
    fn only_local_addresses_with_a_socket_are_served() {
        let candidates =
            ["0.0.0.0", "127.0.0.1", "::1", "fe80::1", "192.0.2.1", "192.0.2.2", "2001:db8::1"];
        let candidates = candidates.map(|text| text.parse().unwrap());
        let served = |listen: &str| {
            let listen: Vec<_> = listen.split(' ').map(|text| text.parse().unwrap()).collect();
            format!("{:?}", served_addresses(&listen, &candidates, |ip| ip != candidates[5]))
        };
        assert_eq!(served("0.0.0.0:53 [::]:54"), "{192.0.2.1:53, [2001:db8::1]:54}");
        assert_eq!(served("192.0.2.1:53 192.0.2.1:54"), "{192.0.2.1:53, 192.0.2.1:54}");
        assert_eq!(served("127.0.0.1:53 192.0.2.2:53"), "{}");
    }

    #[test]
    fn addresses_above_the_limit_stay_with_the_sockets() {
        let address = |n| IpAddr::from(Ipv4Addr::from_bits(0x0a00_0000 + n as u32));
        let candidates: Vec<_> = (0..=ADDRESSES_MAX).rev().map(address).collect();
        let served = served_addresses(&["0.0.0.0:53".parse().unwrap()], &candidates, |_| true);
        assert_eq!((served.len(), served.first().unwrap().ip()), (ADDRESSES_MAX, address(1)));
    }
}
