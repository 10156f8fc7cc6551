//! One receive queue, presented as batches of UDP datagrams that are answered in place.

use crate::frame::Packet;
use crate::sys::socket::{BATCH, FRAMES, XdpSocket};
use std::hash::{BuildHasher, RandomState};
use std::os::fd::{AsFd, BorrowedFd};

/// A receive queue and its current batch. No method blocks or allocates.
#[derive(Debug)]
pub struct Queue {
    socket: XdpSocket,
    /// The headers of each frame in the batch. `None` for a frame that must not be answered.
    packets: Vec<Option<Packet>>,
    /// The secret key of the IPv4 packet IDs. Predictable IDs would help to forge fragments of an answer.
    id_key: RandomState,
    /// The remaining random bits of the last hash, which provides four IDs.
    ids: u64,
    replies: u64,
}

impl Queue {
    /// Maximum number of datagrams in a batch.
    pub const BATCH: usize = BATCH;
    /// Maximum number of datagrams that can wait in a queue.
    pub const CAPACITY: usize = FRAMES;

    pub(crate) fn new(socket: XdpSocket) -> Self {
        let packets = Vec::with_capacity(BATCH);
        Self { socket, packets, id_key: RandomState::new(), ids: 0, replies: 0 }
    }

    /// Replaces the batch with the next frames, and returns their number.
    pub fn receive(&mut self) -> usize {
        let count = self.socket.receive();
        self.packets.clear();
        self.packets.extend(self.socket.received().map(Packet::read));
        count
    }

    /// Returns the headers of each datagram in the batch, or `None` for a damaged or discarded datagram.
    #[inline]
    pub fn packets(&self) -> &[Option<Packet>] {
        &self.packets
    }

    /// Prevents answers to the unwanted datagrams of the batch, and returns their number.
    pub fn discard(&mut self, is_unwanted: impl Fn(&Packet) -> bool) -> usize {
        self.packets
            .iter_mut()
            .filter_map(|slot| slot.take_if(|packet| is_unwanted(packet)))
            .count()
    }

    /// Returns the buffer that starts with the payload of datagram `n`.
    #[inline]
    pub fn buffer(&self, n: usize) -> Option<&[u8]> {
        self.socket.frame(n)?.get(self.packets.get(n)?.as_ref()?.payload_at..)
    }

    /// Returns the headers and the buffer of datagram `n`, or `None` once its answer is queued.
    #[inline]
    pub fn datagram(&mut self, n: usize) -> Option<(&Packet, &mut [u8])> {
        let packet = self.packets.get(n)?.as_ref()?;
        Some((packet, self.socket.frame_mut(n)?.get_mut(packet.payload_at..)?))
    }

    /// Queues the first `length` bytes in the buffer of datagram `n` as its answer.
    pub fn reply(&mut self, n: usize, length: usize) {
        let id = self.next_id();
        if let (Some(Some(packet)), Some(frame)) = (self.packets.get(n), self.socket.frame_mut(n))
            && let Some(length) = packet.write_reply(frame, length, id)
        {
            self.socket.queue(n, length);
        }
    }

    /// Returns the answer that was queued for datagram `n`.
    pub fn answer(&self, n: usize) -> Option<&[u8]> {
        self.socket.queued(n)?.get(self.packets.get(n)?.as_ref()?.payload_at..)
    }

    /// Sends the queued answers, and returns the number of answers that the device dropped.
    pub fn send(&mut self) -> usize {
        self.socket.send()
    }

    /// Returns whether answers are waiting for the device. If so, call [`Self::send`] again soon.
    #[inline]
    pub fn has_backlog(&self) -> bool {
        self.socket.has_backlog()
    }

    fn next_id(&mut self) -> u16 {
        let is_used_up = self.replies.is_multiple_of(4);
        self.ids = if is_used_up { self.id_key.hash_one(self.replies) } else { self.ids >> 16 };
        self.replies += 1;
        self.ids as u16
    }
}

impl AsFd for Queue {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}
