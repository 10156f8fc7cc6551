//! Measures the time for which a core is busy, including interrupts and kernel threads.
//!
//! `/proc/stat` is too coarse for that. Instead, a thread of the lowest scheduling class counts the time that it gets.

use crate::cpu;
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Barrier};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// A longer gap between two readings of the clock means that something else used the core.
const GAP_MAX: Duration = Duration::from_nanos(500);

pub(super) struct IdleMeter {
    shared: Arc<Shared>,
    thread: JoinHandle<()>,
}

struct Shared {
    idle_ns: AtomicU64,
    stop: AtomicBool,
    ready: Barrier,
}

impl IdleMeter {
    pub(super) fn start(core: usize) -> Self {
        let shared =
            Arc::new(Shared { idle_ns: 0.into(), stop: false.into(), ready: Barrier::new(2) });
        let own = Arc::clone(&shared);
        let thread = thread::spawn(move || {
            cpu::pin(core);
            let id = nix::unistd::gettid().to_string();
            let status = Command::new("chrt").args(["--idle", "--pid", "0", &id]).status();
            own.ready.wait();
            assert!(status.is_ok_and(|status| status.success()), "chrt sets the idle class");
            let (mut last, mut idle) = (Instant::now(), Duration::ZERO);
            while !own.stop.load(Relaxed) {
                let now = Instant::now();
                if now - last < GAP_MAX {
                    idle += now - last;
                    own.idle_ns.store(idle.as_nanos() as u64, Relaxed);
                }
                last = now;
            }
        });
        shared.ready.wait();
        Self { shared, thread }
    }

    /// Runs `work` on the calling thread, and returns the time for which the measured core was busy meanwhile.
    pub(super) fn busy_during(&self, work: impl FnOnce()) -> Duration {
        let (start, idle_before) = (Instant::now(), self.shared.idle_ns.load(Relaxed));
        work();
        let idle = Duration::from_nanos(self.shared.idle_ns.load(Relaxed) - idle_before);
        start.elapsed().saturating_sub(idle)
    }

    pub(super) fn stop(self) {
        self.shared.stop.store(true, Relaxed);
        self.thread.join().expect("the idle meter does not panic");
    }
}
