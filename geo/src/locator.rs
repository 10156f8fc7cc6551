//! Looks up the location and network of a client. The tables do not depend on a pool's regions, so many pools can share
//! them.

use crate::address::networks::NetworkTable;
use crate::address::packed::PackedRuns;
use crate::address::prefix::Prefix;
use crate::address::runs::{Key, Runs, last_of_block};
use crate::address::special::{PRIVATE_V4, PRIVATE_V6, embedded, shortest_length_outside};
use crate::location::place::Place;
use crate::overlay::v6_key;
use crate::places::{PlaceTable, UNKNOWN};
use crate::table::SUBNET_HOST_BITS;
use std::cmp::Reverse;
use std::net::IpAddr;
use std::sync::Arc;

/// Maximum number of locations that are classified to find the majority class of one client subnet. The limit bounds
/// the work per query.
const CLASSIFIED_MAX: usize = 16;

/// Finds the location and the network of a client. Lookups never allocate.
///
/// A locator follows the same lookup rules as [`ClassTable`](crate::ClassTable), but may return narrower ECS scopes.
/// Its scopes end at every change of location or network, whereas a class table merges adjacent ranges that the caller
/// treats alike.
#[derive(Clone, Debug)]
pub struct Locator {
    places: Arc<PlaceTable>,
    networks: [Arc<NetworkTable>; 2],
    private_v4: Runs<u32, bool>,
    private_v6: Runs<u64, bool>,
}

/// The result of a lookup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Located<'l> {
    /// The client's location.
    pub place: &'l Place,
    /// The narrowest network that contains the client.
    pub network: Option<Prefix>,
}

/// The location and the client networks of one address. The sort order breaks ties: if several entries cover equal
/// shares of a client subnet, the lowest entry wins. A class table likewise prefers the lowest class.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    /// Whether the address is private and has neither a location nor a network.
    is_unlocated_private: bool,
    networks: [u32; 2],
    place: u32,
}

/// The tables of one address family.
struct Family<'l, K> {
    places: &'l PackedRuns<K>,
    networks: [&'l Runs<K, u32>; 2],
    private: &'l Runs<K, bool>,
}

impl Locator {
    /// Combines GeoIP data with two tables of client networks. The two tables stay separate, so that each can be shared
    /// with other locators.
    #[must_use]
    pub fn new(places: Arc<PlaceTable>, networks: [Arc<NetworkTable>; 2]) -> Self {
        // The built-in table is unpacked on first use. Trigger that now, so that no query pays for the unpacking.
        let _ = places.ranges();
        let (private_v4, private_v6) =
            (Runs::from_blocks(&PRIVATE_V4), Runs::from_blocks(&PRIVATE_V6));
        Self { places, networks, private_v4, private_v6 }
    }

    /// Looks up the source address of a packet.
    #[must_use]
    pub fn source(&self, address: IpAddr) -> Located<'_> {
        let (entry, _) = match address {
            IpAddr::V4(v4) => self.v4().lookup(v4.to_bits()),
            IpAddr::V6(v6) => match embedded(v6) {
                Some(inner) => self.v4().lookup(inner.host.to_bits()),
                None => self.v6().lookup(v6_key(v6)),
            },
        };
        self.located(entry)
    }

    /// Looks up the client subnet (ECS, RFC 7871) of a query from `source`. Also returns the scope prefix length for
    /// the answer.
    ///
    /// If the subnet spans several locations, `classify` groups them into classes. The returned location then comes
    /// from the class that covers the most addresses. If the subnet is private and has neither a location nor a
    /// network, the source address is looked up instead.
    #[must_use]
    pub fn client(
        &self,
        subnet: Prefix,
        source: IpAddr,
        classify: impl Fn(Located<'_>) -> u64,
    ) -> (Located<'_>, u8) {
        let class =
            |entry: Entry| (!entry.is_unlocated_private).then(|| classify(self.located(entry)));
        let length = subnet.length();
        let (entry, scope) = match subnet.address() {
            IpAddr::V4(v4) => self.v4().subnet(v4.to_bits(), length, class),
            IpAddr::V6(v6) => match embedded(v6) {
                Some(inner) => {
                    let length = length.saturating_sub(inner.length(32) - 32);
                    let (entry, scope) = self.v4().subnet(inner.host.to_bits(), length, class);
                    (entry, inner.length(scope))
                }
                None => {
                    let (entry, scope) = self.v6().subnet(v6_key(v6), length, class);
                    (entry, scope.max(shortest_length_outside(v6)))
                }
            },
        };
        (if entry.is_unlocated_private { self.source(source) } else { self.located(entry) }, scope)
    }

    fn located(&self, entry: Entry) -> Located<'_> {
        let networks = self.networks.iter().zip(entry.networks);
        let networks = networks.filter_map(|(table, number)| table.prefix(number));
        Located {
            place: self.places.places().get(entry.place as usize).unwrap_or(&UNKNOWN),
            network: networks.max_by_key(|network| network.length()),
        }
    }

    fn v4(&self) -> Family<'_, u32> {
        let networks = self.networks.each_ref().map(|table| &table.v4);
        Family { places: self.places.v4(), networks, private: &self.private_v4 }
    }

    fn v6(&self) -> Family<'_, u64> {
        let networks = self.networks.each_ref().map(|table| &table.v6);
        Family { places: self.places.v6(), networks, private: &self.private_v6 }
    }
}

impl<K: Key> Family<'_, K> {
    /// Returns the location and networks of an address key as an entry. Also returns the length of a prefix around the
    /// key in which all keys have that entry.
    fn lookup(&self, key: K) -> (Entry, u8) {
        let (place, length) = self.places.lookup(key);
        let [(first, first_length), (second, second_length)] =
            self.networks.map(|runs| value_and_length(runs, key));
        let entry = Entry { is_unlocated_private: false, networks: [first, second], place };
        let length = length.max(first_length).max(second_length);
        if entry != Entry::default() {
            return (entry, length);
        }
        let (is_nowhere, private_length) = value_and_length(self.private, key);
        (Entry { is_unlocated_private: is_nowhere, ..entry }, length.max(private_length))
    }

    /// Returns the entry and the ECS scope for the subnet that starts at `first`.
    fn subnet(&self, first: K, length: u8, class: impl Fn(Entry) -> Option<u64>) -> (Entry, u8) {
        let (entry, scope) = self.lookup(first);
        let length = length.clamp(K::BITS - SUBNET_HOST_BITS, K::BITS);
        (if scope <= length { entry } else { self.majority(first, length, class) }, scope)
    }

    /// Finds the location class that covers the most addresses of a subnet, and returns one entry (location and
    /// networks) of that class. The subnet has at most 256 keys.
    fn majority(&self, first: K, length: u8, class: impl Fn(Entry) -> Option<u64>) -> Entry {
        let mut entries = [(Entry::default(), 0_u64); 1 << SUBNET_HOST_BITS];
        let (last, mut next) = (last_of_block(first, length), Some(first));
        while let Some(key) = next.filter(|key| *key <= last) {
            let (entry, length) = self.lookup(key);
            let end = last_of_block(key, length).min(last);
            if let Some(slot) =
                entries.iter_mut().find(|(known, size)| *size == 0 || *known == entry)
            {
                *slot = (entry, slot.1 + (end.number() - key.number()) + 1);
            }
            next = end.after();
        }
        let count = entries.iter().take_while(|(_, size)| *size > 0).count();
        let entries = entries.get_mut(..count).unwrap_or_default();
        entries.sort_unstable_by_key(|(entry, size)| (Reverse(*size), *entry));
        let keys = last.number() - first.number() + 1;
        if let Some((entry, _)) = entries.first().filter(|(_, size)| size * 2 > keys) {
            return *entry;
        }
        let mut classes = [None; CLASSIFIED_MAX];
        for (slot, (entry, size)) in classes.iter_mut().zip(&*entries) {
            *slot = Some((class(*entry), *entry, *size));
        }
        let classes = classes.iter().flatten();
        let best = classes.clone().min_by_key(|(class, entry, _)| {
            let same = classes.clone().filter(|(other, ..)| other == class);
            (Reverse(same.map(|(.., size)| size).sum::<u64>()), *entry)
        });
        best.map_or_else(Entry::default, |(_, entry, _)| *entry)
    }
}

fn value_and_length<K: Key, V: Copy + Default + PartialEq>(runs: &Runs<K, V>, key: K) -> (V, u8) {
    let run = runs.find(key);
    (runs.value(run).unwrap_or_default(), runs.block_length(run, key))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ClassTable, PlacePatch};

    #[test]
    fn locator_matches_class_table_with_no_wider_scope() {
        let patch = |(prefix, country, city): (&str, &str, &str)| {
            let (country, city) = (country.parse().ok(), Some(city.into()));
            (prefix.parse().unwrap(), PlacePatch { country, city, ..PlacePatch::default() })
        };
        let overlay = [
            ("11.0.0.0/16", "DE", "Bonn"),
            ("11.1.0.0/16", "DE", "Kiel"),
            // France has the largest single range in this /24, but Germany has the most addresses in total.
            ("11.2.0.0/25", "FR", "Nice"),
            ("11.2.0.0/27", "DE", "Ulm"),
            ("11.2.0.128/26", "DE", "Bonn"),
            ("11.2.0.192/26", "DE", "Kiel"),
            ("10.1.0.0/16", "FR", "Nice"),
            ("2a00::/32", "FR", "Nice"),
            ("2a00::/58", "DE", "Ulm"),
        ];
        let places = Arc::new(PlaceTable::empty().with_overlay(&overlay.map(patch)).unwrap());
        let networks =
            ["11.0.4.0/22", "11.0.5.0/24", "10.2.0.0/24"].map(|text| text.parse().unwrap());
        let class = |place: &Place, network: Option<Prefix>| {
            let country = place.country.map_or(0, |country| country.as_str().as_bytes()[0]);
            u16::from(country) * 100 + network.map_or(0, |network| u16::from(network.length()))
        };
        let table = ClassTable::build_by_network(&places, &networks, class);
        let tables =
            [&networks[..1], &networks[1..]].map(|part| Arc::new(NetworkTable::new(part.to_vec())));
        let locator = Locator::new(places, tables);
        let source = "11.1.0.1".parse().unwrap();
        let subnets = "11.0.0.0/24 11.0.0.0/8 11.0.4.0/24 11.0.5.0/24 11.2.0.0/24 11.2.0.64/26 11.2.0.1/32 10.1.0.0/24 \
                       10.2.0.0/24 10.3.0.0/24 12.0.0.0/24 2a00::/56 2a00::/64 2a00:0:1::/48 fd00::/56 2002:b02::/40 \
                       ::ffff:11.2.0.0/120 ::ffff:10.3.0.0/120 2003::/56 255.255.255.0/24";
        for subnet in subnets.split_whitespace().map(|text| text.parse::<Prefix>().unwrap()) {
            let expected = table.class_of_client(subnet.address(), subnet.length(), source);
            let (found, scope) =
                locator.client(subnet, source, |found| class(found.place, found.network).into());
            assert_eq!(class(found.place, found.network), expected.0, "{subnet}");
            assert!(scope >= expected.1, "{subnet}: {scope} {}", expected.1);
            let found = locator.source(subnet.address());
            assert_eq!(class(found.place, found.network), table.class_of_source(subnet.address()));
        }
        assert_eq!(locator.client("11.1.2.0/24".parse().unwrap(), source, |_| 0).1, 16);
    }
}
