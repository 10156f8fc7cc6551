//! Splits a large configuration, so that a later apply sends only the parts that changed.
//!
//! ```text
//! node:   agreed configuration --> part: SHA-256 of its canonical text
//! caller: file                 --> the same --> text of the parts that differ, and which these are
//! node:   agreed configuration without these parts + that text = the new configuration
//! ```
//!
//! Names, pools and small zones are spread over 256 parts by what they are called, and a large zone is a part
//! of its own. Regions, monitors, policies and places are few: they are always sent.

use super::write_portable;
use crate::digest::{hex, sha256};
use crate::{Config, DnsName, Zone, differing};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

/// How many parts there are beside large zones.
const PARTS: u64 = 256;

/// Records that make a zone a part of its own.
const LARGE: usize = 1_000;

/// A part of a configuration: as text two digits, or the name of a zone with its last dot.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// Names, pools and small zones.
    Numbered(u8),
    Zone(DnsName),
}

impl Part {
    /// That of an object by its key. The caller and the node may be of different versions: this never changes.
    fn of(key: &[u8]) -> Self {
        // FNV-1a.
        let hash = key.iter().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
            (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
        });
        Self::Numbered(u8::try_from((hash >> 32) % PARTS).unwrap_or_default())
    }

    fn of_zone(zone: &Zone) -> Self {
        if zone.records.len() < LARGE {
            Self::of(zone.name.wire())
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

/// What tells of each part whether it is the same: equal sums are of equal canonical text.
#[derive(Clone, Debug, Default)]
pub struct Sums {
    config: Arc<Config>,
    by_part: BTreeMap<Part, String>,
}

impl Sums {
    /// Those of a configuration. Where it has what these are of, they are not made again.
    pub fn follow(&self, config: &Arc<Config>) -> Self {
        let changed = changed_parts(&self.config, config);
        let mut by_part = self.by_part.clone();
        by_part.retain(|part, _| !changed.contains(part));
        for (part, of) in split(config, &changed) {
            by_part.insert(part, hex(&sha256(write_portable(&of).as_bytes())));
        }
        Self { config: Arc::clone(config), by_part }
    }

    pub fn told(&self) -> BTreeMap<String, String> {
        self.by_part.iter().map(|(part, sum)| (part.to_string(), sum.clone())).collect()
    }
}

/// The parts that have an object which one configuration has and the other has not.
fn changed_parts(old: &Config, new: &Config) -> BTreeSet<Part> {
    let mut changed = BTreeSet::new();
    for name in differing(&old.zones, &new.zones) {
        let zones = [old, new].into_iter().filter_map(|config| config.zones.get(name));
        changed.extend(zones.map(|zone| Part::of_zone(zone)));
    }
    let pools = differing(&old.pools, &new.pools).into_iter();
    changed.extend(pools.map(|id| Part::of(id.as_str().as_bytes())));
    changed.extend(differing(&old.names, &new.names).into_iter().map(|name| Part::of(name.wire())));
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
        put(Part::of_zone(zone), &|part| {
            part.zones.insert(name.clone(), Arc::clone(zone));
        });
    }
    for (id, pool) in config.pools.iter() {
        put(Part::of(id.as_str().as_bytes()), &|part| {
            part.pools.insert(id.clone(), Arc::clone(pool));
        });
    }
    for (name, of) in config.names.iter() {
        put(Part::of(name.wire()), &|part| {
            part.names.insert(name.clone(), Arc::clone(of));
        });
    }
    parts
}

/// Leaves those zones, pools and names of which the part is asked for.
fn retain(config: &mut Config, is_wanted: impl Fn(&Part) -> bool) {
    config.zones.retain(|_, zone| is_wanted(&Part::of_zone(zone)));
    config.pools.retain(|id, _| is_wanted(&Part::of(id.as_str().as_bytes())));
    config.names.retain(|name, _| is_wanted(&Part::of(name.wire())));
}

/// What is declared in these parts and all that is always sent.
pub fn only(config: &Config, sent: &BTreeSet<Part>) -> Config {
    let mut only = config.clone();
    retain(&mut only, |part| sent.contains(part));
    only
}

/// The configuration of which `declared` was sent, and all but the parts that were `sent` is as agreed.
pub(super) fn joined(agreed: &Config, sent: &BTreeSet<Part>, declared: Config) -> Config {
    let mut whole = agreed.clone();
    retain(&mut whole, |part| !sent.contains(part));
    whole.zones.extend(declared.zones);
    whole.pools.extend(declared.pools.iter().map(|(id, pool)| (id.clone(), Arc::clone(pool))));
    whole.names.extend(declared.names.iter().map(|(key, name)| (key.clone(), Arc::clone(name))));
    Config { zones: whole.zones, pools: whole.pools, names: whole.names, ..declared }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::{read, read_parts};

    fn config(large: u32, names: impl IntoIterator<Item = u32>, more: &str) -> Config {
        let mut text = "[[regions]]\nid = \"fra\"\n".to_owned();
        for pool in 0..40 {
            text.push_str(&format!(
                "[[pools]]\nid = \"p{pool}\"\nendpoints = [{{ id = \"e{pool}\", region = \"fra\", \
                 address = \"192.0.2.{pool}\" }}]\n"
            ));
        }
        for (zone, records) in [("a.example", 0), ("b.example", large)] {
            text.push_str(&format!(
                "[[zones]]\nname = \"{zone}\"\nrecords = '''\n@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\n\
                 ns1 60 A 192.0.2.53\n"
            ));
            (0..records).for_each(|n| text.push_str(&format!("r{n} 60 A 192.0.2.1\n")));
            text.push_str("'''\n");
        }
        for name in names {
            let pool = name % 40;
            text.push_str(&format!(
                "[[names]]\nname = \"n{name}.a.example\"\npool = \"p{pool}\"\n"
            ));
        }
        text.push_str(more);
        read(&text, None, &|_| Err(String::new())).unwrap()
    }

    /// Which parts of `new` somebody would send to whom has `old`.
    fn differing_parts(old: &Config, new: &Config) -> BTreeSet<Part> {
        let sums = |config: &Config| Sums::default().follow(&Arc::new(config.clone()));
        let (old, new) = (sums(old), sums(new));
        // Whether all are made or those that another configuration had are kept.
        assert_eq!(old.follow(&new.config).by_part, new.by_part);
        let [old, new] = [old, new].map(|sums| sums.by_part.into_iter().collect::<BTreeSet<_>>());
        old.symmetric_difference(&new).map(|(part, _)| part.clone()).collect()
    }

    #[test]
    fn the_parts_that_differ_make_the_whole_again() {
        let place = "[[places]]\nprefix = \"10.0.0.0/8\"\ncountry = \"DE\"\n";
        let all = [
            Config::default(),
            config(0, 0..500, ""),
            config(0, 0..501, ""),
            config(0, 1..500, place),
            // A zone that grows large, and one that is.
            config(2_000, 0..500, ""),
            config(2_001, 0..500, ""),
        ];
        for old in &all {
            for new in &all {
                let sent = differing_parts(old, new);
                let text = write_portable(&only(new, &sent));
                assert_eq!(read_parts(&text, old, &sent).unwrap().config, *new);
                let alike = old.names.len().abs_diff(new.names.len()) < 2 && !old.zones.is_empty();
                assert!(!alike || sent.len() <= 4, "{sent:?}");
            }
        }
        assert!(write_portable(&only(&all[2], &differing_parts(&all[1], &all[2]))).len() < 2_000);
    }

    #[test]
    fn what_does_not_fit_the_rest_is_a_fault() {
        let (old, new) = (config(0, 0..500, ""), config(0, 0..501, ""));
        let sent = differing_parts(&old, &new);
        let text = write_portable(&only(&new, &sent)).replace("\"p20\"", "\"gone\"");
        let faults = read_parts(&text, &old, &sent).unwrap_err().to_string();
        assert!(faults.contains("there is no pool gone"), "{faults}");
    }

    #[test]
    fn where_an_object_belongs_is_the_same_in_every_version() {
        let of = |key: &str| Part::of(key.as_bytes()).to_string();
        assert_eq!([of("web"), of("mail"), of("")], ["19", "a2", "e4"]);
        for text in ["0a", "ff", "a.example.", "."] {
            assert_eq!(text.parse::<Part>().map(|part| part.to_string()).as_deref(), Ok(text));
        }
        for text in ["", "a", "0A0", "example", "a..b."] {
            assert!(text.parse::<Part>().is_err(), "{text}");
        }
    }
}
