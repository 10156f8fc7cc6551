//! The table of results of the fault injection test.

use crate::load::Tally;
use std::fmt;
use std::time::Duration;

#[derive(Clone, Debug)]
pub(crate) struct Row {
    pub(crate) fault: &'static str,
    pub(crate) queries: Tally,
    /// The longest time without an acknowledged change while there was a majority.
    pub(crate) gap: Duration,
    /// Whether `gap` far exceeds the guaranteed recovery time.
    pub(crate) too_late: bool,
    pub(crate) took: Duration,
    pub(crate) warnings: Vec<String>,
}

impl Row {
    fn passed(&self) -> bool {
        let Tally { sent: asked, unanswered, wrong, .. } = self.queries;
        asked > 0 && unanswered == 0 && wrong == 0 && !self.too_late
    }

    pub(crate) fn line(&self) -> String {
        let Tally { sent: asked, retried: again, unanswered, wrong, .. } = self.queries;
        format!(
            "{:<16} {asked:>8} {again:>6} {unanswered:>10} {wrong:>6} {:>7.2} s {:>6.1} s{}",
            self.fault,
            self.gap.as_secs_f64(),
            self.took.as_secs_f64(),
            if self.passed() { "" } else { "  BROKEN" }
        )
    }
}

#[derive(Debug)]
pub(crate) struct Report {
    pub(crate) rows: Vec<Row>,
    /// The guaranteed time within which changes are accepted again once there is a majority.
    pub(crate) recovery_limit: Duration,
    pub(crate) linearizability: Result<(), String>,
    pub(crate) writes: usize,
    /// Number of changes confirmed to the clients that share one ID, or an error that lists confirmed changes that were
    /// not applied.
    pub(crate) overlapping: Result<usize, String>,
}

impl Report {
    pub(crate) fn passed(&self) -> bool {
        self.linearizability.is_ok()
            && self.overlapping.is_ok()
            && self.rows.iter().all(Row::passed)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            out,
            "\n{:<16} {:>8} {:>6} {:>10} {:>6} {:>9} {:>8}",
            "fault", "queries", "retry", "unanswered", "wrong", "gap", "took"
        )?;
        for row in &self.rows {
            writeln!(out, "{}", row.line())?;
            let shown = if row.passed() { 0 } else { row.queries.examples.len() };
            for example in row.queries.examples.iter().take(shown) {
                writeln!(out, "    {example}")?;
            }
        }
        writeln!(
            out,
            "gap: longest time without an accepted change while there was a majority; promised: {} s",
            self.recovery_limit.as_secs()
        )?;
        match &self.linearizability {
            Ok(()) => writeln!(out, "{} changes, linearizable", self.writes)?,
            Err(reason) => writeln!(out, "{} changes, NOT LINEARIZABLE: {reason}", self.writes)?,
        }
        match &self.overlapping {
            Ok(count) => {
                writeln!(out, "{count} changes by clients that share one ID, all applied")?
            }
            Err(reason) => writeln!(out, "CONFIRMED BUT NOT APPLIED: {reason}")?,
        }
        writeln!(out, "\nwarnings reported by gslbctl status:")?;
        let mut seen: Vec<&str> = Vec::new();
        for row in self.rows.iter().filter(|row| {
            let new = !seen.contains(&row.fault);
            seen.push(row.fault);
            new
        }) {
            for line in &row.warnings {
                writeln!(out, "  {}: {line}", row.fault)?;
            }
        }
        Ok(())
    }
}
