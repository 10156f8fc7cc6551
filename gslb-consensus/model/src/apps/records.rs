//! The static records that conflict with the steered names of apps. One set of records can span several zones.

use crate::record::rtype;
use crate::zone::{Records, RecordsBuilder, Zone, type_number};
use crate::{Config, DnsName, RecordRef};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Returns whether a steered name of `config` answers in place of a static record.
pub fn is_replaced(config: &Config, record: RecordRef<'_>) -> bool {
    let Some(name) = config.names.get(&record.owner_name()) else { return false };
    let families = config.families_of(name);
    match record.rtype {
        rtype::CNAME => true,
        rtype::A => families.v4 || families.alias,
        rtype::AAAA => families.v6 || families.alias,
        other => name.records.keys().any(|word| type_number(word) == Some(other)),
    }
}

/// Returns the static records of `config` that conflict with the given steered names.
pub fn conflicting<'n>(config: &Config, names: impl Iterator<Item = &'n DnsName>) -> Records {
    let records = names.filter_map(|name| Some(config.zone_of(name)?.records_of(name))).flatten();
    pack(records.filter(|record| is_replaced(config, *record)))
}

pub fn pack<'r>(records: impl Iterator<Item = RecordRef<'r>>) -> Records {
    let mut builder = RecordsBuilder::default();
    for record in records {
        // This cannot fail, because the record was already packed once.
        let _ = builder.push(record);
    }
    builder.finish()
}

pub fn remove(config: &mut Config, records: &Records) {
    edit_zones(config, records, Records::without);
}

pub fn add(config: &mut Config, records: &Records) {
    edit_zones(config, records, |old, added| pack(old.iter().chain(added.iter())));
}

fn edit_zones(config: &mut Config, records: &Records, edit: fn(&Records, &Records) -> Records) {
    let mut by_zone = BTreeMap::<DnsName, Vec<RecordRef<'_>>>::new();
    for record in records.iter() {
        if let Some(zone) = config.zone_of(&record.owner_name()).filter(|it| !it.is_secondary()) {
            by_zone.entry(zone.name.clone()).or_default().push(record);
        }
    }
    for (apex, own) in by_zone {
        if let Some(zone) = config.zones.get_mut(&apex) {
            let records = edit(&zone.records, &pack(own.into_iter()));
            *zone = Arc::new(Zone { records, ..Zone::clone(zone) });
        }
    }
}
