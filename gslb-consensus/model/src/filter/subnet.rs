//! The `subnet` filter: prefers the regions that a rule lists for the client's IP prefix.

use super::client::{Client, as_ipv4};
use super::subnet_order::{Order, SubnetOrder};
use super::{Filter, Kind, KindInfo, rule_tables};
use crate::document::input::Fields;
use crate::document::write::{quoted, region_list};
use crate::id::RegionId;
use crate::limits;
use crate::traffic::region::{PerRegion, Region};
use geo::{OverlayError, Prefix};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::net::IpAddr;
use std::str::FromStr;
use std::sync::Arc;

pub(super) const INFO: KindInfo =
    KindInfo { keyword: "subnet", depends_on_location: true, needs_locations: false };

/// The explanation for a client that matches no rule.
pub(super) const NO_RULE: &str = "no rule for this client's network: all tie";

/// Settings of a `subnet` filter that maps each client prefix to tied regions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Subnet {
    pub regions: Arc<BTreeMap<Prefix, Vec<RegionId>>>,
}

/// A client network, parsed from a prefix or a single address.
pub(crate) struct Network(pub(crate) Prefix);

impl FromStr for Network {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim();
        let prefix = match text.parse::<IpAddr>() {
            Ok(address) => Prefix::host(address),
            Err(_) => text.parse().map_err(|error: geo::prefix::PrefixError| error.to_string())?,
        };
        let prefix = as_ipv4(prefix);
        OverlayError::of(prefix).map_or(Ok(Self(prefix)), |error| Err(error.to_string()))
    }
}

/// Reads a `subnet` filter. The result is a [`SubnetOrder`] only if a rule has a second choice, because that form needs
/// format generation 15.
pub(super) fn read(fields: &Fields<'_, '_>) -> Filter {
    let mut rules: BTreeMap<Order, Vec<Prefix>> = BTreeMap::new();
    let mut listed = BTreeSet::new();
    for table in rule_tables(fields, "a subnet filter", limits::SUBNET_RULES_MAX) {
        let networks: Vec<Network> = table.list("prefixes");
        let prefixes = rules.entry(read_order(&table)).or_default();
        if networks.is_empty() && !table.has_errors() {
            table.error("", "a rule needs `prefixes` (client networks), and `regions` or `order`");
        }
        for Network(prefix) in networks {
            if !listed.insert(prefix) {
                table.error("prefixes", format!("{prefix} is listed twice"));
            }
            prefixes.push(prefix);
        }
        table.finish();
    }
    if listed.len() > limits::PLACES_MAX {
        let message = format!("a subnet filter can have at most {} prefixes", limits::PLACES_MAX);
        fields.error("rules", message);
    }
    if rules.keys().any(|order| order.len() > 1) {
        return Filter::SubnetOrder(SubnetOrder::new(rules));
    }
    let by_prefix = rules
        .iter()
        .flat_map(|(order, prefixes)| prefixes.iter().map(move |prefix| (*prefix, order.concat())));
    Filter::Subnet(Subnet { regions: Arc::new(by_prefix.collect()) })
}

/// Reads the `order` of a rule, or its `regions` as an order with one choice.
fn read_order(fields: &Fields<'_, '_>) -> Order {
    let regions: BTreeSet<RegionId> = fields.list::<RegionId>("regions").into_iter().collect();
    let mut order: Order = fields.groups("order");
    if regions.is_empty() == order.is_empty() && !fields.has_errors() {
        fields.error("regions", "a rule needs either `regions`, which are equal, or their `order`");
    }
    if order.is_empty() {
        return vec![regions.into_iter().collect()];
    }
    order.iter_mut().for_each(|tied| tied.sort());
    let mut listed = BTreeSet::new();
    for region in order.iter().flatten() {
        if !listed.insert(region) {
            fields.error("order", format!("{region} is listed twice"));
        }
    }
    order
}

impl Subnet {
    pub(crate) fn has_several_rules(&self) -> bool {
        let first = self.regions.values().next();
        self.regions.values().any(|regions| Some(regions) != first)
    }

    /// Returns the longest configured prefix that contains the client, with its regions.
    fn rule(&self, client: &Client<'_>) -> Option<(Prefix, &Vec<RegionId>)> {
        client.prefixes().find_map(|prefix| Some((prefix, self.regions.get(&prefix)?)))
    }
}

impl Kind for Subnet {
    fn info(&self) -> KindInfo {
        INFO
    }

    fn write(&self, out: &mut String) {
        out.push_str("rules = [\n");
        let mut rules: BTreeMap<&Vec<RegionId>, Vec<String>> = BTreeMap::new();
        for (prefix, regions) in self.regions.iter() {
            rules.entry(regions).or_default().push(quoted(prefix));
        }
        for (regions, prefixes) in rules {
            let (prefixes, regions) = (prefixes.join(", "), region_list(regions));
            let _ = writeln!(out, "  {{ prefixes = [{prefixes}], regions = [{regions}] }},");
        }
        out.push_str("]\n");
    }

    fn regions(&self) -> Vec<&RegionId> {
        self.regions.values().flatten().collect()
    }

    fn ranks(&self, regions: &[&Region], client: &Client<'_>) -> Option<PerRegion<u8>> {
        let named = self.rule(client).map_or(&[][..], |(_, regions)| regions);
        Some(regions.iter().map(|region| u8::from(!named.contains(&region.id))).collect())
    }

    fn reason(&self, region: &Region, client: &Client<'_>) -> Option<String> {
        Some(match self.rule(client) {
            None => NO_RULE.to_owned(),
            Some((prefix, regions)) if regions.contains(&region.id) => {
                format!("listed in the rule for {prefix}")
            }
            Some((prefix, _)) => format!("not listed in the rule for {prefix}"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::{read as read_document, write};
    use geo::Place;
    use gslb_test_traffic::TrafficFile;

    #[test]
    fn longest_matching_prefix_decides() {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.region("iad");
        file.policy("p");
        file.filter("subnet").value(
            "rules",
            r#"[
                { prefixes = ["10.0.0.0/8", "2001:db8::/32"], regions = ["fra"] },
                { prefixes = "::ffff:10.9.0.0/112", regions = ["iad"] },
            ]"#,
        );
        let text = file.finish();
        let read = |text: &str| read_document(text, None, &|_| Err(String::new()));
        let config = read(&text).unwrap_or_else(|errors| panic!("{errors}"));
        assert_eq!(read(&write(&config)).unwrap(), config);
        let filter = &config.policies["p"].filters[0];
        assert_eq!((filter.keyword(), filter.networks().len()), ("subnet", 3));
        let regions: Vec<&Region> = config.regions.values().map(AsRef::as_ref).collect();
        for (network, ranks, reason) in [
            (Some("10.0.0.0/8"), [0, 1], "listed in the rule for 10.0.0.0/8"),
            (Some("10.9.0.0/16"), [1, 0], "not listed in the rule for 10.9.0.0/16"),
            (None, [1, 1], "no rule for this client's network: all tie"),
        ] {
            let location = Place::default();
            let client = Client {
                place: &location,
                network: network.map(|text| text.parse().unwrap()),
                measured: None,
            };
            assert_eq!(filter.ranks(&regions, client).unwrap()[..], ranks, "{network:?}");
            assert_eq!(filter.reason(regions[0], client).as_deref(), Some(reason));
        }
        for (invalid, expected) in [
            ("prefixes = [\"10.9.0.1/16\"]", "did you mean 10.9.0.0/16"),
            ("prefixes = [\"10.0.0.0/8\"]", "10.0.0.0/8 is listed twice"),
            ("prefixes = [\"2001:db8::/96\"]", "at most 64 bits"),
            ("prefixes = []", "a rule needs `prefixes`"),
        ] {
            let text = text.replace("prefixes = \"::ffff:10.9.0.0/112\"", invalid);
            let errors = read(&text).unwrap_err().to_string();
            assert!(errors.contains(expected), "{invalid}: {errors}");
        }
    }
}
