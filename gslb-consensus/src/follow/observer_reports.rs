//! The latest reports of observers, and their age.

use gslb_sync::IgnorePoison;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use tokio::sync::watch;

/// Age after which an observer's last report is discarded.
const FORGET: Duration = Duration::from_secs(3_600);

/// A report from an observer, received directly or through the relay that feeds it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObserverReport {
    pub id: u64,
    pub age_ms: u64,
    /// The report's payload. Its encoding is defined by the daemon and opaque to this crate.
    pub said: Arc<[u8]>,
}

type Heard = (Instant, Arc<[u8]>);

#[derive(Debug, Default)]
pub(crate) struct ObserverReports {
    heard: Mutex<BTreeMap<u64, Heard>>,
    changes: watch::Sender<u64>,
}

impl ObserverReports {
    /// Records the reports, keeping the newest report of each observer.
    pub(crate) fn note(&self, reports: Vec<ObserverReport>) {
        let now = Instant::now();
        let mut heard = self.heard.lock().ignore_poison();
        heard.retain(|_, (at, _)| at.elapsed() < FORGET);
        for observer in reports {
            let at = now.checked_sub(Duration::from_millis(observer.age_ms)).unwrap_or(now);
            let entry = heard.entry(observer.id).or_insert_with(|| (at, observer.said.clone()));
            if at >= entry.0 {
                *entry = (at, observer.said);
            }
        }
        drop(heard);
        self.changes.send_modify(|count| *count += 1);
    }

    pub(crate) fn all(&self) -> Vec<ObserverReport> {
        let heard = self.heard.lock().ignore_poison();
        let observer = |(id, (at, said)): (&u64, &Heard)| ObserverReport {
            id: *id,
            age_ms: u64::try_from(at.elapsed().as_millis()).unwrap_or(u64::MAX),
            said: said.clone(),
        };
        heard.iter().map(observer).collect()
    }

    pub(crate) fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }
}
