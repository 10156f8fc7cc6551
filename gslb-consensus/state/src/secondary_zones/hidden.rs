//! Finds the names that the delegations and DNAME records of a transferred zone hide (occluded names, RFC 5936 3.5).

use crate::State;
use gslb_model::record::rtype;
use gslb_model::{DnsName, RecordRef, Zone};
use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::fmt;
use std::iter::successors;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OccluderKind {
    /// NS records, which hide their owner and all names below it (RFC 1034 4.2.1).
    Delegation,
    /// A DNAME record, which hides the names below its owner (RFC 6672 2.4).
    Dname,
}

/// An RRset that answers in place of other names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Occluder {
    pub kind: OccluderKind,
    pub owner: DnsName,
}

/// The names that one delegation or DNAME record hides, in canonical order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HiddenNames {
    pub by: Occluder,
    pub steered: Vec<DnsName>,
    /// The names that are not steered, and have records other than the delegation and its glue.
    pub others: Vec<DnsName>,
}

impl Occluder {
    /// Returns the records of the delegation, or the DNAME record.
    pub fn records<'z>(&self, zone: &'z Zone) -> impl Iterator<Item = RecordRef<'z>> + use<'z> {
        let record_type = match self.kind {
            OccluderKind::Delegation => rtype::NS,
            OccluderKind::Dname => rtype::DNAME,
        };
        zone.rrset(&self.owner, record_type)
    }

    fn hides(&self, name: &DnsName) -> bool {
        name.is_in(&self.owner) && (self.kind == OccluderKind::Delegation || *name != self.owner)
    }

    /// Returns whether a record at or below the owner is served nevertheless. `is_server` tests whether an NS record
    /// points to a name in wire format.
    fn serves(&self, record: &RecordRef<'_>, is_server: impl Fn(&[u8]) -> bool) -> bool {
        let is_at_owner = record.owner == self.owner.wire();
        match (self.kind, record.rtype) {
            (OccluderKind::Dname, _) | (_, rtype::NS | rtype::DS) => is_at_owner,
            (_, rtype::A | rtype::AAAA) => is_server(record.owner),
            _ => false,
        }
    }
}

impl fmt::Display for Occluder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            OccluderKind::Delegation => write!(f, "the delegation of {}", self.owner),
            OccluderKind::Dname => write!(f, "the DNAME record of {}", self.owner),
        }
    }
}

impl State {
    /// Returns the delegation or DNAME record that answers for `name` in a transferred zone. Returns `None` if the name
    /// is not hidden.
    pub fn occluder_of(&self, zone: &Zone, name: &DnsName) -> Option<Occluder> {
        let ancestry = successors(Some(name.clone()), DnsName::parent);
        let inside = ancestry.take_while(|above| above.is_in(&zone.name));
        let occluders = inside.filter_map(|above| self.occluder_at(zone, zone.records_of(&above)));
        occluders.filter(|by| by.hides(name) && self.is_in_effect(zone, by)).last()
    }

    /// Returns whether an occluder already hides names. A DNAME record in a copy from before format generation 15 does
    /// not.
    pub fn is_in_effect(&self, zone: &Zone, by: &Occluder) -> bool {
        by.kind == OccluderKind::Delegation || self.dnames_hide_names(&zone.name)
    }

    /// Returns the hidden names of a transferred zone, including those whose occluder is not in effect yet. Reads every
    /// record of the zone.
    pub fn hidden_names(&self, zone: &Zone) -> Vec<HiddenNames> {
        let servers: LazyCell<BTreeSet<Vec<u8>>, _> = LazyCell::new(|| {
            let records = zone.records.iter().filter(|record| record.rtype == rtype::NS);
            records.map(|record| record.rdata.to_ascii_lowercase()).collect()
        });
        let mut all = Vec::new();
        // In canonical order, the names below an owner follow it directly.
        let mut owners = zone.records.by_owner().peekable();
        while let Some(records) = owners.peek() {
            let Some(by) = self.occluder_at(zone, records.clone()) else {
                owners.next();
                continue;
            };
            let mut others = Vec::new();
            while let Some(mut records) =
                owners.next_if(|next| next.clone().take(1).all(|first| first.is_in(&by.owner)))
            {
                let hidden = records.find(|record| !by.serves(record, |at| servers.contains(at)));
                others.extend(hidden.map(|record| record.owner_name()));
            }
            let steered = self.hidden_steered_names(zone, &by);
            others.retain(|name| steered.binary_search(name).is_err());
            if !(steered.is_empty() && others.is_empty()) {
                all.push(HiddenNames { by, steered, others });
            }
        }
        all
    }

    fn hidden_steered_names(&self, zone: &Zone, by: &Occluder) -> Vec<DnsName> {
        let following = self.config.names.range(&by.owner..).map(|(name, _)| name);
        let is_own =
            |name: &DnsName| self.config.zone_of(name).is_some_and(|own| own.name == zone.name);
        let inside = following.take_while(|name| name.is_in(&by.owner));
        inside.filter(|name| by.hides(name) && is_own(name)).cloned().collect()
    }

    /// Returns the delegation or DNAME record among the records of one owner, unless a steered name replaces it.
    fn occluder_at<'z>(
        &self,
        zone: &Zone,
        mut records: impl Iterator<Item = RecordRef<'z>>,
    ) -> Option<Occluder> {
        // Records are sorted by type, so a delegation takes precedence over a DNAME record.
        let (kind, record) = records.find_map(|record| match record.rtype {
            rtype::NS if record.owner != zone.name.wire() => {
                Some((OccluderKind::Delegation, record))
            }
            rtype::DNAME => Some((OccluderKind::Dname, record)),
            _ => None,
        })?;
        let owner = record.owner_name();
        let steered = self.config.names.get(&owner);
        let is_replaced =
            steered.is_some_and(|steered| self.steered_name_replaces(steered, record.rtype));
        // Neither type has a defined meaning at a wildcard (RFC 4592 4.2, 4.4).
        (!is_replaced && !owner.is_wildcard()).then_some(Occluder { kind, owner })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Generation;
    use crate::bench::Bench;
    use crate::secondary_zones::tests::{name, put, served, traffic_file, version};
    use std::sync::Arc;

    const APEX: &str = "a.example.";

    /// Describes the hidden names of a zone with these records, without their common suffix.
    fn hidden(file: &str, lines: &str) -> Vec<String> {
        let zone = Arc::new(version(APEX, 1, lines));
        let state = Bench::new(Generation::NEWEST, 1, file).state.with_transferred(&zone);
        let describe = |HiddenNames { by, steered, others }: HiddenNames| {
            for hidden in steered.iter().chain(&others) {
                assert_eq!(state.occluder_of(&zone, hidden).as_ref(), Some(&by), "{hidden}");
            }
            let [steered, others] = [steered, others]
                .map(|names| names.iter().map(DnsName::to_string).collect::<Vec<_>>().join(" "));
            format!("{by} [{steered}] [{others}]").replace(".a.example.", "")
        };
        state.hidden_names(&zone).into_iter().map(describe).collect()
    }

    #[test]
    fn delegations_and_dname_records_hide_names() {
        for (lines, expected) in [
            ("www NS gtm.invalid.\nwww TXT x", &["the delegation of www [www] []"][..]),
            ("@ DNAME b.example.\nx TXT x", &["the DNAME record of a.example. [www] [x]"]),
            ("www DNAME b.example.\nwww TXT x", &[]),
            ("s NS NS.s\nns.s A 192.0.2.1\ns DS 1 8 2 aa\nt NS t\nt A 192.0.2.1", &[]),
            ("*.w DNAME b.example.\nx.*.w TXT x", &[]),
            (
                "s NS invalid.\ns MX 1 x\nh.s A 192.0.2.1\ni.s NS invalid.\nj.i.s TXT x\nst TXT x",
                &["the delegation of s [] [s h.s i.s j.i.s]"],
            ),
            (
                "d DNAME b.example.\n*.d TXT x\ne NS invalid.\ne DNAME b.example.",
                &["the DNAME record of d [] [*.d]", "the delegation of e [] [e]"],
            ),
        ] {
            assert_eq!(hidden(&traffic_file(), lines), expected, "{lines}");
        }
    }

    #[test]
    fn steered_alias_and_child_zone_are_not_hidden() {
        let alias = traffic_file().replace("address = \"192.0.2.1\"", "alias = \"lb.example.net\"");
        let child = format!(
            "{}[[zones]]\nname = \"www.a.example\"\nprimaries = \"192.0.2.53\"\n",
            traffic_file()
        );
        for file in [alias, child] {
            assert_eq!(hidden(&file, "www NS gtm.invalid."), [""; 0], "{file}");
        }
    }

    #[test]
    fn hidden_steered_name_keeps_the_glue() {
        let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
        put(&mut bench, APEX, 1, "www NS www\nwww A 192.0.2.7");
        assert!(served(&bench.state, APEX).contains("192.0.2.7"));
        let zone = bench.state.zone(&name(APEX)).unwrap();
        assert_eq!(bench.state.occluder_of(zone, &name("ww.a.example.")), None);
    }
}
