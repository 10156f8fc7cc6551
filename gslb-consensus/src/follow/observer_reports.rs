//! The latest reports of observers, and their age.

use gslb_state::Generation;
use gslb_state::feed::Versions;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use tokio::sync::watch;

/// Age after which an observer's last report is discarded.
const REPORT_RETENTION: Duration = Duration::from_secs(3_600);

/// A report from an observer, received directly or through the relay that feeds it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObserverReport {
    pub id: u64,
    pub age_ms: u64,
    /// The report's payload. Except for a [`RefusedObserver`], the daemon defines its encoding.
    pub payload: Arc<[u8]>,
}

/// The payload that a node records, as JSON, for an observer that is too old for the feed. Such an observer has no
/// upstream node, so it sends no reports.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RefusedObserver {
    pub reads_generation: Generation,
}

impl RefusedObserver {
    pub(super) fn report(id: u64, versions: Versions) -> ObserverReport {
        let generation = Generation::newest_with(|formats| formats.feed <= versions.max);
        let payload =
            serde_json::to_vec(&Self { reads_generation: generation.unwrap_or_default() });
        ObserverReport { id, age_ms: 0, payload: payload.unwrap_or_default().into() }
    }
}

type TimedPayload = (Instant, Arc<[u8]>);

#[derive(Debug, Default)]
pub(crate) struct ObserverReports {
    latest: Mutex<BTreeMap<u64, TimedPayload>>,
    changes: watch::Sender<u64>,
}

impl ObserverReports {
    /// Records the reports, keeping the newest report of each observer.
    pub(crate) fn record(&self, reports: Vec<ObserverReport>) {
        let now = Instant::now();
        let mut latest = self.latest.lock();
        latest.retain(|_, (reported_at, _)| reported_at.elapsed() < REPORT_RETENTION);
        for observer in reports {
            let reported_at =
                now.checked_sub(Duration::from_millis(observer.age_ms)).unwrap_or(now);
            let entry = latest
                .entry(observer.id)
                .or_insert_with(|| (reported_at, observer.payload.clone()));
            if reported_at >= entry.0 {
                *entry = (reported_at, observer.payload);
            }
        }
        drop(latest);
        self.changes.send_modify(|count| *count += 1);
    }

    pub(crate) fn all(&self) -> Vec<ObserverReport> {
        let latest = self.latest.lock();
        let observer = |(id, (reported_at, payload)): (&u64, &TimedPayload)| ObserverReport {
            id: *id,
            age_ms: u64::try_from(reported_at.elapsed().as_millis()).unwrap_or(u64::MAX),
            payload: payload.clone(),
        };
        latest.iter().map(observer).collect()
    }

    pub(crate) fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }
}
