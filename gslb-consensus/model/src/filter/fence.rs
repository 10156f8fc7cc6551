//! The `fence` filter: restricts clients in certain locations to the regions that a rule lists, even during failures.

use super::client::Client;
use super::geo::{in_words, places, written};
use super::{About, Kind};
use crate::document::input::Fields;
use crate::document::write::region_list;
use crate::id::RegionId;
use crate::limits;
use crate::traffic::region::{PerRegion, Region};
use geo::Selector;
use serde::{Deserialize, Serialize};
use std::fmt::Write as _;

/// The rank of a region that a fence forbids for a client.
pub const FENCED_OFF: u8 = u8::MAX;

/// Settings of the `fence` filter, which restricts clients in certain locations to certain regions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fence {
    pub rules: Vec<FenceRule>,
}

/// A rule that lists the only regions allowed for clients in a location.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FenceRule {
    pub places: Selector,
    pub regions: Vec<RegionId>,
}

pub(super) fn read(fields: &Fields<'_, '_>) -> Fence {
    let declared = fields.tables("rules", "");
    if declared.is_empty() || declared.len() > limits::GEO_RULES_MAX {
        let what = format!("a fence needs 1 to {} rules", limits::GEO_RULES_MAX);
        fields.fault("rules", what);
    }
    let mut rules = Vec::new();
    for one in declared {
        let places = places(&one);
        let mut regions: Vec<RegionId> = one.list("regions");
        regions.sort();
        regions.dedup();
        if regions.is_empty() && !one.is_broken() {
            one.fault("regions", "a rule needs the `regions` that these clients may get");
        }
        let is_known = |rule: &FenceRule| Some(&rule.places) == places.as_ref();
        if rules.iter().any(is_known) {
            one.fault("", "there is another rule for the same clients");
        }
        rules.extend(places.map(|places| FenceRule { places, regions }));
        one.done();
    }
    rules.sort();
    Fence { rules }
}

impl Fence {
    /// Returns the most specific rule that matches a client.
    fn rule(&self, client: &Client<'_>) -> Option<&FenceRule> {
        let matching = self.rules.iter().filter(|rule| rule.places.matches(client.place));
        matching.max_by_key(|rule| rule.places.narrowness())
    }
}

impl Kind for Fence {
    fn about(&self) -> About {
        About { word: "fence", is_by_place: true, needs_locations: false }
    }

    fn write(&self, out: &mut String) {
        out.push_str("rules = [\n");
        for FenceRule { places, regions } in &self.rules {
            let _ =
                writeln!(out, "  {{ {}, regions = [{}] }},", written(places), region_list(regions));
        }
        out.push_str("]\n");
    }

    fn regions(&self) -> Vec<&RegionId> {
        self.rules.iter().flat_map(|rule| &rule.regions).collect()
    }

    fn ranks(&self, regions: &[&Region], client: &Client<'_>) -> Option<PerRegion<u8>> {
        let rule = self.rule(client);
        let may_get = |region: &&Region| rule.is_none_or(|rule| rule.regions.contains(&region.id));
        Some(regions.iter().map(|region| if may_get(region) { 0 } else { FENCED_OFF }).collect())
    }

    fn reason(&self, region: &Region, client: &Client<'_>) -> Option<String> {
        Some(match self.rule(client) {
            None => "no rule for this client's location: it may get any region".to_owned(),
            Some(rule) => {
                let verb = if rule.regions.contains(&region.id) { "may" } else { "may not" };
                format!("clients in {} {verb} get it", in_words(&rule.places))
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::{read as read_document, write};
    use geo::Place;

    #[test]
    fn the_narrowest_rule_says_which_regions_a_client_may_get() {
        let text = "[[regions]]\nid = \"fra\"\n[[regions]]\nid = \"iad\"\n[[policies]]\nid = \"p\"\n\
                    filters = [{ kind = \"fence\", rules = [\n{ continent = \"EU\", regions = [\"fra\"] },\n\
                    { country = \"GB\", regions = [\"fra\", \"iad\"] }] }]\n";
        let read = |text: &str| read_document(text, None, &|_| Err(String::new()));
        let config = read(text).unwrap_or_else(|faults| panic!("{faults}"));
        assert_eq!(read(&write(&config)).unwrap(), config);
        let filter = &config.policies["p"].filters[0];
        assert_eq!((filter.word(), filter.since()), ("fence", 14));
        let regions: Vec<&Region> = config.regions.values().map(AsRef::as_ref).collect();
        for (continent, country, ranks, why) in [
            ("EU", "DE", [0, FENCED_OFF], "clients in continent EU may not get it"),
            ("EU", "GB", [0, 0], "clients in country GB may get it"),
            ("AS", "JP", [0, 0], "no rule for this client's location: it may get any region"),
        ] {
            let place = Place {
                continent: continent.parse().ok(),
                country: country.parse().ok(),
                ..Place::default()
            };
            assert_eq!(filter.ranks(&regions, &place).unwrap()[..], ranks, "{country}");
            assert_eq!(filter.reason(regions[1], &place).as_deref(), Some(why));
        }
        for (wrong, told) in [
            ("{ continent = \"EU\", regions = [\"iad\"] }", "another rule for the same clients"),
            ("{ country = \"GB\" }", "a rule needs the `regions`"),
            ("{ regions = [\"fra\"] }", "a rule needs one of: continent"),
        ] {
            let text = text.replace("{ country = \"GB\", regions = [\"fra\", \"iad\"] }", wrong);
            let faults = read(&text).unwrap_err().to_string();
            assert!(faults.contains(told), "{wrong}: {faults}");
        }
    }
}
