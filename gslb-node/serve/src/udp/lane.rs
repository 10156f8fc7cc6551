//! The interface between the answerer and the sources of datagrams.

use crate::proxy::Proxies;
use crate::slow::SlowJob;
use crate::sys::Datagram;
use gslb_data_path::answer::Incoming;
use std::net::IpAddr;

/// A socket or an AF_XDP queue with a batch of received datagrams, which are answered in place and in ascending order.
pub(crate) trait Lane {
    /// Returns the number of datagrams whose destination is one of `addresses`.
    fn count_sent_to(&self, addresses: &[IpAddr]) -> usize;

    /// Makes the client the source of each datagram that a proxy relayed. Returns the number of datagrams from proxies
    /// that lack a valid PROXY header. These datagrams get no answer.
    fn read_proxy_headers(&mut self, proxies: &Proxies) -> usize;

    /// Returns one message for each datagram of the batch.
    fn messages(&self) -> impl Iterator<Item = Incoming<'_>> + Clone;

    /// Returns datagram `n`, or `None` if it must not be answered.
    fn datagram(&mut self, n: usize) -> Option<Datagram<'_>>;

    /// Copies datagram `n` for the slow path, which answers through a socket.
    fn slow_job(&mut self, n: usize) -> Option<SlowJob>;

    /// Queues the first `length` bytes in the buffer of datagram `n` as its answer.
    fn keep(&mut self, n: usize, length: usize);

    /// Sends the queued answers, and returns the number of answers that could not be sent.
    fn send(&mut self) -> usize;

    /// Returns the buffer of datagram `n`. It starts with the answer if one was written, even if it was not queued.
    fn buffer(&self, n: usize) -> &[u8];

    /// Returns the answer that was queued for datagram `n`, or an empty slice.
    fn answer(&self, n: usize) -> &[u8];
}
