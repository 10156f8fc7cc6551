//! Query counters and latencies of one time slice.

use gslb_tests::load::histogram::Histogram;
use serde_json::{Value, json};
use std::time::Duration;

#[derive(Clone, Debug, Default)]
pub(crate) struct Tally {
    pub(crate) sent: u64,
    /// Number of answered queries, including wrong answers.
    pub(crate) answered: u64,
    pub(crate) unanswered: u64,
    pub(crate) wrong: u64,
    /// Number of datagrams that matched no outstanding query.
    pub(crate) stray: u64,
    /// Number of times that the client itself was paused for more than a millisecond.
    pub(crate) pauses: u64,
    /// Number of answers whose latency was not recorded, because the client was paused while it waited for them.
    pub(crate) untimed: u64,
    pub(crate) latency: Histogram,
    pub(crate) duration: Duration,
}

impl Tally {
    pub(crate) fn merge(&mut self, other: &Self) {
        self.sent += other.sent;
        self.answered += other.answered;
        self.unanswered += other.unanswered;
        self.wrong += other.wrong;
        self.stray += other.stray;
        self.pauses += other.pauses;
        self.untimed += other.untimed;
        self.latency.merge(&other.latency);
        self.duration += other.duration;
    }

    pub(crate) fn rate(&self) -> f64 {
        self.answered as f64 / self.duration.as_secs_f64().max(1e-9)
    }

    pub(crate) fn latency_us(&self, quantile: f64) -> f64 {
        self.latency.quantile(quantile) as f64 / 1000.0
    }

    pub(crate) fn is_all_correct(&self) -> bool {
        self.wrong == 0 && self.unanswered == 0 && self.answered > 0
    }

    pub(crate) fn json(&self) -> Value {
        json!({
            "sent": self.sent,
            "answered": self.answered,
            "unanswered": self.unanswered,
            "wrong": self.wrong,
            "stray": self.stray,
            "pauses": self.pauses,
            "untimed": self.untimed,
            "answers_per_s": self.rate(),
            "p50_us": self.latency_us(0.5),
            "p99_us": self.latency_us(0.99),
            "p999_us": self.latency_us(0.999),
            "max_us": self.latency.max() as f64 / 1000.0,
        })
    }
}
