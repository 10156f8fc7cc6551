//! The `asn` filter: prefers the regions that a rule lists for the client's autonomous system number.

use super::client::Client;
use super::{Kind, KindInfo, rule_tables};
use crate::document::input::Fields;
use crate::document::write::region_list;
use crate::id::RegionId;
use crate::limits;
use crate::traffic::region::{PerRegion, Region};
use geo::Place;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::str::FromStr;

/// Settings of the `asn` filter, which maps autonomous systems to regions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Asn {
    /// The rules, sorted by their lowest AS number.
    pub rules: Vec<AsnRule>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AsnRule {
    pub asn: Vec<u32>,
    pub regions: Vec<RegionId>,
}

/// An AS number, parsed from `3320`, `"3320"` or `"AS3320"`.
struct AsNumber(u32);

impl FromStr for AsNumber {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim();
        let has_prefix = text.get(..2).is_some_and(|start| start.eq_ignore_ascii_case("as"));
        let digits = if has_prefix { text.get(2..).unwrap_or_default() } else { text };
        let number = digits.trim().parse().ok().filter(|number| *number > 0);
        number.map(Self).ok_or("expected an AS number, such as 3320 or AS3320")
    }
}

pub(super) fn read(fields: &Fields<'_, '_>) -> Asn {
    let (mut named, mut rules) = (BTreeSet::new(), Vec::new());
    for table in rule_tables(fields, "an asn filter", limits::ASN_RULES_MAX) {
        let mut asn: Vec<u32> = table.list("asn").into_iter().map(|AsNumber(asn)| asn).collect();
        asn.sort_unstable();
        let mut regions: Vec<RegionId> = table.list("regions");
        regions.sort();
        regions.dedup();
        if (asn.is_empty() || regions.is_empty()) && !table.has_errors() {
            table.error("", "a rule needs `asn` (networks) and `regions`");
        }
        if asn.len() > limits::ASNS_MAX {
            table.error("asn", format!("a rule can have at most {} AS numbers", limits::ASNS_MAX));
        }
        if let Some(twice) = asn.iter().find(|asn| !named.insert(**asn)) {
            table.error("asn", format!("AS{twice} is listed twice"));
        }
        rules.push(AsnRule { asn, regions });
        table.finish();
    }
    rules.sort();
    Asn { rules }
}

impl Asn {
    /// Returns the rule that lists the client's AS number.
    fn rule(&self, location: &Place) -> Option<&AsnRule> {
        let asn = location.asn?;
        self.rules.iter().find(|rule| rule.asn.binary_search(&asn).is_ok())
    }
}

impl Kind for Asn {
    fn info(&self) -> KindInfo {
        KindInfo { keyword: "asn", depends_on_location: true, needs_locations: false }
    }

    fn write(&self, out: &mut String) {
        out.push_str("rules = [\n");
        for rule in &self.rules {
            let asn = rule.asn.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
            let regions = region_list(&rule.regions);
            let _ = writeln!(out, "  {{ asn = [{asn}], regions = [{regions}] }},");
        }
        out.push_str("]\n");
    }

    fn regions(&self) -> Vec<&RegionId> {
        self.rules.iter().flat_map(|rule| &rule.regions).collect()
    }

    fn ranks(&self, regions: &[&Region], client: &Client<'_>) -> Option<PerRegion<u8>> {
        let named = self.rule(client.place).map_or(&[][..], |rule| &rule.regions);
        Some(regions.iter().map(|region| u8::from(!named.contains(&region.id))).collect())
    }

    fn reason(&self, region: &Region, client: &Client<'_>) -> Option<String> {
        let Some(asn) = client.place.asn else {
            return Some("the client's network is unknown: all tie".to_owned());
        };
        Some(match self.rule(client.place) {
            None => format!("no rule for AS{asn}: all tie"),
            Some(rule) if rule.regions.contains(&region.id) => {
                format!("listed in the rule for AS{asn}")
            }
            Some(_) => format!("not listed in the rule for AS{asn}"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::{read as read_document, write};
    use gslb_test_traffic::TrafficFile;

    #[test]
    fn listed_asn_prefers_its_regions() {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.region("iad");
        file.policy("p");
        file.filter("asn").value(
            "rules",
            r#"[{ asn = ["AS6805", 3320], regions = ["fra"] }, { asn = 7018, regions = ["iad"] }]"#,
        );
        let text = file.finish();
        let read = |text: &str| read_document(text, None, &|_| Err(String::new()));
        let config = read(&text).unwrap_or_else(|errors| panic!("{errors}"));
        assert_eq!(read(&write(&config)).unwrap(), config);
        let filter = &config.policies["p"].filters[0];
        let regions: Vec<&Region> = config.regions.values().map(AsRef::as_ref).collect();
        for (asn, ranks, reason) in [
            (Some(3320), [0, 1], "listed in the rule for AS3320"),
            (Some(7018), [1, 0], "not listed in the rule for AS7018"),
            (Some(64_512), [1, 1], "no rule for AS64512: all tie"),
            (None, [1, 1], "the client's network is unknown: all tie"),
        ] {
            let location = Place { asn, ..Place::default() };
            assert_eq!(filter.ranks(&regions, &location).unwrap()[..], ranks, "{asn:?}");
            assert_eq!(filter.reason(regions[0], &location).as_deref(), Some(reason));
        }
        assert_eq!(filter.keyword(), "asn");
        for (invalid, expected) in [
            ("asn = [0]", "such as 3320 or AS3320"),
            ("asn = [\"Telekom\"]", "such as 3320 or AS3320"),
            ("asn = [1, 1]", "AS1 is listed twice"),
            ("asn = []", "a rule needs `asn`"),
        ] {
            let errors = read(&text.replace("asn = 7018", invalid)).unwrap_err().to_string();
            assert!(errors.contains(expected), "{invalid}: {errors}");
        }
    }
}
