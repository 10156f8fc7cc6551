//! Limits the records of each name, endpoint and cause, and summarises the excess once an hour.

use super::record::{Fact, Failover, Flapping, Record};
use crate::incidents::tracking::Phase;
use gslb_model::{DnsName, EndpointId};
use gslb_state::webhooks::Cause;
use std::collections::BTreeMap;

const WINDOW_MS: u64 = 3_600_000;
/// The number of records per subject and window that are stored in full.
pub(super) const RECORDS_MAX: u64 = 10;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Subject {
    Name(DnsName),
    Endpoint(EndpointId),
    Incident(Cause),
    /// A subject while it is drained. Its restarts must not use up the records for a real failure.
    Drained(Box<Self>),
}

impl Subject {
    pub(super) fn drained_if(self, is_drained: bool) -> Self {
        if is_drained { Self::Drained(Box::new(self)) } else { self }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Summaries(BTreeMap<Subject, Window>);

#[derive(Debug)]
struct Window {
    started_ms: u64,
    /// The number of records that may still be stored in full.
    allowance: u64,
    summary: Option<Record>,
}

impl Summaries {
    /// Returns the record if it is to be stored now. Otherwise adds it to the summary of its subject.
    pub(super) fn admit(&mut self, subject: Subject, mut record: Record) -> Option<Record> {
        let new = Window { started_ms: record.at_ms, allowance: RECORDS_MAX, summary: None };
        let window = self.0.entry(subject).or_insert(new);
        if let Some(rest) = window.allowance.checked_sub(1) {
            window.allowance = rest;
            return Some(record);
        }
        let mut mean_ms = None;
        let mut sum = Flapping { since_ms: record.at_ms, ..Flapping::default() };
        if let Some(Record { at_ms, fact, flapping: Some(earlier), .. }) = &window.summary {
            sum = *earlier;
            let elapsed_ms = record.at_ms.saturating_sub(*at_ms);
            if fact.is_failed() {
                sum.failed_ms += elapsed_ms;
            } else if fact.is_harm() {
                sum.other_harm_ms += elapsed_ms;
            }
            mean_ms =
                if let Fact::Name { failover: Some(it), .. } = fact { it.took_ms } else { None };
        }
        sum.changes += 1;
        sum.failures += u64::from(matches!(
            record.fact,
            Fact::Name { failover: Some(_), .. } | Fact::Incident { phase: Phase::Opened, .. }
        ));
        if let (Fact::Name { failover, .. }, Some(mean_ms)) = (&mut record.fact, mean_ms) {
            let newest_ms = failover.and_then(|it| it.took_ms).unwrap_or(mean_ms);
            let total_ms = mean_ms * sum.failures.saturating_sub(1) + newest_ms;
            *failover = Some(Failover { took_ms: total_ms.checked_div(sum.failures) });
        }
        window.summary = Some(Record { flapping: Some(sum), ..record });
        None
    }

    /// Ends the windows that are over, or all windows, and returns their summaries. A subject that is still flapping
    /// gets no full records in its next window.
    pub(super) fn take_due(&mut self, now_ms: u64, ends_all: bool) -> Vec<Record> {
        let mut due = Vec::new();
        self.0.retain(|_, window| {
            if !ends_all && now_ms < window.started_ms + WINDOW_MS {
                return true;
            }
            let is_recent = |summary: &Record| now_ms < summary.at_ms + WINDOW_MS / RECORDS_MAX;
            let continues = window.summary.as_ref().is_some_and(is_recent);
            due.extend(window.summary.take());
            window.started_ms = now_ms;
            continues
        });
        due
    }

    /// Returns the summaries that are not stored yet.
    pub(super) fn pending(&self) -> impl Iterator<Item = &Record> {
        self.0.values().filter_map(|window| window.summary.as_ref())
    }
}
