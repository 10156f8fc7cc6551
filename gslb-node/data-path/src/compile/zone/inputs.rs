//! The inputs from which the names of all zones are compiled.

use super::build::{SteeredSource, ZoneSource};
use super::built_names::ds_rdata;
use super::negative_ttl::{CAP_S, capped_zones};
use super::steered_ids::{kind_of, kinds};
use crate::compile::dnssec::name_hash;
use crate::compile::dnssec::signing::{Cds, KEY_TYPES, Signing, ZoneKey, ZoneKeys};
use crate::compile::pool::addresses::resolved_families;
use crate::wire::code::rtype;
use gslb_model::pool::Families;
use gslb_model::signing::KEY_TTL;
use gslb_model::{Config, DnsName, RecordRef, SteeredName, Zone, differing};
use gslb_state::records::{DynamicRecords, ServedZone};
use gslb_state::secondary_zones::{SecondaryZone, SecondaryZones};
use gslb_state::{Differing, SharedMap, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};

/// An empty set of dynamic records, used for secondary zones. Dynamic records from before a zone became a secondary
/// zone are not served.
static NO_DYNAMIC_RECORDS: LazyLock<DynamicRecords> = LazyLock::new(DynamicRecords::default);

#[derive(Clone, Debug)]
pub(in crate::compile) struct Inputs {
    /// The configuration, with an entry for each served zone. It lacks the records of secondary zones, so read records
    /// through [`Self::records`].
    pub(in crate::compile) config: Arc<Config>,
    /// The secondary zones as they are served. They are stored separately, so that a transfer does not copy `config`.
    secondary: SharedMap<DnsName, Arc<Zone>>,
    /// The declared configuration. `config` and `secondary` are derived from it and from `transferred`.
    declared: Arc<Config>,
    transferred: Arc<SecondaryZones>,
    pub(super) dynamic: Arc<DynamicRecords>,
    pub(in crate::compile) serials: Arc<SharedMap<DnsName, u32>>,
    keys: Arc<ZoneKeys>,
    /// The address families of each name whose alias endpoints are resolved to addresses.
    pub(in crate::compile) resolved: BTreeMap<DnsName, Families>,
    /// The zones whose negative TTL is capped.
    capped: Arc<BTreeSet<DnsName>>,
}

/// The compiler inputs of one zone.
pub(in crate::compile) struct ZoneInputs<'i> {
    pub(in crate::compile) served: ServedZone<'i>,
    pub(in crate::compile) signing: Signing<'i>,
    /// The RDATA of the zone's SOA record, with the committed serial instead of the serial from the zone file.
    pub(in crate::compile) soa: Option<Vec<u8>>,
    /// The key records for the apex of a signed zone. They come from the cluster's keys, not from the zone file.
    keys: Records,
    /// See [`ZoneSource::dnames_hide_names`].
    pub(super) dnames_hide_names: bool,
    pub(super) negative_ttl_max: u32,
}

impl Inputs {
    pub(in crate::compile) fn of(
        state: &State,
        keys: &Arc<ZoneKeys>,
        earlier: Option<&Self>,
    ) -> Self {
        let updated = earlier.and_then(|earlier| {
            Some((Arc::clone(&earlier.config), earlier.updated_secondary_zones(state)?))
        });
        let (config, secondary) = updated.unwrap_or_else(|| served_zones(state));
        // If the configuration is unchanged and had no names with resolved aliases, skip the search for such names. The
        // search visits every endpoint, and this function runs for every health change.
        let resolves_no_name = earlier.is_some_and(|earlier| {
            earlier.resolved.is_empty() && Arc::ptr_eq(&earlier.declared, &state.config)
        });
        let same = earlier.filter(|earlier| Arc::ptr_eq(&earlier.config, &config));
        Self {
            capped: same
                .map_or_else(|| Arc::new(capped_zones(&config)), |it| Arc::clone(&it.capped)),
            config,
            secondary,
            declared: Arc::clone(&state.config),
            transferred: Arc::clone(&state.secondary_zones),
            dynamic: Arc::clone(&state.dynamic_records),
            serials: Arc::clone(&state.serials),
            keys: Arc::clone(keys),
            resolved: if resolves_no_name { BTreeMap::new() } else { resolved(state) },
        }
    }

    /// Returns the secondary zones, updated with the transfers since these inputs were made. Returns `None` if the
    /// configuration or the set of zones has changed.
    fn updated_secondary_zones(&self, state: &State) -> Option<SharedMap<DnsName, Arc<Zone>>> {
        let mut secondary =
            Arc::ptr_eq(&self.declared, &state.config).then(|| self.secondary.clone())?;
        for Differing { key, old, new } in self.transferred.differing(&state.secondary_zones) {
            if !old?.serves_same_as(new?)
                && let Some(zone) = state.served_secondary_zone(key)
            {
                secondary.insert(key.clone(), zone);
            }
        }
        Some(secondary)
    }

    /// Returns whether `state` has the same configuration and the same transferred records.
    pub(in crate::compile) fn has_same_zones(&self, state: &State) -> bool {
        let mut changed = self.transferred.differing(&state.secondary_zones);
        Arc::ptr_eq(&self.declared, &state.config)
            && changed.all(|zone| {
                zone.old.zip(zone.new).is_some_and(|(old, new)| old.serves_same_as(new))
            })
    }

    /// Returns the apexes of the zones whose records may differ in `new`.
    pub(super) fn changed_zones<'i>(&'i self, new: &'i Self) -> BTreeSet<&'i DnsName> {
        let mut changed: BTreeSet<_> =
            self.secondary.differing(&new.secondary).map(|zone| zone.key).collect();
        if !Arc::ptr_eq(&self.config, &new.config) {
            let declared = differing(&self.config.zones, &new.config.zones).into_iter();
            changed.extend(declared.filter(|apex| !new.is_secondary(apex)));
        }
        changed
    }

    /// Returns whether two inputs differ only in records and serials. A steered name may change its pool or policy, as
    /// long as it serves the same record types.
    pub(in crate::compile) fn differ_only_in_records(&self, other: &Self) -> bool {
        let (old, new) = (&self.config, &other.config);
        let is_like_config = Arc::ptr_eq(old, new) || {
            let (old_kinds, new_kinds) = (kinds(old), kinds(new));
            let are_kinds_same = old_kinds == new_kinds;
            old.zones.keys().eq(new.zones.keys())
                && old.names.len() == new.names.len()
                && old.names.values().zip(new.names.values()).all(|(a, b)| {
                    (are_kinds_same && Arc::ptr_eq(a, b))
                        || (a.name == b.name
                            && kind_of(a, &old_kinds) == kind_of(b, &new_kinds)
                            && a.records.keys().eq(b.records.keys()))
                })
        };
        let hides =
            |zone: Option<&SecondaryZone>| zone.is_some_and(|zone| zone.dnames.hide_names());
        let mut transfers = self.transferred.differing(&other.transferred);
        is_like_config
            && transfers.all(|zone| hides(zone.old) == hides(zone.new))
            && self.resolved == other.resolved
            && self.capped == other.capped
            && (Arc::ptr_eq(&self.keys, &other.keys) || self.keys == other.keys)
    }

    /// Returns the declared or transferred records of a served zone.
    pub(in crate::compile) fn records(&self, apex: &DnsName) -> Option<&Zone> {
        self.secondary.get(apex).or_else(|| self.config.zones.get(apex)).map(Arc::as_ref)
    }

    pub(in crate::compile) fn zone(&self, apex: &DnsName) -> Option<ZoneInputs<'_>> {
        let zone = self.records(apex)?;
        let dynamic = if self.is_secondary(apex) { &*NO_DYNAMIC_RECORDS } else { &*self.dynamic };
        let served = ServedZone::new(&self.config, zone, dynamic);
        let mut inputs =
            ZoneInputs::new(served, self.serials.get(apex).copied(), self.signing(zone));
        inputs.dnames_hide_names =
            self.transferred.get(apex).is_some_and(|known| known.dnames.hide_names());
        if self.capped.contains(apex) {
            inputs.negative_ttl_max = CAP_S;
        }
        Some(inputs)
    }

    pub(super) fn is_secondary(&self, apex: &DnsName) -> bool {
        self.secondary.contains_key(apex)
    }

    /// Returns whether `apex` is a zone that has its records and, if it is signed, its key.
    pub(super) fn is_answered(&self, apex: &DnsName) -> bool {
        self.records(apex).is_some_and(|zone| self.signing(zone).failure().is_none())
    }

    /// Returns the apexes of all zones below `apex`.
    pub(super) fn zones_below<'i>(
        &'i self,
        apex: &'i DnsName,
    ) -> impl Iterator<Item = &'i DnsName> {
        let following = self.config.zones.range(apex..).map(|(name, _)| name);
        following.take_while(|name| name.is_in(apex)).filter(move |name| *name != apex)
    }

    pub(in crate::compile) fn signing(&self, zone: &Zone) -> Signing<'_> {
        match self.keys.get(&zone.name) {
            _ if zone.records.is_empty() => Signing::NoRecords,
            None => Signing::Unsigned,
            Some(Some(key)) => Signing::Signed(key),
            Some(None) => Signing::NoKey,
        }
    }
}

impl<'i> ZoneInputs<'i> {
    pub(in crate::compile) fn new(
        served: ServedZone<'i>,
        serial: Option<u32>,
        signing: Signing<'i>,
    ) -> Self {
        let zone = served.zone;
        let keys = signing.key().map(|key| key_records(&zone.name, key)).unwrap_or_default();
        let soa = match serial {
            Some(serial) => zone.soa_rdata_with_serial(serial),
            None => zone.soa_record().map(|soa| soa.rdata.to_vec()),
        };
        Self { served, signing, soa, keys, dnames_hide_names: false, negative_ttl_max: u32::MAX }
    }

    /// Returns the compiler's input for this zone, with only the given `records` and `steered` names. The arguments
    /// must include the records at the apex, and the apex itself if it is steered.
    pub(in crate::compile) fn source<'a>(
        &'a self,
        records: impl Iterator<Item = RecordRef<'a>>,
        steered: Vec<SteeredSource<'a>>,
    ) -> ZoneSource<'a> {
        let (zone, signing) = (self.served.zone, self.signing);
        let (apex, is_signed) = (zone.name.wire(), !matches!(signing, Signing::Unsigned));
        // In a signed zone, ignore the key records from the zone file, except for the ZSKs of other signers (RFC 8901
        // 2.1.2). Also ignore DS at the apex, which belongs to the parent zone.
        let is_served = |r: &RecordRef<'_>| {
            let is_replaced =
                r.rtype == rtype::DS || (KEY_TYPES.contains(&r.rtype) && !is_foreign_zsk(r));
            !(is_signed && is_replaced && r.owner == apex)
        };
        let key_ttl = zone.soa().map_or(0, |soa| soa.ttl).min(KEY_TTL);
        let records = records.filter(is_served).map(|r| match &self.soa {
            Some(soa) if r.rtype == rtype::SOA => RecordRef { rdata: soa, ..r },
            _ if is_signed && is_foreign_zsk(&r) && r.owner == apex => {
                RecordRef { ttl: key_ttl, ..r }
            }
            _ => r,
        });
        let keys = self.keys.iter().map(|(rtype, rdata)| RecordRef {
            owner: apex,
            rtype: *rtype,
            ttl: key_ttl,
            rdata,
        });
        let (records, dnames_hide_names) = (records.chain(keys).collect(), self.dnames_hide_names);
        ZoneSource {
            apex,
            records,
            steered,
            signing,
            dnames_hide_names,
            negative_ttl_max: self.negative_ttl_max,
        }
    }
}

/// Returns the configuration with each catalog zone replaced by its members, and the served secondary zones.
fn served_zones(state: &State) -> (Arc<Config>, SharedMap<DnsName, Arc<Zone>>) {
    let (mut config, mut secondary) = (Arc::clone(&state.config), SharedMap::default());
    for apex in state.secondary_zones.keys() {
        let Some(zone) = state.served_secondary_zone(apex) else {
            Arc::make_mut(&mut config).zones.remove(apex);
            continue;
        };
        secondary.insert(apex.clone(), zone);
        if !config.zones.contains_key(apex) {
            let member = Zone::new(apex.clone(), Default::default());
            Arc::make_mut(&mut config).zones.insert(apex.clone(), Arc::new(member));
        }
    }
    (config, secondary)
}

/// Records as pairs of type and RDATA.
type Records = Vec<(u16, Vec<u8>)>;

/// Returns the DNSKEY, CDS, CDNSKEY and NSEC3PARAM records for the apex of a signed zone.
fn key_records(zone: &DnsName, key: &ZoneKey) -> Records {
    let dnskey = key.dnskey.to_vec();
    let mut records: Records =
        key.dnskeys().map(|dnskey| (rtype::DNSKEY, dnskey.to_vec())).collect();
    match key.cds {
        Cds::None => {}
        Cds::Key => {
            records.push((rtype::CDS, ds_rdata(zone.wire(), &dnskey)));
            records.push((rtype::CDNSKEY, dnskey));
        }
        Cds::Delete => {
            records.push((rtype::CDS, vec![0, 0, 0, 0, 0]));
            records.push((rtype::CDNSKEY, vec![0, 0, 3, 0, 0]));
        }
    }
    if key.uses_nsec3 {
        records.push((rtype::NSEC3PARAM, name_hash::PARAMETERS.to_vec()));
    }
    records
}

/// Returns whether a record is the ZSK of another signer, which is a DNSKEY without the SEP flag.
fn is_foreign_zsk(record: &RecordRef<'_>) -> bool {
    record.rtype == rtype::DNSKEY && record.rdata.get(1).is_some_and(|flags| flags & 1 == 0)
}

/// Returns the address families of each name whose aliases are resolved.
fn resolved(state: &State) -> BTreeMap<DnsName, Families> {
    let families_of = |name: &SteeredName| {
        (name.name.clone(), resolved_families(state, state.config.pools_of(name)))
    };
    state.config.resolved_names().into_iter().map(families_of).collect()
}
