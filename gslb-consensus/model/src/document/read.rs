//! Parses a traffic file into a configuration.

use super::input::{Fields, Reading};
use super::parts::{Part, joined};
use super::whole::Whole;
use super::{
    one_zone, read_monitor, read_names, read_place, read_policy, read_pool, zone_aliases,
    zone_lines,
};
use crate::DnsName;
use crate::check;
use crate::config::Config;
use crate::error::{Fault, Faults};
use crate::limits;
use crate::traffic::geoip_patch::PlacePatch;
use crate::traffic::load_limits::LoadLimits;
use crate::traffic::region::Region;
use crate::zone::read::{AliasLine, GenerateBudget, ZoneText};
use crate::zone::{self, Primaries, Zone};
use std::borrow::Cow;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::Arc;

/// Callback that loads a file referenced by the document, given the path as written there.
pub type Sources<'s> = &'s dyn Fn(&str) -> Result<Vec<u8>, String>;

#[derive(Clone, Debug)]
pub struct Document {
    pub config: Config,
    /// Errors that apply only to new traffic files. The proposing node rejects them unless the committed configuration
    /// already has them ([`super::ToleratedErrors`]).
    pub doubts: Vec<Fault>,
    /// Warnings about records that were dropped from zones, and about likely mistakes.
    pub warnings: Vec<Fault>,
}

/// Parses and validates a configuration, without the stricter rules for new files, because it may already be committed.
pub fn read(text: &str, file: Option<&str>, sources: Sources<'_>) -> Result<Config, Faults> {
    read_new(text, file, sources).map(|document| document.config)
}

/// Parses and validates a document in TOML or JSON.
///
/// `file` is the document's name, for error messages. `sources` loads the zone files and certificates that the document
/// references. A receiver of self-contained documents passes a callback that always fails.
///
/// # Errors
///
/// Returns the errors in individual fields, sorted by line, followed by the configuration-wide errors that they did not
/// cause.
pub fn read_new(text: &str, file: Option<&str>, sources: Sources<'_>) -> Result<Document, Faults> {
    read_as(text, file, sources, None)
}

/// Parses and validates a document that contains only the `sent` parts. The other parts come from `committed`.
pub fn read_parts(text: &str, agreed: &Config, sent: &BTreeSet<Part>) -> Result<Document, Faults> {
    let no_files = |_: &str| Err("parts of a document cannot refer to files".to_owned());
    read_as(text, None, &no_files, Some(Rest::Parts(agreed, sent)))
}

/// Parses and validates a document with one zone and its steered names. Everything else comes from the committed
/// configuration.
pub fn read_one_zone(
    text: &str,
    file: Option<&str>,
    sources: Sources<'_>,
    agreed: &Config,
    zone: &DnsName,
) -> Result<Document, Faults> {
    let mut document = read_as(text, file, sources, Some(Rest::OneZone(agreed, zone)))?;
    one_zone::leave_out_known(agreed, [&mut document.doubts, &mut document.warnings]);
    Ok(document)
}

/// The committed configuration that supplies the objects missing from a partial document.
#[derive(Clone, Copy)]
enum Rest<'a> {
    Parts(&'a Config, &'a BTreeSet<Part>),
    OneZone(&'a Config, &'a DnsName),
}

/// Parses a document and validates the resulting configuration. A partial document is first merged with `base`.
fn read_as(
    text: &str,
    file: Option<&str>,
    sources: Sources<'_>,
    part_of: Option<Rest<'_>>,
) -> Result<Document, Faults> {
    if text.len() > limits::DOCUMENT_BYTES_MAX {
        let what = format!("the document is larger than {} bytes", limits::DOCUMENT_BYTES_MAX);
        return Err(Faults(vec![Fault::new("", what)]));
    }
    let reading = Reading::new(text, file);
    let table = reading.parse();
    let root = reading.fields(&table);
    let (mut config, mut warnings, mut aliases) = (Config::default(), Vec::new(), Vec::new());
    let zones = root.tables("zones", "name");
    let (mut budget, mut size) = (GenerateBudget::default(), ZonesSize::default());
    for fields in &zones {
        let sources = |path: &str| size.check().and_then(|()| sources(path));
        let zone = read_zone(fields, &sources, &mut budget, &mut warnings, &mut aliases);
        if let Some((_, zone)) = &zone {
            size.records += zone.records.len();
            size.bytes += zone.records.packed().len();
        }
        insert(&mut config.zones, fields, "name", zone);
    }
    for fields in root.tables("regions", "id") {
        let region = read_region(&fields);
        insert(&mut config.regions, &fields, "id", region.map(|r| (r.id.clone(), r)));
    }
    for fields in root.tables("monitors", "id") {
        let monitor = read_monitor::monitor(&fields, sources);
        insert(&mut config.monitors, &fields, "id", monitor.map(|m| (m.id.clone(), m)));
    }
    for fields in root.tables("pools", "id") {
        let pool = read_pool::pool(&fields);
        insert(&mut config.pools, &fields, "id", pool.map(|p| (p.id.clone(), p)));
    }
    for fields in root.tables("policies", "id") {
        let policy = read_policy::policy(&fields, sources);
        insert(&mut config.policies, &fields, "id", policy.map(|p| (p.id.clone(), p)));
    }
    read_names::names(&root.tables("names", "name"), &mut config.names);
    let mut places: Vec<PlacePatch> =
        root.tables("places", "prefix").iter().filter_map(read_place::place).collect();
    places.sort_by_key(|p| p.prefix);
    config.places = Arc::new(places);
    let clashes = match part_of {
        Some(Rest::OneZone(..)) => one_zone::refuse_aliases(&aliases),
        _ => zone_aliases::declare(aliases, &mut config),
    };
    root.done();
    let (mut faults, mut doubts) = reading.finish_both();
    let (config, mut of_all) = joined_and_checked(config, part_of);
    of_all.0.extend(clashes);
    let found = [of_all.0, check::check_new(&config).0, check::warnings(&config)];
    if found.iter().any(|found| !found.is_empty()) {
        let whole = Whole::new(&config, text, file, &table, &faults.0);
        let [of_all, of_new, told] = found.map(|found| {
            let mut found = whole.placed(found);
            zone_lines::place(&mut found, &zones, sources);
            found
        });
        faults.0.extend(of_all);
        doubts.extend(of_new);
        warnings.extend(told);
    }
    faults.0.truncate(limits::FAULTS_MAX);
    faults.or(Document { config, doubts, warnings })
}

/// The total size of the zones read so far. File sizes do not count, because comments and signatures are dropped.
#[derive(Default)]
struct ZonesSize {
    records: usize,
    bytes: usize,
}

impl ZonesSize {
    /// Returns an error if no configuration can hold these zones, so that no further zone file is read.
    fn check(&self) -> Result<(), String> {
        if self.records <= limits::RECORDS_MAX && self.bytes <= limits::CONFIG_BYTES_MAX {
            return Ok(());
        }
        let (records, mib) = (limits::RECORDS_MAX, limits::CONFIG_BYTES_MAX >> 20);
        Err(format!("not read, because the previous zones exceed {records} records or {mib} MiB"))
    }
}

/// Merges a partial configuration with its base, if any. Returns the result and its validation errors.
fn joined_and_checked(config: Config, part_of: Option<Rest<'_>>) -> (Config, Faults) {
    match part_of {
        None => {
            let faults = check::check(&config);
            (config, faults)
        }
        Some(Rest::Parts(agreed, sent)) => {
            let whole = joined(agreed, sent, config);
            let faults = check::check_next(agreed, &whole);
            (whole, faults)
        }
        Some(Rest::OneZone(agreed, zone)) => {
            let (whole, others) = one_zone::joined(agreed, zone, config);
            let mut faults = check::check_next(agreed, &whole);
            faults.0.extend(others);
            (whole, faults)
        }
    }
}

/// Adds a parsed object to `map`, and reports an error if its key is already present.
pub(super) fn insert<K: Ord + Display, V>(
    map: &mut BTreeMap<K, Arc<V>>,
    fields: &Fields<'_, '_>,
    key_field: &'static str,
    read: Option<(K, V)>,
) {
    fields.done();
    let Some((key, value)) = read else { return };
    match map.entry(key) {
        Entry::Occupied(taken) => {
            fields.fault(key_field, format!("{} is declared twice", taken.key()))
        }
        Entry::Vacant(free) => drop(free.insert(Arc::new(value))),
    }
}

/// Reads a zone from its `file` or inline `records`, or creates a secondary zone from its `primaries`.
fn read_zone(
    fields: &Fields<'_, '_>,
    sources: Sources<'_>,
    budget: &mut GenerateBudget,
    warnings: &mut Vec<Fault>,
    aliases: &mut Vec<(DnsName, AliasLine)>,
) -> Option<(DnsName, Zone)> {
    let name: Option<DnsName> = fields.required("name");
    let (file, records) = (fields.text("file"), fields.text("records"));
    let (bytes, file) = match (file, records, Primaries::read(fields, sources)) {
        (None, None, Some(primaries)) => {
            let zone = Zone::secondary(name?, &primaries);
            if zone.is_none() {
                fields.fault("ca", "at most 60 KiB: give the authority of the primaries alone");
            }
            return zone.map(|zone| (zone.name.clone(), zone));
        }
        (Some(file), None, None) => match sources(file) {
            Ok(bytes) => (Cow::Owned(bytes), Some(file)),
            Err(error) => {
                fields.fault("file", format!("{file}: {error}"));
                return None;
            }
        },
        (None, Some(records), None) => (Cow::Borrowed(records.as_bytes()), None),
        _ => {
            fields.fault("", "a zone needs one of `file`, `records` and `primaries`");
            return None;
        }
    };
    let name = name?;
    let read = zone::read::read_all(&name, &ZoneText { bytes: &bytes, file, sources }, budget);
    let placed = |mut fault: Fault| {
        if fault.path.is_empty() {
            fault.path = name.to_string();
        }
        if fault.file.is_none() {
            fault.file = fields.file();
            fault.line = fault.line.and_then(|line| fields.line_within("records", line));
        }
        fault
    };
    match read {
        Ok(read) => {
            warnings.extend(read.warnings.into_iter().map(placed));
            aliases.extend(read.aliases.into_iter().map(|line| (name.clone(), line)));
            Some((read.zone.name.clone(), read.zone))
        }
        Err(faults) => {
            faults.0.into_iter().map(placed).for_each(|fault| fields.foreign(fault));
            None
        }
    }
}

fn read_region(fields: &Fields<'_, '_>) -> Option<Region> {
    let id = fields.required("id");
    let location = read_place::point(fields);
    let weight = fields.number("weight", 0, i64::from(limits::WEIGHT_MAX), 100) as u16;
    let bias =
        fields.number("bias", -i64::from(limits::BIAS_MAX), i64::from(limits::BIAS_MAX), 0) as i8;
    let most = i64::from(limits::CAPACITY_MAX);
    let capacity = fields.has("capacity").then(|| fields.number("capacity", 1, most, 1) as u32);
    let most = i64::from(limits::CLIENTS_PER_ANSWER_MAX);
    let clients_per_answer = fields.number("clients_per_answer", 1, most, 1) as u32;
    let limits = LoadLimits::read(fields);
    Some(Region { id: id?, location, weight, bias, capacity, clients_per_answer, limits })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_files_of_a_document_may_be_larger_than_a_document() {
        let mut file = b"@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns.invalid.\n;".to_vec();
        file.resize(limits::DOCUMENT_BYTES_MAX / 2 + 1, b'x');
        let zone = |n| format!("[[zones]]\nname = \"z{n}.example\"\nfile = \"z\"\n");
        let text: String = (0..2).map(zone).collect();
        assert_eq!(read(&text, None, &|_| Ok(file.clone())).unwrap().zones.len(), 2);
    }

    #[test]
    fn zone_files_are_read_until_the_zones_exceed_a_limit() {
        let (records, bytes) = (limits::RECORDS_MAX, limits::CONFIG_BYTES_MAX);
        ZonesSize { records, bytes }.check().unwrap();
        ZonesSize { records: records + 1, bytes }.check().unwrap_err();
        ZonesSize { records, bytes: bytes + 1 }.check().unwrap_err();
    }

    #[test]
    fn the_zones_of_a_document_share_the_record_limit() {
        // Each `$GENERATE` directive counts fully against the limit, and then fails at its first record.
        let zone = |n| {
            format!(
                "[[zones]]\nname = \"z{n}.example\"\nrecords = \"$GENERATE 1-250000 h$ 60 A x\"\n"
            )
        };
        let text: String = (0..5).map(zone).collect();
        let faults = read(&text, None, &|_| Err(String::new())).unwrap_err().to_string();
        assert_eq!(faults.matches("limit of 1000000 records").count(), 1, "{faults}");
    }
}
