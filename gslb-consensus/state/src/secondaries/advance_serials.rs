//! Advances serials past those of secondary servers, which ignore a zone until its serial is newer than theirs.

use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use gslb_model::DnsName;
use gslb_model::zone::is_newer;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Distance from the serial of a secondary to the new serial. Another secondary may have a slightly later version from
/// the same source, and its serial must not be reused.
const MARGIN: u32 = 100;
/// The largest increment that secondaries still regard as an increase (RFC 1982 3.1).
const INCREMENT_MAX: u32 = (1 << 31) - 1;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdvanceSerials {
    /// For each zone, the serial of a version that a secondary did not receive from this cluster.
    pub past: BTreeMap<DnsName, u32>,
}

impl State {
    /// Returns whether the cluster passes a secondary zone on unchanged, under the serial of its primary. Such a serial
    /// identifies the primary's version on every server, so the cluster must not change it.
    pub fn is_mirror(&self, apex: &DnsName) -> bool {
        self.secondary_zones.get(apex).is_some_and(|known| {
            let theirs = known.zone.as_ref().and_then(|zone| zone.soa());
            theirs.is_none_or(|soa| self.serials.get(apex) == Some(&soa.serial))
                && !self.dnssec.contains_key(apex)
                && self.config.steered_names_in(apex).next().is_none()
        })
    }

    /// Returns the serial that supersedes both the zone's serial and `theirs`. Returns `None` if the zone's serial is
    /// already newer, if the zone is a mirror, or if no serial is newer than both.
    pub fn serial_past(&self, apex: &DnsName, theirs: u32) -> Option<u32> {
        let own = self.serials.get(apex).copied().filter(|_| !self.is_mirror(apex))?;
        let increment = theirs.wrapping_sub(own).saturating_add(MARGIN).min(INCREMENT_MAX);
        let next = own.wrapping_add(increment);
        (!is_newer(own, theirs) && is_newer(next, theirs)).then_some(next)
    }
}

impl Change for AdvanceSerials {
    fn summary(&self, _: Generation) -> String {
        format!("advance the serials of {} zones past those of a secondary", self.past.len())
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        for (apex, theirs) in &self.past {
            if let Some(serial) = state.serial_past(apex, *theirs) {
                Arc::make_mut(&mut state.serials).insert(apex.clone(), serial);
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Command;
    use crate::bench::{Bench, golden};
    use crate::records::update_records::tests::traffic_file;

    fn advance(theirs: u32) -> Command {
        let past = [("a.example.".parse().unwrap(), theirs)].into();
        Command::AdvanceSerials(AdvanceSerials { past })
    }

    #[test]
    fn serial_passes_the_secondary_and_never_goes_back() {
        let apex: DnsName = "a.example.".parse().unwrap();
        for (own, theirs, expected) in [
            (10, 9, 10),
            (10, 10, 110),
            (10, 2_026_122_601, 2_026_122_701),
            (u32::MAX - 5, 3, 103),
            (3, u32::MAX - 5, 3),
            (0, INCREMENT_MAX - 1, INCREMENT_MAX),
            (0, INCREMENT_MAX, 0),
            (0, INCREMENT_MAX + 1, 0),
        ] {
            let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
            Arc::make_mut(&mut bench.state.serials).insert(apex.clone(), own);
            for _ in 0..2 {
                bench.done(advance(theirs));
                assert_eq!(bench.state.serials.get(&apex), Some(&expected), "{own}, {theirs}");
            }
        }
    }

    #[test]
    fn command_matches_golden_bytes_and_needs_generation_15() {
        golden(Command::AdvanceSerials(AdvanceSerials { past: BTreeMap::new() }), 242, b"\0");
    }
}
