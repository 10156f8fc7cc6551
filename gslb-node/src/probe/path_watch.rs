//! Distinguishes a broken path to one target from a node that loses many packets, or reaches nothing.

use super::failure::Evidence;
use super::observation::Observation;
use super::verdict::Verdict;
use gslb_model::Monitor;
use gslb_state::DownCause;
use std::time::Instant;

/// The timeouts beyond `fall` that a path needs if its probes were already bad.
const EXTRA_TIMEOUTS: u8 = 2;

/// Follows a target from a failed probe until its verdict is up again.
#[derive(Default)]
pub(super) struct PathWatch {
    needed: u8,
    /// The length and the start of the series of probes without a reply.
    count: u8,
    since: Option<Instant>,
    /// Whether another target has passed a probe during that series.
    reaches_others: bool,
    is_broken: bool,
}

impl PathWatch {
    /// `is_avoided` is set if the clients behind the path have already moved. They need no new evidence to stay away.
    pub(super) fn new(verdict: &Verdict, monitor: &Monitor, is_avoided: bool) -> Self {
        let is_lossy = verdict.is_degraded_by_probes() && !is_avoided;
        Self {
            needed: if is_lossy { monitor.fall + EXTRA_TIMEOUTS } else { 0 },
            reaches_others: is_avoided,
            ..Self::default()
        }
    }

    /// Returns the cause that a down verdict has.
    pub(super) fn cause(&self) -> Option<DownCause> {
        self.is_broken.then_some(DownCause::Unreachable)
    }

    /// Records a probe with its start, and the start of the latest passed probe of any target. The path is broken if
    /// it fails both before and after such a pass, so neither the start nor the end of this node's own outage counts.
    pub(super) fn record(
        &mut self,
        probe: &Observation,
        started: Option<Instant>,
        last_pass: Option<Instant>,
    ) {
        if probe.ok
            || !matches!(
                probe.evidence,
                Evidence::Silence | Evidence::NoRoute | Evidence::HostUnreachable
            )
        {
            *self = Self {
                needed: self.needed,
                is_broken: self.is_broken && probe.ok,
                ..Self::default()
            };
            return;
        }
        (self.count, self.since) = (self.count.saturating_add(1), self.since.or(started));
        self.is_broken |= self.reaches_others && self.count >= self.needed;
        self.reaches_others |= last_pass > self.since;
    }
}
