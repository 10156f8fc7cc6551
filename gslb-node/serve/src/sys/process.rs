//! CPU affinity and priority of threads, and returning memory to the system.

#![expect(unsafe_code, reason = "calls that the standard library does not have")]

use std::mem::zeroed;

/// The CPUs that the calling thread may use; none if the system does not tell.
pub(super) fn usable_cpus() -> Vec<usize> {
    // SAFETY: the set is a local of the size that is told, and CPU numbers are below CPU_SETSIZE.
    unsafe {
        let mut allowed: libc::cpu_set_t = zeroed();
        if libc::sched_getaffinity(0, size_of_val(&allowed), &raw mut allowed) != 0 {
            return Vec::new();
        }
        (0..libc::CPU_SETSIZE as usize).filter(|cpu| libc::CPU_ISSET(*cpu, &allowed)).collect()
    }
}

/// Ties the calling thread to the `n`-th of the CPUs that it may use; not being allowed to does no
/// harm.
pub(crate) fn pin_to_cpu(n: usize) {
    let Some(cpu) = usable_cpus().get(n).copied() else { return };
    // SAFETY: the set is a local of the size that is told, and the CPU is one of a set of that size.
    unsafe {
        let mut one: libc::cpu_set_t = zeroed();
        libc::CPU_SET(cpu, &mut one);
        libc::sched_setaffinity(0, size_of_val(&one), &raw const one);
    }
}

/// Has the calling thread go before all others of the process, where that is allowed (CAP_SYS_NICE).
pub(crate) fn go_first() {
    set_nice(-10);
}

fn set_nice(nice: i32) {
    // SAFETY: the call takes three integers; 0 means the calling thread.
    unsafe { libc::setpriority(libc::PRIO_PROCESS, 0, nice) };
}

/// Has the C library give large blocks back as soon as they are freed. By itself it raises its
/// threshold to the largest block that was ever freed, up to 32 MiB, and keeps what is below: tens of
/// MiB after a large zone. Called once, before the node has threads.
pub fn keep_no_large_blocks() {
    #[cfg(target_env = "gnu")]
    // SAFETY: the calls take integers and change two settings of the allocator.
    unsafe {
        libc::mallopt(libc::M_MMAP_THRESHOLD, LARGE_BLOCK);
        libc::mallopt(libc::M_TRIM_THRESHOLD, LARGE_BLOCK);
    }
}

/// Bytes from which on a block is the system's rather than the allocator's.
#[cfg(target_env = "gnu")]
const LARGE_BLOCK: libc::c_int = 256 << 10;

/// Gives memory that was freed back to the system: the C library would keep it for later, and a
/// large zone takes several times its size while it is compiled.
pub fn give_back_memory() {
    #[cfg(target_env = "gnu")]
    // SAFETY: the call takes an integer and only touches memory that is free.
    unsafe {
        libc::malloc_trim(0)
    };
}
