//! Derives the set of secondary zones from the traffic file and its catalog zones.

use super::zone_map::Catalogs;
use super::{Member, SecondaryZone, SecondaryZones, catalog};
use crate::{OldFeature, State};
use gslb_model::limits::ZONES_MAX;
use gslb_model::record::rtype;
use gslb_model::{Config, DnsName};
use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;
use std::sync::Arc;

impl State {
    /// Recomputes the set of secondary zones. `before` is the configuration that the current set was derived from.
    pub(crate) fn reconcile_secondary_zones(&mut self, before: &Config) {
        let mut next = SecondaryZones::default();
        for (apex, zone) in self.config.zones.iter().filter(|(_, zone)| zone.is_secondary()) {
            let known = self.known_zone(apex, before);
            let source_changed =
                known.member_of.is_some() || before.zones.get(apex).is_some_and(|was| was != zone);
            next.insert(apex.clone(), self.renewed(known, None, source_changed));
        }
        for (apex, member) in self.catalog_members(&next) {
            if next.len() >= ZONES_MAX {
                break;
            }
            let known = self.known_zone(&apex, before);
            let catalog = &member.catalog;
            // Request a full transfer if the zone's catalog entry (RFC 9432 5.4) or the catalog's configuration
            // changed. The old records are served until that transfer completes.
            let source_changed = known.member_of.as_ref() != Some(&member)
                || before.zones.get(catalog) != self.config.zones.get(catalog);
            next.insert(apex, self.renewed(known, Some(member), source_changed));
        }
        if next.is_empty() && self.secondary_zones.is_empty() {
            return;
        }
        let exists =
            |apex: &DnsName| self.config.zones.contains_key(apex) || next.contains_key(apex);
        // Serials of removed zones are retained up to a limit, in case the zones are added again.
        if self.serials.len() > 2 * ZONES_MAX {
            let kept = self.serials.iter().filter(|(apex, _)| exists(apex));
            self.serials = Arc::new(kept.cloned().collect());
        }
        if next != *self.secondary_zones {
            self.secondary_zones = Arc::new(next);
        } else if !matches!(self.secondary_zones.catalogs, Catalogs::Unsettled) {
            Arc::make_mut(&mut self.secondary_zones).catalogs = Catalogs::Unsettled;
        }
    }

    /// Updates the member zones of the catalogs after the NS records of `apex`, a zone of the traffic file, changed.
    ///
    /// This evaluates all zones, so it returns early if the change cannot affect any member. The shortcut matters
    /// because the first transfer of every zone changes NS records.
    pub(super) fn reconcile_delegations(&mut self, apex: &DnsName) {
        match &self.secondary_zones.catalogs {
            Catalogs::Absent => return,
            Catalogs::Settled(listed) => {
                let is_listed = listed.range(apex..).next().is_some_and(|name| name.is_in(apex));
                if !is_listed && self.serials.len() <= 2 * ZONES_MAX {
                    return;
                }
            }
            Catalogs::Unsettled => {}
        }
        let (config, previous) = (Arc::clone(&self.config), Arc::clone(&self.secondary_zones));
        let catalogs = if config.zones.values().any(|zone| zone.is_catalog()) {
            self.reconcile_secondary_zones(&config);
            if self.secondary_zones != previous {
                return;
            }
            Catalogs::Settled(Arc::new(self.listed_zones()))
        } else {
            Catalogs::Absent
        };
        Arc::make_mut(&mut self.secondary_zones).catalogs = catalogs;
    }

    /// Returns the zones that are catalog members or are listed in a catalog. Omits the zones that the traffic file
    /// declares.
    fn listed_zones(&self) -> BTreeSet<DnsName> {
        let mut listed = BTreeSet::new();
        for (apex, known) in self.secondary_zones.iter() {
            if known.member_of.is_some() {
                listed.insert(apex.clone());
            } else if let Some(zone) = known.zone.as_ref().filter(|_| self.is_catalog(apex)) {
                listed.extend(catalog::members(zone).unwrap_or_default().into_keys());
            }
        }
        listed.retain(|apex| !self.config.zones.contains_key(apex));
        listed
    }

    /// Returns the current entry of a zone, or creates one. A zone that has just become secondary serves its records
    /// from `before` until its first transfer.
    fn known_zone(&self, apex: &DnsName, before: &Config) -> SecondaryZone {
        self.secondary_zones.get(apex).cloned().unwrap_or_else(|| SecondaryZone {
            zone: before.zones.get(apex).cloned(),
            needs_full_transfer: true,
            index: self.index,
            confirmed_ms: self.time_ms,
            ..SecondaryZone::default()
        })
    }

    /// Updates a zone's entry. If its source changed, a full transfer is requested, because another primary or key may
    /// return other records under the same serial.
    fn renewed(
        &self,
        mut known: SecondaryZone,
        member_of: Option<Member>,
        source_changed: bool,
    ) -> SecondaryZone {
        if let Some(zone) = &known.zone {
            known.dnames.update(zone, &self.config);
        }
        if !source_changed {
            return SecondaryZone { member_of, ..known };
        }
        // A new member label resets the zone, including its serial (RFC 9432 5.4).
        let members = known.member_of.as_ref().zip(member_of.as_ref());
        let is_reset =
            members.is_some_and(|(old, new)| old.node.labels().next() != new.node.labels().next());
        let refuses_older_serial =
            self.has(OldFeature::GuardedTransfers) && !is_reset && !known.accepts_older_serial();
        SecondaryZone {
            member_of,
            needs_full_transfer: true,
            refuses_older_serial,
            index: self.index,
            ..known
        }
    }

    /// Returns the zones that catalogs add to the zones of the traffic file.
    fn catalog_members(&self, declared: &SecondaryZones) -> BTreeMap<DnsName, Member> {
        let catalogs = self.config.zones.keys().filter(|apex| self.is_catalog(apex));
        let records = |apex: &DnsName| self.secondary_zones.get(apex)?.zone.as_ref();
        let listed: BTreeMap<&DnsName, Option<BTreeMap<DnsName, DnsName>>> = catalogs
            .map(|apex| (apex, records(apex).and_then(|zone| catalog::members(zone).ok())))
            .collect();
        let by = |catalog: &DnsName, apex: &DnsName| {
            let node = listed.get(catalog)?.as_ref()?.get(apex)?.clone();
            Some(Member { catalog: catalog.clone(), node })
        };
        let mut members = BTreeMap::new();
        // A zone stays with the catalog that listed it first, unless that catalog hands it over (RFC 9432 5.2, 5.5).
        for (apex, known) in self.secondary_zones.iter() {
            let Some(previous) = &known.member_of else { continue };
            let member = match listed.get(&previous.catalog) {
                // The catalog has expired, so its member zones stay unchanged (RFC 9432 5.1).
                Some(None) => Some(previous.clone()),
                _ => by(&previous.catalog, apex).map(|own| {
                    let next =
                        records(&own.catalog).and_then(|zone| catalog::next_owner(zone, &own.node));
                    next.and_then(|next| by(&next, apex)).unwrap_or(own)
                }),
            };
            members.extend(member.map(|member| (apex.clone(), member)));
        }
        for (catalog, zones) in &listed {
            for (apex, node) in zones.iter().flatten() {
                let member = || Member { catalog: (*catalog).clone(), node: node.clone() };
                members.entry(apex.clone()).or_insert_with(member);
            }
        }
        members.retain(|apex, _| self.may_be_member(apex, declared));
        members
    }

    /// Returns whether a catalog may add the zone `apex`. Inside a zone of the traffic file, only delegated names
    /// qualify.
    fn may_be_member(&self, apex: &DnsName, declared: &SecondaryZones) -> bool {
        let steered = self.config.names.range(apex..).next();
        if self.config.zones.contains_key(apex) || steered.is_some_and(|(name, _)| name.is_in(apex))
        {
            return false;
        }
        let upwards = || successors(Some(apex.clone()), DnsName::parent);
        let served = |name: DnsName| self.config.zones.get(&name).filter(|zone| !zone.is_catalog());
        let Some(above) = upwards().find_map(served) else { return true };
        let Some(above) =
            declared.get(&above.name).map_or(Some(above), |secondary| secondary.zone.as_ref())
        else {
            // The parent zone has no records, so its delegations are unknown. Allow the zone only if it is already a
            // catalog member.
            return self
                .secondary_zones
                .get(apex)
                .is_some_and(|secondary| secondary.member_of.is_some());
        };
        let mut between = upwards().take_while(|name| *name != above.name);
        between.any(|name| above.rrset(&name, rtype::NS).next().is_some())
    }
}
