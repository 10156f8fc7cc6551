//! Compiled tables that map a client address to its class, for lookups on the data path. A class is a group of
//! locations that the caller treats alike.

use crate::address::networks::NetworkTable;
use crate::address::prefix::Prefix;
use crate::address::runs::{Key, Runs, exact, last_of_block};
use crate::address::special::{PRIVATE_V4, PRIVATE_V6, embedded, shortest_length_outside};
use crate::location::place::Place;
use crate::places::PlaceTable;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::net::IpAddr;

/// Number of trailing key bits that a client subnet omits. Resolvers send at most 24 bits of an IPv4 address and 56
/// bits of an IPv6 address (RFC 7871 11.1).
pub(crate) const SUBNET_HOST_BITS: u8 = 8;

/// Maximum number of leading key bits that select a bucket ("root") of the lookup index. The index has about one bucket
/// per address range, and at most about a million buckets.
const MAX_ROOT_BITS: u8 = 20;

/// Sentinel class for private addresses to which the operator has assigned no location.
const UNLOCATED_PRIVATE: u16 = u16::MAX;

/// An immutable table that maps every address to a class, for one classification of locations. Lookups never allocate.
///
/// The serialized form is meant for caches: it may change in any version, and is not validated.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ClassTable {
    source_v4: Index<u32>,
    source_v6: Index<u64>,
    subnet_v4: SplitSubnets<u32>,
    subnet_v6: SplitSubnets<u64>,
    /// The class of the unknown location.
    unknown: u16,
}

/// The position in the table at which a lookup starts. See [`ClassTable::home`].
#[derive(Clone, Copy, Debug)]
pub struct Home {
    run: u32,
    v4: bool,
}

impl ClassTable {
    /// Builds a class table from GeoIP data. `classify` is called once for each distinct location, starting with the
    /// unknown location, and must return a number below 65,535.
    #[must_use]
    pub fn build(places: &PlaceTable, classify: impl FnMut(&Place) -> u16) -> Self {
        let classes = places.places().iter().map(classify).collect();
        Self::from_runs(places.v4().entries(), places.v6().entries(), classes)
    }

    /// Builds a class table like `build`, but the class may also depend on the client's network. The second argument of
    /// `classify` is the longest of `prefixes` that contains the address.
    ///
    /// `classify` is first called without a prefix for each location, starting with the unknown location. It is then
    /// called once for each combination of location and prefix that occurs.
    ///
    /// Unsupported prefixes ([`OverlayError::of`](crate::OverlayError::of)) are ignored.
    #[must_use]
    pub fn build_by_network(
        places: &PlaceTable,
        prefixes: &[Prefix],
        mut classify: impl FnMut(&Place, Option<Prefix>) -> u16,
    ) -> Self {
        let networks = NetworkTable::new(prefixes.iter().copied());
        // Addresses outside all prefixes use their location number as the index into `classes`.
        let mut classes: Vec<u16> =
            places.places().iter().map(|place| classify(place, None)).collect();
        let mut numbers = HashMap::new();
        let mut join = |place: u32, prefix: u32| {
            let Some(network) = networks.prefix(prefix) else { return place };
            *numbers.entry((place, prefix)).or_insert_with(|| {
                let place = places.places().get(place as usize).cloned().unwrap_or_default();
                classes.push(classify(&place, Some(network)));
                classes.len() as u32 - 1
            })
        };
        let v4 = places.v4().zip(&networks.v4, &mut join);
        let v6 = places.v6().zip(&networks.v6, &mut join);
        Self::from_runs(v4.entries(), v6.entries(), classes)
    }

    /// Builds the table from ranges whose values are indexes into `classes`. Index 0 is the unknown location.
    fn from_runs(
        v4: impl Iterator<Item = (u32, u32)>,
        v6: impl Iterator<Item = (u64, u32)>,
        classes: Vec<u16>,
    ) -> Self {
        let class = |place: u32| classes.get(place as usize).copied().unwrap_or(0);
        // Give private ranges their sentinel class only if there are several classes. With a single class the client's
        // address is irrelevant, and omitting the sentinel keeps ECS scopes as wide as possible.
        let has_several_classes = classes.iter().any(|class| Some(class) != classes.first());
        let class_of = |place, is_private| {
            if has_several_classes && is_private && place == 0 {
                UNLOCATED_PRIVATE
            } else {
                class(place)
            }
        };
        let v4 = Runs::joined(v4, &Runs::from_blocks(&PRIVATE_V4), class_of);
        let v6 = Runs::joined(v6, &Runs::from_blocks(&PRIVATE_V6), class_of);
        Self {
            unknown: class(0),
            subnet_v4: SplitSubnets::new(&v4),
            subnet_v6: SplitSubnets::new(&v6),
            source_v4: Index::new(v4),
            source_v6: Index::new(v6),
        }
    }

    /// Returns the class of a packet's source address, using all 32 bits of an IPv4 address or the top 64 bits of an
    /// IPv6 address.
    #[must_use]
    #[inline]
    pub fn class_of_source(&self, address: IpAddr) -> u16 {
        let class = match address {
            IpAddr::V4(v4) => self.source_v4.class(v4.to_bits()),
            IpAddr::V6(v6) => match embedded(v6) {
                Some(inner) => self.source_v4.class(inner.host.to_bits()),
                None => self.source_v6.class((v6.to_bits() >> 64) as u64),
            },
        };
        if class == UNLOCATED_PRIVATE { self.unknown } else { class }
    }

    /// Returns the class and the ECS scope for a query from `source` that carries a client subnet. A private subnet
    /// does not reveal the client's location (RFC 7871 10), so the source address is used instead, unless the table has
    /// a location for that subnet.
    #[must_use]
    #[inline]
    pub fn class_of_client(&self, address: IpAddr, source_length: u8, source: IpAddr) -> (u16, u8) {
        match self.find_subnet(address, source_length) {
            (UNLOCATED_PRIVATE, scope) => (self.class_of_source(source), scope),
            found => found,
        }
    }

    /// Returns the class of a client subnet (RFC 7871) and the ECS scope for the answer.
    ///
    /// Bits of `address` past `source_length` are treated as 0. A length of 0 carries no information, so the caller
    /// should look up the packet's source address instead.
    ///
    /// The scope is the length of the widest prefix around the address in which the class is constant: at most 32 for
    /// IPv4 and 64 for IPv6. It may exceed `source_length` (RFC 7871 7.2.1). In that case the subnet spans several
    /// classes, and gets the majority class of its /24 or /56.
    ///
    /// For an IPv6 address that embeds an IPv4 address, the scope is the IPv4 scope plus the bit offset of the embedded
    /// address. For other IPv6 addresses, the scope is lengthened (to at most 97) until it excludes all IPv4-embedding
    /// ranges. As a result, all scopes of a table are disjoint, and no scope covers an address of another class.
    #[must_use]
    #[inline]
    pub fn class_of_subnet(&self, address: IpAddr, source_length: u8) -> (u16, u8) {
        match self.find_subnet(address, source_length) {
            (UNLOCATED_PRIVATE, scope) => (self.unknown, scope),
            found => found,
        }
    }

    /// Like `class_of_subnet`, but returns [`UNLOCATED_PRIVATE`] for private addresses without a location.
    #[inline]
    fn find_subnet(&self, address: IpAddr, source_length: u8) -> (u16, u8) {
        match address {
            IpAddr::V4(v4) => {
                let host_bits = 32u32.saturating_sub(source_length.into());
                let mask = u32::MAX.checked_shl(host_bits).unwrap_or(0);
                let key = v4.to_bits() & mask;
                let found = self.source_v4.class_and_length(key);
                if found.1 <= source_length {
                    found
                } else {
                    (self.subnet_v4.class(key, found.0), found.1)
                }
            }
            IpAddr::V6(v6) => {
                let host_bits = 128u32.saturating_sub(source_length.into());
                let mask = u128::MAX.checked_shl(host_bits).unwrap_or(0);
                let v6 = std::net::Ipv6Addr::from_bits(v6.to_bits() & mask);
                if let Some(inner) = embedded(v6) {
                    let key = inner.host.to_bits();
                    let (class, length) = self.source_v4.class_and_length(key);
                    let length = inner.length(length);
                    let has_single_class = length <= source_length;
                    return (
                        if has_single_class { class } else { self.subnet_v4.class(key, class) },
                        length,
                    );
                }
                let key = (v6.to_bits() >> 64) as u64;
                let (class, length) = self.source_v6.class_and_length(key);
                let class =
                    if length <= source_length { class } else { self.subnet_v6.class(key, class) };
                (class, length.max(shortest_length_outside(v6)))
            }
        }
    }

    /// Returns the table position at which the lookup of an address will start. A lookup makes two dependent memory
    /// loads, and this function makes the first.
    ///
    /// To overlap the cache misses of a batch, call this function for all addresses, then [`warm`](Self::warm) all
    /// positions, then do the lookups.
    ///
    /// `subnet` indicates whether the address is that of a client subnet.
    #[must_use]
    #[inline]
    pub fn home(&self, address: IpAddr, subnet: bool) -> Home {
        // Ignore `subnet`, because source addresses and client subnets are looked up in the same ranges.
        let _ = subnet;
        let run = match address {
            IpAddr::V4(v4) => self.source_v4.home(v4.to_bits()),
            IpAddr::V6(v6) => self.source_v6.home((v6.to_bits() >> 64) as u64),
        };
        Home { run, v4: address.is_ipv4() }
    }

    /// Prefetches the memory that a lookup starting at `home` will read. The return value has no meaning.
    #[must_use]
    #[inline]
    pub fn warm(&self, home: Home) -> u64 {
        if home.v4 { self.source_v4.warm(home.run) } else { self.source_v6.warm(home.run) }
    }

    /// Returns the number of address ranges in the table, in this order: IPv4 sources, IPv6 sources, IPv4 client
    /// subnets and IPv6 client subnets.
    #[must_use]
    pub fn ranges(&self) -> [usize; 4] {
        [
            self.source_v4.runs.len(),
            self.source_v6.runs.len(),
            self.subnet_v4.ranges,
            self.subnet_v6.ranges,
        ]
    }

    /// Returns the table's heap usage in bytes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        self.source_v4.memory_bytes()
            + self.source_v6.memory_bytes()
            + self.subnet_v4.majority.memory_bytes()
            + self.subnet_v6.majority.memory_bytes()
    }
}

/// The majority class of each client subnet that spans several location classes. Such subnets are rare. The majority
/// class is therefore stored only for addresses whose own class differs from it.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct SplitSubnets<K> {
    /// The majority class of the subnet around each key. `None` if the key itself belongs to the majority class.
    majority: Runs<K, Option<u16>>,
    /// The number of address ranges that remain if every client subnet is assigned entirely to its majority class.
    ranges: usize,
}

impl<K: Key> SplitSubnets<K> {
    fn new(runs: &Runs<K, u16>) -> Self {
        let subnets = collapse(runs);
        let mut majority = runs
            .zip(&subnets, |own, majority_class| (own != majority_class).then_some(majority_class));
        majority.shrink();
        Self { majority, ranges: subnets.len() }
    }

    /// Returns the majority class of the client subnet that contains `key`. `own` is the class of the key itself.
    fn class(&self, key: K, own: u16) -> u16 {
        self.majority.value(self.majority.find(key)).flatten().unwrap_or(own)
    }
}

/// Returns a copy of the ranges in which each client subnet has only its majority class. The lowest class wins a tie.
fn collapse<K: Key>(runs: &Runs<K, u16>) -> Runs<K, u16> {
    let length = K::BITS - SUBNET_HOST_BITS;
    let mut out = Runs::whole(runs.value(0).unwrap_or(0));
    // Number of keys per class in the current subnet, if the subnet spans several ranges.
    let mut shares: Vec<(u16, u64)> = Vec::new();
    for (first, last, class) in runs.iter() {
        let mut from = first;
        let subnet_end = last_of_block(first, length);
        let subnet_start = K::from_number(first.number() >> SUBNET_HOST_BITS << SUBNET_HOST_BITS);
        if first != subnet_start {
            let end = last.min(subnet_end);
            add_share(&mut shares, class, end.number() - first.number() + 1);
            if last < subnet_end {
                continue;
            }
            out.push(subnet_start, take_largest(&mut shares));
            let Some(next) = subnet_end.after().filter(|next| *next <= last) else { continue };
            from = next;
        }
        let tail_start = K::from_number(last.number() >> SUBNET_HOST_BITS << SUBNET_HOST_BITS);
        let whole_to_the_end = last == last_of_block(last, length);
        if from < tail_start || whole_to_the_end {
            out.push(from, class);
        }
        if !whole_to_the_end {
            add_share(&mut shares, class, last.number() - tail_start.number() + 1);
        }
    }
    out.shrink();
    out
}

/// Adds `keys` to the number of keys that `class` has in the current subnet.
fn add_share(shares: &mut Vec<(u16, u64)>, class: u16, keys: u64) {
    match shares.iter_mut().find(|(known, _)| *known == class) {
        Some((_, sum)) => *sum += keys,
        None => shares.push((class, keys)),
    }
}

/// Returns the class with the most keys in `shares`, and clears `shares`. The lowest class wins a tie.
fn take_largest(shares: &mut Vec<(u16, u64)>) -> u16 {
    let best = shares.drain(..).max_by_key(|(class, keys)| (*keys, std::cmp::Reverse(*class)));
    best.map_or(0, |(class, _)| class)
}

/// A key type whose leading bits can select a root (a bucket) in an `Index`.
trait Rooted: Key {
    /// Number of leading key bits that are skipped before the bits that select an index bucket. It is 0 for IPv4, and 3
    /// for IPv6, where only 2000::/3 is routed (RFC 4291 2.4).
    const SKIPPED: u8;
    /// The index covers only keys whose skipped leading bits have this value, such as 0b001 for 2000::/3.
    const TOP: u64;
}

impl Rooted for u32 {
    const SKIPPED: u8 = 0;
    const TOP: u64 = 0;
}

impl Rooted for u64 {
    const SKIPPED: u8 = 3;
    const TOP: Self = 0b001;
}

/// Sorted address ranges, divided into buckets ("roots") by the leading key bits. A lookup searches only the few ranges
/// in one bucket.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Index<K> {
    runs: Runs<K, u16>,
    /// For each root (bucket), the index of the first range that starts at or after the bucket's first key. A final
    /// entry marks the end.
    #[serde(deserialize_with = "exact")]
    roots: Vec<u32>,
    /// Number of key bits after the bits that select a root (bucket).
    shift: u8,
}

impl<K: Rooted> Index<K> {
    fn new(mut runs: Runs<K, u16>) -> Self {
        runs.shrink();
        // Aim for about one range per root (bucket), so that a small table has a small index.
        let root_bits = (runs.len().max(1).ilog2() as u8).min(MAX_ROOT_BITS);
        let shift = K::BITS - K::SKIPPED - root_bits;
        let region = K::TOP.checked_shl(u32::from(K::BITS - K::SKIPPED)).unwrap_or(0);
        let starts = runs.starts();
        let mut roots = Vec::with_capacity((1 << root_bits) + 1);
        let mut run = 0;
        for root in 0..=1u64 << root_bits {
            // Use u128, because the end of the IPv4 space does not fit in a u32.
            let first = u128::from(region) + (u128::from(root) << shift);
            while starts.get(run).is_some_and(|start| u128::from(start.number()) < first) {
                run += 1;
            }
            roots.push(run as u32);
        }
        Self { runs, roots, shift }
    }

    /// Returns the number of the root (bucket) for `key`, or `None` if the index does not cover the key.
    #[inline]
    fn root(&self, key: K) -> Option<usize> {
        let number = key.number();
        let inside = K::SKIPPED == 0 || number >> (K::BITS - K::SKIPPED) == K::TOP;
        let root = number & (u64::MAX >> (64 - K::BITS + K::SKIPPED));
        inside.then_some((root >> self.shift) as usize)
    }

    /// Returns the index of the first range that a search for `key` examines.
    #[inline]
    fn home(&self, key: K) -> u32 {
        self.root(key).and_then(|root| self.roots.get(root)).copied().unwrap_or(0)
    }

    /// Reads the start and the class of a range, to load them into the CPU cache.
    #[inline]
    fn warm(&self, run: u32) -> u64 {
        let start = self.runs.starts().get(run as usize).map_or(0, |start| start.number());
        start ^ u64::from(self.runs.value(run as usize).unwrap_or(0))
    }

    #[inline]
    fn find(&self, key: K) -> usize {
        let Some(root) = self.root(key) else { return self.runs.find(key) };
        let (Some(low), Some(high)) = (self.roots.get(root), self.roots.get(root + 1)) else {
            return self.runs.find(key);
        };
        let (low, high) = (*low as usize, *high as usize);
        let offset = match self.runs.starts().get(low..high) {
            Some(starts) => starts.partition_point(|start| *start <= key),
            None => 0,
        };
        // The first range starts at key 0, so at least one range starts at or before any key.
        (low + offset).saturating_sub(1)
    }

    #[inline]
    fn class(&self, key: K) -> u16 {
        self.runs.value(self.find(key)).unwrap_or(0)
    }

    /// Returns the class of `key`, and the prefix length of the widest aligned block around the key that has only this
    /// class.
    #[inline]
    fn class_and_length(&self, key: K) -> (u16, u8) {
        let run = self.find(key);
        (self.runs.value(run).unwrap_or(0), self.runs.block_length(run, key))
    }

    /// Returns the heap usage of the index in bytes.
    fn memory_bytes(&self) -> usize {
        self.runs.memory_bytes() + self.roots.capacity() * size_of::<u32>()
    }
}
