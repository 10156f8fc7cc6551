//! Reads what the operator sees, and matches each warning, incident and alert to its rows.

use crate::lab::Lab;
use crate::rows::ROWS;
use crate::verdict::{Aspect, WHOLE_CLUSTER};
use gslb_slowdown::scaled;
use gslb_tests::alerts::{Alert, Scrape};
use gslb_tests::operator::{find, list};
use gslb_tests::wait;
use serde_json::Value;
use std::time::{Duration, Instant};

/// The time that `status`, `events` and the metrics get to catch up with the answers.
const DISPLAY_TIME: Duration = Duration::from_secs(10);

/// A failed check of one row.
pub(crate) struct Problem {
    pub(crate) row: &'static str,
    pub(crate) aspect: Aspect,
    pub(crate) description: String,
}

impl Problem {
    pub(crate) fn new(row: &'static str, aspect: Aspect, description: impl ToString) -> Self {
        Self { row, aspect, description: description.to_string() }
    }

    /// Returns one problem for each row that a text names, or else one for the whole cluster.
    pub(crate) fn for_rows_in(text: &str, aspect: Aspect) -> Vec<Self> {
        let mut rows: Vec<&str> =
            ROWS.iter().filter(|row| row.is_named_in(text)).map(|row| row.id).collect();
        if rows.is_empty() {
            rows.push(WHOLE_CLUSTER);
        }
        rows.into_iter().map(|row| Self::new(row, aspect, text)).collect()
    }
}

impl Lab {
    pub(crate) fn record(&self, problems: Vec<Problem>) {
        for Problem { row, aspect, description } in problems {
            self.verdict.fail(row, aspect, description);
        }
    }

    /// Repeats a check until it passes, and records the problems that remain after `limit`.
    pub(crate) fn require_within(&self, limit: Duration, mut check: impl FnMut() -> Vec<Problem>) {
        let deadline = Instant::now() + scaled(limit);
        let remaining = wait::until("a check to pass", || {
            let is_last = Instant::now() > deadline;
            let problems = check();
            if problems.is_empty() || is_last { Ok(problems) } else { Err("problems remain") }
        });
        self.record(remaining);
    }

    pub(crate) fn require(&self, check: impl FnMut() -> Vec<Problem>) {
        self.require_within(DISPLAY_TIME, check);
    }

    pub(crate) fn json(&self, line: &str) -> Value {
        self.cluster.operator.retry(line, &["--json"]).json()
    }

    /// Returns a problem for each warning and each incident in `status`.
    pub(crate) fn warnings_and_incidents(&self) -> Vec<Problem> {
        let status = self.json("status");
        let mut problems = Vec::new();
        for finding in list(&status["findings"]) {
            let text = finding["text"].as_str().unwrap();
            // The test machine's disk may really be slow.
            if finding["severity"] != "note" && !text.contains("its disk is slow") {
                problems.extend(Problem::for_rows_in(text, Aspect::Warning));
            }
        }
        for incident in list(&status["incidents"]) {
            let text = format!("{} {}", incident["text"], incident["names"]);
            problems.extend(Problem::for_rows_in(&text, Aspect::Incident));
        }
        problems
    }

    pub(crate) fn scrape(&self) -> Scrape {
        Scrape::new(&self.cluster.nodes)
    }

    /// Returns the alerts that fire if the present situation persists. `earlier` determines the rates of the counters.
    pub(crate) fn alerts(&self, earlier: &Scrape) -> Vec<Alert> {
        self.scrape().firing(earlier)
    }

    /// Returns a problem for each row that an alert concerns.
    pub(crate) fn rows_of_alert(&self, alert: &Alert) -> Vec<Problem> {
        let mut text = describe(alert);
        // This alert has only a region, and refers to the command that lists the names.
        if alert["alertname"] == "GslbCannotLoseRegion" {
            let forecast = self.json(&format!("region-loss {}", alert["region"]));
            text += &forecast["regions"][0]["unserved"].to_string();
        }
        Problem::for_rows_in(&text, Aspect::Alert)
    }

    /// Returns a problem for each client whose address `names` does not list.
    pub(crate) fn unlisted_answers(&self) -> Vec<Problem> {
        let mut problems = Vec::new();
        let names = self.json("names");
        for audience in &self.world.audiences {
            let line = find(&names["names"], "name", &audience.name);
            let listed = list(&line["answers"]);
            let expected = self.world.expected(audience);
            if !expected.iter().any(|address| listed.contains(&address.to_string().into())) {
                let description = format!("`names` lists {listed:?}, but clients get {expected:?}");
                problems.push(Problem::new(audience.row.id, Aspect::Screen, description));
            }
        }
        problems
    }
}

pub(crate) fn is_critical(alert: &Alert) -> bool {
    alert["severity"] == "critical"
}

/// Returns the name of an alert and the labels that identify its subject.
pub(crate) fn describe(alert: &Alert) -> String {
    let subjects =
        ["instance", "zone", "name", "pool", "region"].iter().filter_map(|label| alert.get(*label));
    let words: Vec<&str> =
        [&alert["alertname"]].into_iter().chain(subjects).map(String::as_str).collect();
    words.join(" ")
}
