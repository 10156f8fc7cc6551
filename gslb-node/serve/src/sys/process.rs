//! CPU affinity and priority of threads, and returning memory to the system.

#![expect(unsafe_code, reason = "calls that the standard library does not have")]

use std::mem::zeroed;

/// Returns the CPUs that the calling thread may use, or an empty list if the system call fails.
pub(super) fn usable_cpus() -> Vec<usize> {
    // SAFETY: the CPU set is a local of the size that is passed, and the CPU numbers are below CPU_SETSIZE.
    unsafe {
        let mut allowed: libc::cpu_set_t = zeroed();
        if libc::sched_getaffinity(0, size_of_val(&allowed), &raw mut allowed) != 0 {
            return Vec::new();
        }
        (0..libc::CPU_SETSIZE as usize).filter(|cpu| libc::CPU_ISSET(*cpu, &allowed)).collect()
    }
}

/// Pins the calling thread to the `n`-th CPU that it may use. A failure is harmless and is ignored.
pub(crate) fn pin_to_cpu(n: usize) {
    let Some(cpu) = usable_cpus().get(n).copied() else { return };
    // SAFETY: the CPU set is a local of the size that is passed, and the CPU number came from a set of the same size.
    unsafe {
        let mut one: libc::cpu_set_t = zeroed();
        libc::CPU_SET(cpu, &mut one);
        libc::sched_setaffinity(0, size_of_val(&one), &raw const one);
    }
}

/// Raises the priority of the calling thread above the other threads of the process, if permitted (CAP_SYS_NICE).
pub(crate) fn raise_priority() {
    set_nice(-10);
}

fn set_nice(nice: i32) {
    // SAFETY: the call takes three integers; 0 means the calling thread.
    unsafe { libc::setpriority(libc::PRIO_PROCESS, 0, nice) };
}

/// Makes glibc return large memory blocks to the system as soon as they are freed. Call this function once, before the
/// node starts any threads.
///
/// By default, glibc retains freed blocks below a threshold, and raises that threshold to the largest block ever freed,
/// up to 32 MiB. That wastes tens of MiB after a large zone has been processed.
pub fn limit_malloc_thresholds() {
    #[cfg(target_env = "gnu")]
    // SAFETY: the calls take integers and change two settings of the allocator.
    unsafe {
        libc::mallopt(libc::M_MMAP_THRESHOLD, LARGE_BLOCK);
        libc::mallopt(libc::M_TRIM_THRESHOLD, LARGE_BLOCK);
    }
}

/// Size in bytes from which the allocator maps a block directly from the system and returns it when freed.
#[cfg(target_env = "gnu")]
const LARGE_BLOCK: libc::c_int = 256 << 10;

/// Returns freed memory to the system. glibc would otherwise retain it for reuse, and compiling a large zone
/// temporarily takes several times the zone's size.
pub fn release_free_memory() {
    #[cfg(target_env = "gnu")]
    // SAFETY: the call takes an integer and only touches memory that is free.
    unsafe {
        libc::malloc_trim(0)
    };
}
