//! The recent query rates of the whole cluster, by name and query type.

use crate::compile::Steered;
use gslb_model::DnsName;
use std::collections::HashMap;

/// Queries per second by name and type, for steered and static names.
///
/// A query that a wildcard answers counts for the wildcard and, while the sample has room, for the query name. A query
/// for an alias counts for the alias. If the alias resolves to a steered name, the query also counts for that name.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct QueryRates(HashMap<u64, NameRates>);

#[derive(Clone, Debug, Default, PartialEq)]
struct NameRates {
    by_type: HashMap<u16, f64>,
    /// The rate from nodes that report no query types for the name.
    untyped: f64,
}

impl QueryRates {
    /// Returns the queries per second for one name and type. Queries of unknown type count for every type.
    pub fn rate(&self, name: &DnsName, rtype: u16) -> f64 {
        self.of(name).map_or(0.0, |rates| {
            rates.untyped + rates.by_type.get(&rtype).copied().unwrap_or_default()
        })
    }

    /// Returns the queries per second for all types of a name.
    pub fn name_rate(&self, name: &DnsName) -> f64 {
        self.of(name).map_or(0.0, |rates| rates.untyped + rates.by_type.values().sum::<f64>())
    }

    /// Adds `rate` to the name with this statistics key. `qtype` is `None` if the query type is unknown.
    pub(super) fn add(&mut self, name: u64, qtype: Option<u16>, rate: f64) {
        let rates = self.0.entry(name).or_default();
        match qtype {
            Some(qtype) => *rates.by_type.entry(qtype).or_default() += rate,
            None => rates.untyped += rate,
        }
    }

    fn of(&self, name: &DnsName) -> Option<&NameRates> {
        self.0.get(&Steered::key_of(name.wire()))
    }
}

/// Collects rates that are given as a name, a query type and queries per second.
impl FromIterator<(DnsName, u16, f64)> for QueryRates {
    fn from_iter<I: IntoIterator<Item = (DnsName, u16, f64)>>(lines: I) -> Self {
        let mut rates = Self::default();
        for (name, qtype, rate) in lines {
            rates.add(Steered::key_of(name.wire()), Some(qtype), rate);
        }
        rates
    }
}
