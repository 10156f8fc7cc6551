//! The findings of the delegation and cluster checks, with their severity.

use crate::print::{Cell, Table, Tone};
use serde::Serialize;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Level {
    Ok,
    /// The checked item works, but could be improved.
    Warn,
    /// The check could not be performed.
    Unknown,
    /// Some clients get no answer or a wrong answer.
    Fault,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Finding {
    pub(crate) level: Level,
    pub(crate) what: &'static str,
    pub(crate) found: String,
    /// The recommended action. Empty if no action is needed.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) advice: String,
    /// Set if the finding may be caused by the network of this machine instead of the zone.
    #[serde(skip)]
    pub(crate) obstacle: Option<Obstacle>,
}

/// The reason why a check could not reach a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Obstacle {
    /// This machine has no route to a name server, or no server of the parent zone answered.
    OutOfReach,
    /// A node did not answer at its own address.
    SilentNode,
}

#[derive(Default)]
pub(crate) struct Findings(pub(crate) Vec<Finding>);

impl Findings {
    /// Returns a handle for adding findings to the check called `name`.
    pub(crate) fn check(&mut self, name: &'static str) -> Check<'_> {
        Check { name, findings: &mut self.0 }
    }
}

pub(crate) struct Check<'f> {
    name: &'static str,
    findings: &'f mut Vec<Finding>,
}

impl Check<'_> {
    pub(crate) fn ok(&mut self, found: impl Into<String>) {
        self.add(Level::Ok, found, "");
    }

    pub(crate) fn warn(&mut self, found: impl Into<String>, advice: impl Into<String>) {
        self.add(Level::Warn, found, advice);
    }

    pub(crate) fn unknown(&mut self, found: impl Into<String>, advice: impl Into<String>) {
        self.add(Level::Unknown, found, advice);
    }

    pub(crate) fn fault(&mut self, found: impl Into<String>, advice: impl Into<String>) {
        self.add(Level::Fault, found, advice);
    }

    pub(crate) fn add(
        &mut self,
        level: Level,
        found: impl Into<String>,
        advice: impl Into<String>,
    ) {
        let (found, advice) = (found.into(), advice.into());
        self.findings.push(Finding { level, what: self.name, found, advice, obstacle: None });
    }

    /// Adds a finding about a query that failed.
    pub(super) fn failed_query(
        &mut self,
        level: Level,
        found: String,
        advice: &str,
        obstacle: Option<Obstacle>,
    ) {
        let (name, advice) = (self.name, advice.to_owned());
        self.findings.push(Finding { level, what: name, found, advice, obstacle });
    }
}

pub(crate) fn table(findings: &[Finding]) -> Table {
    let mut table = Table::new(&["", "CHECK", "FINDING"]).at_most(usize::MAX);
    for finding in findings {
        let level = match finding.level {
            Level::Ok => Cell::new(Tone::Good, "ok"),
            Level::Warn => Cell::new(Tone::Warn, "warn"),
            Level::Unknown => Cell::new(Tone::Warn, "unknown"),
            Level::Fault => Cell::new(Tone::Bad, "fault"),
        };
        table.row(&[&level, &finding.what, &finding.found]);
        if !finding.advice.is_empty() {
            let advice = Cell::new(Tone::Faint, format!("-> {}", finding.advice));
            table.row(&[&"", &"", &advice]);
        }
    }
    table
}
