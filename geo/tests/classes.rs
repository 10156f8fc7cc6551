//! Compares compiled class tables with a naive scan of the same data.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "clippy knows only the functions marked as tests, not their helpers"
)]

use geo::{ClassTable, OverlayError, Place, PlacePatch, PlaceTable, Prefix};
use gslb_test_geoip::Database;
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::Path;

/// The IPv6 ranges whose addresses embed an IPv4 address.
const EMBEDDING_RANGES: [&str; 4] = ["::ffff:0:0/96", "64:ff9b::/96", "2001::/32", "2002::/16"];

/// Private ranges, whose addresses do not reveal a location.
const PRIVATE: [&str; 8] = [
    "10.0.0.0/8",
    "100.64.0.0/10",
    "127.0.0.0/8",
    "169.254.0.0/16",
    "172.16.0.0/12",
    "192.168.0.0/16",
    "fc00::/7",
    "fe80::/10",
];

fn lab() -> PlaceTable {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/data/place/lab");
    PlaceTable::load(&[dir.join("lab-city.mmdb")]).unwrap()
}

fn ip(address: &str) -> IpAddr {
    address.parse().unwrap()
}

/// Uses the AS number as the class, so that a test can create any pattern of classes with an overlay of AS numbers.
fn by_asn(place: &Place) -> u16 {
    place.asn.unwrap_or(0) as u16
}

fn overlay(entries: &[(&str, u32)]) -> Vec<(Prefix, PlacePatch)> {
    let patch = |asn| PlacePatch { asn: Some(asn), ..PlacePatch::default() };
    entries.iter().map(|(prefix, asn)| (prefix.parse().unwrap(), patch(*asn))).collect()
}

/// Builds a GeoIP table that stores the class of each prefix in the AS number field.
fn places(prefixes: &BTreeMap<Prefix, u16>) -> PlaceTable {
    let patch = |class: &u16| PlacePatch { asn: Some((*class).into()), ..PlacePatch::default() };
    let entries: Vec<_> = prefixes.iter().map(|(prefix, class)| (*prefix, patch(class))).collect();
    PlaceTable::empty().with_overlay(&entries).unwrap()
}

fn classes(entries: &[(&str, u32)]) -> ClassTable {
    ClassTable::build(&PlaceTable::empty().with_overlay(&overlay(entries)).unwrap(), by_asn)
}

#[test]
fn classes_by_network_match_equivalent_overlay() {
    let entries = [("10.0.0.0/8", 1), ("10.9.0.0/16", 2), ("10.9.8.0/22", 3), ("2001:db8::/32", 4)];
    let prefixes: Vec<Prefix> = entries.iter().map(|(prefix, _)| prefix.parse().unwrap()).collect();
    let number =
        |prefix: Prefix| entries[prefixes.iter().position(|listed| *listed == prefix).unwrap()].1;
    let build_table = |places: &PlaceTable| {
        ClassTable::build_by_network(places, &prefixes, |place, network| {
            by_asn(place) * 10 + network.map_or(0, number) as u16
        })
    };
    let (by_network, by_place) = (build_table(&PlaceTable::empty()), classes(&entries));
    for address in
        ["10.1.1.1", "10.9.1.1", "10.9.9.1", "10.9.12.1", "11.0.0.1", "2001:db8::1", "::1"]
    {
        let address = ip(address);
        assert_eq!(by_network.class_of_source(address), by_place.class_of_source(address));
        let length = if address.is_ipv4() { 24 } else { 56 };
        let subnet = |table: &ClassTable| table.class_of_subnet(address, length);
        assert_eq!(subnet(&by_network), subnet(&by_place), "{address}");
    }
    // If an address has both a GeoIP location and a client network, its class must depend on both. In this test, the
    // class is ten times the location's AS number plus the network's number.
    let places = PlaceTable::empty().with_overlay(&overlay(&[("10.9.0.0/20", 7)])).unwrap();
    let class = |address: &str| build_table(&places).class_of_source(ip(address));
    assert_eq!(["10.9.0.1", "10.9.8.1", "10.9.16.1", "10.8.0.1"].map(class), [72, 73, 2, 1]);
}

#[test]
fn classify_runs_once_per_location_unknown_first() {
    let table = lab();
    let mut classified = Vec::new();
    let _ = ClassTable::build(&table, |place| {
        classified.push(place.clone());
        0
    });
    assert_eq!(classified[0], Place::default());
    assert_eq!(classified, table.places());
    classified.sort();
    classified.dedup();
    assert_eq!(classified.len(), table.places().len());
}

#[test]
fn split_subnet_gets_majority_class_and_exact_scope() {
    let table = classes(&[
        ("192.0.2.0/25", 1),
        ("192.0.2.128/26", 2),
        ("192.0.2.192/26", 1),
        ("198.51.100.0/25", 4),
        ("198.51.100.128/25", 3),
        ("203.0.113.7/32", 9),
        ("2001:db8:0:0::/57", 2),
        ("2001:db8:0:80::/57", 1),
    ]);
    assert_eq!(table.class_of_source(ip("192.0.2.130")), 2);
    assert_eq!(table.class_of_subnet(ip("192.0.2.130"), 32), (2, 26));
    assert_eq!(table.class_of_subnet(ip("192.0.2.130"), 26), (2, 26));
    assert_eq!(table.class_of_subnet(ip("192.0.2.130"), 24), (1, 25));
    assert_eq!(table.class_of_subnet(ip("198.51.100.0"), 24), (3, 25), "ties go to the lowest");
    assert_eq!(table.class_of_subnet(ip("203.0.113.7"), 32), (9, 32));
    assert_eq!(table.class_of_source(ip("203.0.113.7")), 9);
    assert_eq!(table.class_of_subnet(ip("203.0.113.0"), 24).0, 0);
    assert_eq!(table.class_of_source(ip("2001:db8:0:80::1")), 1);
    assert_eq!(table.class_of_subnet(ip("2001:db8::"), 56), (1, 57));
    assert_eq!(table.class_of_subnet(ip("2001:db8:0:1::"), 64), (2, 57));
}

#[test]
fn private_subnet_uses_resolver_location_unless_overlaid() {
    let table = classes(&[("192.0.2.0/24", 1), ("10.1.0.0/16", 2), ("fd00:1::/32", 3)]);
    let resolver = ip("192.0.2.53");
    for (client, length, found) in [
        ("10.2.0.0", 24, (1, 15)),
        ("10.1.7.0", 24, (2, 16)),
        ("172.16.0.0", 24, (1, 12)),
        ("192.168.1.0", 24, (1, 16)),
        ("100.64.0.0", 24, (1, 10)),
        ("169.254.1.0", 24, (1, 16)),
        ("fd00:2::", 56, (1, 31)),
        ("fd00:1::", 56, (3, 32)),
        ("fe80::", 56, (1, 10)),
        ("198.51.100.0", 24, (0, 6)),
        ("192.0.2.0", 24, (1, 24)),
    ] {
        assert_eq!(table.class_of_client(ip(client), length, resolver), found, "{client}");
    }
    assert_eq!(table.class_of_subnet(ip("172.16.0.0"), 24).0, 0);
    assert_eq!(table.class_of_source(ip("172.16.0.1")), 0);
}

#[test]
fn single_class_has_scope_0_outside_embedding_ranges() {
    let table = ClassTable::build(&PlaceTable::empty(), |_| 7);
    assert_eq!(table.class_of_subnet(ip("192.0.2.0"), 24), (7, 0));
    assert_eq!(table.class_of_subnet(ip("8000::"), 56), (7, 1));
    assert_eq!(table.class_of_subnet(ip("2003::"), 56), (7, 16));
    assert_eq!(table.class_of_subnet(ip("::ffff:192.0.2.0"), 120), (7, 96));
    assert_eq!(table.class_of_subnet(ip("2002:c000:200::"), 48), (7, 16));
}

#[test]
fn embedded_ipv4_scope_includes_bit_offset() {
    let table = classes(&[("192.0.2.0/24", 5), ("192.0.0.0/16", 6)]);
    assert_eq!(table.class_of_subnet(ip("192.0.2.0"), 24), (5, 24));
    assert_eq!(table.class_of_subnet(ip("::ffff:192.0.2.0"), 120), (5, 120));
    assert_eq!(table.class_of_subnet(ip("64:ff9b::192.0.2.0"), 120), (5, 120));
    assert_eq!(table.class_of_subnet(ip("2002:c000:0200::"), 56), (5, 40));
    assert_eq!(table.class_of_subnet(ip("2001:0:1:2::3fff:fdff"), 128), (5, 120));
    assert_eq!(table.class_of_source(ip("2001:0:1:2::3fff:fdff")), 5);
    // The client subnet of length 56 ends before the embedded IPv4 address. That address is therefore masked to
    // 0.0.0.0, which has class 0. The returned scope indicates how narrow this match is.
    assert_eq!(table.class_of_subnet(ip("::ffff:192.0.2.0"), 56).0, 0);
}

#[test]
fn bits_past_source_length_are_ignored() {
    let table = classes(&[("192.0.2.0/24", 5), ("2001:db8:1::/48", 6)]);
    assert_eq!(
        table.class_of_subnet(ip("192.0.2.9"), 16),
        table.class_of_subnet(ip("192.0.0.0"), 24)
    );
    assert_eq!(table.class_of_subnet(ip("2001:db8:1::9"), 32).0, 0);
    assert_eq!(table.class_of_subnet(ip("2001:db8:1::9"), 200).0, 6);
    assert_eq!(table.class_of_subnet(ip("192.0.2.9"), 200).0, 5);
}

#[test]
fn longest_overlay_prefix_wins_and_inherits_fields() {
    let country = |code: &str| PlacePatch { country: code.parse().ok(), ..PlacePatch::default() };
    let entries = [
        ("10.1.0.0/16".parse().unwrap(), country("JP")),
        ("10.1.2.0/24".parse().unwrap(), PlacePatch { asn: Some(7), ..PlacePatch::default() }),
        ("10.2.0.0/15".parse().unwrap(), PlacePatch { asn: Some(8), ..PlacePatch::default() }),
        ("2001:db8::/32".parse().unwrap(), country("BO")),
    ];
    let below = lab();
    let table = below.with_overlay(&entries).unwrap();
    let text = |address: &str| {
        let (place, prefix) = table.place_of(ip(address));
        let city = place.city.as_deref().unwrap_or("-");
        let continent = place.continent.map_or("-", |c| c.as_str());
        format!("{continent} {} {city} {} {prefix}", place.country.unwrap(), place.asn.unwrap_or(0))
    };
    assert_eq!(text("10.1.0.1"), "AS JP - 0 10.1.0.0/23");
    assert_eq!(text("10.1.2.3"), "AS JP - 7 10.1.2.0/24");
    assert_eq!(text("10.2.0.1"), "EU GB London 8 10.2.0.0/16");
    assert_eq!(text("10.3.0.1"), "EU FR Paris 8 10.3.0.0/16");
    assert_eq!(text("10.4.0.1"), "EU NL Amsterdam 0 10.4.0.0/16");
    assert_eq!(text("2001:db8:1::1"), "SA BO - 0 2001:db8::/32");
    let by_prefix = BTreeMap::from_iter(entries.clone());
    for address in ["10.1.2.3", "10.3.0.1", "10.4.0.1", "::ffff:10.1.0.1", "2001:db8:1::1"].map(ip)
    {
        assert_eq!(below.place_with_overlay(&by_prefix, address), *table.place_of(address).0);
    }
    assert_ne!(table.edition().id, below.edition().id);
    let reversed: Vec<_> = entries.iter().rev().cloned().collect();
    let other = below.with_overlay(&reversed).unwrap();
    assert_eq!(other.edition(), table.edition());
    assert_eq!(other.place_of(ip("10.1.2.3")), table.place_of(ip("10.1.2.3")));
    assert_eq!(below.with_overlay(&[]).unwrap().edition(), below.edition());
}

#[test]
fn overlay_error_names_unsupported_prefix() {
    let refused =
        |entries: &[(&str, u32)]| PlaceTable::empty().with_overlay(&overlay(entries)).unwrap_err();
    let prefix = |text: &str| text.parse::<Prefix>().unwrap();
    for text in EMBEDDING_RANGES.into_iter().chain(["::ffff:10.0.0.0/104"]) {
        assert_eq!(refused(&[(text, 1)]), OverlayError::EmbedsIpv4(prefix(text)));
    }
    assert_eq!(refused(&[("2001:db8::/65", 1)]), OverlayError::TooLong(prefix("2001:db8::/65")));
    assert_eq!(
        refused(&[("10.0.0.0/8", 1), ("10.0.0.0/9", 1), ("10.0.0.0/8", 2)]),
        OverlayError::Twice(prefix("10.0.0.0/8"))
    );
    assert!(PlaceTable::empty().with_overlay(&overlay(&[("::/0", 1), ("0.0.0.0/0", 1)])).is_ok());
}

/// Generates prefixes clustered in a few networks, so that they nest, touch and share subnets. Includes both ends of
/// each address family.
fn prefixes() -> impl Strategy<Value = BTreeMap<Prefix, u16>> {
    let v4 = (prop::sample::select(vec![0u32, 0xC000_0000, 0xFFFF_F000]), 0u32..0x1000, 0u8..=32)
        .prop_map(|(base, low, length)| {
            Prefix::containing(Ipv4Addr::from(base + low).into(), length)
        });
    let bases =
        vec![0u64, 0x2001_0DB8_0000_0000, 0x2001_0000_0000_0000, 0x2002_C000_0000_0000, !0xFFF];
    let v6 =
        (prop::sample::select(bases), 0u64..0x1000, 0u8..=64).prop_map(|(base, low, length)| {
            let address = Ipv6Addr::from(u128::from(base + low) << 64);
            Prefix::containing(address.into(), length)
        });
    let is_supported = |prefix: &Prefix| {
        PlaceTable::empty().with_overlay(&[(*prefix, PlacePatch::default())]).is_ok()
    };
    let any = prop_oneof![v4, v6].prop_map(Option::unwrap).prop_filter("is held", is_supported);
    prop::collection::btree_map(any, 0u16..4, 0..24)
}

/// Returns the class of the longest prefix that contains `address`.
fn naive_class(prefixes: &BTreeMap<Prefix, u16>, address: IpAddr) -> u16 {
    let around = prefixes.iter().filter(|(prefix, _)| prefix.contains(address));
    around.max_by_key(|(prefix, _)| prefix.length()).map_or(0, |(_, class)| *class)
}

/// Returns the majority class among the 256 keys of the client subnet that contains `address`.
fn naive_subnet_class(prefixes: &BTreeMap<Prefix, u16>, address: IpAddr) -> u16 {
    let mut shares = [0u32; 4];
    for unit in 0..256u32 {
        let address = match address {
            IpAddr::V4(v4) => IpAddr::V4((v4.to_bits() & !0xFF | unit).into()),
            IpAddr::V6(v6) => {
                let key = (v6.to_bits() >> 64) as u64 & !0xFF | u64::from(unit);
                IpAddr::V6((u128::from(key) << 64).into())
            }
        };
        shares[usize::from(naive_class(prefixes, address))] += 1;
    }
    let most = shares.iter().max().unwrap();
    shares.iter().position(|share| share == most).unwrap() as u16
}

/// Returns the first and last address of a prefix and the addresses just outside it, at `/32` or `/64` granularity.
fn edges(prefix: Prefix) -> Vec<IpAddr> {
    let host_bits = |all: u8| u32::from(all.saturating_sub(prefix.length()));
    match prefix.address() {
        IpAddr::V4(v4) => {
            let first = v4.to_bits();
            let last = first | (((1u64 << host_bits(32)) - 1) as u32);
            let all = [first, last, first.wrapping_sub(1), last.wrapping_add(1)];
            all.iter().map(|bits| Ipv4Addr::from(*bits).into()).collect()
        }
        IpAddr::V6(v6) => {
            let first = (v6.to_bits() >> 64) as u64;
            let last = first | (((1u128 << host_bits(64)) - 1) as u64);
            let all = [first, last, first.wrapping_sub(1), last.wrapping_add(1)];
            all.iter().map(|key| Ipv6Addr::from(u128::from(*key) << 64).into()).collect()
        }
    }
}

/// Returns the IPv4 address embedded in `address`, or the address itself if it embeds none.
fn host(address: IpAddr) -> IpAddr {
    let IpAddr::V6(v6) = address else { return address };
    let bits = v6.to_bits();
    let low = IpAddr::V4((bits as u32).into());
    match v6.segments() {
        [0x2002, ..] => IpAddr::V4(((bits >> 80) as u32).into()),
        [0x2001, 0, ..] => IpAddr::V4((!(bits as u32)).into()),
        [0, 0, 0, 0, 0, 0xFFFF, ..] | [0x64, 0xFF9B, 0, 0, 0, 0, ..] => low,
        _ => address,
    }
}

/// Returns the addresses to test: the boundaries of all prefixes, plus some random addresses.
fn probes(prefixes: &BTreeMap<Prefix, u16>, seeds: &[u128]) -> Vec<IpAddr> {
    let mut probes: Vec<_> = prefixes.keys().flat_map(|prefix| edges(*prefix)).collect();
    for seed in seeds {
        probes.push(Ipv4Addr::from(*seed as u32).into());
        probes.push(Ipv6Addr::from(*seed).into());
        probes.push(Ipv6Addr::from(0xFFFF_0000_0000 | seed & 0xFFFF_FFFF).into());
        probes.push(Ipv6Addr::from(0x2001_0DB8 << 96 | seed & u128::from(u64::MAX) << 12).into());
    }
    probes
}

/// Returns the last address of a prefix.
fn last_of(prefix: Prefix) -> IpAddr {
    match prefix.address() {
        IpAddr::V4(v4) => {
            let mask = u32::MAX.checked_shr(prefix.length().into()).unwrap_or(0);
            IpAddr::V4((v4.to_bits() | mask).into())
        }
        IpAddr::V6(v6) => {
            let mask = u128::MAX.checked_shr(prefix.length().into()).unwrap_or(0);
            IpAddr::V6((v6.to_bits() | mask).into())
        }
    }
}

fn full_length(address: IpAddr) -> u8 {
    if address.is_ipv4() { 32 } else { 128 }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(96) })]

    #[test]
    fn class_table_matches_naive_scan(
        prefixes in prefixes(),
        seeds in prop::collection::vec(any::<u128>(), 8),
    ) {
        let places = places(&prefixes);
        let table = ClassTable::build(&places, by_asn);
        for address in probes(&prefixes, &seeds) {
            let host = host(address);
            let class = naive_class(&prefixes, host);
            prop_assert_eq!(table.class_of_source(address), class, "source {}", address);
            prop_assert_eq!(by_asn(places.place_of(address).0), class, "place {}", address);
            let exact = table.class_of_subnet(address, full_length(address)).0;
            prop_assert_eq!(exact, class, "subnet {}", address);
            if host == address {
                let usual = if address.is_ipv4() { 24 } else { 56 };
                let subnet = table.class_of_subnet(address, usual).0;
                prop_assert_eq!(subnet, naive_subnet_class(&prefixes, host), "subnet {}", address);
            }
        }
    }

    #[test]
    fn scopes_are_correct_maximal_and_disjoint(
        prefixes in prefixes(),
        seeds in prop::collection::vec(any::<u128>(), 8),
    ) {
        let table = ClassTable::build(&places(&prefixes), by_asn);
        let probes = probes(&prefixes, &seeds);
        let lookup = |address: IpAddr| table.class_of_subnet(address, full_length(address));
        let scope = |address: IpAddr| Prefix::containing(address, lookup(address).1).unwrap();
        // The class changes only at the boundary of a prefix, an IPv4-embedding range or a private range.
        let mut edges_of_classes = probes.clone();
        edges_of_classes.extend(EMBEDDING_RANGES.iter().chain(&PRIVATE).map(|s| s.parse::<Prefix>().unwrap().address()));
        for address in &probes {
            let (class, length) = lookup(*address);
            let around = scope(*address);
            let inside = |other: &&IpAddr| around.contains(**other);
            let ends = [around.address(), last_of(around)];
            for other in edges_of_classes.iter().filter(inside).chain(&ends) {
                prop_assert_eq!(lookup(*other), (class, length), "{} in the scope of {}", other, address);
            }
            let widest = match (address.is_ipv4(), host(*address) != *address) {
                (true, _) => 32,
                (false, true) => 128,
                (false, false) => 97,
            };
            prop_assert!(length <= widest);
            if let Some(shorter) = length.checked_sub(1).and_then(|l| Prefix::containing(*address, l)) {
                // Check that the scope cannot be one bit wider. The other half of the wider prefix must differ from
                // this half. It must have another class, span several classes, or differ in whether it is private or
                // embeds IPv4 addresses.
                let sibling = [shorter.address(), last_of(shorter)];
                let sibling = sibling.into_iter().find(|end| !around.contains(*end)).unwrap();
                let other = lookup(sibling);
                let is_private = |a| PRIVATE.iter().any(|p| p.parse::<Prefix>().unwrap().contains(host(a)));
                let kind = |a: IpAddr| (host(a) != a, is_private(a));
                prop_assert!(other != (class, length) || kind(sibling) != kind(*address), "{}", address);
            }
        }
    }
}

#[test]
fn the_compiled_table_equals_the_place_table_on_generated_files() {
    for database in [Database::City, Database::Enterprise, Database::Asn] {
        let name = format!("{database:?}");
        let places = PlaceTable::from_bytes(&[(&name, &database.bytes())]).unwrap();
        let number =
            |place: &Place| places.places().iter().position(|p| p == place).unwrap() as u16;
        let table = ClassTable::build(&places, number);
        let mut addresses = vec![ip("0.0.0.0"), ip("::")];
        let mut next_index = 0;
        // Step from range to range, and check the first and last address of each.
        while let Some(address) = addresses.get(next_index).copied() {
            let (place, prefix) = places.place_of(address);
            let space = EMBEDDING_RANGES.iter().map(|space| space.parse::<Prefix>().unwrap());
            // Skip to the end of each IPv6 range that embeds IPv4 addresses. Some of these ranges repeat the whole IPv4
            // address space 2^64 times.
            let last = last_of(space.into_iter().find(|s| s.contains(address)).unwrap_or(prefix));
            for end in [address, last_of(prefix)] {
                assert_eq!(table.class_of_source(end), number(place), "{name} {end}");
            }
            match last {
                IpAddr::V4(v4) if v4.to_bits() < u32::MAX => {
                    addresses.push(IpAddr::V4((v4.to_bits() + 1).into()))
                }
                IpAddr::V6(v6) if v6.to_bits() < u128::MAX => {
                    addresses.push(IpAddr::V6((v6.to_bits() + 1).into()))
                }
                _ => {}
            }
            next_index += 1;
            assert!(next_index < 100_000);
        }
        assert!(next_index > 100, "{name}: {next_index}");
    }
}

#[test]
fn overlay_keeps_each_location_once_in_address_order() {
    let entries = [("10.0.0.0/8", 1), ("11.0.0.0/8", 2), ("12.0.0.0/8", 3), ("14.0.0.0/8", 4)];
    let below = PlaceTable::empty().with_overlay(&overlay(&entries)).unwrap();
    let table = below.with_overlay(&overlay(&[("9.0.0.0/8", 5), ("11.0.0.0/8", 3)])).unwrap();
    assert_eq!(Vec::from_iter(table.places().iter().map(by_asn)), [0, 5, 1, 3, 4]);
    assert_eq!(table.ranges(), (below.ranges().0, 1), "one range is new, and two are joined");
    assert_eq!(table.base_edition(), below.base_edition());
}
