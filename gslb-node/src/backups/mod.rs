//! Backups of the replicated state and the GeoIP files. A backup is either downloaded through the API, or saved
//! periodically in the backup directory.
//!
//! ```text
//! state, GeoIP files -> archive -+-> GET /v1/snapshot
//!                                `-> schedule: the backup directory -> report, metrics
//! ```

pub(crate) mod archive;
pub(crate) mod schedule;

use crate::context::Context;
use crate::telemetry::Exposition;
use gslb_clock as clock;
use gslb_consensus::follow::PlaceStore;
use std::fmt;
use std::sync::Arc;
use tokio::sync::watch;

pub(crate) struct Backups {
    context: Arc<Context>,
    geoip_files: PlaceStore,
    /// Whether this node saves backups periodically.
    is_scheduled: bool,
    report: watch::Sender<schedule::BackupReport>,
}

impl Backups {
    pub(crate) fn new(context: Arc<Context>, geoip_files: PlaceStore, is_scheduled: bool) -> Self {
        Self { context, geoip_files, is_scheduled, report: watch::Sender::default() }
    }

    /// Returns the reason if the last scheduled backup failed.
    pub(crate) fn failure(&self) -> Option<String> {
        self.report.borrow().failed.clone()
    }

    pub(crate) fn write_metrics(&self, out: &mut Exposition<'_>) -> fmt::Result {
        if !self.is_scheduled {
            return Ok(());
        }
        let report = self.report.borrow().clone();
        let age_ms = clock::unix_ms().saturating_sub(report.made_ms);
        let age_s = (report.made_ms > 0).then_some(age_ms as f64 / 1_000.0);
        out.gauge("backup_age_seconds", "Time since the last backup of this node", age_s)?;
        let failed = f64::from(report.failed.is_some());
        out.gauge("backup_failed", "1 if the last scheduled backup failed", failed)
    }
}
