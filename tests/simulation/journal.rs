//! The chronological event log of a simulation run.

use parking_lot::Mutex;
use std::collections::BTreeSet;
use tokio::sync::watch;
use tokio::time::Instant;

/// Number of final journal lines that are printed to explain a failure.
const LINES_SHOWN: usize = 120;

/// The events of a run, and the first invariant violation.
pub(crate) struct Journal {
    start: Instant,
    prints: bool,
    /// The invariant that a planted fault is expected to violate. If `None`, the first violation of any invariant ends
    /// the run.
    expected: Option<&'static str>,
    lines: Mutex<Vec<String>>,
    violation: watch::Sender<Option<String>>,
    reported: Mutex<BTreeSet<&'static str>>,
}

impl Journal {
    pub(crate) fn new(prints: bool, expected: Option<&'static str>) -> Self {
        let (lines, reported) = (Mutex::default(), Mutex::default());
        let violation = watch::Sender::new(None);
        Self { start: Instant::now(), prints, expected, lines, violation, reported }
    }

    pub(crate) fn ms(&self) -> u64 {
        self.start.elapsed().as_millis() as u64
    }

    pub(crate) fn log(&self, event: impl std::fmt::Display) {
        let ms = self.ms();
        let line = format!("{:>4}.{:03} {event}", ms / 1000, ms % 1000);
        if self.prints {
            println!("{line}");
        }
        self.lines.lock().push(line);
    }

    /// Records that an invariant is violated. The first violation becomes the result of the simulation run. In a run
    /// with a planted (deliberate) fault, only a violation of the expected invariant does.
    pub(crate) fn report_violation(&self, invariant: &'static str, reason: &str) {
        if !self.reported.lock().insert(invariant) {
            return;
        }
        self.log(format_args!("BROKEN {invariant}: {reason}"));
        if self.expected.is_none_or(|expected| expected == invariant) {
            self.violation.send_if_modified(|violation| {
                let is_first = violation.is_none();
                violation.get_or_insert_with(|| format!("{invariant}: {reason}"));
                is_first
            });
        }
    }

    pub(crate) fn violation(&self) -> Option<String> {
        self.violation.borrow().clone()
    }

    pub(crate) async fn wait_for_violation(&self) -> String {
        let mut violation = self.violation.subscribe();
        match violation.wait_for(Option::is_some).await {
            Ok(violation) => violation.clone().unwrap_or_default(),
            Err(_) => std::future::pending().await,
        }
    }

    pub(crate) fn all_lines(&self) -> String {
        self.lines.lock().join("\n")
    }

    pub(crate) fn last_lines(&self) -> String {
        let lines = self.lines.lock();
        lines[lines.len().saturating_sub(LINES_SHOWN)..].join("\n")
    }
}
