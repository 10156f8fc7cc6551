//! A UDP socket with its batch buffers.

use super::Lane;
use crate::proxy::{Proxies, ProxyHeader};
use crate::slow::SlowJob;
use crate::socket::STOP_POLL_INTERVAL;
use crate::sys::{Batch, Datagram};
use gslb_data_path::answer::Incoming;
use std::net::{IpAddr, UdpSocket};
use std::os::fd::AsFd;
use std::sync::Arc;

pub(super) struct SocketLane {
    socket: Arc<UdpSocket>,
    batch: Batch,
    /// The number of datagrams in the batch.
    count: usize,
    /// The address that the socket is bound to. `None` for a wildcard socket.
    address: Option<IpAddr>,
}

impl SocketLane {
    pub(super) fn new(socket: Arc<UdpSocket>) -> Self {
        let address = socket.local_addr().ok().map(|address| address.ip());
        let wildcard = address.is_some_and(|address| address.is_unspecified());
        let address = address.filter(|_| !wildcard);
        Self { socket, batch: Batch::new(wildcard), count: 0, address }
    }

    /// Receives the next batch and returns its size. If `wait` is set, blocks until the socket's read timeout.
    #[inline]
    pub(super) fn receive(&mut self, wait: bool) -> usize {
        self.count = self.batch.receive(self.socket.as_fd(), wait).unwrap_or_else(|error| {
            tracing::error!(%error, "cannot receive DNS queries; retrying");
            std::thread::park_timeout(STOP_POLL_INTERVAL);
            0
        });
        self.count
    }
}

impl Lane for SocketLane {
    /// On a wildcard socket, all datagrams of a batch are assumed to have the same local address as the first one,
    /// because checking each datagram would slow down every query.
    fn count_sent_to(&self, addresses: &[IpAddr]) -> usize {
        let local = self.address.or_else(|| self.batch.control(0).local());
        if local.is_some_and(|local| addresses.contains(&local)) { self.count } else { 0 }
    }

    #[inline(never)]
    fn read_proxy_headers(&mut self, proxies: &Proxies) -> usize {
        let mut invalid = 0;
        for n in 0..self.count {
            let Some(datagram) = self.batch.datagram(n) else { continue };
            if !proxies.contains(datagram.source.ip()) {
                continue;
            }
            let (length, proxy) = (datagram.length, datagram.source);
            let header = datagram.buffer.get(..length).and_then(ProxyHeader::read);
            match header.filter(|header| header.length <= length) {
                Some(header) => {
                    self.batch.strip_header(n, header.length, header.client.unwrap_or(proxy));
                }
                None => {
                    invalid += 1;
                    // An empty datagram is dropped.
                    self.batch.strip_header(n, length, proxy);
                }
            }
        }
        invalid
    }

    #[inline]
    fn messages(&self) -> impl Iterator<Item = Incoming<'_>> + Clone {
        self.batch.messages()
    }

    #[inline]
    fn datagram(&mut self, n: usize) -> Option<Datagram<'_>> {
        self.batch.datagram(n)
    }

    fn slow_job(&mut self, n: usize) -> Option<SlowJob> {
        let (control, sender) = (self.batch.control(n), self.batch.sender(n));
        let Datagram { buffer, length, source } = self.batch.datagram(n)?;
        let (query, socket) = (buffer.get(..length)?.to_vec(), Arc::clone(&self.socket));
        Some(SlowJob { query, source, sender: sender.unwrap_or(source), control, socket })
    }

    #[inline]
    fn keep(&mut self, n: usize, length: usize) {
        self.batch.keep(n, length);
    }

    fn send(&mut self) -> usize {
        self.batch.send(self.socket.as_fd())
    }

    fn buffer(&self, n: usize) -> &[u8] {
        self.batch.buffer(n)
    }

    fn answer(&self, n: usize) -> &[u8] {
        self.batch.answer(n)
    }
}
