//! The `geo` filter: prefers the regions listed in the most specific rules that match the client's location.

use super::client::Client;
use super::{Kind, KindInfo, rule_tables};
use crate::document::input::Fields;
use crate::document::read_location;
use crate::document::write::{quoted, region_list};
use crate::id::RegionId;
use crate::limits;
use crate::traffic::region::{PerRegion, Region};
use geo::{Continent, Place, Selector};
use serde::{Deserialize, Serialize};
use std::fmt::Write as _;

/// Settings of the `geo` filter, which maps client locations to regions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Geo {
    pub rules: Vec<GeoRule>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GeoRule {
    pub places: Selector,
    pub regions: Vec<RegionId>,
    /// Whether `regions` is in order of preference. Otherwise the regions are equal.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_order: bool,
}

/// The specificity value of a city selector, which is the highest of all selectors.
const NARROWEST: u8 = 4;

/// Number of positions in a rule's `order` that get distinct ranks. Later positions share the last rank.
const ORDER_RANKS: u8 = 50;

pub(super) fn read(fields: &Fields<'_, '_>) -> Geo {
    let mut rules = Vec::new();
    for table in rule_tables(fields, "a geo filter", limits::GEO_RULES_MAX) {
        rules.extend(rule(&table));
        table.finish();
    }
    rules.sort_by(|a, b| a.places.cmp(&b.places));
    Geo { rules }
}

fn rule(fields: &Fields<'_, '_>) -> Option<GeoRule> {
    let selector = read_selector(fields);
    let (mut regions, order): (Vec<RegionId>, Vec<RegionId>) =
        (fields.list("regions"), fields.list("order"));
    regions.sort();
    regions.dedup();
    if fields.has_errors() {
        return None;
    }
    let is_order = !order.is_empty();
    if is_order != regions.is_empty() {
        fields.error("regions", "a rule needs either `regions`, which are equal, or their `order`");
    }
    for (at, region) in order.iter().enumerate() {
        if order.iter().take(at).any(|other| other == region) {
            fields.error("order", format!("{region} is listed twice"));
        }
    }
    let regions = if is_order { order } else { regions };
    Some(GeoRule { places: selector?, regions, is_order })
}

/// Reads the location selector of a rule.
pub(super) fn read_selector(fields: &Fields<'_, '_>) -> Option<Selector> {
    let continent: Option<Continent> = fields.parsed("continent");
    let (country, subdivision) = read_location::country_and_subdivision(fields);
    let city = fields.text("city").map(|city| city.trim().to_owned());
    let anywhere = fields.flag("anywhere", false);
    if fields.has_errors() {
        return None;
    }
    Some(match (continent, country, subdivision, city, anywhere) {
        (None, None, None, None, true) => Selector::Anywhere,
        (Some(continent), None, None, None, false) => Selector::Continent(continent),
        (None, Some(country), None, None, false) => Selector::Country(country),
        (None, Some(country), Some(subdivision), None, false) => {
            Selector::Subdivision(country, subdivision)
        }
        (None, Some(country), None, Some(city), false) => Selector::City(country, city),
        _ => {
            fields.error(
                "",
                "a rule needs one of: continent; country; country and subdivision; country and city; anywhere = true",
            );
            return None;
        }
    })
}

impl Kind for Geo {
    fn info(&self) -> KindInfo {
        KindInfo { keyword: "geo", depends_on_location: true, needs_locations: false }
    }

    fn write(&self, out: &mut String) {
        out.push_str("rules = [\n");
        self.rules.iter().for_each(|rule| write_rule(out, rule));
        out.push_str("]\n");
    }

    fn regions(&self) -> Vec<&RegionId> {
        self.rules.iter().flat_map(|rule| &rule.regions).collect()
    }

    fn ranks(&self, regions: &[&Region], client: &Client<'_>) -> Option<PerRegion<u8>> {
        Some(ranks_by(&self.rules, regions, client.place))
    }

    fn reason(&self, region: &Region, client: &Client<'_>) -> Option<String> {
        let matching = self.rules.iter().filter(|rule| rule.places.matches(client.place));
        let naming = matching.filter(|rule| rule.regions.contains(&region.id));
        Some(match naming.max_by_key(|rule| rule.places.narrowness()) {
            Some(rule) => match rule.choice(&region.id) {
                Some(at) => {
                    format!("choice {} in the rule for {}", at + 1, describe_selector(&rule.places))
                }
                None => format!("listed in the rule for {}", describe_selector(&rule.places)),
            },
            None => "not listed in any rule for this client's location".to_owned(),
        })
    }
}

impl GeoRule {
    /// Returns the 0-based position of a region in the rule's order. Returns `None` if the rule is unordered or omits
    /// the region.
    fn choice(&self, region: &RegionId) -> Option<usize> {
        self.regions.iter().position(|other| other == region).filter(|_| self.is_order)
    }
}

fn write_rule(out: &mut String, rule: &GeoRule) {
    let places = format_selector(&rule.places);
    let field = if rule.is_order { "order" } else { "regions" };
    let _ = writeln!(out, "  {{ {places}, {field} = [{}] }},", region_list(&rule.regions));
}

/// Formats a location selector as the TOML fields that `read_selector` reads.
pub fn format_selector(selector: &Selector) -> String {
    match selector {
        Selector::Anywhere => "anywhere = true".to_owned(),
        Selector::Continent(continent) => format!("continent = \"{continent}\""),
        Selector::Country(country) => format!("country = \"{country}\""),
        Selector::Subdivision(country, subdivision) => {
            format!("country = \"{country}\", subdivision = \"{subdivision}\"")
        }
        Selector::City(country, city) => {
            format!("country = \"{country}\", city = {}", quoted(city))
        }
    }
}

/// Ranks the regions for a client's location. Among the matching rules that list a region, the most specific rule
/// determines the region's rank. Regions that no matching rule lists rank last.
fn ranks_by(rules: &[GeoRule], regions: &[&Region], location: &Place) -> PerRegion<u8> {
    let mut narrowest: PerRegion<Option<&GeoRule>> = regions.iter().map(|_| None).collect();
    // Number of ranks reserved for each level of rule specificity, such as country or city. It is 1 unless a matching
    // rule has an `order`.
    let mut ranks_per_level = 1;
    for rule in rules.iter().filter(|rule| rule.places.matches(location)) {
        ranks_per_level = if rule.is_order { ORDER_RANKS } else { ranks_per_level };
        for (region, best) in regions.iter().zip(&mut narrowest) {
            let is_narrower = |best: &GeoRule| rule.places.narrowness() >= best.places.narrowness();
            if best.is_none_or(is_narrower) && rule.regions.contains(&region.id) {
                *best = Some(rule);
            }
        }
    }
    let rank = |(region, rule): (&&Region, &Option<&GeoRule>)| {
        let Some(rule) = rule else { return (NARROWEST + 1) * ranks_per_level };
        let choice = rule.choice(&region.id).map_or(0, |at| at.min(usize::from(ORDER_RANKS) - 1));
        (NARROWEST - rule.places.narrowness()) * ranks_per_level + u8::try_from(choice).unwrap_or(0)
    };
    regions.iter().zip(&narrowest).map(rank).collect()
}

pub(super) fn describe_selector(selector: &Selector) -> String {
    match selector {
        Selector::City(country, city) => format!("city {city}, {country}"),
        wider => wider.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_test_traffic::TrafficFile;

    #[test]
    fn more_specific_rule_ranks_first() {
        let regions = ["fra", "iad", "nrt"].map(|id| Region::new(id.parse().unwrap(), None));
        let regions: Vec<&Region> = regions.iter().collect();
        let rule = |places, id: &str| GeoRule {
            places,
            regions: vec![id.parse().unwrap()],
            is_order: false,
        };
        let rules = [
            rule(Selector::Anywhere, "iad"),
            rule(Selector::Continent("EU".parse().unwrap()), "fra"),
            rule(Selector::Country("DE".parse().unwrap()), "nrt"),
        ];
        let germany =
            Place { continent: "EU".parse().ok(), country: "DE".parse().ok(), ..Place::default() };
        assert_eq!(ranks_by(&rules, &regions, &germany)[..], [3, 4, 2]);
        assert_eq!(ranks_by(&rules, &regions, &Place::default())[..], [5, 4, 5]);
    }

    #[test]
    fn rule_order_ranks_regions_and_plain_list_warns() {
        let text = |rules: &str, more: &str| {
            let mut file = TrafficFile::default();
            for id in ["fra", "iad", "nrt"] {
                file.region(id);
            }
            file.policy("map")
                .value("filters", format!(r#"[{{ kind = "geo", rules = [{rules}] }}{more}]"#));
            file.finish()
        };
        let read = |text: &str| crate::document::read_new(text, None, &|_| Err(String::new()));
        let order = "{ country = \"DE\", order = [\"nrt\", \"fra\"] }, { anywhere = true, regions = [\"iad\"] }";
        let ordered = read(&text(order, "")).unwrap();
        assert_eq!(ordered.warnings.len(), 0, "{:?}", ordered.warnings);
        let written = crate::document::write(&ordered.config);
        assert_eq!(read(&written).unwrap().config, ordered.config);
        let filter = &ordered.config.policies["map"].filters[0];
        let regions: Vec<&Region> = ordered.config.regions.values().map(AsRef::as_ref).collect();
        let germany = Place { country: "DE".parse().ok(), ..Place::default() };
        let ranks = filter.ranks(&regions, &germany).unwrap();
        assert!(ranks[2] < ranks[0] && ranks[0] < ranks[1], "{ranks:?}");
        assert_eq!(
            filter.reason(regions[0], &germany).unwrap(),
            "choice 2 in the rule for country DE"
        );
        // A `regions` list gives its regions equal rank. This causes a warning unless another filter follows.
        let plain = "{ anywhere = true, regions = [\"fra\", \"iad\"] }";
        for (more, expected) in [
            ("", 1),
            (", { kind = \"weighted\" }", 0),
            (", { kind = \"failover\", order = [\"fra\"] }", 0),
        ] {
            let warnings = read(&text(plain, more)).unwrap().warnings;
            let count =
                warnings.iter().filter(|warning| warning.message.contains("`order`")).count();
            assert_eq!(count, expected, "{more}");
        }
        for invalid in [
            "{ anywhere = true }",
            "{ anywhere = true, regions = [\"fra\"], order = [\"iad\"] }",
            "{ anywhere = true, order = [\"fra\", \"fra\"] }",
        ] {
            assert!(read(&text(invalid, "")).is_err(), "{invalid}");
        }
    }
}
