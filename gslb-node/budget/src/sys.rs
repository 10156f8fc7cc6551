//! Counts the allocations and the CPU time of each thread.

#![expect(unsafe_code, reason = "a global allocator, and a clock that the standard library lacks")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::time::Duration;

/// The allocations of one thread since it started, in bytes.
#[derive(Clone, Copy)]
pub(crate) struct Allocated {
    /// Bytes allocated minus bytes freed. Negative if the thread freed memory that other threads allocated.
    pub(crate) net: i64,
    pub(crate) peak: i64,
    /// Size of the largest block that resulted from a reallocation.
    pub(crate) largest_block: i64,
}

thread_local! {
    // The thread-local is const-initialized and has no destructor, so accessing it never allocates.
    static ALLOCATED: Cell<Allocated> =
        const { Cell::new(Allocated { net: 0, peak: 0, largest_block: 0 }) };
}

pub(crate) fn allocated() -> Allocated {
    ALLOCATED.get()
}

/// Runs `bookkeeping` without charging its allocations to the measured work.
pub(crate) fn uncounted<T>(bookkeeping: impl FnOnce() -> T) -> T {
    let before = ALLOCATED.get();
    let result = bookkeeping();
    ALLOCATED.set(before);
    result
}

#[inline]
fn count(freed: usize, block: usize) {
    let Allocated { net, peak, largest_block } = ALLOCATED.get();
    // The casts cannot overflow, because an allocation has at most `isize::MAX` bytes.
    let (freed, block) = (freed as i64, block as i64);
    let net = net.wrapping_add(block - freed);
    let largest_block = if freed > 0 { largest_block.max(block) } else { largest_block };
    ALLOCATED.set(Allocated { net, peak: peak.max(net), largest_block });
}

struct CountingAllocator;

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

// SAFETY: every call is passed to the system allocator unchanged, and counting neither allocates nor panics.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(0, layout.size());
        // SAFETY: the caller upholds the same contract.
        unsafe { System.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        count(0, layout.size());
        // SAFETY: the caller upholds the same contract.
        unsafe { System.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count(layout.size(), size);
        // SAFETY: the caller upholds the same contract, and the block came from the system allocator.
        unsafe { System.realloc(block, layout, size) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        count(layout.size(), 0);
        // SAFETY: the caller upholds the same contract, and the block came from the system allocator.
        unsafe { System.dealloc(block, layout) }
    }
}

/// Returns the CPU time that the calling thread has used.
pub(crate) fn cpu_time() -> Duration {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the pointer refers to a local of the expected type.
    unsafe { libc::clock_gettime(libc::CLOCK_THREAD_CPUTIME_ID, &raw mut time) };
    Duration::new(time.tv_sec.try_into().unwrap_or(0), time.tv_nsec.try_into().unwrap_or(0))
}
