//! Memory mappings, and the rings through which the node and the kernel pass frames to each other.

use std::io;
use std::marker::PhantomData;
use std::os::fd::{AsRawFd, BorrowedFd};
use std::sync::atomic::{AtomicU32, Ordering};

/// Number of entries in each ring, which must be a power of two.
pub(super) const RING_SIZE: u32 = 4_096;

/// A readable and writable memory mapping.
#[derive(Debug)]
pub(super) struct Mapping {
    pub(super) start: *mut u8,
    pub(super) length: usize,
}

// SAFETY: the mapping has one owner, and is not tied to a thread.
unsafe impl Send for Mapping {}

impl Mapping {
    /// Maps zeroed memory, in huge pages if they are available. With small pages, every frame would miss the TLB.
    pub(super) fn anonymous(length: usize) -> io::Result<Self> {
        let mapping = Self::new(length, libc::MAP_PRIVATE | libc::MAP_ANONYMOUS, -1, 0)?;
        // SAFETY: the range is the mapping, and the advice does not change its contents.
        unsafe { libc::madvise(mapping.start.cast(), length, libc::MADV_HUGEPAGE) };
        Ok(mapping)
    }

    fn new(length: usize, flags: i32, fd: i32, offset: u64) -> io::Result<Self> {
        let access = libc::PROT_READ | libc::PROT_WRITE;
        let offset = offset.try_into().map_err(|_| io::ErrorKind::Unsupported)?;
        // SAFETY: the kernel chooses the address, so no existing memory is affected.
        match unsafe { libc::mmap(std::ptr::null_mut(), length, access, flags, fd, offset) } {
            libc::MAP_FAILED => Err(io::Error::last_os_error()),
            start => Ok(Self { start: start.cast(), length }),
        }
    }
}

impl Drop for Mapping {
    fn drop(&mut self) {
        // SAFETY: every reference into the mapping borrows its owner, so none is left.
        unsafe { libc::munmap(self.start.cast(), self.length) };
    }
}

/// A ring with one producer and one consumer, of which one is the kernel.
#[derive(Debug)]
pub(super) struct Ring<T> {
    mapping: Mapping,
    layout: libc::xdp_ring_offset,
    entries: PhantomData<T>,
}

impl<T: Copy> Ring<T> {
    /// Maps a ring of an AF_XDP socket.
    ///
    /// # Safety
    /// The ring at `offset` must have [`RING_SIZE`] entries of type `T`, and the kernel must have reported `layout`.
    pub(super) unsafe fn map(
        socket: BorrowedFd<'_>,
        offset: u64,
        layout: libc::xdp_ring_offset,
    ) -> io::Result<Self> {
        let length = layout.desc as usize + RING_SIZE as usize * size_of::<T>();
        let flags = libc::MAP_SHARED | libc::MAP_POPULATE;
        let mapping = Mapping::new(length, flags, socket.as_raw_fd(), offset)?;
        Ok(Self { mapping, layout, entries: PhantomData })
    }

    /// Returns the number of entries that the consumer has not taken yet.
    #[inline]
    pub(super) fn len(&self) -> u32 {
        let produced = self.word(self.layout.producer).load(Ordering::Acquire);
        produced.wrapping_sub(self.word(self.layout.consumer).load(Ordering::Acquire))
    }

    /// Returns whether the kernel needs a system call to process the ring.
    pub(super) fn needs_wakeup(&self) -> bool {
        self.word(self.layout.flags).load(Ordering::Relaxed) & libc::XDP_RING_NEED_WAKEUP != 0
    }

    /// Appends as many entries as fit to a ring that the kernel consumes, and returns their number.
    pub(super) fn produce(&mut self, entries: impl IntoIterator<Item = T>) -> u32 {
        let producer = self.word(self.layout.producer);
        let (first, mut count) = (producer.load(Ordering::Relaxed), 0);
        for entry in entries.into_iter().take(RING_SIZE.saturating_sub(self.len()) as usize) {
            // SAFETY: the slot is free, and the kernel does not read it before the store below.
            unsafe { self.slot(first.wrapping_add(count)).write(entry) };
            count += 1;
        }
        producer.store(first.wrapping_add(count), Ordering::Release);
        count
    }

    /// Takes at most `limit` entries from a ring that the kernel produces.
    pub(super) fn consume(&mut self, limit: u32, mut take: impl FnMut(T)) {
        let consumer = self.word(self.layout.consumer);
        let (first, count) = (consumer.load(Ordering::Relaxed), self.len().min(limit));
        for n in 0..count {
            // SAFETY: the kernel has published the slot, and does not reuse it before the store below.
            take(unsafe { self.slot(first.wrapping_add(n)).read() });
        }
        consumer.store(first.wrapping_add(count), Ordering::Release);
    }

    fn slot(&self, position: u32) -> *mut T {
        let entries = self.mapping.start.wrapping_add(self.layout.desc as usize).cast::<T>();
        entries.wrapping_add((position % RING_SIZE) as usize)
    }

    #[inline]
    fn word(&self, offset: u64) -> &AtomicU32 {
        // SAFETY: each caller passes an offset from the layout, which locates an aligned word in the mapping.
        unsafe { AtomicU32::from_ptr(self.mapping.start.add(offset as usize).cast()) }
    }
}
