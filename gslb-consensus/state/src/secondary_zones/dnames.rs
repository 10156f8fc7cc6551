//! Decides whether the DNAME records of a secondary zone hide the names below them (RFC 6672 2.4).
//!
//! Below format generation 15, such names keep their own answers. A copy from that time keeps them until its next
//! transfer, so an upgrade moves no traffic.

use crate::State;
use gslb_model::record::rtype;
use gslb_model::{Config, DnsName, Zone};
use serde::{Deserialize, Serialize};

/// The DNAME records of a copy that was transferred at generation 15 or later. Empty for an earlier copy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dnames {
    owners: Vec<DnsName>,
    /// Whether a record or a steered name lies below one of the owners. Only then do observers need feed version 6.
    pub(crate) hide_names: bool,
}

impl Dnames {
    pub(super) fn new(zone: &Zone, config: &Config) -> Self {
        let records = zone.records.iter().filter(|record| record.rtype == rtype::DNAME);
        let owners = records.map(|record| record.owner_name()).collect();
        let mut dnames = Self { owners, hide_names: false };
        dnames.update(zone, config);
        dnames
    }

    /// Updates `hide_names` for the steered names of `config`.
    pub(super) fn update(&mut self, zone: &Zone, config: &Config) {
        self.hide_names = self.owners.iter().any(|owner| {
            let record = zone.records.from_owner(owner).find(|record| record.owner != owner.wire());
            let steered = config.names.range(owner..).find(|(name, _)| *name != owner);
            record.is_some_and(|record| record.is_in(owner))
                || steered.is_some_and(|(name, _)| name.is_in(owner))
        });
    }

    pub fn hide_names(&self) -> bool {
        self.hide_names
    }
}

impl State {
    /// Returns whether the DNAME records of a zone hide the names below them.
    pub fn dnames_hide_names(&self, apex: &DnsName) -> bool {
        self.secondary_zones.get(apex).is_some_and(|known| known.dnames.hide_names)
    }
}

#[cfg(test)]
mod tests {
    use crate::bench::Bench;
    use crate::feed::Serving;
    use crate::secondary_zones::tests::{name, put, traffic_file};
    use crate::{Generation, State};

    const APEX: &str = "a.example.";

    /// Returns whether names are hidden. Checks that a snapshot and an observer agree.
    fn hides(state: &State) -> bool {
        let hides = state.dnames_hide_names(&name(APEX));
        assert_eq!(State::decode(&state.encode()).unwrap().secondary_zones, state.secondary_zones);
        assert_eq!(Serving::from_state(state).state().dnames_hide_names(&name(APEX)), hides);
        hides
    }

    #[test]
    fn earlier_copy_hides_names_from_its_next_transfer() {
        let (mut bench, lines) =
            (Bench::new(Generation::FOURTEENTH, 1, &traffic_file()), "@ DNAME b.example.");
        put(&mut bench, APEX, 1, lines);
        assert!(!hides(&bench.state));
        bench.state.generation = Generation::FIFTEENTH;
        bench.put(&traffic_file().replace("www.a", "other.a"));
        assert!(!hides(&bench.state));
        put(&mut bench, APEX, 2, lines);
        assert!(hides(&bench.state));
    }

    #[test]
    fn feed_version_6_is_needed_only_while_a_name_is_hidden() {
        let mut bench = Bench::new(Generation::FIFTEENTH, 1, &traffic_file());
        put(&mut bench, APEX, 1, "d DNAME b.example.\nd TXT x\ne TXT x");
        assert!(!hides(&bench.state));
        bench.put(&traffic_file().replace("www.a", "www.d.a"));
        assert!(hides(&bench.state));
        bench.put(&traffic_file());
        assert!(!hides(&bench.state));
        put(&mut bench, APEX, 2, "d DNAME b.example.\nx.d TXT x");
        assert!(hides(&bench.state));
    }
}
