//! Keeps frequent probes from causing the failures that they find, as they do behind a rate limit.
//!
//! If an early probe delays a recovery, the check rests at its regular interval, each time for longer. A bad regular
//! probe suggests that the problem is real, and restarts this sequence. It may also follow from a queue, or from the
//! extra probes of another node, so the check finally takes the longest rest regardless.

use std::time::Duration;
use tokio::time::Instant;

/// The number of good probes that end each rest. The last one is enough to end a degradation.
const RESTS: [u8; 3] = [2, 8, 32];
/// The number of rests and recoveries after which nothing restarts the sequence.
const ATTEMPTS_MAX: u8 = 8;
/// The number of bad probes that start no rest after a problem has lasted through one. The end of a real problem is
/// then usually seen at the fast rate.
const TOLERATED: u8 = 30;
/// The number of good regular probes after a rest that disprove a rate limit.
const DISPROOF: u8 = 30;
/// The time without extra probes after the longest rest, if at most one regular probe was bad during it.
const LIMIT_MEMORY: Duration = Duration::from_secs(86_400);

pub(super) struct Probe {
    pub(super) is_bad: bool,
    pub(super) is_regular: bool,
    /// Whether the probe was slow or timed out, perhaps in a queue behind earlier probes.
    pub(super) is_late: bool,
    /// Whether a bad result keeps the endpoint down or degraded.
    pub(super) delays_recovery: bool,
}

#[derive(Default)]
pub(super) struct Backoff {
    attempts: u8,
    tolerated: u8,
    /// The position of the next rest in `RESTS`, and the length of the current one.
    step: usize,
    length: u8,
    passes: u8,
    regular_passes: u8,
    /// Whether the current series of bad probes includes a regular one.
    is_real: bool,
    limited_until: Option<Instant>,
}

impl Backoff {
    pub(super) fn record(&mut self, probe: Probe) {
        if !probe.is_bad {
            (self.passes, self.is_real) = (self.passes.saturating_add(1), false);
            self.regular_passes += u8::from(probe.is_regular);
            if self.passes == self.length && self.step >= RESTS.len() {
                *self =
                    Self { limited_until: Some(Instant::now() + LIMIT_MEMORY), ..Self::default() };
            } else if self.regular_passes >= self.length + DISPROOF {
                *self = Self { limited_until: self.limited_until, ..Self::default() };
            }
            return;
        }
        let has_lasted = self.passes < self.length && (self.passes > 0 || !probe.is_late);
        (self.passes, self.regular_passes) = (0, 0);
        self.is_real |= probe.is_regular;
        if self.attempts >= ATTEMPTS_MAX {
            self.step = self.step.saturating_sub(probe.is_regular.into());
        } else if self.tolerated > 0 {
            self.tolerated -= 1;
        } else if probe.is_regular {
            self.tolerated = if has_lasted { TOLERATED } else { 0 };
            (self.step, self.length) = (0, 0);
        } else if !self.is_real && (probe.delays_recovery || self.step > 1) {
            self.rest();
        } else {
            self.length = 0;
        }
    }

    /// Counts a recovery, whose extra probes can cause the next failure on another node.
    pub(super) fn record_recovery(&mut self) {
        self.attempts = self.attempts.saturating_add((self.tolerated == 0).into());
        if self.attempts == ATTEMPTS_MAX {
            (self.step, [.., self.length]) = (0, RESTS);
        }
    }

    /// Starts the next rest.
    pub(super) fn rest(&mut self) {
        self.attempts += 1;
        self.step = 1 + if self.attempts < ATTEMPTS_MAX { self.step } else { RESTS.len() };
        self.length = RESTS.into_iter().take(self.step).max().unwrap_or_default();
    }

    /// Returns whether even a confirmation waits for the regular interval.
    pub(super) fn is_resting(&self) -> bool {
        self.passes < self.length && !self.is_real
    }

    pub(super) fn allows_extra(&self) -> bool {
        self.passes >= self.length && self.limited_until.is_none_or(|at| at <= Instant::now())
    }
}
