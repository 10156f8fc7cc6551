//! The chronological event log of a simulation run.

use std::collections::BTreeSet;
use std::sync::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

/// Number of final journal lines that are printed to explain a failure.
const SHOWN: usize = 120;

/// The events of a run, and the first invariant violation.
pub(crate) struct Journal {
    start: Instant,
    prints: bool,
    /// The invariant that a planted fault is expected to violate. If `None`, the first violation of any invariant ends
    /// the run.
    wanted: Option<&'static str>,
    lines: Mutex<Vec<String>>,
    broken: watch::Sender<Option<String>>,
    told: Mutex<BTreeSet<&'static str>>,
}

impl Journal {
    pub(crate) fn new(prints: bool, wanted: Option<&'static str>) -> Self {
        let (lines, told) = (Mutex::default(), Mutex::default());
        let broken = watch::Sender::new(None);
        Self { start: Instant::now(), prints, wanted, lines, broken, told }
    }

    pub(crate) fn ms(&self) -> u64 {
        self.start.elapsed().as_millis() as u64
    }

    pub(crate) fn tell(&self, what: impl std::fmt::Display) {
        let ms = self.ms();
        let line = format!("{:>4}.{:03} {what}", ms / 1000, ms % 1000);
        if self.prints {
            println!("{line}");
        }
        self.lines.lock().unwrap().push(line);
    }

    /// Records that an invariant is violated. The run's result is the first violation, or the expected one if a fault
    /// is planted.
    pub(crate) fn break_with(&self, invariant: &'static str, why: &str) {
        if !self.told.lock().unwrap().insert(invariant) {
            return;
        }
        self.tell(format_args!("BROKEN {invariant}: {why}"));
        if self.wanted.is_none_or(|wanted| wanted == invariant) {
            self.broken.send_if_modified(|broken| {
                let is_first = broken.is_none();
                broken.get_or_insert_with(|| format!("{invariant}: {why}"));
                is_first
            });
        }
    }

    pub(crate) fn broken(&self) -> Option<String> {
        self.broken.borrow().clone()
    }

    pub(crate) async fn until_broken(&self) -> String {
        let mut broken = self.broken.subscribe();
        match broken.wait_for(Option::is_some).await {
            Ok(broken) => broken.clone().unwrap_or_default(),
            Err(_) => std::future::pending().await,
        }
    }

    pub(crate) fn last_lines(&self) -> String {
        let lines = self.lines.lock().unwrap();
        lines[lines.len().saturating_sub(SHOWN)..].join("\n")
    }
}
