//! Estimates how many requests clients have abandoned before any response.
//!
//! No load balancer has a counter for these requests, so they are the difference between other counters. Such a
//! difference can fall, and must therefore never decide whether a process has restarted.
//!
//! An aborted download does not count. Without `option abortonclose`, HAProxy keeps a request waiting after its client
//! has closed the connection. That request ends with the response of the server, or as an error at `timeout server`.

use gslb_api::AbandonedRequests;

use crate::probe::error_rate::MIN_REQUESTS;

/// The figures from which abandoned requests follow: the values on a page, or their change in a period.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Unanswered {
    /// The requests that got a response.
    pub(super) answered: i64,
    /// The requests that did not get a response from a server.
    pub(super) requests: i64,
    /// The open requests, if `requests` includes those among them that still wait.
    pub(super) in_flight: i64,
    /// The requests that clients have closed, before or during the response. `None` if the page does not count them.
    pub(super) client_aborts: Option<i64>,
}

/// Converts a figure from a page, which can be arbitrarily large.
pub(super) fn signed(figure: u64) -> i64 {
    figure.try_into().unwrap_or(i64::MAX)
}

impl Unanswered {
    pub(super) fn plus(self, other: Self) -> Self {
        self.combine(other, i64::saturating_add)
    }

    pub(super) fn minus(self, other: Self) -> Self {
        self.combine(other, i64::saturating_sub)
    }

    fn combine(self, other: Self, operation: fn(i64, i64) -> i64) -> Self {
        let client_aborts = self.client_aborts.zip(other.client_aborts);
        Self {
            answered: operation(self.answered, other.answered),
            requests: operation(self.requests, other.requests),
            in_flight: operation(self.in_flight, other.in_flight),
            client_aborts: client_aborts.map(|(own, other)| operation(own, other)),
        }
    }

    /// Returns the abandoned requests of a period in which the figures changed by `self`. Returns `None` if too few
    /// requests have ended.
    pub(super) fn abandoned(self, period_s: u64) -> Option<AbandonedRequests> {
        let at_least_zero = |number: i64| u64::try_from(number).unwrap_or(0);

        // Additional open requests may still get a response. A fall is ignored, because it includes downloads.
        let unanswered = at_least_zero(self.requests).saturating_sub(at_least_zero(self.in_flight));
        let count = unanswered.min(self.client_aborts.map_or(u64::MAX, at_least_zero));
        let ended = at_least_zero(self.answered).saturating_add(unanswered);
        if ended < MIN_REQUESTS {
            return None;
        }

        Some(AbandonedRequests {
            permille: u16::try_from(count.saturating_mul(1_000) / ended).ok()?,
            count,
            requests_per_second: ended / period_s.max(1),
        })
    }
}

#[cfg(test)]
pub(super) mod testing {
    use super::super::stats::Stats;
    use crate::probe::failure::Failure;

    /// Returns the number and the share of the requests that clients have abandoned between two pages.
    pub(in crate::probe::check::balancer) fn abandoned_between(
        earlier: Result<Stats, Failure>,
        later: Result<Stats, Failure>,
    ) -> Option<(u64, u16)> {
        let increase = later.ok().unwrap().counters.since(earlier.ok().unwrap().counters).unwrap();
        let abandoned = increase.unanswered?.abandoned(30)?;
        Some((abandoned.count, abandoned.permille))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn share_needs_twenty_requests_that_have_ended() {
        let share = |answered, requests, in_flight| {
            let change = Unanswered { answered, requests, in_flight, client_aborts: None };
            change.abandoned(10).map(|it| it.permille)
        };
        assert_eq!(share(9, 10, 0), None);
        assert_eq!(share(10, 10, 0), Some(500));
        assert_eq!(share(10, 10, 1), None);
        assert_eq!(share(0, 20, 0), Some(1_000));
        assert_eq!(share(i64::MAX, i64::MIN, i64::MAX), Some(0));
    }
}
