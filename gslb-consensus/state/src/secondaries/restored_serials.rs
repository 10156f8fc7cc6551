//! Moves the serials of a restored state past those that the cluster may have used since the backup.
//!
//! The lost serials are unknown unless the old data survives, so the new serial is an upper estimate:
//!
//! ```text
//! serial in the backup -> at least the current date or time, if it is one -> plus the changes that fit into the
//! age of the backup -> past the serial in the replaced data
//! ```

use crate::State;
use gslb_model::limits::ZONES_MAX;
use gslb_model::zone::is_newer;
use std::sync::Arc;

/// Number of serials that every restore and every takeover skips, for bursts of changes and for clocks that differ.
const MARGIN: u32 = 10_000;
/// The assumed minimum for the average time between two changes of a zone, in ms.
const CHANGE_INTERVAL_MS: u64 = 10;
/// Limit of the estimated number of changes. A backup reaches it after 124 days.
const CHANGES_MAX: u64 = 1 << 30;
/// Limit of the whole increment. Secondaries regard an increment of 2^31 as a decrease (RFC 1982 3.1), and the
/// difference leaves room for the changes until their next refresh.
const INCREMENT_MAX: u32 = (1 << 31) - (1 << 24);

/// The lowest serial that counts as a Unix time. It is in September 2001.
const FIRST_TIME: u64 = 1_000_000_000;
/// The lowest serial that counts as a date of the form YYYYMMDDnn (RFC 1912 2.2).
const FIRST_DATE: u64 = 1_990_010_100;
const DAY_S: u64 = 86_400;
/// Average length of a Gregorian year.
const YEAR_S: u64 = 31_556_952;

impl State {
    /// Raises the serials of a state that was saved at `saved_ms` and is restored at `now_ms`. `replaced` is the last
    /// state in the data directory, which is empty on a new machine.
    ///
    /// Mirrors keep the serial of their primary. Zones that exist only in `replaced` retain their serials like removed
    /// zones, because they are likely to be added again.
    #[must_use]
    pub fn with_unused_serials(mut self, saved_ms: u64, now_ms: u64, replaced: &Self) -> Self {
        let mut serials = Arc::clone(&self.serials);
        let next = Arc::make_mut(&mut serials);
        for (apex, saved) in self.serials.iter().filter(|(apex, _)| !self.is_mirror(apex)) {
            next.insert(apex.clone(), estimate(*saved, now_ms.saturating_sub(saved_ms), now_ms));
        }
        let used = replaced.serials.iter().filter(|(apex, _)| !replaced.is_mirror(apex));
        for (apex, used) in used {
            let unused = used.wrapping_add(MARGIN);
            let is_needed = match self.serials.get(apex).zip(next.get(apex)) {
                Some((saved, estimated)) => {
                    is_newer(*used, *saved) && !is_newer(*estimated, unused)
                }
                None => next.len() < 2 * ZONES_MAX,
            };
            if is_needed {
                next.insert(apex.clone(), unused);
            }
        }
        self.serials = serials;
        self
    }

    /// Skips the serials that the lost nodes may have used since the survivors of a takeover last heard from them.
    pub(crate) fn skip_recent_serials(&mut self) {
        let mut serials = Arc::clone(&self.serials);
        let next = Arc::make_mut(&mut serials);
        for (apex, serial) in self.serials.iter().filter(|(apex, _)| !self.is_mirror(apex)) {
            next.insert(apex.clone(), serial.wrapping_add(MARGIN));
        }
        self.serials = serials;
    }
}

/// Returns a serial above those that a zone can have reached from `saved` within `age_ms`.
fn estimate(saved: u32, age_ms: u64, now_ms: u64) -> u32 {
    // The seconds keep the estimate growing after the limit, so that two restores of an old backup differ.
    let changes = (age_ms / CHANGE_INTERVAL_MS).min(CHANGES_MAX) + age_ms / 1_000;
    let increment = distance_to_present(saved.into(), now_ms / 1_000) + changes + u64::from(MARGIN);
    saved.wrapping_add(u32::try_from(increment).unwrap_or(u32::MAX).min(INCREMENT_MAX))
}

/// Returns how far an edit of the zone file can have raised a serial that is a Unix time or a date. Returns 0 for other
/// serials.
fn distance_to_present(serial: u64, now_s: u64) -> u64 {
    // Three days cover time zones and the varying length of years.
    let next_year = 1971 + (now_s + 3 * DAY_S) / YEAR_S;
    let styles = [FIRST_TIME..now_s, FIRST_DATE..next_year * 1_000_000];
    let matching = styles.into_iter().filter(|style| style.contains(&serial));
    matching.map(|style| style.end - serial).max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2026-12-27 00:00:00 UTC.
    const NOW_MS: u64 = 1_798_329_600_000;
    const DAY_MS: u64 = DAY_S * 1_000;

    fn state(serials: &[(&str, u32)]) -> State {
        let serials = serials.iter().map(|(apex, serial)| (apex.parse().unwrap(), *serial));
        State { serials: Arc::new(serials.collect()), ..State::default() }
    }

    #[test]
    fn estimate_exceeds_the_serials_used_since_the_backup() {
        for (saved, age_ms, used) in [
            (1, 0, MARGIN),
            (1, DAY_MS, 8_640_000),
            (u32::MAX - 3, 0, 500),
            (2_019_030_100, 0, 2_026_122_799),
            (1_500_000_000, 0, 1_798_329_600),
            (1_000_000_000, 9_000 * DAY_MS, 1_798_329_600),
        ] {
            let next = estimate(saved, age_ms, NOW_MS);
            assert!(is_newer(next, saved) && is_newer(next, used), "{saved}: {next}");
        }
        assert_eq!(estimate(7, 0, NOW_MS), 7 + MARGIN);
        assert_eq!(estimate(7, u64::MAX / 2, NOW_MS), 7 + INCREMENT_MAX);
    }

    #[test]
    fn later_restore_of_the_same_backup_gets_a_newer_serial() {
        for saved in [0, 1_700_000_000, 2_026_122_601, u32::MAX] {
            for age_ms in [0, DAY_MS, 124 * DAY_MS, 125 * DAY_MS, 3_000 * DAY_MS] {
                let [first, second] =
                    [0, 1_000].map(|later| estimate(saved, age_ms + later, NOW_MS + later));
                assert!(is_newer(second, first), "{saved} after {age_ms} ms");
            }
        }
    }

    #[test]
    fn serials_of_the_replaced_data_are_not_reused() {
        let saved = state(&[("dated.", 5), ("idle.", 5), ("older.", 2_100_000_000), ("wrap.", 5)]);
        let replaced = state(&[
            ("added.", 70),
            ("dated.", 2_026_122_601),
            ("idle.", 5),
            ("older.", 3),
            ("wrap.", (1 << 31) + 4),
        ]);
        let expected = state(&[
            ("added.", 70 + MARGIN),
            ("dated.", 2_026_122_601 + MARGIN),
            ("idle.", 5 + MARGIN),
            ("older.", 2_100_000_000 + MARGIN),
            ("wrap.", (1 << 31) + 4 + MARGIN),
        ]);
        // The clock of the restoring machine is behind the time of the backup.
        assert_eq!(saved.with_unused_serials(NOW_MS + 1, NOW_MS, &replaced), expected);
    }
}
