//! One MaxMind DB file, read whole into runs of places.

use crate::address::runs::Runs;
use crate::address::special::SPACES;
use crate::database::merge::Interner;
use crate::database::record::Record;
use crate::error::LoadFault;
use crate::location::place::Place;
use maxminddb::{LookupResult, MaxMindDbError, Reader, WithinOptions};
use serde::de::IgnoredAny;
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;

/// Most names of fields that are told, and most characters of each.
const FIELDS_SHOWN: usize = 20;
const FIELD_SHOWN: usize = 40;

pub(crate) struct Layer {
    /// Numbers of places by IPv4 address.
    pub(crate) v4: Runs<u32, u32>,
    /// Numbers of places by the top 64 bits of an IPv6 address.
    pub(crate) v6: Runs<u64, u32>,
    /// When the file was built, in seconds since 1970.
    pub(crate) build_epoch_s: u64,
    pub(crate) kind: String,
}

const METADATA_MARKER: &[u8] = b"\xab\xcd\xefMaxMind.com";

/// Checks by its first and last bytes that a file can be a MaxMind DB file.
pub(crate) fn check_ends(head: &[u8], tail: &[u8]) -> Result<(), LoadFault> {
    let reason = if head.starts_with(&[0x1f, 0x8b]) {
        "it is compressed: unpack it first (tar xzf, or gunzip)"
    } else if !tail.windows(METADATA_MARKER.len()).rev().any(|bytes| bytes == METADATA_MARKER) {
        "it has no metadata at its end"
    } else {
        return Ok(());
    };
    Err(LoadFault::Format(reason.to_owned()))
}

/// Reads the content of a file; places go to `interner`.
pub(crate) fn read(bytes: &[u8], interner: &mut Interner) -> Result<Layer, LoadFault> {
    check_ends(bytes, bytes)?;
    let format = |error: MaxMindDbError| LoadFault::Format(error.to_string());
    let reader = Reader::from_source(bytes).map_err(format)?;
    let metadata = reader.metadata();
    // A tree of n nodes has n + 1 leaves, and those of IPv4 are met once more from each special
    // space. A corrupt tree, whose nodes lead to each other, runs out of steps.
    let mut steps_left = u64::from(metadata.node_count) * 8 + 1024;
    let mut walk =
        Walk { numbers: HashMap::new(), interner, v4: Runs::whole(0), v6: Runs::whole(0) };
    // Leaves without a record are told too, so that each costs a step.
    let every_leaf =
        WithinOptions::default().include_networks_without_data().include_aliased_networks();
    for found in reader.networks(every_leaf).map_err(format)? {
        steps_left = steps_left.checked_sub(1).ok_or(LoadFault::Tree)?;
        crate::checkpoint::step();
        walk.take(&found.map_err(format)?)?;
    }
    if walk.numbers.values().all(|number| *number == 0) {
        let fields =
            fields(&reader).map_or_else(String::new, |names| format!(", its fields are {names}"));
        return Err(LoadFault::NoPlaces(format!("{:?}{fields}", metadata.database_type)));
    }
    // Addresses in the special spaces are looked up as IPv4.
    let v6 = walk.v6.zip(&spaces(), |number, special| if special { 0 } else { number });
    let (build_epoch_s, kind) = (metadata.build_epoch, metadata.database_type.clone());
    Ok(Layer { v4: walk.v4, v6, build_epoch_s, kind })
}

/// What the fields of the first record are called, if there is one.
fn fields(reader: &Reader<&[u8]>) -> Option<String> {
    let mut networks = reader.networks(WithinOptions::default()).ok()?;
    let first = networks.next()?.ok()?.decode::<BTreeMap<String, IgnoredAny>>().ok()??;
    let shown = |name: &String| name.chars().take(FIELD_SHOWN).collect::<String>();
    let fields: Vec<String> = first.keys().take(FIELDS_SHOWN).map(shown).collect();
    (!fields.is_empty()).then(|| fields.join(", "))
}

/// The special spaces, as far as the top 64 bits tell.
fn spaces() -> Runs<u64, bool> {
    let mut blocks = SPACES.map(|(first, length)| ((first >> 64) as u64, length.min(64)));
    blocks.sort_unstable();
    Runs::of_blocks(&blocks)
}

struct Walk<'a> {
    /// Numbers of places by the offset of their record: equal offset, equal record.
    numbers: HashMap<usize, u32>,
    interner: &'a mut Interner,
    v4: Runs<u32, u32>,
    v6: Runs<u64, u32>,
}

impl Walk<'_> {
    fn take(&mut self, found: &LookupResult<'_, &[u8]>) -> Result<(), LoadFault> {
        let Some(offset) = found.offset() else { return Ok(()) };
        let network = found.network().map_err(|error| LoadFault::Format(error.to_string()))?;
        let number = match self.numbers.get(&offset) {
            Some(number) => *number,
            None => {
                let corrupt = |error: MaxMindDbError| LoadFault::Record {
                    address: network.ip(),
                    reason: error.to_string(),
                };
                let number = self.interner.number(decode(found).map_err(corrupt)?);
                self.numbers.insert(offset, number);
                number
            }
        };
        match network.ip() {
            IpAddr::V4(first) => {
                self.v4.push_block(first.to_bits(), network.prefix(), number, 0);
            }
            // What is smaller than a key has the place of its first address.
            IpAddr::V6(first) if first.to_bits() as u64 == 0 => {
                let (key, length) = ((first.to_bits() >> 64) as u64, network.prefix().min(64));
                self.v6.push_block(key, length, number, 0);
            }
            IpAddr::V6(_) => {}
        }
        Ok(())
    }
}

fn decode(found: &LookupResult<'_, &[u8]>) -> Result<Place, MaxMindDbError> {
    Ok(found.decode::<Record<'_>>()?.unwrap_or_default().place())
}
