//! The rules of the `weighted` filter, which override a region's weight for certain clients.

use super::client::Client;
use super::{Kind, KindInfo};
use crate::document::input::Fields;
use crate::document::write::region_key;
use crate::id::RegionId;
use crate::latency::{ByClients, Clients, Row};
use crate::limits;
use crate::traffic::region::{PerRegion, Region};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

/// A sentinel weight, which means that no rule sets the region's weight for this client. The region's normal weight
/// then applies.
pub const OWN_WEIGHT: u8 = u8::MAX;

/// Maximum weight in a client-specific rule.
const WEIGHT_MAX: i64 = 250;

/// Client-specific region weights.
pub(super) type Weights = ByClients<u8>;

/// Reads the rules of a `weighted` filter. Returns `None` if the filter has no `rules` field.
pub(super) fn read(fields: &Fields<'_, '_>) -> Option<Weights> {
    if !fields.has("rules") {
        return None;
    }
    let declared = fields.tables("rules", "");
    if declared.is_empty() || declared.len() > limits::GEO_RULES_MAX {
        let message =
            format!("a weighted filter has 1 to {} rules, or none", limits::GEO_RULES_MAX);
        fields.error("rules", message);
    }
    let mut all: BTreeMap<(Clients, RegionId), u8> = BTreeMap::new();
    for table in declared {
        let clients: Vec<Clients> = table.list("clients");
        let weights: BTreeMap<RegionId, i64> = table.numbers("weights", 0, WEIGHT_MAX);
        if (clients.is_empty() || weights.is_empty()) && !table.has_errors() {
            table.error("", "a rule needs `clients`, such as [\"DE\"], and `weights` of regions");
        }
        for clients in clients {
            for (region, weight) in &weights {
                if all.insert((clients, region.clone()), *weight as u8).is_some() {
                    table.error("clients", format!("{clients} has two weights for {region}"));
                }
            }
        }
        table.finish();
    }
    let regions: BTreeSet<&RegionId> = all.keys().map(|(_, region)| region).collect();
    let regions: Vec<RegionId> = regions.into_iter().cloned().collect();
    let row = |((clients, region), value): (&(Clients, RegionId), &u8)| {
        let region = regions.binary_search(region).unwrap_or_default() as u8;
        Row { clients: *clients, region, value: *value }
    };
    let rows = all.iter().map(row).collect();
    Some(Weights::new(regions, rows))
}

impl Kind for Weights {
    fn info(&self) -> KindInfo {
        KindInfo { keyword: "weighted", depends_on_location: true, needs_locations: false }
    }

    fn write(&self, out: &mut String) {
        let mut rules: BTreeMap<Clients, Vec<String>> = BTreeMap::new();
        for row in self.rows() {
            if let Some(region) = Self::regions(self).get(usize::from(row.region)) {
                rules.entry(row.clients).or_default().push(format!(
                    "{} = {}",
                    region_key(region),
                    row.value
                ));
            }
        }
        out.push_str("rules = [\n");
        for (clients, weights) in rules {
            let weights = weights.join(", ");
            let _ = writeln!(out, "  {{ clients = [\"{clients}\"], weights = {{ {weights} }} }},");
        }
        out.push_str("]\n");
    }

    fn regions(&self) -> Vec<&RegionId> {
        Self::regions(self).iter().collect()
    }

    /// Returns weights instead of ranks. Each region gets the weight that a rule sets for this client, or
    /// [`OWN_WEIGHT`] if no rule sets one.
    fn ranks(&self, regions: &[&Region], client: &Client<'_>) -> Option<PerRegion<u8>> {
        let matching = self.matching_rows(client);
        let weight = |region: &&Region| {
            let own =
                self.region_index(&region.id).and_then(|at| matching.get(at).copied().flatten());
            own.map_or(OWN_WEIGHT, |row| row.value)
        };
        Some(regions.iter().map(weight).collect())
    }

    fn reason(&self, region: &Region, client: &Client<'_>) -> Option<String> {
        let matching = self.matching_rows(client);
        let own = self.region_index(&region.id).and_then(|at| matching.get(at).copied().flatten());
        Some(match own {
            Some(Row { value, clients, .. }) => format!("weight {value} for {clients}"),
            None => "its own weight: no rule has one for this client".to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::{read_new, write};
    use geo::Place;
    use gslb_test_traffic::TrafficFile;

    fn read(rules: &str) -> Result<crate::Config, String> {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.region("iad");
        file.policy("p");
        file.filter("weighted").value("rules", format!("[{rules}]"));
        let read = read_new(&file.finish(), None, &|_| Err(String::new()));
        read.map(|document| document.config).map_err(|errors| errors.to_string())
    }

    #[test]
    fn most_specific_rule_sets_the_weight() {
        let rules = "{ clients = [\"continent EU\", \"AS3320\"], weights = { fra = 3, iad = 1 } }, \
                     { clients = \"de\", weights = { fra = 0 } }";
        let config = read(rules).unwrap();
        let filter = &config.policies["p"].filters[0];
        let regions: Vec<&Region> = config.regions.values().map(AsRef::as_ref).collect();
        let weights = |country: &str, continent: &str| {
            let (country, continent) = (country.parse().ok(), continent.parse().ok());
            let location = Place { country, continent, ..Place::default() };
            (
                filter.ranks(&regions, &location).unwrap().to_vec(),
                filter.reason(regions[0], &location).unwrap(),
            )
        };
        assert_eq!(weights("FR", "EU"), (vec![3, 1], "weight 3 for continent EU".to_owned()));
        assert_eq!(weights("DE", "EU"), (vec![0, 1], "weight 0 for DE".to_owned()));
        assert_eq!(weights("JP", "AS").0, [OWN_WEIGHT; 2]);
        assert!(filter.depends_on_location());
        let written = write(&config);
        assert_eq!(read_new(&written, None, &|_| Err(String::new())).unwrap().config, config);
        for (invalid, reason) in [
            ("{ clients = \"Atlantis\", weights = { fra = 1 } }", "expected clients"),
            ("{ clients = \"DE\" }", "a rule needs `clients`"),
            ("{ clients = \"DE\", weights = { fra = 251 } }", "250"),
            ("{ clients = \"DE\", weights = { sin = 1 } }", "there is no region sin"),
            (
                "{ clients = [\"DE\", \"Germany\"], weights = { fra = 1 } }",
                "has two weights for fra",
            ),
        ] {
            let errors = read(invalid).unwrap_err();
            assert!(errors.contains(reason), "{invalid}: {errors}");
        }
    }
}
