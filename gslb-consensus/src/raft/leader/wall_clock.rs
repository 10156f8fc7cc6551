//! What time it is: by this machine, and by most voters' clocks.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tokio::sync::{Notify, watch};
use tokio::time::Instant;

/// How far the time by the voters' clocks must be from the expected one to count as a correction.
const CORRECTION_MS: u64 = 60_000;

/// A node's wall clock, ms since 1970, and what the voters' clocks said; copies are the same one.
#[derive(Clone)]
pub struct WallClock {
    read: Arc<dyn Fn() -> u64 + Send + Sync>,
    voters: Arc<watch::Sender<Option<Reading>>>,
    /// Has the voters' clocks read at once.
    asked: Arc<Notify>,
}

/// What clocks showed at a moment, ms since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reading {
    pub(super) voters_ms: u64,
    own_ms: u64,
    at: Instant,
}

impl WallClock {
    pub fn system() -> Self {
        Self::of(|| {
            let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or(Duration::ZERO);
            ms(since)
        })
    }

    /// A clock of the caller's, for tests.
    pub fn of(read: impl Fn() -> u64 + Send + Sync + 'static) -> Self {
        Self { read: Arc::new(read), voters: Arc::default(), asked: Arc::default() }
    }

    pub(in crate::raft) fn ms(&self) -> u64 {
        (self.read)()
    }

    /// What time it is by most voters' clocks; until they were read, by this one.
    pub fn voters_ms(&self) -> u64 {
        self.confirmed_ms().unwrap_or_else(|| self.ms())
    }

    /// The same; none until they were read.
    pub fn confirmed_ms(&self) -> Option<u64> {
        self.voters.borrow().map(|of| of.voters_ms.saturating_add(ms(of.at.elapsed())))
    }

    /// What this clock shows when it is `voters_ms` by the voters' clocks, if it is not set until then.
    pub fn own_ms(&self, voters_ms: u64) -> u64 {
        let known = *self.voters.borrow();
        known.map_or(voters_ms, |of| {
            voters_ms.saturating_add(of.own_ms).saturating_sub(of.voters_ms)
        })
    }

    /// Forgets what the voters' clocks showed if the machine slept since, or this clock was set: how much time has passed
    /// is not known then. They are read anew; whether that is so.
    pub fn forget_if_set(&self) -> bool {
        let own_ms = self.ms();
        let is_set = |of: &Reading| has_jumped(of.own_ms, of.at.elapsed(), own_ms);
        let is_set = self.voters.borrow().as_ref().is_some_and(is_set);
        if is_set {
            // Nobody is told: the clocks are read in a moment.
            self.voters.send_if_modified(|known| {
                *known = None;
                false
            });
            self.asked.notify_one();
        }
        is_set
    }

    pub(super) async fn asked(&self) {
        self.asked.notified().await;
    }

    /// Changes when the voters' clocks were read for the first time, or show another time than expected.
    pub fn corrections(&self) -> watch::Receiver<Option<Reading>> {
        self.voters.subscribe()
    }

    pub(super) fn correct(&self, voters_ms: u64, now: Instant) {
        let (expected_ms, own_ms) = (self.voters_ms(), self.ms());
        self.voters.send_if_modified(|known| {
            let is_first = known.replace(Reading { voters_ms, own_ms, at: now }).is_none();
            is_first || expected_ms.abs_diff(voters_ms) > CORRECTION_MS
        });
    }
}

impl Default for WallClock {
    fn default() -> Self {
        Self::system()
    }
}

impl fmt::Debug for WallClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WallClock").field("ms", &self.ms()).finish_non_exhaustive()
    }
}

/// Whether a wall clock was set, or the machine suspended, between two readings; `elapsed` is by the monotonic clock.
pub(super) fn has_jumped(before_ms: u64, elapsed: Duration, now_ms: u64) -> bool {
    before_ms.saturating_add(ms(elapsed)).abs_diff(now_ms) > CORRECTION_MS
}

pub(in crate::raft) fn ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
