//! An AF_XDP queue as a lane of a UDP worker, and the orders that pass it to and from the worker.

use crate::proxy::Proxies;
use crate::slow::SlowJob;
use crate::sys::{Control, Datagram};
use crate::udp::Lane;
use gslb_data_path::answer::Incoming;
use gslb_xdp::{Packet, Queue};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;
use std::sync::mpsc::Sender;

/// An order from the supervisor to a worker.
pub(crate) enum Order {
    Serve {
        lane: Box<XdpLane>,
        started: Sender<()>,
    },
    /// Answer the waiting queries of a device, and return its lanes. Closing a lane would block the worker.
    Release {
        device_index: u32,
        released: Sender<XdpLane>,
    },
}

pub(crate) struct XdpLane {
    pub(crate) device_index: u32,
    queue: Queue,
    /// The worker's sockets with their addresses, through which the slow path answers.
    sockets: Vec<(SocketAddr, Arc<UdpSocket>)>,
}

impl XdpLane {
    /// The number of batches in a full queue.
    pub(crate) const BATCHES_MAX: usize = Queue::CAPACITY / Queue::BATCH;

    pub(super) fn new(device_index: u32, queue: Queue) -> Self {
        Self { device_index, queue, sockets: Vec::new() }
    }

    pub(crate) fn with_sockets(self, sockets: &[Arc<UdpSocket>]) -> Self {
        let bound = |socket: &Arc<UdpSocket>| Some((socket.local_addr().ok()?, Arc::clone(socket)));
        Self { sockets: sockets.iter().filter_map(bound).collect(), ..self }
    }

    pub(crate) fn receive(&mut self) -> usize {
        self.queue.receive()
    }

    pub(crate) fn has_backlog(&self) -> bool {
        self.queue.has_backlog()
    }
}

impl AsFd for XdpLane {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.queue.as_fd()
    }
}

/// Returns whether a socket that is bound to `bound` receives the datagrams for `ip`.
pub(super) fn covers(bound: SocketAddr, ip: IpAddr) -> bool {
    bound.ip() == ip || (bound.ip().is_unspecified() && bound.is_ipv4() == ip.is_ipv4())
}

impl Lane for XdpLane {
    fn count_sent_to(&self, addresses: &[IpAddr]) -> usize {
        let packets = self.queue.packets().iter().flatten();
        packets.filter(|packet| addresses.contains(&packet.destination.ip())).count()
    }

    /// The program passes datagrams with a PROXY header to the sockets, so no datagram in a queue has one.
    fn read_proxy_headers(&mut self, proxies: &Proxies) -> usize {
        self.queue.discard(|packet| proxies.contains(packet.source.ip()))
    }

    #[inline]
    fn messages(&self) -> impl Iterator<Item = Incoming<'_>> + Clone {
        self.queue.packets().iter().enumerate().map(|(n, packet)| match packet {
            Some(Packet { source, length, .. }) => Incoming {
                bytes: self.buffer(n).get(..*length).unwrap_or_default(),
                source: source.ip(),
            },
            None => Incoming { bytes: &[], source: Ipv4Addr::UNSPECIFIED.into() },
        })
    }

    #[inline]
    fn datagram(&mut self, n: usize) -> Option<Datagram<'_>> {
        let (packet, buffer) = self.queue.datagram(n)?;
        Some(Datagram { buffer, length: packet.length, source: packet.source })
    }

    fn slow_job(&mut self, n: usize) -> Option<SlowJob> {
        let (&Packet { source, destination, length, .. }, buffer) = self.queue.datagram(n)?;
        let (_, socket) = self.sockets.iter().find(|(bound, _)| {
            bound.port() == destination.port() && covers(*bound, destination.ip())
        })?;
        Some(SlowJob {
            query: buffer.get(..length)?.to_vec(),
            source,
            sender: source,
            control: Control::with_local(destination.ip()),
            socket: Arc::clone(socket),
        })
    }

    #[inline]
    fn keep(&mut self, n: usize, length: usize) {
        self.queue.reply(n, length);
    }

    fn send(&mut self) -> usize {
        self.queue.send()
    }

    #[inline]
    fn buffer(&self, n: usize) -> &[u8] {
        self.queue.buffer(n).unwrap_or_default()
    }

    fn answer(&self, n: usize) -> &[u8] {
        self.queue.answer(n).unwrap_or_default()
    }
}
