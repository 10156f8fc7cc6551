//! The current time, according to this machine and according to the majority of the voters.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tokio::sync::{Notify, watch};
use tokio::time::Instant;

/// Threshold for a clock correction, in ms. A new reading of the voters' time counts as a correction if it differs from
/// the expected time by more than this. The expected time is extrapolated from the previous reading.
pub(super) const CORRECTION_MS: u64 = 60_000;

/// A node's wall clock in ms since the Unix epoch, together with the last reading of the voters' time. Clones share
/// their state.
#[derive(Clone)]
pub struct WallClock {
    read: Arc<dyn Fn() -> u64 + Send + Sync>,
    voters: Arc<watch::Sender<Option<Reading>>>,
    /// Requests an immediate reading of the voters' clocks.
    reading_requested: Arc<Notify>,
}

/// The voters' time and the local time at one instant, in ms since the Unix epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reading {
    pub(super) voters_ms: u64,
    own_ms: u64,
    at: Instant,
}

impl WallClock {
    pub fn system() -> Self {
        Self::from_fn(|| {
            let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or(Duration::ZERO);
            ms(since)
        })
    }

    /// Creates a clock that reads the time from a function, for tests.
    pub fn from_fn(read: impl Fn() -> u64 + Send + Sync + 'static) -> Self {
        Self { read: Arc::new(read), voters: Arc::default(), reading_requested: Arc::default() }
    }

    pub(in crate::raft) fn ms(&self) -> u64 {
        (self.read)()
    }

    /// Returns the time according to the majority of the voters, or the local time until their clocks have been read.
    pub fn voters_ms(&self) -> u64 {
        self.confirmed_ms().unwrap_or_else(|| self.ms())
    }

    /// Returns the time according to the majority of the voters, or `None` until their clocks have been read.
    pub fn confirmed_ms(&self) -> Option<u64> {
        self.voters
            .borrow()
            .map(|reading| reading.voters_ms.saturating_add(ms(reading.at.elapsed())))
    }

    /// Converts a time on the voters' clocks to the local clock, assuming that the local clock is not stepped in the
    /// meantime.
    pub fn own_ms(&self, voters_ms: u64) -> u64 {
        let known = *self.voters.borrow();
        known.map_or(voters_ms, |reading| {
            voters_ms.saturating_add(reading.own_ms).saturating_sub(reading.voters_ms)
        })
    }

    /// Discards the voters' time if the machine was suspended or the local clock was stepped, because the elapsed time
    /// is then unknown. In that case, requests a new reading and returns `true`.
    pub fn invalidate_if_stepped(&self) -> bool {
        let own_ms = self.ms();
        let was_stepped =
            |reading: &Reading| has_jumped(reading.own_ms, reading.at.elapsed(), own_ms);
        let was_stepped = self.voters.borrow().as_ref().is_some_and(was_stepped);
        if was_stepped {
            // Do not notify subscribers, because a new reading follows shortly.
            self.voters.send_if_modified(|known| {
                *known = None;
                false
            });
            self.request_reading();
        }
        was_stepped
    }

    /// Has the voters' clocks read at once, instead of at the next interval.
    pub fn request_reading(&self) {
        self.reading_requested.notify_one();
    }

    pub(super) async fn wait_for_reading_request(&self) {
        self.reading_requested.notified().await;
    }

    /// Returns a receiver for clock corrections. It is notified when the voters' clocks are first read, and whenever a
    /// reading differs from the expected time by more than `CORRECTION_MS`.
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

/// Returns whether the wall clock was stepped, or the machine suspended, between two readings. `elapsed` is measured on
/// the monotonic clock.
pub(super) fn has_jumped(before_ms: u64, elapsed: Duration, now_ms: u64) -> bool {
    before_ms.saturating_add(ms(elapsed)).abs_diff(now_ms) > CORRECTION_MS
}

pub(in crate::raft) fn ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
