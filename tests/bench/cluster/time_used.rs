//! Measures the CPU time of processes.

use gslb_tests::wait;
use std::time::{Duration, Instant};

/// Returns the CPU usage of each process over the next `seconds`, in percent of one core.
pub(crate) fn percent<const N: usize>(processes: [u32; N], seconds: u64) -> [f64; N] {
    let (start, before) = (Instant::now(), processes.map(cpu_ticks));
    let span = Duration::from_secs(seconds);
    // Sleep for the whole measurement period; there is no event to wait for.
    while start.elapsed() < span {
        std::thread::park_timeout(span.saturating_sub(start.elapsed()));
    }
    let span = start.elapsed().as_secs_f64();
    let after = processes.map(cpu_ticks);
    std::array::from_fn(|at| (after[at] - before[at]) as f64 / span)
}

/// Waits until the processes use less than 20 % of a core on average, which means that their background work is done.
pub(crate) fn wait_until_idle(processes: &[u32]) {
    wait::until_true("the nodes to be idle", || {
        let before: u64 = processes.iter().copied().map(cpu_ticks).sum();
        std::thread::park_timeout(Duration::from_millis(500));
        processes.iter().copied().map(cpu_ticks).sum::<u64>() - before < 10 * processes.len() as u64
    });
}

/// Returns the CPU time that a process has used so far, in ms.
pub(crate) fn ms(process: u32) -> f64 {
    cpu_ticks(process) as f64 * 10.0
}

/// Returns the CPU time that a process has used so far, including exited threads, in ticks of 10 ms.
fn cpu_ticks(process: u32) -> u64 {
    let stat = std::fs::read_to_string(format!("/proc/{process}/stat"));
    let stat = stat.expect("a running process");
    // Skip the process name, which may contain any character. Fields 14 and 15 in proc(5) are user and system time.
    let after_name = stat.rsplit(')').next().expect("a name in brackets");
    let numbers = after_name.split_whitespace().skip(11).take(2);
    numbers.map(|ticks| ticks.parse::<u64>().expect("ticks")).sum()
}
