//! The recent query rates of the whole cluster, by name and query type.

use super::SourceRange;
use super::networks::SourceRate;
use crate::compile::Steered;
use crate::wire::code::rcode;
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap};

/// Stands for the query type if the type is unknown. No record has type 0.
pub(super) const UNKNOWN_TYPE: u16 = 0;

/// The queries for one name and type that got one response code. Nodes exchange this type in a tally.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct QuestionRate {
    /// The statistics key of the name.
    pub(super) name: u64,
    pub(super) qtype: u16,
    /// The response code, or `None` if it is unknown.
    pub(super) rcode: Option<u16>,
    /// Queries per second.
    pub(super) queries: f32,
}

/// Queries per second by name and type, for steered and static names. A query for a name that does not exist counts
/// for no name.
///
/// A query that a wildcard, DNAME record or zone cut answers counts for that owner. While the sample has room, it also
/// counts for the query name and for the wildcards below the query name's ancestors, up to four labels below the closest
/// encloser. A query for an alias counts for the alias. If the alias resolves to a steered name, the query also counts
/// for that name.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct QueryRates {
    questions: HashMap<u64, Vec<QuestionRate>>,
    sources: HashMap<u64, Vec<SourceRate>>,
}

impl QueryRates {
    /// Returns the queries per second for one name and type. Queries of unknown type count for every type.
    pub fn rate(&self, name: &DnsName, rtype: u16) -> f64 {
        total(self.of(name).filter(|rate| [rtype, UNKNOWN_TYPE].contains(&rate.qtype)))
    }

    /// Returns the queries per second for all types of a name.
    pub fn name_rate(&self, name: &DnsName) -> f64 {
        total(self.of(name))
    }

    /// Returns the queries per second for a name by response code. Omits queries whose response code is unknown.
    pub fn by_rcode(&self, name: &DnsName) -> BTreeMap<u16, f64> {
        let mut codes = BTreeMap::new();
        for (rcode, rate) in self.of(name).filter_map(|rate| Some((rate.rcode?, rate.queries))) {
            *codes.entry(rcode).or_default() += f64::from(rate);
        }
        codes
    }

    /// Returns the queries per second for those types of a name that recently got SERVFAIL, whatever their response
    /// code was.
    pub fn failed_types_rate(&self, name: &DnsName) -> f64 {
        let has_failed = |rate: &&QuestionRate| {
            let failed = (rate.qtype, Some(rcode::SERVFAIL));
            self.of(name).any(|other| (other.qtype, other.rcode) == failed)
        };
        total(self.of(name).filter(has_failed))
    }

    /// Returns the queries per second for a name from the listed sources within `ranges`. Returns `None` if no node has
    /// sampled the sources of the name.
    pub(crate) fn source_rate(&self, name: &DnsName, ranges: &[SourceRange]) -> Option<f64> {
        let overlaps = |own: SourceRange| {
            ranges.iter().any(|it| it.start() <= own.end() && own.start() <= it.end())
        };
        let all = self.sources.get(&Steered::key_of(name.wire()))?.iter();
        Some(
            all.filter(|(_, source, _)| source.is_some_and(|it| overlaps(it.range())))
                .fold(0.0, |sum, (.., rate)| sum + f64::from(*rate)),
        )
    }

    pub(super) fn add_source(&mut self, rate: SourceRate) {
        self.sources.entry(rate.0).or_default().push(rate);
    }

    pub(super) fn add(&mut self, rate: QuestionRate) {
        let rates = self.questions.entry(rate.name).or_default();
        match rates.iter_mut().find(|known| (known.qtype, known.rcode) == (rate.qtype, rate.rcode))
        {
            Some(known) => known.queries += rate.queries,
            None => rates.push(rate),
        }
    }

    fn of(&self, name: &DnsName) -> impl Iterator<Item = &QuestionRate> {
        self.questions.get(&Steered::key_of(name.wire())).into_iter().flatten()
    }
}

/// Adds rates. `Iterator::sum` would return negative zero for no rates.
fn total<'r>(rates: impl Iterator<Item = &'r QuestionRate>) -> f64 {
    rates.fold(0.0, |total, rate| total + f64::from(rate.queries))
}

/// Collects rates that are given as a name, a query type and queries per second.
impl FromIterator<(DnsName, u16, f64)> for QueryRates {
    fn from_iter<I: IntoIterator<Item = (DnsName, u16, f64)>>(lines: I) -> Self {
        let mut rates = Self::default();
        for (name, qtype, rate) in lines {
            let name = Steered::key_of(name.wire());
            rates.add(QuestionRate { name, qtype, rcode: None, queries: rate as f32 });
        }
        rates
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::code::rtype::{A, AAAA};

    #[test]
    fn failed_type_counts_with_its_earlier_queries() {
        let (name, mut rates) = ("g.example".parse::<DnsName>().unwrap(), QueryRates::default());
        let key = Steered::key_of(name.wire());
        for (qtype, code, queries) in
            [(A, rcode::NOERROR, 9.0), (A, rcode::SERVFAIL, 1.0), (AAAA, rcode::NOERROR, 5.0)]
        {
            rates.add(QuestionRate { name: key, qtype, rcode: Some(code), queries });
        }
        assert_eq!(rates.failed_types_rate(&name), 10.0);
    }
}
