//! The latency of log writes over the last minute.
//!
//! Every change waits for the disks of a majority, and a leader whose disk stalls for longer than an election timeout
//! loses leadership. These measurements let a node report a slow disk before that happens.

use parking_lot::Mutex;
use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

use crate::disk_watch::DiskWatch;
use crate::raft::leader::wall_clock::ms;
use gslb_state::nodes::DiskPace;

/// Length of the measurement window. The window is divided into time slots of length `SLOT`, which expire one at a
/// time.
const WINDOW: Duration = Duration::from_secs(60);
const SLOT: Duration = Duration::from_secs(5);

pub(crate) struct Stopwatch {
    limit: Duration,
    inner: Mutex<Inner>,
    /// The watch over all writes to the data directory, which include the commits.
    pub(crate) watch: DiskWatch,
}

#[derive(Default)]
struct Inner {
    commits: u64,
    total: Duration,
    in_progress_since: Option<Instant>,
    /// The statistics of each time slot in the last minute, oldest first.
    slots: VecDeque<Slot>,
}

/// Statistics of the commits that finished within one time slot.
struct Slot {
    since: Instant,
    commits: u64,
    slow: u64,
    slowest: Duration,
}

impl Stopwatch {
    /// Creates a stopwatch that counts commits longer than `limit` as slow.
    pub(crate) fn new(limit: Duration) -> Self {
        Self { limit, inner: Mutex::default(), watch: DiskWatch::default() }
    }

    /// Runs a blocking commit, and records its duration.
    pub(crate) fn time<T>(&self, commit: impl FnOnce() -> T) -> T {
        self.begin(Instant::now());
        let result = self.watch.timed(commit);
        self.end(Instant::now());
        result
    }

    fn begin(&self, now: Instant) {
        self.with(|inner| inner.in_progress_since = Some(now));
    }

    fn end(&self, now: Instant) {
        let limit = self.limit;
        self.with(|inner| {
            let Some(began) = inner.in_progress_since.take() else { return };
            let took = now.saturating_duration_since(began);
            inner.commits += 1;
            inner.total += took;
            inner.expire_slots(now);
            let fits = |slot: &Slot| now.saturating_duration_since(slot.since) < SLOT;
            if !inner.slots.back().is_some_and(fits) {
                let slot = Slot { since: now, commits: 0, slow: 0, slowest: Duration::ZERO };
                inner.slots.push_back(slot);
            }
            if let Some(slot) = inner.slots.back_mut() {
                slot.commits += 1;
                slot.slow += u64::from(took > limit);
                slot.slowest = slot.slowest.max(took);
            }
        });
    }

    pub(crate) fn read(&self, now: Instant) -> DiskPace {
        let limit = self.limit;
        self.with(|inner| {
            inner.expire_slots(now);
            let waits = inner.in_progress_since.map(|began| now.saturating_duration_since(began));
            let waits = waits.filter(|waits| *waits > limit);
            let done = inner.slots.iter().map(|slot| slot.slowest).max();
            DiskPace {
                commits: inner.commits,
                total_us: u64::try_from(inner.total.as_micros()).unwrap_or(u64::MAX),
                last_minute: inner.slots.iter().map(|slot| slot.commits).sum(),
                slow: inner.slots.iter().map(|slot| slot.slow).sum::<u64>()
                    + u64::from(waits.is_some()),
                slowest_ms: ms(done.max(waits).unwrap_or_default()),
                limit_ms: ms(limit),
                waiting_ms: ms(waits.unwrap_or_default()),
            }
        })
    }

    fn with<T>(&self, work: impl FnOnce(&mut Inner) -> T) -> T {
        work(&mut self.inner.lock())
    }
}

impl Inner {
    fn expire_slots(&mut self, now: Instant) {
        while self
            .slots
            .front()
            .is_some_and(|slot| now.saturating_duration_since(slot.since) > WINDOW)
        {
            self.slots.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_millis(50);

    /// Returns a stopwatch that has timed the given commits, each as (start offset in seconds, duration in ms).
    fn timed(commits: &[(u64, u64)]) -> (Stopwatch, Instant) {
        let (watch, start) = (Stopwatch::new(LIMIT), Instant::now());
        for (at_s, took_ms) in commits {
            let began = start + Duration::from_secs(*at_s);
            watch.begin(began);
            watch.end(began + Duration::from_millis(*took_ms));
        }
        (watch, start)
    }

    #[test]
    fn commits_expire_after_a_minute() {
        let (watch, start) = timed(&[(0, 10), (1, 50), (7, 51), (30, 90)]);
        let read = |s: u64| watch.read(start + Duration::from_secs(s));
        let pace = read(31);
        assert_eq!((pace.commits, pace.last_minute, pace.slow), (4, 4, 2), "{pace:?}");
        assert_eq!((pace.slowest_ms, pace.limit_ms, pace.total_us), (90, 50, 201_000));
        assert_eq!((read(62).last_minute, read(62).slow), (2, 2), "the first slot has expired");
        let later = read(95);
        assert_eq!((later.commits, later.last_minute, later.slowest_ms), (4, 0, 0), "{later:?}");
    }

    #[test]
    fn disk_is_slow_after_many_slow_commits_or_a_stall() {
        let slow = |commits: &[(u64, u64)]| {
            let (watch, start) = timed(commits);
            watch.read(start + Duration::from_secs(40)).is_slow()
        };
        assert!(!slow(&[(1, 50), (2, 50), (3, 50), (4, 50)]));
        assert!(!slow(&[(1, 60), (2, 60), (3, 10)]), "two may be an accident");
        assert!(slow(&[(1, 60), (2, 60), (3, 60)]));
        assert!(!slow(&[(1, 399)]));
        assert!(slow(&[(1, 400)]), "a single stalled commit");
        let many: Vec<(u64, u64)> = (0..350).map(|n| (30, if n < 3 { 60 } else { 1 })).collect();
        assert!(!slow(&many), "three of 350");
    }

    #[test]
    fn hanging_commit_is_reported() {
        let (watch, start) = timed(&[(0, 1)]);
        watch.begin(start + Duration::from_secs(1));
        let read = |ms: u64| watch.read(start + Duration::from_millis(ms));
        assert_eq!((read(1_040).slow, read(1_040).slowest_ms), (0, 1));
        assert_eq!((read(1_300).slow, read(1_300).slowest_ms), (1, 300));
        assert!(!read(1_300).is_slow() && read(1_500).is_slow());
    }
}
