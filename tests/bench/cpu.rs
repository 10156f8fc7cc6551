//! CPU affinity and CPU time measurement.

use nix::sched::{CpuSet, sched_getaffinity, sched_setaffinity};
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike as _;
use nix::unistd::Pid;

/// Returns the cores that this process may run on.
pub(crate) fn allowed() -> Vec<usize> {
    let set = sched_getaffinity(Pid::from_raw(0)).unwrap_or_default();
    (0..CpuSet::count()).filter(|core| set.is_set(*core).unwrap_or(false)).collect()
}

/// Pins the current thread to a core. Threads and processes that it starts later inherit the affinity.
pub(crate) fn pin(core: usize) {
    pin_thread(Pid::from_raw(0), core);
}

pub(crate) fn pin_thread(thread: Pid, core: usize) {
    let mut set = CpuSet::new();
    set.set(core).expect("the core number fits into a CPU set");
    sched_setaffinity(thread, &set).expect("the process may run on this core");
}

/// Returns the total CPU time of all exited child processes, in ns.
pub(crate) fn time_of_children() -> u64 {
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN).expect("getrusage succeeds");
    let used = usage.user_time() + usage.system_time();
    u64::try_from(used.num_nanoseconds()).expect("CPU time is not negative")
}

/// Returns the CPU time of a process including its exited threads, in ns. The resolution is 10 ms.
pub(crate) fn process_time(process: u32) -> u64 {
    let stat = std::fs::read_to_string(format!("/proc/{process}/stat")).expect("a running process");
    // The process name may contain spaces. User and system time are the 12th and 13th field after the name, in ticks of
    // 10 ms.
    let fields = stat.rsplit_once(')').expect("a name in brackets").1.split_whitespace();
    let ticks = fields.skip(11).take(2).map(|ticks| ticks.parse::<u64>().expect("a number"));
    ticks.sum::<u64>() * 10_000_000
}

/// Returns the CPU time of the existing threads of a process, in ns.
///
/// Reads `schedstat`, which counts nanoseconds, whereas `stat` counts ticks of 10 ms. The value lags for a running
/// thread, so call this function while the process is idle.
pub(crate) fn live_threads_time(process: u32) -> u64 {
    let tasks = std::fs::read_dir(format!("/proc/{process}/task")).expect("a running process");
    let times: Vec<u64> = tasks
        .flatten()
        .filter_map(|task| std::fs::read_to_string(task.path().join("schedstat")).ok())
        .filter_map(|text| text.split_whitespace().next()?.parse().ok())
        .collect();
    assert!(!times.is_empty(), "this kernel has no /proc/PID/task/TID/schedstat");
    times.iter().sum()
}
