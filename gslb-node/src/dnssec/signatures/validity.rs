//! The inception and expiration of the signatures of a zone (RFC 4034, section 3.1.5).

use gslb_data_path::compile::Steered;
use gslb_model::DnsName;

const DAY_S: u64 = 86_400;
/// Interval at which signatures are renewed, in seconds.
const PERIOD_S: u64 = 3 * DAY_S;
/// How long signatures are valid, in seconds from the start of their renewal period.
const LIFETIME_S: u64 = 14 * DAY_S;
/// How far the inception is backdated to allow for clock skew at resolvers, in seconds.
const BACKDATE_S: u64 = 3_600;
/// The minimum remaining validity of a signature that a node serves, in seconds.
pub(crate) const REMAINING_VALIDITY_MIN_S: u64 = LIFETIME_S - PERIOD_S - DAY_S;
/// The largest clock error that a signature's validity is extended to cover, in seconds. It is enough for a clock set
/// to the wrong year. The extension is limited because signatures can be replayed while they are valid.
const CLOCK_ERROR_MAX_S: u64 = 400 * DAY_S;

/// The span of times at which signatures must be valid, in seconds since the Unix epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SigningTime {
    earliest_s: u64,
    latest_s: u64,
}

impl SigningTime {
    /// Returns a span with the most likely time, and with those of the `possible_s` times that are near enough.
    ///
    /// A node cannot distinguish a wrong clock from a corrected clock or a long downtime, and a wrong guess is costly
    /// because resolvers cache validation failures.
    pub(crate) fn covering(likely_s: u64, possible_s: &[u64]) -> Self {
        let near =
            possible_s.iter().copied().filter(|at_s| at_s.abs_diff(likely_s) <= CLOCK_ERROR_MAX_S);
        Self {
            earliest_s: near.clone().fold(likely_s, u64::min),
            latest_s: near.fold(likely_s, u64::max),
        }
    }

    /// Returns the inception and expiration of the signatures of `zone`.
    pub(crate) fn validity(self, zone: &DnsName) -> (u32, u32) {
        // Spread the renewals of different zones across the period.
        let jitter = Steered::key_of(zone.wire()) % PERIOD_S;
        let period = |at_s: u64| ((at_s + jitter) / PERIOD_S * PERIOD_S).saturating_sub(jitter);
        let seconds = |at_s: u64| u32::try_from(at_s).unwrap_or(u32::MAX);
        (
            seconds(period(self.earliest_s).saturating_sub(BACKDATE_S)),
            seconds(period(self.latest_s) + LIFETIME_S),
        )
    }
}

/// Estimates the last confirmed time from the inceptions of stored signatures, to within one renewal period. Returns 0
/// if there are no signatures.
pub(crate) fn confirmed_s(inceptions: impl Iterator<Item = u32>) -> u64 {
    inceptions.max().map_or(0, |latest| u64::from(latest) + BACKDATE_S)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_S: u64 = 1_800_000_000;

    fn validities(now_s: u64, confirmed_s: u64) -> Vec<(u32, u32)> {
        let zones = (0..50).map(|number| format!("z{number}.example").parse().unwrap());
        zones.map(|zone| SigningTime::covering(now_s, &[confirmed_s]).validity(&zone)).collect()
    }

    #[test]
    fn validity_covers_current_and_confirmed_time() {
        for apart_s in [0, 1, DAY_S, 40 * DAY_S, CLOCK_ERROR_MAX_S] {
            let later_s = NOW_S + apart_s;
            assert_eq!(validities(NOW_S, later_s), validities(later_s, NOW_S));
            for (inception, expiration) in validities(later_s, NOW_S) {
                assert!(u64::from(inception) + BACKDATE_S <= NOW_S, "{apart_s}");
                assert!(u64::from(expiration) >= later_s + REMAINING_VALIDITY_MIN_S, "{apart_s}");
                assert!(u64::from(expiration) <= later_s + LIFETIME_S, "{apart_s}");
            }
        }
        let beyond_s = NOW_S + CLOCK_ERROR_MAX_S + 1;
        assert_eq!(validities(beyond_s, NOW_S), validities(beyond_s, beyond_s));
    }

    #[test]
    fn isolated_restart_reuses_stored_signatures() {
        let stored = validities(NOW_S, NOW_S);
        let confirmed_s = confirmed_s(stored.iter().map(|(inception, _)| *inception));
        assert_eq!(validities(NOW_S, confirmed_s), stored);
    }
}
