//! Measures table build times and lookup latency: `cargo bench -p geo [-- FILE.mmdb...]`.
//!
//! Without file arguments, the benchmark generates a database of the size of GeoLite2-City: 3.5 M IPv4 networks, 2 M
//! IPv6 networks and 100,000 locations.

#![allow(clippy::expect_used, reason = "a bench may end early")]

use geo::{ClassTable, Place, PlaceTable};
use std::hint::black_box;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Instant;

#[path = "tables/made_up.rs"]
mod made_up;

/// Runs `work` and prints the elapsed time.
fn timed<T>(label: &str, work: impl FnOnce() -> T) -> T {
    let begin = Instant::now();
    let result = work();
    println!("{label:<44} {:>10.1} ms", begin.elapsed().as_secs_f64() * 1e3);
    result
}

/// Prints the mean time of a lookup over pseudo-random addresses.
fn time_lookups(label: &str, address: impl Fn(u64) -> IpAddr, lookup: impl Fn(IpAddr) -> u16) {
    const LOOKUPS: u32 = 4_000_000;
    let mut seed = 1u64;
    let begin = Instant::now();
    for _ in 0..LOOKUPS {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        black_box(lookup(address(seed)));
    }
    println!("{label:<44} {:>10.1} ns", begin.elapsed().as_secs_f64() * 1e9 / f64::from(LOOKUPS));
}

/// Builds a table that maps addresses to location classes (groups of locations), and prints its memory use and lookup
/// times.
fn measure(places: &PlaceTable) {
    let (v4, v6) = places.ranges();
    println!("{}: {v4} + {v6} ranges, {} places", places.edition().label, places.places().len());
    println!("{:<44} {:>10.1} MB", "  memory of places", places.memory_bytes() as f64 / 1e6);
    // Group the locations into nine classes by longitude, which approximates the spacing of real regions.
    let class = |place: &Place| place.location.map_or(9, |p| (p.lon() as i16 + 180) as u16 / 40);
    let table = timed("  classes built", || ClassTable::build(places, class));
    println!("{:<44} {:>10.1} MB", "  memory of classes", table.memory_bytes() as f64 / 1e6);
    let v4 = |seed: u64| IpAddr::V4(Ipv4Addr::from_bits((seed >> 32) as u32));
    let v6 =
        |seed: u64| IpAddr::V6(Ipv6Addr::from_bits(u128::from(0x2400 << 48 | seed >> 22) << 64));
    time_lookups("  class of an IPv4 source", v4, |address| table.class_of_source(address));
    time_lookups("  class of an IPv6 source", v6, |address| table.class_of_source(address));
    time_lookups("  class and scope of an IPv4 subnet", v4, |a| table.class_of_subnet(a, 24).0);
    time_lookups("  class and scope of an IPv6 subnet", v6, |a| table.class_of_subnet(a, 56).0);
}

fn main() {
    let files: Vec<_> = std::env::args().skip(1).filter(|arg| !arg.starts_with("--")).collect();
    let builtin = timed("built-in table unpacked", || {
        let table = PlaceTable::builtin();
        black_box(table.ranges());
        table
    });
    measure(&builtin);
    let places = if files.is_empty() {
        let bytes = timed("database generated", made_up::city);
        timed("database loaded", || PlaceTable::from_bytes(&[("made-up.mmdb", &bytes)]))
    } else {
        timed("database loaded", || PlaceTable::load(&files))
    };
    measure(&places.expect("the database is valid"));
}
