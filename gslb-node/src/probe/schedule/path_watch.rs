//! Distinguishes a broken path to one target from a node that reaches nothing.

use super::task::Reading;
use crate::probe::failure::Evidence;
use tokio::time::Instant;

#[derive(Default)]
pub(super) struct PathWatch {
    /// The start of the series of probes without a reply.
    silent_since: Option<Instant>,
    /// Whether another target has passed a probe during that series.
    reaches_others: bool,
    pub(super) is_broken: bool,
}

impl PathWatch {
    /// Records a failed probe. The path is broken if it fails both before and after a probe of another target passes,
    /// so neither the start nor the end of this node's own outage counts.
    pub(super) fn record(&mut self, reading: &Reading<'_>, was_reported: bool) {
        if !matches!(
            reading.result.evidence,
            Evidence::Silence | Evidence::NoRoute | Evidence::HostUnreachable
        ) {
            *self = Self::default();
            return;
        }
        self.is_broken |= self.reaches_others || was_reported;
        self.silent_since = self.silent_since.or(reading.started);
        self.reaches_others |= reading.last_pass > self.silent_since;
    }
}
