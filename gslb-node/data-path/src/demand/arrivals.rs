//! Measures which nodes receive the queries from each country. With anycast, routing determines this, so it can only be
//! observed.

use super::tally::Tally;
use geo::Country;
use std::collections::{BTreeMap, BTreeSet};

/// Queries per second, by source country and receiving node.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Arrivals(BTreeMap<(Option<Country>, u64), f64>);

impl Arrivals {
    pub fn add(&mut self, node: u64, tally: &Tally) {
        for line in tally.lines() {
            *self.0.entry((line.client.place.country, node)).or_default() += line.rate;
        }
    }

    /// Returns the IDs of the nodes that receive queries.
    pub fn nodes(&self) -> BTreeSet<u64> {
        self.0.keys().map(|(_, node)| *node).collect()
    }

    /// Returns the queries per second that each node receives from a country.
    pub fn by_node(&self, country: Option<Country>) -> BTreeMap<u64, f64> {
        let entries = self.0.range((country, 0)..=(country, u64::MAX));
        entries.map(|((_, node), queries)| (*node, *queries)).collect()
    }

    /// Returns the queries per second that these nodes receive from each country.
    pub fn by_country(&self, nodes: &[u64]) -> BTreeMap<Option<Country>, f64> {
        let mut countries = BTreeMap::new();
        for ((country, _), queries) in self.0.iter().filter(|((_, node), _)| nodes.contains(node)) {
            *countries.entry(*country).or_default() += queries;
        }
        countries
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::demand::Sample;
    use crate::tests::sampled_a_query;
    use geo::PlaceTable;

    #[test]
    fn queries_are_counted_by_country_and_node() {
        let geoip = PlaceTable::builtin();
        let mut arrivals = Arrivals::default();
        let (de, fr) = (Some("DE".parse().unwrap()), Some("FR".parse().unwrap()));
        for (node, country, queries) in [(1, de, 30), (2, de, 10), (2, fr, 5)] {
            let client = geoip.example_in(country.unwrap()).unwrap().to_string();
            let mut sample = Sample::default();
            sample.add(1, queries, &[sampled_a_query(1, &client)]);
            arrivals.add(node, &Tally::new(&sample, &geoip));
        }
        assert_eq!(arrivals.by_node(de), BTreeMap::from([(1, 30.0), (2, 10.0)]));
        assert_eq!(arrivals.by_country(&[2]), BTreeMap::from([(de, 10.0), (fr, 5.0)]));
        assert!(arrivals.by_node(None).is_empty());
    }
}
