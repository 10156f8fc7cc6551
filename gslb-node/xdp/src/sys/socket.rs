//! An AF_XDP socket with its frames and its four rings.
//!
//! ```text
//! fill -> kernel -> receive -> batch -> transmit -> kernel -> completion -> fill
//!                                  `-> no answer -> fill
//! ```
//!
//! Invariants: each frame is in one place at a time. Every ring can hold all frames, so it is never full. The kernel
//! writes only to frames from the fill ring, which gets frames only while the batch is being replaced.

use super::checked;
use super::ring::{Mapping, RING_SIZE, Ring};
use crate::attachment::Mode;
use crate::flush::flush;
use libc::xdp_desc;
use socket2::{Domain, Socket, Type};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::{io, ptr, slice};

/// Maximum number of frames in a batch.
pub(crate) const BATCH: usize = 64;
/// Maximum number of frames of a socket.
pub(crate) const FRAMES: usize = RING_SIZE as usize;
/// Minimum number of frames of a socket. A driver needs about as many to fill its receive ring.
const FRAMES_MIN: usize = 512;
/// Size of a frame. The kernel reserves the first 256 bytes.
const FRAME_SIZE: u64 = 2_048;
/// The socket option for the number of frames that one call sends in copy mode. The default is 32.
const XDP_MAX_TX_SKB_BUDGET: i32 = 9;

/// The size of the frames of all open sockets, in bytes.
static FRAME_BYTES: AtomicU64 = AtomicU64::new(0);

/// Returns the memory that the frames of all open queues lock, in bytes.
pub fn frame_bytes() -> u64 {
    FRAME_BYTES.load(Relaxed)
}

/// Returns the number of frames of a socket that should use at most `memory_bytes`.
fn frame_count(memory_bytes: u64) -> usize {
    (memory_bytes / FRAME_SIZE).clamp(FRAMES_MIN as u64, FRAMES as u64) as usize
}

/// The frame counts of a socket.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Progress {
    pub(crate) received: u64,
    /// Frames that the kernel dropped because the node had no free frame.
    pub(crate) overflowed: u64,
    /// Frames that were put into the transmit ring.
    pub(crate) submitted: u64,
    /// Frames that the device accepted.
    pub(crate) sent: u64,
    /// Whether the transmit ring still held frames after the last attempt to send.
    pub(crate) is_waiting: bool,
}

/// The part of a socket that another thread can observe.
#[derive(Debug)]
#[repr(align(128))]
pub(crate) struct Monitor {
    socket: Socket,
    received: AtomicU64,
    submitted: AtomicU64,
    sent: AtomicU64,
    is_waiting: AtomicBool,
}

impl Monitor {
    pub(crate) fn progress(&self) -> Progress {
        // SAFETY: the statistics are integers.
        let kernel = unsafe { option::<libc::xdp_statistics>(&self.socket, libc::XDP_STATISTICS) };
        Progress {
            received: self.received.load(Relaxed),
            overflowed: kernel.map_or(0, |kernel| kernel.rx_dropped + kernel.rx_ring_full),
            submitted: self.submitted.load(Relaxed),
            sent: self.sent.load(Relaxed),
            is_waiting: self.is_waiting.load(Relaxed),
        }
    }
}

/// A frame of the current batch.
#[derive(Clone, Copy, Debug)]
struct Frame {
    /// Offset of the frame's first byte in the frame memory.
    address: u64,
    length: u32,
    state: FrameState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FrameState {
    Received,
    Queued,
    Submitted,
}

#[derive(Debug)]
pub(crate) struct XdpSocket {
    monitor: Arc<Monitor>,
    fill: Ring<u64>,
    receive: Ring<xdp_desc>,
    transmit: Ring<xdp_desc>,
    completion: Ring<u64>,
    memory: Mapping,
    batch: Vec<Frame>,
    /// Scratch space for the frames that return to the fill ring.
    free: Vec<u64>,
    /// Number of submitted frames that the device dropped.
    dropped: u64,
}

impl Drop for XdpSocket {
    fn drop(&mut self) {
        FRAME_BYTES.fetch_sub(self.memory.length as u64, Relaxed);
    }
}

impl XdpSocket {
    pub(crate) fn open(
        device_index: u32,
        queue: u32,
        preferred: Mode,
        memory_bytes: u64,
    ) -> io::Result<Self> {
        let frames = frame_count(memory_bytes);
        let socket = Socket::new(Domain::from(libc::AF_XDP), Type::RAW, None)?;
        let memory = Mapping::anonymous(frames * FRAME_SIZE as usize)?;
        let (addr, len) = (memory.start as u64, memory.length as u64);
        let area = libc::xdp_umem_reg_v1 { addr, len, chunk_size: FRAME_SIZE as u32, headroom: 0 };
        set_option(&socket, libc::XDP_UMEM_REG, &area)?;
        let umem_rings = [libc::XDP_UMEM_FILL_RING, libc::XDP_UMEM_COMPLETION_RING];
        for ring in [libc::XDP_RX_RING, libc::XDP_TX_RING].into_iter().chain(umem_rings) {
            set_option(&socket, ring, &RING_SIZE)?;
        }
        // Older kernels lack this option, and need two calls per batch.
        let _ = set_option(&socket, XDP_MAX_TX_SKB_BUDGET, &(2 * BATCH as u32));
        let [received, submitted, sent] = Default::default();
        let monitor =
            Arc::new(Monitor { socket, received, submitted, sent, is_waiting: false.into() });
        let fd = monitor.socket.as_fd();
        // SAFETY: the layouts are integers. Each ring was sized above, and is mapped with its own layout and entry type.
        let mut this = unsafe {
            let layouts: libc::xdp_mmap_offsets = option(&monitor.socket, libc::XDP_MMAP_OFFSETS)?;
            Self {
                fill: Ring::map(fd, libc::XDP_UMEM_PGOFF_FILL_RING, layouts.fr)?,
                receive: Ring::map(fd, libc::XDP_PGOFF_RX_RING as u64, layouts.rx)?,
                transmit: Ring::map(fd, libc::XDP_PGOFF_TX_RING as u64, layouts.tx)?,
                completion: Ring::map(fd, libc::XDP_UMEM_PGOFF_COMPLETION_RING, layouts.cr)?,
                monitor,
                memory,
                batch: Vec::with_capacity(BATCH),
                free: (0..frames as u64).map(|n| n * FRAME_SIZE).collect(),
                dropped: 0,
            }
        };
        FRAME_BYTES.fetch_add(len, Relaxed);
        this.recycle();
        this.bind(device_index, queue, preferred)?;
        Ok(this)
    }

    fn bind(&self, device_index: u32, queue: u32, preferred: Mode) -> io::Result<()> {
        // Without a mode flag, the kernel tries zero copy first.
        let mode = if preferred == Mode::Copy { libc::XDP_COPY } else { 0 };
        let address = libc::sockaddr_xdp {
            sxdp_family: libc::AF_XDP as u16,
            sxdp_flags: mode | libc::XDP_USE_NEED_WAKEUP,
            sxdp_ifindex: device_index,
            sxdp_queue_id: queue,
            sxdp_shared_umem_fd: 0,
        };
        let (fd, size) = (self.as_fd().as_raw_fd(), size_of_val(&address) as libc::socklen_t);
        // SAFETY: the pointer refers to an address of the given size.
        checked(unsafe { libc::bind(fd, (&raw const address).cast(), size) }).map(drop)
    }

    pub(crate) fn mode(&self) -> io::Result<Mode> {
        // SAFETY: the option is an integer.
        let flags: u32 = unsafe { option(&self.monitor.socket, libc::XDP_OPTIONS) }?;
        Ok(if flags & libc::XDP_OPTIONS_ZEROCOPY == 0 { Mode::Copy } else { Mode::ZeroCopy })
    }

    pub(crate) fn monitor(&self) -> Arc<Monitor> {
        Arc::clone(&self.monitor)
    }

    /// Replaces the batch with the next received frames, and returns their number.
    pub(crate) fn receive(&mut self) -> usize {
        self.recycle();
        self.receive.consume(BATCH as u32, |xdp_desc { addr, len, .. }| {
            self.batch.push(Frame { address: addr, length: len, state: FrameState::Received });
        });
        self.monitor.received.fetch_add(self.batch.len() as u64, Relaxed);
        // Touch all frames before parsing any, so that their cache misses overlap.
        let edges = self.received().flat_map(|frame| [frame.first(), frame.last()]);
        std::hint::black_box(edges.flatten().fold(0, |all, byte| all ^ byte));
        self.batch.len()
    }

    /// Ends the batch, and returns its unanswered frames and all sent frames to the kernel.
    fn recycle(&mut self) {
        let unanswered = self.batch.drain(..).filter(|frame| frame.state != FrameState::Submitted);
        self.free.extend(unanswered.map(|frame| frame.address));
        self.completion.consume(RING_SIZE, |address| self.free.push(address));
        // The kernel can publish its position in the fill ring late, so keep any frames that do not fit yet.
        let starts = self.free.iter().map(|address| address - address % FRAME_SIZE);
        let count = self.fill.produce(starts);
        self.free.drain(..count as usize);
    }

    /// Returns the received bytes of each frame in the batch.
    pub(crate) fn received(&self) -> impl Iterator<Item = &[u8]> {
        (0..self.batch.len()).map(|n| self.contents(n).unwrap_or_default())
    }

    /// Returns the bytes that were queued for sending in frame `n`.
    pub(crate) fn queued(&self, n: usize) -> Option<&[u8]> {
        self.batch.get(n).filter(|frame| frame.state != FrameState::Received)?;
        self.contents(n)
    }

    fn contents(&self, n: usize) -> Option<&[u8]> {
        self.frame(n)?.get(..self.batch.get(n)?.length as usize)
    }

    /// Returns frame `n` of the batch, including the free space after its contents.
    #[inline]
    pub(crate) fn frame(&self, n: usize) -> Option<&[u8]> {
        let (start, length) = self.locate(self.batch.get(n)?)?;
        // SAFETY: the range is in the mapping, and the kernel does not write to the frames of the batch.
        Some(unsafe { slice::from_raw_parts(start, length) })
    }

    /// Returns frame `n` for writing, or `None` once the frame is queued.
    #[inline]
    pub(crate) fn frame_mut(&mut self, n: usize) -> Option<&mut [u8]> {
        let frame = self.batch.get(n).filter(|frame| frame.state == FrameState::Received)?;
        let (start, length) = self.locate(frame)?;
        // SAFETY: the range is in the mapping, the frame is in no ring, and `self` is borrowed exclusively.
        Some(unsafe { slice::from_raw_parts_mut(start, length) })
    }

    #[inline]
    fn locate(&self, &Frame { address, .. }: &Frame) -> Option<(*mut u8, usize)> {
        let start = self.memory.start.wrapping_add(address as usize);
        let length = (FRAME_SIZE - address % FRAME_SIZE) as usize;
        (address < self.memory.length as u64).then_some((start, length))
    }

    /// Marks the first `length` bytes of frame `n` for sending.
    pub(crate) fn queue(&mut self, n: usize, length: usize) {
        if let Some(frame @ Frame { state: FrameState::Received, .. }) = self.batch.get_mut(n) {
            (frame.length, frame.state) = (length as u32, FrameState::Queued);
        }
    }

    /// Returns whether the last call to [`Self::send`] left frames in the transmit ring.
    #[inline]
    pub(crate) fn has_backlog(&self) -> bool {
        self.monitor.is_waiting.load(Relaxed)
    }

    /// Sends the queued frames and the backlog. Returns the number of frames that the device dropped.
    pub(crate) fn send(&mut self) -> usize {
        let queued = self.batch.iter_mut().filter(|frame| frame.state == FrameState::Queued);
        let count = u64::from(self.transmit.produce(queued.map(|frame| {
            frame.state = FrameState::Submitted;
            xdp_desc { addr: frame.address, len: frame.length, options: 0 }
        })));
        let wake = || self.monitor.socket.send_with_flags(&[], libc::MSG_DONTWAIT).map(drop);
        let waiting = if self.transmit.needs_wakeup() { self.transmit.len() } else { 0 };
        let dropped = u64::from(flush(waiting, wake));
        let waiting = self.transmit.len();
        self.dropped += dropped;
        let submitted = self.monitor.submitted.fetch_add(count, Relaxed) + count;
        self.monitor
            .sent
            .store(submitted.saturating_sub(self.dropped + u64::from(waiting)), Relaxed);
        self.monitor.is_waiting.store(waiting > 0, Relaxed);
        dropped as usize
    }
}

impl AsFd for XdpSocket {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.monitor.socket.as_fd()
    }
}

fn set_option<T>(socket: &Socket, name: i32, value: &T) -> io::Result<()> {
    let (value, size) = (ptr::from_ref(value).cast(), size_of::<T>() as libc::socklen_t);
    // SAFETY: the pointer refers to a value of the given size, which the kernel only reads.
    checked(unsafe { libc::setsockopt(socket.as_raw_fd(), libc::SOL_XDP, name, value, size) })
        .map(drop)
}

/// Reads a socket option.
///
/// # Safety
/// Every bit pattern must be a valid `T`.
unsafe fn option<T>(socket: &Socket, name: i32) -> io::Result<T> {
    let (fd, mut size) = (socket.as_raw_fd(), size_of::<T>() as libc::socklen_t);
    // SAFETY: the kernel writes at most `size` bytes, and the caller guarantees that any bytes are valid.
    unsafe {
        let mut value: T = std::mem::zeroed();
        checked(libc::getsockopt(fd, libc::SOL_XDP, name, (&raw mut value).cast(), &raw mut size))?;
        Ok(value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_fit_the_memory_within_their_limits() {
        let kib = |memory_kib: u64| (frame_count(memory_kib << 10) as u64 * FRAME_SIZE) >> 10;
        assert_eq!([0, 1_024, 3_001, 8_192, 8_194].map(kib), [1_024, 1_024, 3_000, 8_192, 8_192]);
    }
}
