//! A rate of requests and errors, and the threshold above which its errors harm clients.

use std::iter::Sum;
use std::ops::AddAssign;

/// The share of failed requests above which clients are harmed.
const FAILED_RATIO_MAX: f64 = 0.05;
/// The number of failed requests beyond that share which chance hardly explains.
const EXCESS_ERRORS_MIN: f64 = 8.0;
/// The number of requests below which an error rate is not shown, unless it is clearly too high.
const COUNTED_MIN: u64 = 20;

/// The present requests of one or more load balancers.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct RequestRate {
    pub(crate) per_second: f64,
    pub(crate) failed_per_second: f64,
    /// The number of requests from which the share of failures was estimated.
    pub(crate) counted: u64,
}

impl RequestRate {
    /// Returns the share of the requests that fail, or `None` if there are too few requests.
    pub(crate) fn failed_ratio(&self) -> Option<f64> {
        (self.counted >= COUNTED_MIN || self.fails_clearly()).then(|| self.ratio())
    }

    /// Returns whether over 5 % of the requests fail.
    pub(crate) fn fails(&self) -> bool {
        self.ratio() > FAILED_RATIO_MAX
    }

    /// Like [`Self::fails`], but with a margin for chance.
    pub(crate) fn fails_clearly(&self) -> bool {
        (self.ratio() - FAILED_RATIO_MAX) * self.counted as f64 > EXCESS_ERRORS_MIN
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.per_second == 0.0
    }

    /// Returns the share of the requests that fail, however few they are.
    pub(crate) fn ratio(&self) -> f64 {
        if self.is_idle() { 0.0 } else { self.failed_per_second / self.per_second }
    }
}

impl AddAssign for RequestRate {
    fn add_assign(&mut self, other: Self) {
        self.per_second += other.per_second;
        self.failed_per_second += other.failed_per_second;
        self.counted = self.counted.saturating_add(other.counted);
    }
}

impl Sum for RequestRate {
    fn sum<I: Iterator<Item = Self>>(rates: I) -> Self {
        let mut total = Self::default();
        for rate in rates {
            total += rate;
        }
        total
    }
}
