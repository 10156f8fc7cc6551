//! Tables with one value per client group and region, such as an RTT or a weight.

use crate::filter::Client;
use crate::filter::subnet::Network;
use crate::id::RegionId;
use crate::traffic::region::PerRegion;
use geo::{Continent, Country, Prefix, Subdivision};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::iter::repeat_n;
use std::str::FromStr;
use std::sync::Arc;

/// A table with one value per client group and region. The most specific row that matches a client applies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ByClients<V> {
    /// The regions, sorted. Rows refer to a region by its index in this list.
    regions: Vec<RegionId>,
    /// The rows, sorted. Each pair of client group and region occurs at most once.
    rows: Arc<Vec<Row<V>>>,
    /// The prefix lengths that occur in the rows.
    lengths: BTreeSet<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Row<V> {
    pub clients: Clients,
    /// The index of the region in the table's region list.
    pub region: u8,
    pub value: V,
}

/// The group of clients that a row applies to. Variants are ordered from least to most specific.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Clients {
    Anywhere,
    Continent(Continent),
    Country(Country),
    Subdivision(Country, Subdivision),
    Network(u32),
    /// The clients of one autonomous system in one country.
    NetworkIn(u32, Country),
    Prefix(Prefix),
}

impl fmt::Display for Clients {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Anywhere => f.write_str("*"),
            Self::Continent(continent) => write!(f, "continent {continent}"),
            Self::Country(country) => write!(f, "{country}"),
            Self::Subdivision(country, subdivision) => write!(f, "{country}-{subdivision}"),
            Self::Network(asn) => write!(f, "AS{asn}"),
            Self::NetworkIn(asn, country) => write!(f, "AS{asn}/{country}"),
            Self::Prefix(prefix) => write!(f, "{prefix}"),
        }
    }
}

impl FromStr for Clients {
    type Err = String;

    /// Parses a client group: `DE`, `US-CA`, `continent EU`, `AS3320`, `AS3320/DE`, a prefix or `*`.
    fn from_str(text: &str) -> Result<Self, String> {
        let expected = || {
            format!(
                "{text:?}: expected clients: a prefix, AS3320, AS3320/DE, a country (DE), a subdivision (US-CA), `continent \
                 AF` or *"
            )
        };
        let lower = text.to_ascii_lowercase();
        if ["*", "any", "anywhere", "default", "world"].contains(&lower.as_str()) {
            return Ok(Self::Anywhere);
        }
        if let Some(code) = lower.strip_prefix("continent") {
            let code = code.trim_start_matches([' ', ':', '=', '-']);
            return code.parse().map(Self::Continent).map_err(|_| expected());
        }
        let digits = lower.strip_prefix("as").unwrap_or(&lower);
        let (number, country_code) =
            digits.split_once('/').map_or((digits, None), |(a, b)| (a, Some(b)));
        if let Ok(asn) = number.trim().parse::<u32>() {
            return match country_code {
                None => Ok(Self::Network(asn)),
                Some(code) => Ok(Self::NetworkIn(asn, parse_country(code)?)),
            };
        }
        if text.contains(['.', ':']) {
            return text.parse().map(|Network(prefix)| Self::Prefix(prefix));
        }
        if let Some((country, part)) = text.split_once(['-', '/']) {
            let part = part.trim().parse().map_err(|_| expected())?;
            return Ok(Self::Subdivision(parse_country(country)?, part));
        }
        // `EU` and `OC` are unambiguous. The other continent codes are also country codes.
        match lower.as_str() {
            "eu" => Ok(Self::Continent(Continent::Europe)),
            "oc" => Ok(Self::Continent(Continent::Oceania)),
            _ => parse_country(text).map(Self::Country).map_err(|_| expected()),
        }
    }
}

/// Parses a country code or a country name.
fn parse_country(text: &str) -> Result<Country, String> {
    let text = text.trim();
    let code = text.parse().ok().filter(|country: &Country| country.is_assigned());
    code.or_else(|| Country::meant_by(text))
        .ok_or_else(|| format!("{text:?} is not an ISO 3166-1 code, such as DE"))
}

impl<V> Default for ByClients<V> {
    fn default() -> Self {
        Self { regions: Vec::new(), rows: Arc::default(), lengths: BTreeSet::new() }
    }
}

impl<V: Copy> ByClients<V> {
    /// Creates a table from rows that are already sorted.
    pub fn new(regions: Vec<RegionId>, rows: Vec<Row<V>>) -> Self {
        let length = |row: &Row<V>| match row.clients {
            Clients::Prefix(prefix) => Some(prefix.length()),
            _ => None,
        };
        let lengths = rows.iter().filter_map(length).collect();
        Self { regions, rows: Arc::new(rows), lengths }
    }

    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub fn regions(&self) -> &[RegionId] {
        &self.regions
    }

    pub fn rows(&self) -> &[Row<V>] {
        &self.rows
    }

    pub(crate) fn prefixes(&self) -> impl Iterator<Item = Prefix> {
        // Prefix rows are the most specific, so they sort last.
        let first = self.rows.partition_point(|row| !matches!(row.clients, Clients::Prefix(_)));
        let prefix = |row: &Row<V>| match row.clients {
            Clients::Prefix(prefix) => Some(prefix),
            _ => None,
        };
        let mut last = None;
        let all = self.rows.get(first..).unwrap_or_default().iter().filter_map(prefix);
        all.filter(move |prefix| last.replace(*prefix) != Some(*prefix))
    }

    /// Returns, for each region, the most specific row that matches a client.
    pub(crate) fn matching_rows(&self, client: &Client<'_>) -> PerRegion<Option<&Row<V>>> {
        if self.rows.is_empty() {
            return PerRegion::new();
        }
        let location = client.place;
        let by_country = location.country.into_iter().flat_map(|country| {
            let in_network = location.asn.map(|asn| Clients::NetworkIn(asn, country));
            let subdivision = location.subdivision.map(|part| Clients::Subdivision(country, part));
            [
                in_network,
                location.asn.map(Clients::Network),
                subdivision,
                Some(Clients::Country(country)),
            ]
        });
        let without_country =
            location.asn.map(Clients::Network).filter(|_| location.country.is_none());
        let wide =
            [without_country, location.continent.map(Clients::Continent), Some(Clients::Anywhere)];
        let prefixes = client.prefixes().filter(|prefix| self.lengths.contains(&prefix.length()));
        let all = prefixes.map(Clients::Prefix).chain(by_country.chain(wide).flatten());
        let mut matching: PerRegion<_> = repeat_n(None, self.regions.len()).collect();
        for clients in all {
            for row in self.rows_of(clients) {
                if let Some(slot) = matching.get_mut(usize::from(row.region)) {
                    slot.get_or_insert(row);
                }
            }
            if matching.iter().all(Option::is_some) {
                break;
            }
        }
        matching
    }

    /// Returns the rows for exactly this client group.
    pub(crate) fn rows_of(&self, clients: Clients) -> impl Iterator<Item = &Row<V>> {
        let first = self.rows.partition_point(|row| row.clients < clients);
        let rows = self.rows.get(first..).unwrap_or_default();
        rows.iter().take_while(move |row| row.clients == clients)
    }

    /// Returns the index by which the rows refer to a region.
    pub(crate) fn region_index(&self, region: &RegionId) -> Option<usize> {
        self.regions.binary_search(region).ok()
    }
}
