//! Splits a large configuration, so that a later apply sends only the parts that changed.
//!
//! ```text
//! node:   committed configuration --> SHA-256 of each part's canonical text
//! caller: file                    --> SHA-256 of each part --> names and text of the parts that differ
//! node:   committed configuration with those parts replaced = the new configuration
//! ```
//!
//! Names, pools and small zones are distributed over 256 parts by a hash of their name, and each large zone is a
//! separate part. Regions, monitors, policies and `[[places]]` entries are few, so they are always sent.

use super::write_portable;
use crate::digest::{hex, sha256};
use crate::{Config, DnsName, Zone, differing};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

/// Number of hash buckets into which a configuration is split. Each large zone is an additional part.
const NUMBERED_PARTS: u64 = 256;

/// Minimum number of records at which a zone becomes a separate configuration part instead of sharing a hash bucket.
const LARGE_ZONE_RECORDS: usize = 1_000;

/// A part of a configuration. Its text form is two hexadecimal digits, or a zone name with the final dot.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// A hash bucket of names, pools and small zones.
    Numbered(u8),
    Zone(DnsName),
}

impl Part {
    /// Returns the configuration part (hash bucket) for an object's name or ID. The hash must never change, because
    /// client and node may run different versions.
    fn for_key(key: &[u8]) -> Self {
        // 64-bit FNV-1a hash.
        let hash = key.iter().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
            (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
        });
        Self::Numbered(u8::try_from((hash >> 32) % NUMBERED_PARTS).unwrap_or_default())
    }

    fn for_zone(zone: &Zone) -> Self {
        if zone.records.len() < LARGE_ZONE_RECORDS {
            Self::for_key(zone.name.wire())
        } else {
            Self::Zone(zone.name.clone())
        }
    }
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Numbered(number) => write!(f, "{number:02x}"),
            Self::Zone(name) => name.fmt(f),
        }
    }
}

impl FromStr for Part {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let bad = || {
            format!(
                "{text:?} is not a part: expected two hexadecimal digits, or a zone name with its final dot"
            )
        };
        match u8::from_str_radix(text, 16) {
            Ok(number) if text.len() == 2 => Ok(Self::Numbered(number)),
            _ if text.ends_with('.') => text.parse().map(Self::Zone).map_err(|_| bad()),
            _ => Err(bad()),
        }
    }
}

/// The checksum of each part of a configuration. Equal checksums mean equal canonical text.
#[derive(Clone, Debug, Default)]
pub struct PartChecksums {
    config: Arc<Config>,
    by_part: BTreeMap<Part, String>,
}

impl PartChecksums {
    /// Returns the checksums of `config`, reusing the checksums in `self` for unchanged parts.
    pub fn updated_for(&self, config: &Arc<Config>) -> Self {
        let changed = changed_parts(&self.config, config);
        let mut by_part = self.by_part.clone();
        by_part.retain(|part, _| !changed.contains(part));
        for (part, content) in split(config, &changed) {
            by_part.insert(part, hex(&sha256(write_portable(&content).as_bytes())));
        }
        Self { config: Arc::clone(config), by_part }
    }

    pub fn to_text_map(&self) -> BTreeMap<String, String> {
        self.by_part.iter().map(|(part, sum)| (part.to_string(), sum.clone())).collect()
    }
}

/// Returns the configuration parts that contain an added, removed or changed object.
fn changed_parts(old: &Config, new: &Config) -> BTreeSet<Part> {
    let mut changed = BTreeSet::new();
    for name in differing(&old.zones, &new.zones) {
        let zones = [old, new].into_iter().filter_map(|config| config.zones.get(name));
        changed.extend(zones.map(|zone| Part::for_zone(zone)));
    }
    let pools = differing(&old.pools, &new.pools).into_iter();
    changed.extend(pools.map(|id| Part::for_key(id.as_str().as_bytes())));
    changed.extend(
        differing(&old.names, &new.names).into_iter().map(|name| Part::for_key(name.wire())),
    );
    changed
}

fn split(config: &Config, wanted: &BTreeSet<Part>) -> BTreeMap<Part, Config> {
    let mut parts: BTreeMap<Part, Config> = BTreeMap::new();
    let mut put = |part: Part, put: &dyn Fn(&mut Config)| {
        if wanted.contains(&part) {
            put(parts.entry(part).or_default());
        }
    };
    for (name, zone) in &config.zones {
        put(Part::for_zone(zone), &|part| {
            part.zones.insert(name.clone(), Arc::clone(zone));
        });
    }
    for (id, pool) in config.pools.iter() {
        put(Part::for_key(id.as_str().as_bytes()), &|part| {
            part.pools.insert(id.clone(), Arc::clone(pool));
        });
    }
    for (name, steered) in config.names.iter() {
        put(Part::for_key(name.wire()), &|part| {
            part.names.insert(name.clone(), Arc::clone(steered));
        });
    }
    parts
}

/// Keeps only the zones, pools and names whose configuration part satisfies `is_wanted`.
fn retain(config: &mut Config, is_wanted: impl Fn(&Part) -> bool) {
    config.zones.retain(|_, zone| is_wanted(&Part::for_zone(zone)));
    config.pools.retain(|id, _| is_wanted(&Part::for_key(id.as_str().as_bytes())));
    config.names.retain(|name, _| is_wanted(&Part::for_key(name.wire())));
}

/// Returns a copy of the configuration without the zones, pools and names outside the `sent` parts. Regions, monitors,
/// policies and `[[places]]` entries stay in the copy, because they are always sent.
pub fn only(config: &Config, sent: &BTreeSet<Part>) -> Config {
    let mut only = config.clone();
    retain(&mut only, |part| sent.contains(part));
    only
}

/// Builds the full configuration: `declared` provides the `sent` parts, and `committed` provides all other parts.
pub(super) fn merge(committed: &Config, sent: &BTreeSet<Part>, declared: Config) -> Config {
    let mut merged = committed.clone();
    retain(&mut merged, |part| !sent.contains(part));
    merged.zones.extend(declared.zones);
    merged.pools.extend(declared.pools.iter().map(|(id, pool)| (id.clone(), Arc::clone(pool))));
    merged.names.extend(declared.names.iter().map(|(key, name)| (key.clone(), Arc::clone(name))));
    Config { zones: merged.zones, pools: merged.pools, names: merged.names, ..declared }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Faults;
    use crate::apps::Owners;
    use crate::document::{Base, Document, Extent, read, read_into};
    use gslb_test_traffic::TrafficFile;

    fn config(large: u32, names: impl IntoIterator<Item = u32>, more: &str) -> Config {
        let mut file = TrafficFile::default();
        file.region("fra");
        for pool in 0..40 {
            file.pool(format!("p{pool}"));
            file.endpoint(format!("e{pool}"), "fra").address(format!("192.0.2.{pool}"));
        }
        for (zone, records) in [("a.example", 0), ("b.example", large)] {
            let mut lines =
                "@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n".to_owned();
            lines.extend((0..records).map(|n| format!("r{n} 60 A 192.0.2.1\n")));
            file.zone(zone).records(lines);
        }
        for name in names {
            file.name(format!("n{name}.a.example"), format!("p{}", name % 40));
        }
        file.raw(more);
        read(&file.finish(), None, &|_| Err(String::new())).unwrap()
    }

    fn read_parts(text: &str, config: &Config, sent: &BTreeSet<Part>) -> Result<Document, Faults> {
        let base = Base { config, owners: &Owners::default(), extent: Extent::Parts(sent) };
        read_into(text, None, &|_| Err(String::new()), base)
    }

    /// Returns the configuration parts that a client sends to change a node's configuration from `old` to `new`.
    fn differing_parts(old: &Config, new: &Config) -> BTreeSet<Part> {
        let sums =
            |config: &Config| PartChecksums::default().updated_for(&Arc::new(config.clone()));
        let (old, new) = (sums(old), sums(new));
        // Updating checksums incrementally gives the same result as computing them from scratch.
        assert_eq!(old.updated_for(&new.config).by_part, new.by_part);
        let [old, new] = [old, new].map(|sums| sums.by_part.into_iter().collect::<BTreeSet<_>>());
        old.symmetric_difference(&new).map(|(part, _)| part.clone()).collect()
    }

    #[test]
    fn changed_parts_rebuild_the_configuration() {
        let place = "[[places]]\nprefix = \"10.0.0.0/8\"\ncountry = \"DE\"\n";
        let all = [
            Config::default(),
            config(0, 0..500, ""),
            config(0, 0..501, ""),
            config(0, 1..500, place),
            // These two configurations test a zone that becomes large, and a change to a zone that is already large.
            config(2_000, 0..500, ""),
            config(2_001, 0..500, ""),
        ];
        for old in &all {
            for new in &all {
                let sent = differing_parts(old, new);
                let text = write_portable(&only(new, &sent));
                assert_eq!(read_parts(&text, old, &sent).unwrap().config, *new);
                let is_similar =
                    old.names.len().abs_diff(new.names.len()) < 2 && !old.zones.is_empty();
                assert!(!is_similar || sent.len() <= 4, "{sent:?}");
            }
        }
        assert!(write_portable(&only(&all[2], &differing_parts(&all[1], &all[2]))).len() < 2_000);
    }

    #[test]
    fn dangling_reference_in_parts_is_rejected() {
        let (old, new) = (config(0, 0..500, ""), config(0, 0..501, ""));
        let sent = differing_parts(&old, &new);
        let text = write_portable(&only(&new, &sent)).replace("\"p20\"", "\"gone\"");
        let errors = read_parts(&text, &old, &sent).unwrap_err().to_string();
        assert!(errors.contains("there is no pool gone"), "{errors}");
    }

    #[test]
    fn part_assignment_is_stable() {
        let part_for = |key: &str| Part::for_key(key.as_bytes()).to_string();
        assert_eq!([part_for("web"), part_for("mail"), part_for("")], ["19", "a2", "e4"]);
        for text in ["0a", "ff", "a.example.", "."] {
            assert_eq!(text.parse::<Part>().map(|part| part.to_string()).as_deref(), Ok(text));
        }
        for text in ["", "a", "0A0", "example", "a..b."] {
            assert!(text.parse::<Part>().is_err(), "{text}");
        }
    }
}
