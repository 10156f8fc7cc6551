//! The requests and errors of a span of time, and the comparison of two such spans.

use gslb_api::RequestTotals;
use std::ops::{Add, Sub};

/// The number of errors above or below a limit that chance hardly explains.
pub(super) const CLEAR_ERRORS: f64 = 5.0;

/// The requests in a span of time, and the errors among them.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Flow {
    pub(super) seconds: f64,
    pub(super) requests: f64,
    pub(super) errors: f64,
}

impl Flow {
    /// Combines flows that describe about the same time. The result is as long as the shortest one that has a length.
    pub(super) fn side_by_side(flows: &[Self]) -> Self {
        let lengths = flows.iter().map(|flow| flow.seconds).filter(|seconds| *seconds > 0.0);
        let seconds = lengths.reduce(f64::min).unwrap_or(0.0);

        let mut sum = Self::default();
        for flow in flows {
            sum = sum + flow.over(seconds);
        }
        Self { seconds, ..sum }
    }

    pub(super) fn error_rate(self) -> f64 {
        self.errors / self.requests.max(1.0)
    }

    pub(super) fn successes(self) -> f64 {
        self.requests - self.errors
    }

    /// Returns the flow of a span of another length, at the same rates.
    pub(super) fn over(self, seconds: f64) -> Self {
        let factor = if self.seconds > 0.0 { seconds / self.seconds } else { 0.0 };
        Self { seconds, requests: self.requests * factor, errors: self.errors * factor }
    }

    /// Returns the requests and errors of one second.
    pub(super) fn per_second(self) -> Self {
        self.over(1.0)
    }

    /// Returns the number of errors beyond those that an error rate of `limit` allows. It is negative below the limit.
    pub(super) fn excess(self, limit: f64) -> f64 {
        self.errors - self.requests * limit
    }

    /// Returns whether clearly more requests fail per second than in `other`: a quarter more, plus two standard
    /// deviations for the chance in both spans.
    pub(super) fn fails_more_than(self, other: Self) -> bool {
        let expected = other.over(self.seconds).errors;
        let scale = if other.seconds > 0.0 { self.seconds / other.seconds } else { 0.0 };
        let variance = expected + 1.0 + (other.errors + 1.0) * scale * scale;
        self.errors > expected * 1.25 + 2.0 * variance.sqrt()
    }

    /// Returns the natural logarithm of the odds that the errors of this flow and of `earlier` follow the time, and not
    /// the successful requests.
    pub(super) fn log_odds_of_steady_errors(self, earlier: Self) -> f64 {
        // Each explanation predicts the part of all errors that belongs to this flow.
        let by_time = self.seconds / (self.seconds + earlier.seconds);
        let by_requests = (self.successes() + 0.5) / (self.successes() + earlier.successes() + 1.0);
        self.errors * (by_time / by_requests).ln()
            + earlier.errors * ((1.0 - by_time) / (1.0 - by_requests)).ln()
    }
}

impl Add for Flow {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            seconds: self.seconds + other.seconds,
            requests: self.requests + other.requests,
            errors: self.errors + other.errors,
        }
    }
}

impl Sub for Flow {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self {
            seconds: self.seconds - other.seconds,
            requests: self.requests - other.requests,
            errors: self.errors - other.errors,
        }
    }
}

impl From<RequestTotals> for Flow {
    fn from(RequestTotals { requests, errors, span_ms }: RequestTotals) -> Self {
        Self { seconds: span_ms as f64 / 1e3, requests: requests as f64, errors: errors as f64 }
    }
}
