//! Chooses the slowdown factor, by which tests multiply their timeouts. The factor depends on the CPU time that this
//! process can get.

use std::num::NonZero;
use std::thread;
use std::time::{Duration, Instant};

/// The deadlines of the tests assume at least this many idle cores.
const CORES_MIN: usize = 2;

const SAMPLE: Duration = Duration::from_secs(1);

/// The unit of the times in `/proc/self/stat` (`USER_HZ`).
const TICKS_PER_SECOND: f64 = 100.0;

/// Tolerance that is subtracted before the ratio of expected to available cores is rounded up to the slowdown factor.
/// For example, a ratio of 1.2 still gives a factor of 1.
const TOLERANCE: f64 = 0.3;

/// Prints and returns the slowdown factor: the configured value, or else a value derived from a CPU measurement.
pub(crate) fn choose_slowdown(configured: Option<u32>) -> u32 {
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    let (factor, reason) = match configured {
        Some(factor) => (factor, "set in the environment".to_owned()),
        None => match available_cores(cores) {
            Some(available) => {
                (factor_for(cores, available), format!("{available:.1} of {cores} cores available"))
            }
            None => (1, "CPU time cannot be measured".to_owned()),
        },
    };
    println!("{}={factor} multiplies all test deadlines ({reason})", gslb_slowdown::VARIABLE);
    factor
}

/// Keeps every core busy, and returns the CPU seconds per second that this process received.
fn available_cores(cores: usize) -> Option<f64> {
    let (before, start) = (cpu_seconds()?, Instant::now());
    thread::scope(|scope| {
        for _ in 0..cores {
            scope.spawn(|| {
                while start.elapsed() < SAMPLE {
                    std::hint::spin_loop();
                }
            });
        }
    });
    Some((cpu_seconds()? - before) / start.elapsed().as_secs_f64())
}

/// Returns the user and system time of all threads of this process.
fn cpu_seconds() -> Option<f64> {
    let stat = std::fs::read_to_string("/proc/self/stat").ok()?;
    // The command name is field 2 and may contain spaces. The times are fields 14 and 15.
    let times = stat.rsplit_once(") ")?.1.split(' ').skip(11).take(2);
    let ticks: Option<f64> = times.map(|ticks| ticks.parse::<f64>().ok()).sum();
    Some(ticks? / TICKS_PER_SECOND)
}

/// Returns the slowdown factor, which is the ratio of expected to available cores, rounded up. The tests expect all
/// cores of the machine, because the number of test threads grows with the number of cores.
fn factor_for(cores: usize, available: f64) -> u32 {
    let ratio = cores.max(CORES_MIN) as f64 / available;
    ((ratio - TOLERANCE).ceil() as u32).clamp(1, gslb_slowdown::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_factor_grows_as_less_cpu_is_available() {
        assert_eq!([2.0, 1.7, 1.0, 0.5, 0.0].map(|cores| factor_for(2, cores)), [1, 1, 2, 4, 10]);
        assert_eq!(factor_for(1, 1.0), 2);
        assert_eq!(factor_for(16, 8.0), 2);
    }
}
