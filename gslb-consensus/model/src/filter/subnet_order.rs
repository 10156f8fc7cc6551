//! The `subnet` filter in which some rule has an `order`. `subnet.rs` reads both forms of the filter.

use super::client::Client;
use super::subnet::{INFO, NO_RULE};
use super::{Kind, KindInfo};
use crate::document::write::quoted;
use crate::id::RegionId;
use crate::traffic::region::{PerRegion, Region};
use geo::Prefix;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;

/// The line length at which a rule is wrapped.
const LINE_WIDTH: usize = 120;

/// The choices of a rule, best first. The regions of one choice are tied.
pub(super) type Order = Vec<Vec<RegionId>>;

/// Settings of a `subnet` filter that maps each client prefix to an order of regions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SubnetOrder {
    /// The distinct orders, sorted.
    orders: Arc<Vec<Order>>,
    /// For each prefix, an index into `orders`.
    prefixes: Arc<BTreeMap<Prefix, usize>>,
}

impl SubnetOrder {
    pub(crate) fn has_several_rules(&self) -> bool {
        self.orders.len() > 1
    }

    pub(super) fn new(rules: BTreeMap<Order, Vec<Prefix>>) -> Self {
        let numbered = rules.values().enumerate();
        let prefixes = numbered.flat_map(|(at, all)| all.iter().map(move |prefix| (*prefix, at)));
        let prefixes = Arc::new(prefixes.collect());
        Self { orders: Arc::new(rules.into_keys().collect()), prefixes }
    }

    pub(super) fn prefixes(&self) -> impl Iterator<Item = Prefix> {
        self.prefixes.keys().copied()
    }

    /// Returns each distinct order with its prefixes.
    pub fn rules(&self) -> impl Iterator<Item = (&[Vec<RegionId>], Vec<Prefix>)> {
        let mut by_order: BTreeMap<usize, Vec<Prefix>> = BTreeMap::new();
        for (prefix, at) in self.prefixes.iter() {
            by_order.entry(*at).or_default().push(*prefix);
        }
        let rules = by_order.into_iter();
        rules.filter_map(|(at, prefixes)| Some((self.orders.get(at)?.as_slice(), prefixes)))
    }

    /// Returns the longest configured prefix that contains the client, with its order.
    fn rule(&self, client: &Client<'_>) -> Option<(Prefix, &[Vec<RegionId>])> {
        let order = |prefix: &Prefix| self.orders.get(*self.prefixes.get(prefix)?);
        client.prefixes().find_map(|prefix| Some((prefix, order(&prefix)?.as_slice())))
    }
}

fn choice(order: &[Vec<RegionId>], region: &Region) -> Option<usize> {
    order.iter().position(|tied| tied.contains(&region.id))
}

impl Kind for SubnetOrder {
    fn info(&self) -> KindInfo {
        INFO
    }

    fn write(&self, out: &mut String) {
        out.push_str("rules = [\n");
        for (order, prefixes) in self.rules() {
            out.push_str(&format_subnet_rule(&prefixes, order, "  "));
        }
        out.push_str("]\n");
    }

    fn regions(&self) -> Vec<&RegionId> {
        self.orders.iter().flatten().flatten().collect()
    }

    fn ranks(&self, regions: &[&Region], client: &Client<'_>) -> Option<PerRegion<u8>> {
        let order = self.rule(client).map_or(&[][..], |(_, order)| order);
        let rank = |region: &&Region| {
            u8::try_from(choice(order, region).unwrap_or(order.len())).unwrap_or(u8::MAX)
        };
        Some(regions.iter().map(rank).collect())
    }

    fn reason(&self, region: &Region, client: &Client<'_>) -> Option<String> {
        let Some((prefix, order)) = self.rule(client) else { return Some(NO_RULE.to_owned()) };
        Some(match choice(order, region) {
            None => format!("not listed in the rule for {prefix}"),
            Some(_) if order.len() == 1 => format!("listed in the rule for {prefix}"),
            Some(at) => format!("choice {} in the rule for {prefix}", at + 1),
        })
    }
}

/// Formats a `subnet` rule as an element of a TOML array, with a final comma and newline. Long lists are wrapped.
pub fn format_subnet_rule<R: Display>(
    prefixes: &[Prefix],
    order: &[Vec<R>],
    indent: &str,
) -> String {
    let ids = |tied: &[R]| -> Vec<String> { tied.iter().map(quoted).collect() };
    let format_choice = |tied: &Vec<R>| match tied.as_slice() {
        [region] => quoted(region),
        _ => format!("[{}]", ids(tied).join(", ")),
    };
    let (field, regions) = match order {
        [tied] => ("regions", ids(tied)),
        _ => ("order", order.iter().map(format_choice).collect()),
    };
    let prefixes: Vec<String> = prefixes.iter().map(quoted).collect();
    let (all_prefixes, all_regions) = (prefixes.join(", "), regions.join(", "));
    let line = format!("{indent}{{ prefixes = [{all_prefixes}], {field} = [{all_regions}] }},\n");
    if line.len() <= LINE_WIDTH {
        return line;
    }
    // The regions come first, as a heading for the lines of prefixes.
    let mut head = format!("{indent}{{ {field} = [{all_regions}], prefixes = [");
    if head.len() > LINE_WIDTH {
        head = format!("{indent}{{ {field} = [{}], prefixes = [", wrap(&regions, indent));
    }
    format!("{head}{}] }},\n", wrap(&prefixes, indent))
}

/// Formats the text between the brackets of an array that spans several lines.
fn wrap(items: &[String], indent: &str) -> String {
    let (mut text, mut width) = (String::new(), LINE_WIDTH);
    for item in items {
        let item = format!(" {item},");
        if width + item.len() > LINE_WIDTH {
            let margin = format!("\n{indent}   ");
            text.push_str(&margin);
            width = margin.len();
        }
        text.push_str(&item);
        width += item.len();
    }
    format!("{text}\n{indent}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::{read as read_document, write};
    use crate::limits::{REGIONS_MAX, SUBNET_RULES_MAX};
    use crate::{Config, Filter};
    use geo::Place;
    use gslb_test_traffic::TrafficFile;
    use std::assert_matches;

    /// Reads a policy `p` with one `subnet` filter, for the regions `r0`, `r1` and so on.
    fn read(regions: usize, rules: &str) -> Result<Config, String> {
        let mut file = TrafficFile::default();
        for at in 0..regions {
            file.region(format!("r{at}"));
        }
        file.policy("p");
        file.filter("subnet").value("rules", format!("[{rules}]"));
        read_document(&file.finish(), None, &|_| Err(String::new()))
            .map_err(|errors| errors.to_string())
    }

    fn client<'a>(place: &'a Place, network: &str) -> Client<'a> {
        Client { place, network: network.parse().ok(), measured: None }
    }

    #[test]
    fn order_of_longest_prefix_ranks_the_regions() {
        let rules = r#"{ prefixes = ["10.0.0.0/8", "2001:db8::/32"], order = ["r2", "r0"] },
            { prefixes = ["10.8.0.0/16"], order = ["r3", ["r1", "r0"], "r2"] },
            { prefixes = ["10.9.0.0/16"], regions = ["r1", "r3"] }"#;
        let config = read(4, rules).unwrap();
        let filter = &config.policies["p"].filters[0];
        assert_eq!((filter.keyword(), filter.networks().len()), ("subnet", 4));
        let regions: Vec<&Region> = config.regions.values().map(AsRef::as_ref).collect();
        let place = Place::default();
        for (network, ranks, reason) in [
            ("10.1.0.0/16", [1, 2, 0, 2], "choice 2 in the rule for 10.0.0.0/8"),
            ("2001:db8::/32", [1, 2, 0, 2], "choice 2 in the rule for 2001:db8::/32"),
            ("10.8.0.0/16", [1, 1, 2, 0], "choice 2 in the rule for 10.8.0.0/16"),
            ("10.9.0.0/16", [1, 0, 1, 0], "not listed in the rule for 10.9.0.0/16"),
            ("192.0.2.0/24", [0, 0, 0, 0], NO_RULE),
        ] {
            let client = client(&place, network);
            assert_eq!(filter.ranks(&regions, client).unwrap()[..], ranks, "{network}");
            assert_eq!(filter.reason(regions[0], client).as_deref(), Some(reason));
        }
    }

    #[test]
    fn filter_without_a_second_choice_keeps_the_released_form() {
        let config = read(2, r#"{ prefixes = ["10.0.0.0/8"], order = ["r1"] }"#).unwrap();
        assert_matches!(config.policies["p"].filters[0], Filter::Subnet(_));
    }

    #[test]
    fn invalid_orders_are_rejected() {
        for (fields, expected) in [
            (r#"order = ["r0"], regions = ["r1"]"#, "either `regions`"),
            ("order = []", "either `regions`"),
            (r#"order = ["r0", ["r1", "r0"]]"#, "r0 is listed twice"),
            (r#"order = ["r0", []]"#, "an inner list is empty"),
            (r#"order = ["r0", [["r1"]]]"#, "expected an array of strings"),
            (r#"order = ["r0", "r7"]"#, "r7"),
        ] {
            let errors =
                read(2, &format!("{{ prefixes = \"10.0.0.0/8\", {fields} }}")).unwrap_err();
            assert!(errors.contains(expected), "{fields}: {errors}");
        }
    }

    #[test]
    fn longest_order_has_distinct_ranks_and_exports_in_short_lines() {
        let order: Vec<String> = (0..REGIONS_MAX).rev().map(|at| format!("r{at}")).collect();
        let prefixes: Vec<String> = (0..200).map(|at| format!("10.{at}.0.0/16")).collect();
        let rules = format!(
            "{{ prefixes = {prefixes:?}, order = {order:?} }}, \
             {{ prefixes = \"192.0.2.0/24\", order = [[\"r1\", \"r0\"], \"r2\"] }}, \
             {{ prefixes = \"198.51.100.0/24\", regions = \"r1\" }}"
        );
        let config = read(REGIONS_MAX, &rules).unwrap();
        let regions: Vec<&Region> = order.iter().map(|id| &*config.regions[id.as_str()]).collect();
        let place = Place::default();
        let ranks = config.policies["p"].filters[0].ranks(&regions, client(&place, "10.1.0.0/16"));
        assert!(ranks.unwrap().iter().map(|rank| usize::from(*rank)).eq(0..REGIONS_MAX));
        let written = write(&config);
        assert!(written.lines().all(|line| line.len() <= LINE_WIDTH), "{written}");
        assert_eq!(read_document(&written, None, &|_| Err(String::new())).unwrap(), config);
    }

    #[test]
    fn number_of_rules_is_limited() {
        let rules = |count: usize| {
            let rule = |at: usize| {
                format!("{{ prefixes = \"10.{}.{}.0/24\", regions = \"r0\" }}", at / 256, at % 256)
            };
            (0..count).map(rule).collect::<Vec<_>>().join(",\n")
        };
        assert!(read(1, &rules(SUBNET_RULES_MAX)).is_ok());
        let errors = read(1, &rules(SUBNET_RULES_MAX + 1)).unwrap_err();
        assert!(errors.contains("needs 1 to 10000 rules"), "{errors}");
    }
}
