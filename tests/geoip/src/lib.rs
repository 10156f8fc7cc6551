//! Generates GeoIP databases in the MaxMind DB format for tests.
//!
//! A [`Database`] has the schema of a commercial product and invented content. None of its networks overlaps with the
//! lab databases in `tests/data/place/lab`. [`corrupt_files`] returns files that the loader must reject.

#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "test code: an unexpected value fails the test"
)]

mod corrupt;

pub use corrupt::{corrupt_files, minimal_file};

use mmdb_writer::ipnet::IpNet;
use mmdb_writer::{IpVersion, RecordSize, Value, Writer};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

/// A network that [`Database::City`] locates in London.
pub const LONDON: &str = "198.51.100.0/24";

/// A fixed build time, so that a database has the same bytes in every run.
const BUILD_EPOCH_S: u64 = 1_780_000_000;

/// The continent, country, subdivision, name, latitude and longitude of each city in the generated databases.
const CITIES: [(&str, &str, &str, &str, f64, f64); 7] = [
    ("EU", "GB", "ENG", "London", 51.51, -0.13),
    ("EU", "SE", "M", "Malmö", 55.6, 13.0),
    ("NA", "US", "CO", "Denver", 39.74, -104.99),
    ("SA", "BR", "SP", "São Paulo", -23.55, -46.63),
    ("AS", "JP", "27", "Osaka", 34.69, 135.5),
    ("AF", "KE", "30", "Nairobi", -1.29, 36.82),
    ("OC", "NZ", "AUK", "Auckland", -36.85, 174.76),
];

/// The kinds of databases, which differ in their fields and in the record size of the search tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Database {
    City,
    Country,
    /// Like `City`, with the AS number nested in `traits`.
    Enterprise,
    Asn,
    /// Like `Asn`, but large enough to exceed a memory budget of 1 MiB.
    Isp,
}

/// A network and the fields of its record.
#[derive(Clone, Debug, Default)]
pub struct Network {
    pub prefix: IpNet,
    pub continent: Option<&'static str>,
    pub country: Option<&'static str>,
    pub registered_country: Option<&'static str>,
    pub subdivision: Option<&'static str>,
    pub city: Option<&'static str>,
    /// Latitude and longitude in degrees.
    pub location: Option<(f64, f64)>,
    pub radius_km: u16,
    pub asn: Option<u32>,
}

impl Database {
    pub const ALL: [Self; 5] = [Self::City, Self::Country, Self::Enterprise, Self::Asn, Self::Isp];

    /// Returns the content of the database. The networks do not overlap.
    pub fn networks(self) -> Vec<Network> {
        let count = if self == Self::Isp { 4_000 } else { 250 };
        (0..count).map(|index| self.network(index)).collect()
    }

    /// Returns the database as the bytes of a file.
    pub fn bytes(self) -> Vec<u8> {
        let record_size = match self {
            Self::City | Self::Isp => RecordSize::Bits28,
            Self::Country | Self::Asn => RecordSize::Bits24,
            Self::Enterprise => RecordSize::Bits32,
        };
        let networks = self.networks();
        let records = networks.iter().map(|network| (network.prefix, network.record()));
        encode(&format!("Test-{self:?}"), IpVersion::V6, record_size, records)
    }

    /// Writes the database into a directory, for example as `Test-City.mmdb`, and returns its path.
    pub fn write_to(self, directory: &Path) -> PathBuf {
        let path = directory.join(format!("Test-{self:?}.mmdb"));
        std::fs::write(&path, self.bytes()).expect("the directory is writable");
        path
    }

    fn network(self, index: u16) -> Network {
        let mut network = Network { prefix: prefix(index), ..Network::default() };
        if matches!(self, Self::Enterprise | Self::Asn | Self::Isp) {
            // Half of the AS numbers need more than 16 bits.
            let first = if index % 4 < 2 { 1_000 } else { 4_200_000_000 };
            network.asn = Some(first + u32::from(index));
        }
        if matches!(self, Self::Asn | Self::Isp) {
            return network;
        }
        let city = |index: u16| CITIES[usize::from(index) % CITIES.len()];
        let (continent, country, subdivision, name, latitude, longitude) = city(index);
        network.registered_country = Some(city(index / 3).1);
        if index % 11 == 10 {
            return network;
        }
        (network.continent, network.country) = (Some(continent), Some(country));
        if self == Self::Country {
            return network;
        }
        network.location = Some((latitude, longitude));
        network.radius_km = [10, 100, 500, 501, 1_000][usize::from(index) % 5];
        if index % 3 != 2 {
            (network.subdivision, network.city) = (Some(subdivision), Some(name));
        }
        network
    }
}

/// Returns the prefix of a network: alternately IPv4 (/16 to /32) and IPv6 (/29 to /64).
fn prefix(index: u16) -> IpNet {
    if index == 0 {
        return LONDON.parse().expect("a valid prefix");
    }
    let block = index / 2;
    let [high, low] = block.to_be_bytes();
    let (address, length): (IpAddr, _) = if index.is_multiple_of(2) {
        (Ipv4Addr::new(20 + high, low, 170, 85).into(), 16 + block % 17)
    } else {
        (Ipv6Addr::new(0x2a00, block << 3, 0xaaaa, 0x5555, 0, 0, 0, 0).into(), 29 + block % 36)
    };
    IpNet::new(address, length as u8).expect("a valid prefix length").trunc()
}

impl Network {
    /// Builds the record in the nested schema, including fields that the loader must skip.
    fn record(&self) -> Value {
        let names = |name: &str| Value::map([("de", "anders"), ("en", name), ("ja", "別の名前")]);
        let area = |key: &str, code: &str| {
            Value::map([
                (key, Value::from(code)),
                ("geoname_id", Value::from(7_u32)),
                ("is_in_european_union", Value::from(false)),
                ("names", names("An area")),
            ])
        };
        let location = |(latitude, longitude): (f64, f64)| {
            Value::map([
                ("accuracy_radius", Value::from(self.radius_km)),
                ("latitude", Value::from(latitude)),
                ("longitude", Value::from(longitude)),
                ("time_zone", Value::from("Etc/UTC")),
            ])
        };
        let subdivisions = |code| Value::array([area("iso_code", code), area("iso_code", "XX")]);
        let mut fields = vec![
            ("continent", self.continent.map(|code| area("code", code))),
            ("country", self.country.map(|code| area("iso_code", code))),
            ("registered_country", self.registered_country.map(|code| area("iso_code", code))),
            ("subdivisions", self.subdivision.map(subdivisions)),
            ("city", self.city.map(|name| Value::map([("names", names(name))]))),
            ("location", self.location.map(location)),
            ("postal", self.city.map(|_| Value::map([("code", "12345")]))),
        ];
        if let Some(asn) = self.asn {
            let operator = [
                ("autonomous_system_number", Value::from(asn)),
                ("autonomous_system_organization", Value::from(format!("Operator {asn}"))),
            ];
            if self.registered_country.is_some() {
                fields.push(("traits", Some(Value::map(operator))));
            } else {
                fields.extend(operator.map(|(key, value)| (key, Some(value))));
            }
        }
        Value::map(fields.into_iter().filter_map(|(key, value)| Some((key, value?))))
    }
}

/// Returns a file with the given records, each for a prefix in CIDR notation. The tree has 24-bit records.
pub fn file(version: IpVersion, records: &[(&str, Value)]) -> Vec<u8> {
    let records =
        records.iter().map(|(prefix, value)| (prefix.parse().expect("a prefix"), value.clone()));
    encode("Test", version, RecordSize::Bits24, records)
}

/// Returns a file in which each of `count` /24 networks from 11.0.0.0 on has its own position in one country.
pub fn many_locations(count: u32, country: &str) -> Vec<u8> {
    let record = |n: u32| {
        let prefix =
            IpNet::new(Ipv4Addr::from_bits((11 << 24) + (n << 8)).into(), 24).expect("a prefix");
        let position = [("latitude", 50.0), ("longitude", f64::from(n) / 1e3)];
        let location = Value::map(position.map(|(key, degrees)| (key, Value::from(degrees))));
        (
            prefix,
            Value::map([("country", Value::map([("iso_code", country)])), ("location", location)]),
        )
    };
    encode("Test-City", IpVersion::V4, RecordSize::Bits24, (0..count).map(record))
}

fn encode(
    database_type: &str,
    version: IpVersion,
    record_size: RecordSize,
    records: impl Iterator<Item = (IpNet, Value)>,
) -> Vec<u8> {
    let mut writer = Writer::builder(database_type)
        .ip_version(version)
        .record_size(record_size)
        .build_epoch(UNIX_EPOCH + Duration::from_secs(BUILD_EPOCH_S))
        .build();
    for (prefix, value) in records {
        writer.insert_value(prefix, value).expect("the prefix fits the tree");
    }
    writer.to_bytes().expect("the records fit the record size")
}
