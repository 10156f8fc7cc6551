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

/// The nice value of the DNS workers, if the process may use it (`LimitNICE` or CAP_SYS_NICE).
const WORKER_NICE: i32 = -10;
/// The time slice that the DNS workers request, which is the shortest that Linux allows.
const WORKER_SLICE_NS: u64 = 100_000;

/// Lets the calling thread take precedence over the other threads of the process, as far as that is permitted.
///
/// Since Linux 6.12, a waking thread can preempt a thread with a longer time slice. A short slice needs no privilege,
/// and does not increase the thread's share of the CPU. Older kernels ignore it.
pub(crate) fn raise_priority() {
    // SAFETY: the calls take integers, and a `sched_attr` of the stated size. Thread 0 is the calling thread.
    unsafe {
        libc::setpriority(libc::PRIO_PROCESS, 0, WORKER_NICE);
        if libc::sched_getscheduler(0) == libc::SCHED_OTHER {
            let attributes = libc::sched_attr {
                size: size_of::<libc::sched_attr>() as u32,
                sched_nice: libc::getpriority(libc::PRIO_PROCESS, 0),
                sched_runtime: WORKER_SLICE_NS,
                ..zeroed()
            };
            libc::syscall(libc::SYS_sched_setattr, 0, &raw const attributes, 0);
        }
    }
}

/// Moves the calling thread, and the threads that it starts, from a real-time scheduling class to the normal class.
///
/// If the node is started in a real-time class, only the DNS threads keep it. Real-time threads of equal priority do not
/// preempt each other, so a query could otherwise wait 100 ms while a serving set is built.
pub fn leave_real_time_class() {
    // SAFETY: the calls take integers, and a `sched_param`, for which zero is valid. Thread 0 is the calling thread.
    unsafe {
        if [libc::SCHED_FIFO, libc::SCHED_RR].contains(&libc::sched_getscheduler(0)) {
            libc::sched_setscheduler(0, libc::SCHED_OTHER, &zeroed());
        }
    }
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
