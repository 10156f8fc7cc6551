//! Generates a synthetic GeoIP database of the size of GeoLite2-City.

use mmdb_writer::ipnet::{IpNet, Ipv4Net, Ipv6Net};
use mmdb_writer::{Value, Writer};
use std::net::{Ipv4Addr, Ipv6Addr};

/// Returns the record of the `n`th location in the synthetic database.
fn position(n: u32) -> Value {
    let location = Value::map([
        ("latitude", Value::from(f64::from(n % 1700) / 10.0 - 85.0)),
        ("longitude", Value::from(f64::from(n % 3600) / 10.0 - 180.0)),
        ("accuracy_radius", Value::from(20u32)),
    ]);
    let country = ["DE", "US", "JP", "BR", "IN"].get(n as usize % 5).copied().unwrap_or("DE");
    let country = Value::map([("iso_code", Value::from(country))]);
    let names = Value::map([("en", Value::from(format!("City {n}")))]);
    let city = Value::map([("names", names)]);
    Value::map([("city", city), ("country", country), ("location", location)])
}

/// Generates a database with 3.5 M IPv4 networks, 2 M IPv6 networks and 100,000 locations.
pub(crate) fn city() -> Vec<u8> {
    let positions: Vec<Value> = (0..28 * 3600).map(position).collect();
    let mut writer = Writer::builder("Made-up City").build();
    let mut insert = |net: IpNet, n: u32| {
        // Each group of 16 adjacent networks maps to different cities with the same country and longitude, to resemble
        // real address allocation.
        let index = (n / 16).wrapping_mul(2_654_435_761) as usize + n as usize % 16 * 3600;
        let value = positions.get(index % positions.len());
        if let Some(value) = value {
            writer.insert_value(net, value.clone()).expect("the network is free");
        }
    };
    for n in 0..3_500_000u32 {
        let address = Ipv4Addr::from_bits(0x0100_0000 + (n << 10));
        insert(Ipv4Net::new(address, 22).expect("22 is a valid prefix length").into(), n);
    }
    for n in 0..2_000_000u32 {
        let address = Ipv6Addr::from_bits((0x2400 << 48 | u128::from(n) << 16) << 64);
        insert(Ipv6Net::new(address, 48).expect("48 is a valid prefix length").into(), n);
    }
    writer.to_bytes().expect("the database fits")
}
