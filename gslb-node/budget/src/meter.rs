//! Runs work on a dedicated thread, measures it, and stops it at the first checkpoint after a limit is exceeded.

use crate::cost::{Cost, Share};
use crate::memory::{Usage, headroom};
use crate::sys::{allocated, cpu_time, uncounted};
use geo::checkpoint::{self, Event, Object};
use std::cell::RefCell;
use std::fmt::Write as _;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicI64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

/// The memory headroom of the process is checked each time the work has grown by this many bytes.
const HEADROOM_EVERY_BYTES: i64 = 4 << 20;
/// Number of checkpoint steps between two readings of the wall clock. The CPU clock is read only once enough wall time
/// has passed for the CPU limit to be exceeded.
const CLOCK_EVERY_STEPS: u32 = 64;
/// Nice value of the measured thread, so that queries, probes and Raft take priority.
const NICE: i32 = 5;

/// Approximate memory held by all measured work in progress, in bytes.
static IN_PROGRESS_BYTES: AtomicI64 = AtomicI64::new(0);

thread_local! {
    static METER: RefCell<Option<Meter>> = const { RefCell::new(None) };
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    pub memory_bytes: u64,
    pub cpu: Duration,
}

impl Limits {
    /// Limits that stop the work only if the process is about to run out of memory.
    pub const NONE: Self = Self { memory_bytes: u64::MAX, cpu: Duration::MAX };
}

/// The reason why work was stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    MemoryLimit,
    CpuLimit,
    /// The process came close to its own memory limit, or could not start a thread.
    OutOfMemory,
}

#[derive(Debug)]
pub struct Measured<T> {
    pub result: Result<T, Stop>,
    /// Cost of the work. If the work was stopped, this is the cost up to that point.
    pub cost: Cost,
}

/// Returns the memory that this process uses apart from measured work in progress, in bytes.
pub fn memory_in_use() -> u64 {
    Usage::now().anonymous.saturating_sub(unsigned(IN_PROGRESS_BYTES.load(Ordering::Relaxed)))
}

/// Returns whether the calling thread is measured. Such a thread must not hand work to other threads.
pub fn is_measuring() -> bool {
    METER.with_borrow(Option::is_some)
}

/// Runs `work` on a low-priority thread and waits for it. Threads that `work` starts are not measured.
///
/// # Panics
/// If `work` panics.
pub fn run<T: Send>(limits: Limits, work: impl FnOnce() -> T + Send) -> Measured<T> {
    checkpoint::set_hook(on_checkpoint);
    let not_started = || Measured { result: Err(Stop::OutOfMemory), cost: Cost::default() };
    let measure = || {
        let _ = rustix::process::setpriority_process(None, NICE);
        METER.set(Some(Meter::new(limits)));
        let outcome = catch_unwind(AssertUnwindSafe(work));
        let (stop, cost) = METER.take()?.finish();
        // Read the stop reason from the meter, not from the result of the work. The work may have caught the unwind
        // that was meant to stop it.
        let result = match stop {
            Some(stop) => Err(stop),
            None => Ok(outcome.unwrap_or_else(|panic| resume_unwind(panic))),
        };
        Some(Measured { result, cost })
    };
    let measured = thread::scope(|scope| {
        let thread = thread::Builder::new().name("trial".to_owned()).spawn_scoped(scope, measure);
        thread.ok()?.join().unwrap_or_else(|panic| resume_unwind(panic))
    });
    measured.unwrap_or_else(not_started)
}

fn on_checkpoint(event: Event<'_>) {
    let must_stop = |meter: &RefCell<Option<Meter>>| {
        // Ignore a nested checkpoint. One can occur while the meter formats the name of an object.
        let Ok(mut meter) = meter.try_borrow_mut() else { return false };
        meter.as_mut().is_some_and(|meter| uncounted(|| meter.must_stop(event)))
    };
    if METER.try_with(must_stop) == Ok(true) && !thread::panicking() {
        // Unlike `panic!`, `resume_unwind` prints no message.
        resume_unwind(Box::new(()));
    }
}

fn unsigned(bytes: i64) -> u64 {
    bytes.try_into().unwrap_or(0)
}

struct Meter {
    limits: Limits,
    stop: Option<Stop>,
    cost: Cost,
    /// Net bytes that the thread had allocated before the work began.
    base_bytes: i64,
    /// Net bytes allocated at the last headroom check. This amount is included in [`IN_PROGRESS_BYTES`].
    published_bytes: i64,
    steps: u32,
    /// Earliest time at which the CPU limit can be reached. `None` if the limit can never be reached.
    cpu_due: Option<Instant>,
    section: Section,
}

/// A section of the measured work: everything since the last [`Event::Begin`].
struct Section {
    /// Names of the objects being worked on, one per line. The buffer is reused, since there may be 100,000 sections.
    objects: String,
    net_bytes: i64,
    since: Instant,
}

impl Meter {
    fn new(limits: Limits) -> Self {
        let now = Instant::now();
        Self {
            limits,
            stop: None,
            cost: Cost::default(),
            base_bytes: allocated().net,
            published_bytes: 0,
            steps: 0,
            cpu_due: now.checked_add(limits.cpu),
            section: Section { objects: String::new(), net_bytes: 0, since: now },
        }
    }

    fn net_bytes(&self) -> i64 {
        allocated().net - self.base_bytes
    }

    fn must_stop(&mut self, event: Event<'_>) -> bool {
        if self.stop.is_some() {
            return true;
        }
        let reserved =
            if let Event::Reserve(bytes) = event { bytes.min(1 << 60) as i64 } else { 0 };
        self.steps = self.steps.wrapping_add(1);
        let reads_clock =
            !matches!(event, Event::Step) || self.steps.is_multiple_of(CLOCK_EVERY_STEPS);
        self.stop =
            self.check_memory(reserved).or_else(|| reads_clock.then(|| self.check_cpu())?);
        match event {
            _ if self.stop.is_some() => self.begin_section(&[], reserved),
            Event::Begin(objects) => self.begin_section(objects, 0),
            Event::Step | Event::Reserve(_) => {}
        }
        self.stop.is_some()
    }

    fn check_memory(&mut self, reserved: i64) -> Option<Stop> {
        let (net, thread) = (self.net_bytes(), allocated());
        let peak = unsigned((thread.peak - self.base_bytes).max(net + reserved));
        self.cost.peak_bytes = self.cost.peak_bytes.max(peak);
        if peak > self.limits.memory_bytes {
            return Some(Stop::MemoryLimit);
        }
        if (net + reserved - self.published_bytes).abs() < HEADROOM_EVERY_BYTES {
            return None;
        }
        IN_PROGRESS_BYTES.fetch_add(net - self.published_bytes, Ordering::Relaxed);
        self.published_bytes = net;
        // Require enough headroom for the largest reallocated block. It may belong to a vector that doubles before the
        // next checkpoint.
        let needed = unsigned(reserved.max(thread.largest_block));
        (headroom() < needed.max(unsigned(HEADROOM_EVERY_BYTES))).then_some(Stop::OutOfMemory)
    }

    fn check_cpu(&mut self) -> Option<Stop> {
        let now = Instant::now();
        if self.cpu_due.is_none_or(|due| now < due) {
            return None;
        }
        let Some(left) = self.limits.cpu.checked_sub(cpu_time()) else {
            return Some(Stop::CpuLimit);
        };
        self.cpu_due = now.checked_add(left);
        None
    }

    /// Ends the current section of work, charges its cost to the objects that it worked on, and starts a new section
    /// for `objects`. `reserved` is the number of bytes that the ending section requested but was not allowed to
    /// allocate.
    fn begin_section(&mut self, objects: &[Object<'_>], reserved: i64) {
        let (net_bytes, now, section) = (self.net_bytes(), Instant::now(), &mut self.section);
        let bytes = net_bytes - section.net_bytes + reserved;
        let share = Share { bytes, time: now - section.since };
        section.objects.lines().for_each(|object| self.cost.attribute(object, share));
        section.objects.clear();
        for Object { kind, name } in objects {
            let _ = writeln!(section.objects, "{kind} {name}");
        }
        (section.net_bytes, section.since) = (net_bytes, now);
    }

    fn finish(mut self) -> (Option<Stop>, Cost) {
        self.cost.retained_bytes = unsigned(self.net_bytes());
        self.cost.peak_bytes =
            self.cost.peak_bytes.max(unsigned(allocated().peak - self.base_bytes));
        self.cost.cpu = cpu_time();
        self.begin_section(&[], 0);
        IN_PROGRESS_BYTES.fetch_sub(self.published_bytes, Ordering::Relaxed);
        let by_memory =
            (self.cost.peak_bytes > self.limits.memory_bytes).then_some(Stop::MemoryLimit);
        let by_cpu = (self.cost.cpu > self.limits.cpu).then_some(Stop::CpuLimit);
        (self.stop.or(by_memory).or(by_cpu), self.cost)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::hint::black_box;
    use std::sync::Arc;

    const MIB: u64 = 1 << 20;

    fn memory(memory_bytes: u64) -> Limits {
        Limits { memory_bytes, ..Limits::NONE }
    }

    fn block() -> Vec<u8> {
        black_box(vec![0; MIB as usize])
    }

    #[test]
    fn memory_limit_is_exact() {
        let measured = run(memory(MIB), block);
        assert_eq!((measured.cost.peak_bytes, measured.cost.retained_bytes), (MIB, MIB));
        assert!(measured.result.is_ok());
        assert_eq!(run(memory(MIB - 1), block).result, Err(Stop::MemoryLimit));
    }

    #[test]
    fn endless_growth_is_stopped_freed_and_attributed() {
        let guard = Arc::new(());
        let measured: Measured<()> = run(memory(8 * MIB), || {
            checkpoint::begin("zone", &"small");
            let mut blocks = vec![(block(), Arc::clone(&guard))];
            checkpoint::begin("pool", &"large");
            loop {
                blocks.push((block(), Arc::clone(&guard)));
                checkpoint::step();
            }
        });
        assert_eq!((measured.result, Arc::strong_count(&guard)), (Err(Stop::MemoryLimit), 1));
        let mib = |object: &str| measured.cost.objects[object].bytes >> 20;
        assert_eq!((mib("zone small"), mib("pool large")), (1, 7));
    }

    #[test]
    fn cpu_limit_applies_when_unwind_is_caught() {
        let limits = Limits { cpu: Duration::from_millis(5), ..Limits::NONE };
        let endless = || loop {
            checkpoint::step();
        };
        let measured = run(limits, || catch_unwind::<_, ()>(endless).is_err());
        assert_eq!(measured.result, Err(Stop::CpuLimit));
    }

    #[test]
    fn oversized_reservation_stops_before_allocating() {
        let measured = run(Limits::NONE, || {
            checkpoint::reserve(crate::memory_limit().unwrap());
            panic!("the work was not stopped");
        });
        assert_eq!(measured.result.err(), Some(Stop::OutOfMemory));
    }

    #[test]
    fn checkpoints_of_other_threads_are_not_limited() {
        let other = || {
            checkpoint::reserve(u64::MAX);
            block().len()
        };
        let measured = run(memory(MIB / 2), || thread::spawn(other).join().unwrap());
        assert_eq!(measured.result, Ok(MIB as usize));
    }
}
