//! Reads a whole MaxMind DB file into address ranges with their locations.

use crate::address::runs::Runs;
use crate::address::special::EMBEDDING_RANGES;
use crate::database::merge::Interner;
use crate::database::record::Record;
use crate::error::LoadFault;
use crate::location::place::Place;
use maxminddb::{LookupResult, MaxMindDbError, Reader, WithinOptions};
use serde::de::IgnoredAny;
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;

/// Maximum number of field names that an error message shows. `MAX_FIELD_NAME_CHARS` limits the length of each name.
const MAX_FIELDS_SHOWN: usize = 20;
const MAX_FIELD_NAME_CHARS: usize = 40;

pub(crate) struct Layer {
    /// Location numbers, keyed by IPv4 address.
    pub(crate) v4: Runs<u32, u32>,
    /// Location numbers, keyed by the top 64 bits of an IPv6 address.
    pub(crate) v6: Runs<u64, u32>,
    /// Build time of the file, in seconds since the Unix epoch.
    pub(crate) build_epoch_s: u64,
    pub(crate) kind: String,
}

const METADATA_MARKER: &[u8] = b"\xab\xcd\xefMaxMind.com";

/// Checks whether the first and last bytes of a file are plausible for a MaxMind DB file.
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

/// Parses the contents of a MaxMind DB file, and adds its locations to `interner`.
pub(crate) fn read(bytes: &[u8], interner: &mut Interner) -> Result<Layer, LoadFault> {
    check_ends(bytes, bytes)?;
    let format = |error: MaxMindDbError| LoadFault::Format(error.to_string());
    let reader = Reader::from_source(bytes).map_err(format)?;
    let metadata = reader.metadata();
    // Limit the number of steps, so that a corrupt tree with cycles causes an error. A valid tree of n nodes has n + 1
    // leaves. The limit is higher, because the IPv4 leaves are visited again from each IPv6 range that embeds IPv4
    // addresses.
    let mut steps_left = u64::from(metadata.node_count) * 8 + 1024;
    let mut walk =
        Walk { numbers: HashMap::new(), interner, v4: Runs::whole(0), v6: Runs::whole(0) };
    // Include leaves without a record, so that every leaf counts towards the step limit.
    let every_leaf =
        WithinOptions::default().include_networks_without_data().include_aliased_networks();
    for found in reader.networks(every_leaf).map_err(format)? {
        steps_left = steps_left.checked_sub(1).ok_or(LoadFault::Tree)?;
        crate::checkpoint::step();
        walk.add_network(&found.map_err(format)?)?;
    }
    if walk.numbers.values().all(|number| *number == 0) {
        let fields = field_names(&reader)
            .map_or_else(String::new, |names| format!(", its fields are {names}"));
        return Err(LoadFault::NoPlaces(format!("{:?}{fields}", metadata.database_type)));
    }
    // Clear the IPv6 ranges that embed IPv4 addresses, because such addresses are looked up in the IPv4 table.
    let v6 =
        walk.v6.zip(&embedded_ipv4_ranges(), |number, special| if special { 0 } else { number });
    let (build_epoch_s, kind) = (metadata.build_epoch, metadata.database_type.clone());
    Ok(Layer { v4: walk.v4, v6, build_epoch_s, kind })
}

/// Returns the field names of the first record as a comma-separated list, or `None` if there are none.
fn field_names(reader: &Reader<&[u8]>) -> Option<String> {
    let mut networks = reader.networks(WithinOptions::default()).ok()?;
    let first = networks.next()?.ok()?.decode::<BTreeMap<String, IgnoredAny>>().ok()??;
    let shown = |name: &String| name.chars().take(MAX_FIELD_NAME_CHARS).collect::<String>();
    let fields: Vec<String> = first.keys().take(MAX_FIELDS_SHOWN).map(shown).collect();
    (!fields.is_empty()).then(|| fields.join(", "))
}

/// Returns the IPv6 ranges that embed IPv4 addresses, truncated to the top 64 bits.
fn embedded_ipv4_ranges() -> Runs<u64, bool> {
    let mut blocks = EMBEDDING_RANGES.map(|(first, length)| ((first >> 64) as u64, length.min(64)));
    blocks.sort_unstable();
    Runs::from_blocks(&blocks)
}

struct Walk<'a> {
    /// Location numbers by record offset. Networks with the same offset share a record, which is decoded only once.
    numbers: HashMap<usize, u32>,
    interner: &'a mut Interner,
    v4: Runs<u32, u32>,
    v6: Runs<u64, u32>,
}

impl Walk<'_> {
    fn add_network(&mut self, found: &LookupResult<'_, &[u8]>) -> Result<(), LoadFault> {
        let Some(offset) = found.offset() else { return Ok(()) };
        let network = found.network().map_err(|error| LoadFault::Format(error.to_string()))?;
        let number = match self.numbers.get(&offset) {
            Some(number) => *number,
            None => {
                let corrupt = |error: MaxMindDbError| LoadFault::Record {
                    address: network.ip(),
                    reason: error.to_string(),
                };
                let number = self.interner.intern(decode(found).map_err(corrupt)?);
                self.numbers.insert(offset, number);
                number
            }
        };
        match network.ip() {
            IpAddr::V4(first) => {
                self.v4.push_block(first.to_bits(), network.prefix(), number, 0);
            }
            // Keys are 64 bits wide, so a /64 that is split into smaller networks gets the location of its first
            // address.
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
