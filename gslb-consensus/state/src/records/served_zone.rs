//! Per-name lookups in a zone merged with its dynamic records. A function in this module scans the whole zone only if
//! its documentation states that.

use super::clash::{clash, steered_wildcard};
use super::{DynamicRecords, RecordRules};
use gslb_model::zone::Records;
use gslb_model::{Config, DnsName, RecordRef, SteeredName, Zone};
use std::collections::BTreeMap;
use std::iter::successors;
use std::sync::Arc;

#[derive(Clone, Copy, Debug)]
pub struct ServedZone<'s> {
    pub config: &'s Config,
    pub zone: &'s Zone,
    pub dynamic: &'s DynamicRecords,
    pub(crate) rules: RecordRules,
}

impl<'s> ServedZone<'s> {
    pub fn new(config: &'s Config, zone: &'s Zone, dynamic: &'s DynamicRecords) -> Self {
        Self { config, zone, dynamic, rules: RecordRules::OwnNames }
    }
}

/// The records and names that a zone serves in addition to the traffic file.
#[derive(Debug, Default)]
pub struct ZoneAdditions<'s> {
    /// The dynamic records that are served, in canonical order.
    pub records: Vec<RecordRef<'s>>,
    /// The names that are [copies of a steered wildcard](ServedZone::answered_as), each with that wildcard.
    pub wildcard_copies: BTreeMap<DnsName, &'s Arc<SteeredName>>,
}

impl<'s> ServedZone<'s> {
    /// Collects the records and wildcard copies that the zone serves in addition to the traffic file. This scans all
    /// dynamic records of the zone.
    pub fn additions(self) -> ZoneAdditions<'s> {
        let mut additions = ZoneAdditions::default();
        let mut previous: Option<&DnsName> = None;
        for (name, own) in self.dynamic.at_and_below(&self.zone.name, &self.zone.name) {
            let records = self.served(name, own);
            if records.is_empty() {
                continue;
            }
            additions.records.extend(records);
            let previous = previous.replace(name);
            let Some(wildcard) = steered_wildcard(self.config, self.zone, name) else { continue };
            // Skip the ancestors that this name shares with the previous name, and the previous name itself. Names are
            // visited in canonical order, so those names already have records or a wildcard copy.
            let is_new = |above: &DnsName| previous.is_none_or(|previous| !previous.is_in(above));
            let above = successors(name.parent(), DnsName::parent);
            let above = above.take_while(|ancestor| {
                ancestor.depth() >= wildcard.name.depth() && is_new(ancestor)
            });
            let copies = above.flat_map(|name| [name.wildcard_below(), Some(name)]).flatten();
            let copies = copies.filter(|copy| self.dynamic_records_of(copy).is_empty());
            additions.wildcard_copies.extend(copies.map(|name| (name, wildcard)));
        }
        additions
    }

    /// Returns the static (not steered) records of a name.
    pub fn records_of<'n>(self, name: &'n DnsName) -> Vec<RecordRef<'n>>
    where
        's: 'n,
    {
        let source = self.answered_as(name).map_or(name, |wildcard| &wildcard.name);
        let records = self.zone.records_of(source).chain(self.dynamic_records_of(source));
        records.map(|record| RecordRef { owner: name.wire(), ..record }).collect()
    }

    /// Returns the steered wildcard that a name is a copy of, if any.
    ///
    /// Adding a name such as `_acme-challenge.www` makes `www` exist as an empty non-terminal, so a steered wildcard
    /// would stop matching it (RFC 4592 2.2.2). To prevent that, intermediate names and the wildcards directly below
    /// them are served as copies of that wildcard.
    pub fn answered_as(self, name: &DnsName) -> Option<&'s Arc<SteeredName>> {
        let between = |name: &DnsName| {
            // A name that has dynamic records itself is not a copy, because those records stop the wildcard from
            // matching it.
            let wildcard = steered_wildcard(self.config, self.zone, name)?;
            (self.first_dynamic(name)? != name).then_some(wildcard)
        };
        let is_free_wildcard = || name.is_wildcard() && self.dynamic_records_of(name).is_empty();
        between(name).or_else(|| between(&name.parent().filter(|_| is_free_wildcard())?))
    }

    /// Returns any name at or below `name` that has records, is steered or is the apex of a zone.
    pub fn one_at_or_below(self, name: &DnsName) -> Option<DnsName> {
        let dynamic = || self.first_dynamic(name).cloned();
        let copy = || self.answered_as(name).map(|_| name.clone());
        self.declared(name).next().or_else(dynamic).or_else(copy)
    }

    /// Returns all names at or below `name` that have records, are steered or are a zone apex. Dynamic records count
    /// even if the traffic file overrides them. Names may repeat, and wildcard copies are omitted.
    pub fn all_at_and_below(self, name: &DnsName) -> impl Iterator<Item = DnsName> {
        let dynamic = self.dynamic.at_and_below(&self.zone.name, name);
        self.declared(name).chain(dynamic.map(|(name, _)| name.clone()))
    }

    fn declared(self, name: &DnsName) -> impl Iterator<Item = DnsName> {
        let records =
            self.zone.records.from_owner(name).take_while(move |record| record.is_in(name));
        let steered = self.config.names.range(name..).map(|(name, _)| name);
        let zones = self.config.zones.range(name..).map(|(name, _)| name);
        let is_in = move |candidate: &&DnsName| candidate.is_in(name);
        let others = steered.take_while(is_in).chain(zones.take_while(is_in));
        records.map(|record| record.owner_name()).chain(others.cloned())
    }

    /// Returns the first name at or below `name` that has served dynamic records.
    fn first_dynamic(self, name: &DnsName) -> Option<&'s DnsName> {
        let mut names = self.dynamic.at_and_below(&self.zone.name, name);
        names.find(|(name, own)| !self.served(name, own).is_empty()).map(|(name, _)| name)
    }

    /// Returns the served dynamic records of a name.
    fn dynamic_records_of(self, name: &DnsName) -> Vec<RecordRef<'s>> {
        let own = self.dynamic.get(&(self.zone.name.clone(), name.clone()));
        own.map(|own| self.served(name, own)).unwrap_or_default()
    }

    /// Returns the dynamic records of a name, given in `own`, without the records that the traffic file overrides.
    fn served(self, name: &DnsName, own: &'s Records) -> Vec<RecordRef<'s>> {
        let mut records: Vec<RecordRef<'s>> = own.iter().collect();
        let mut known = None;
        records.retain(|record| {
            let has_room = match known {
                Some((rtype, has_room)) if rtype == record.rtype => has_room,
                _ => clash(self.config, self.rules, self.zone, name, record.rtype).is_none(),
            };
            known = Some((record.rtype, has_room));
            has_room
        });
        records
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Generation;
    use crate::bench::Bench;
    use crate::records::update_records::tests::{add, traffic_file, update};

    #[test]
    fn zone_scan_and_lookup_find_same_wildcard_copies() {
        let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
        let owners = [
            "_a.b.c", "_d.b.c", "_e.c", "_f", "_g._f", "_h.i._f", "_j.*._f", "_k", "s._l", "!._m",
            "*._m",
        ];
        let owners = owners.map(|owner| format!("{owner}.w.a.example."));
        bench.done(update(owners.iter().map(|owner| add(owner, "TXT", "x")).collect()));
        let config = &bench.state.config;
        let zone = config.zones.values().next().unwrap();
        let served = ServedZone {
            config,
            zone,
            dynamic: &bench.state.dynamic_records,
            rules: bench.state.record_rules(),
        };
        let lines = owners.iter().flat_map(|owner| successors(owner.parse().ok(), DnsName::parent));
        let names = lines.flat_map(|name| [name.wildcard_below(), Some(name)]).flatten();
        let copies =
            names.filter_map(|name| served.answered_as(&name).map(|wildcard| (name, wildcard)));
        let expected: BTreeMap<_, _> = copies.collect();
        assert_eq!(expected.len(), 11, "c, b.c, i._f, *._f and _l with their wildcards, and _m");
        assert_eq!(served.additions().wildcard_copies, expected);
    }
}
