//! Counts the sampled questions of one node by name, query type and response code, in bounded memory.
//!
//! A busy name takes no more room than a quiet name, so a name stays visible for the whole window after one sample.

use super::query_rates::{QuestionRate, UNKNOWN_TYPE};
use super::sample::WINDOW_S;
use super::sampled_query::SampledQuestion;
use crate::compile::names::{Origin, Owner};
use crate::compile::{Published, Steered};
use crate::wire::code::rcode;
use crate::wire::name;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, HashMap};

/// Maximum number of existing names that are counted.
const NAMES_MAX: usize = 65_536;
/// Maximum number of covered names that are counted. Clients can invent any number of such names.
const COVERED_NAMES_MAX: usize = 16_384;
/// Maximum number of pairs of query type and response code per name. Further types are counted as unknown.
const TYPES_MAX: usize = 16;
/// Maximum number of a covered name's ancestors for whose wildcards a query is counted.
const ANCESTORS_MAX: usize = 4;
/// Maximum number of questions that stay in use after a restart. A member reports no more to the other nodes.
const RESTORED_MAX: usize = 32_768;
/// The time constant of the moving average, in seconds.
const AVERAGE_S: f64 = 60.0;
/// Minimum period over which the first queries for a name are averaged, in seconds.
const FIRST_PERIOD_S: u64 = 10;
/// How long a SERVFAIL response is counted, in seconds.
pub const SERVFAIL_WINDOW_S: u64 = 120;

/// The recent query rates of one node.
#[derive(Clone, Debug, Default)]
pub struct QuestionCounts {
    existing: Table,
    /// The query names that a wildcard, DNAME record, zone cut or failed zone covers, and the wildcards below their
    /// ancestors. These counts show which new records would hide answers in use.
    covered: Table,
    /// The questions that were in use when the node stopped. Each counts as one query at the start.
    restored: BTreeSet<UsedQuestion>,
    now_s: u64,
}

/// A name and type with recent queries. Nodes store this type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct UsedQuestion {
    /// The statistics key of the name.
    pub name: u64,
    pub qtype: u16,
}

impl From<&QuestionRate> for UsedQuestion {
    fn from(rate: &QuestionRate) -> Self {
        Self { name: rate.name, qtype: rate.qtype }
    }
}

#[derive(Clone, Debug, Default)]
struct Table(HashMap<u64, NameCounts>);

#[derive(Clone, Debug)]
struct NameCounts {
    first_s: u64,
    counts: Vec<Count>,
}

#[derive(Clone, Copy, Debug)]
struct Count {
    qtype: u16,
    rcode: u16,
    /// The exponentially weighted number of queries at `last_s`.
    queries: f32,
    last_s: u64,
}

impl QuestionCounts {
    /// Returns the counts of a node that has just started, and that was queried for these questions before.
    pub fn restored(questions: BTreeSet<UsedQuestion>) -> Self {
        Self { restored: questions, ..Self::default() }
    }

    /// Returns the questions to restore after a restart.
    pub fn in_use(&self) -> BTreeSet<UsedQuestion> {
        self.rates(RESTORED_MAX).iter().map(UsedQuestion::from).collect()
    }

    /// Adds the questions that were sampled since the last call. `now_s` is the time since counting started.
    pub fn add(&mut self, now_s: u64, published: &Published, questions: &[SampledQuestion]) {
        // Expiry visits every name, so it runs only once per minute. Readers skip the expired counts.
        if now_s / 60 > self.now_s / 60 {
            self.existing.expire(now_s);
            self.covered.expire(now_s);
        }
        if now_s >= WINDOW_S {
            self.restored.clear();
        }
        self.now_s = now_s;
        for question in questions {
            if let Some(origin) = published.names.origin(&question.name, question.qtype) {
                self.count(published, question, &origin);
            }
        }
        self.existing.limit(NAMES_MAX, now_s);
        self.covered.limit(COVERED_NAMES_MAX, now_s);
    }

    fn count(&mut self, published: &Published, question: &SampledQuestion, origin: &Origin<'_>) {
        let (query_name, now_s) = (question.name.wire(), self.now_s);
        if let Some(target) = origin.alias_of.and_then(|id| published.steered.get(id.0 as usize)) {
            self.existing.count(target.key, question, now_s, &self.covered);
        }
        let owner = match origin.owner {
            Owner::Missing => return,
            Owner::QueryName => Some(query_name),
            Owner::Covering(owner) => Some(owner),
            Owner::FailedZone => None,
        };
        if let Some(owner) = owner {
            self.existing.count(Steered::key_of(owner), question, now_s, &self.covered);
        }
        if origin.owner == Owner::QueryName {
            return;
        }
        self.covered.count(Steered::key_of(query_name), question, now_s, &self.existing);
        let depth = name::labels(query_name).saturating_sub(name::labels(origin.encloser));
        let ancestors = name::ancestry(query_name).skip(1).take(depth);
        for ancestor in ancestors.skip(depth.saturating_sub(ANCESTORS_MAX)) {
            let wildcard = [b"\x01*".as_slice(), ancestor].concat();
            if owner != Some(wildcard.as_slice()) && wildcard != query_name {
                self.covered.count(Steered::key_of(&wildcard), question, now_s, &self.existing);
            }
        }
    }

    /// Returns at most `lines_max` rates, for the busiest names. A name is listed with all its types or not at all.
    /// Covered names get at least a quarter of the lines if they need as many. Restored questions get the rest.
    pub(super) fn rates(&self, lines_max: usize) -> Vec<QuestionRate> {
        let covered = self.covered.busiest(lines_max / 4, self.now_s);
        let mut rates = self.existing.busiest(lines_max - covered.len(), self.now_s);
        rates.extend(self.covered.busiest(lines_max - rates.len(), self.now_s));
        if self.restored.is_empty() {
            return rates;
        }

        let counted: BTreeSet<UsedQuestion> = rates.iter().map(UsedQuestion::from).collect();
        let room = lines_max - rates.len();
        for &UsedQuestion { name, qtype } in self.restored.difference(&counted).take(room) {
            rates.push(QuestionRate { name, qtype, rcode: None, queries: 1.0 / WINDOW_S as f32 });
        }
        rates
    }
}

impl Table {
    /// Counts a question for a name. The name may also be in the `other` table, for example after its zone has failed.
    /// The rates of both tables are added, so both must be averaged over the same period.
    fn count(&mut self, key: u64, question: &SampledQuestion, now_s: u64, other: &Self) {
        let first_s = || other.0.get(&key).map_or(now_s, |name| name.first_s);
        let new = || NameCounts { first_s: first_s(), counts: Vec::with_capacity(2) };
        let counts = &mut self.0.entry(key).or_insert_with(new).counts;
        let rcode = question.rcode;
        let find = |qtype| counts.iter().position(|c| (c.qtype, c.rcode) == (qtype, rcode));
        let has_room = counts.len() < TYPES_MAX || find(question.qtype).is_some();
        let qtype = if has_room { question.qtype } else { UNKNOWN_TYPE };
        let queries = question.queries as f32;
        match find(qtype).and_then(|at| counts.get_mut(at)) {
            Some(count) => {
                count.queries = count.queries * decay(now_s, count.last_s) as f32 + queries;
                count.last_s = now_s;
            }
            None => counts.push(Count { qtype, rcode, queries, last_s: now_s }),
        }
    }

    fn expire(&mut self, now_s: u64) {
        self.0.retain(|_, name| {
            name.counts.retain(|count| count.is_recent(now_s));
            !name.counts.is_empty()
        });
    }

    /// Drops the quietest names if there are more than `names_max`. Frees a quarter of the table, so that the cost per
    /// added name is constant.
    fn limit(&mut self, names_max: usize, now_s: u64) {
        if self.0.len() > names_max {
            for key in self.busiest_first(now_s).iter().skip(names_max / 4 * 3) {
                self.0.remove(key);
            }
        }
    }

    fn busiest_first(&self, now_s: u64) -> Vec<u64> {
        let total = |(key, name): (&u64, &NameCounts)| {
            (name.rates(*key, now_s).map(|rate| rate.queries).sum::<f32>(), *key)
        };
        let mut names: Vec<(f32, u64)> = self.0.iter().map(total).collect();
        names.sort_unstable_by(|a, b| b.0.total_cmp(&a.0).then(a.1.cmp(&b.1)));
        names.into_iter().map(|(_, key)| key).collect()
    }

    fn busiest(&self, lines_max: usize, now_s: u64) -> Vec<QuestionRate> {
        let mut rates = Vec::new();
        for key in self.busiest_first(now_s) {
            let complete = rates.len();
            rates.extend(self.0.get(&key).into_iter().flat_map(|name| name.rates(key, now_s)));
            if rates.len() > lines_max {
                rates.truncate(complete);
                break;
            }
        }
        rates
    }
}

impl NameCounts {
    /// Returns the moving averages since the name's first query. A rate is at least one query per window.
    fn rates(&self, name: u64, now_s: u64) -> impl Iterator<Item = QuestionRate> {
        let period_s = (now_s.saturating_sub(self.first_s) + 1).max(now_s.min(FIRST_PERIOD_S));
        let weighted_s = (1.0 - decay(period_s, 0)) / (1.0 - decay(1, 0));
        self.counts.iter().filter(move |count| count.is_recent(now_s)).map(move |count| {
            let rate = f64::from(count.queries) * decay(now_s, count.last_s) / weighted_s;
            let queries = rate.max(1.0 / WINDOW_S as f64) as f32;
            QuestionRate { name, qtype: count.qtype, rcode: Some(count.rcode), queries }
        })
    }
}

impl Count {
    fn is_recent(&self, now_s: u64) -> bool {
        let window_s = if self.rcode == rcode::SERVFAIL { SERVFAIL_WINDOW_S } else { WINDOW_S };
        now_s.saturating_sub(self.last_s) < window_s
    }
}

/// Returns the weight that a query from `then_s` has at `now_s`.
fn decay(now_s: u64, then_s: u64) -> f64 {
    (-(now_s.saturating_sub(then_s) as f64) / AVERAGE_S).exp()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::demand::{QueryRates, Tally};
    use crate::tests::{compiled, state, two_regions};
    use crate::wire::code::rtype::{A, AAAA, MX};
    use gslb_test_traffic::TrafficFile;

    fn published() -> Published {
        let mut file = TrafficFile::extending(two_regions());
        file.zone("h.example").records(
            "@ 60 SOA ns.x. host 1 2 3 4 5\n@ 60 NS ns.x.\nshop 60 CNAME www\nsub 60 NS ns.x.",
        );
        file.name("www.h.example", "web");
        compiled(&state(&file.finish()))
    }

    fn question(name: &str, qtype: u16, queries: u32) -> SampledQuestion {
        let name = format!("{name}.example").parse().unwrap();
        SampledQuestion { name, qtype, rcode: rcode::NOERROR, queries }
    }

    fn rates(counts: &QuestionCounts, lines_max: usize) -> QueryRates {
        Tally::default().with_questions(counts, lines_max).query_rates()
    }

    fn rate(rates: &QueryRates, name: &str, qtype: u16) -> f64 {
        (rates.rate(&format!("{name}.example").parse().unwrap(), qtype) * 100.0).round() / 100.0
    }

    #[test]
    fn queries_count_for_the_names_that_answer_them() {
        let mut counts = QuestionCounts::default();
        let names = ["ns1.g", "a.b.any.g", "shop.h", "x.sub.h", "junk.g", "outside"];
        counts.add(1, &published(), &names.map(|name| question(name, A, 3)));
        let rates = rates(&counts, 100);
        let wildcards = ["*.any.g", "*.b.any.g", "a.b.any.g"];
        for name in ["ns1.g", "shop.h", "www.h", "sub.h", "x.sub.h"].iter().chain(&wildcards) {
            assert_eq!((rate(&rates, name, A), rate(&rates, name, AAAA)), (3.0, 0.0), "{name}");
        }
        for name in ["g", "any.g", "junk.g", "*.g", "outside"] {
            assert_eq!(rate(&rates, name, A), 0.0, "{name}");
        }
    }

    #[test]
    fn rare_query_stays_visible_beside_a_flood_until_the_window_ends() {
        let (mut counts, published) = (QuestionCounts::default(), published());
        counts.add(1_000, &published, &[question("near.g", MX, 1)]);
        let name = "near.g.example".parse().unwrap();
        for now_s in 1_001..1_000 + WINDOW_S {
            counts.add(now_s, &published, &[question("near.g", A, 100_000)]);
        }
        assert!(rates(&counts, 100).rate(&name, MX) > 0.001);
        assert!((rate(&rates(&counts, 100), "near.g", A) - 100_000.0).abs() < 100.0);
        counts.add(1_000 + WINDOW_S, &published, &[]);
        assert_eq!(rates(&counts, 100).rate(&name, MX), 0.0);
    }

    #[test]
    fn question_stays_in_use_for_one_window_after_a_restart() {
        let (mut counts, published) = (QuestionCounts::default(), published());
        counts.add(1_000, &published, &[question("near.g", MX, 1)]);
        let name = "near.g.example".parse().unwrap();

        let mut counts = QuestionCounts::restored(counts.in_use());
        counts.add(WINDOW_S - 1, &published, &[]);
        assert!(rates(&counts, 100).rate(&name, MX) > 0.0);
        assert_eq!(rates(&counts, 100).rate(&name, A), 0.0);

        counts.add(WINDOW_S, &published, &[]);
        assert_eq!(counts.in_use(), BTreeSet::new());
    }

    #[test]
    fn restart_restores_a_limited_number_of_questions() {
        for count in [RESTORED_MAX, RESTORED_MAX + 1] {
            let questions = (0..count as u64).map(|name| UsedQuestion { name, qtype: A });
            assert_eq!(QuestionCounts::restored(questions.collect()).in_use().len(), RESTORED_MAX);
        }
    }

    #[test]
    fn new_name_shows_its_rate_after_ten_seconds() {
        let (mut counts, published) = (QuestionCounts::default(), published());
        (5_000..5_010).for_each(|now_s| counts.add(now_s, &published, &[question("ns1.g", A, 10)]));
        assert_eq!(rate(&rates(&counts, 100), "ns1.g", A), 10.0);
    }

    #[test]
    fn rate_stays_constant_when_a_name_changes_tables() {
        // Without its own entry, the name is covered by the wildcard.
        let is_covered = compiled(&state(&two_regions()));
        let mut file = TrafficFile::extending(two_regions());
        file.name("x.any.g.example", "web");
        let has_entry = compiled(&state(&file.finish()));
        for (before, after) in [(&has_entry, &is_covered), (&is_covered, &has_entry)] {
            let mut counts = QuestionCounts::default();
            for now_s in 1_000..1_310 {
                let published = if now_s < 1_300 { before } else { after };
                counts.add(now_s, published, &[question("x.any.g", A, 10)]);
            }
            assert_eq!(rate(&rates(&counts, 100), "x.any.g", A), 10.0);
        }
    }

    #[test]
    fn random_names_displace_only_covered_names() {
        let (mut counts, published) = (QuestionCounts::default(), published());
        let junk: Vec<_> =
            (0..COVERED_NAMES_MAX).map(|n| question(&format!("{n}.any.g"), A, 2)).collect();
        counts.add(1, &published, &junk);
        assert_eq!(counts.covered.0.len(), COVERED_NAMES_MAX);
        counts.add(1, &published, &[question("ns1.g", A, 1), question("real.any.g", A, 10)]);
        assert_eq!(counts.covered.0.len(), COVERED_NAMES_MAX / 4 * 3);
        assert_eq!(counts.rates(8).len(), 8);
        let rates = rates(&counts, 8);
        assert_eq!((rate(&rates, "ns1.g", A), rate(&rates, "real.any.g", A)), (1.0, 10.0));
    }

    #[test]
    fn full_table_keeps_the_busiest_names() {
        let (mut counts, published) = (QuestionCounts::default(), published());
        let quiet = question("ns1.g", A, 1);
        (0..NAMES_MAX as u64)
            .for_each(|key| counts.existing.count(key, &quiet, 1, &counts.covered));
        counts.add(1, &published, &[]);
        assert_eq!(counts.existing.0.len(), NAMES_MAX);
        counts.add(1, &published, &[question("ns1.g", A, 2)]);
        assert_eq!(counts.existing.0.len(), NAMES_MAX / 4 * 3);
        assert_eq!(rate(&rates(&counts, 1), "ns1.g", A), 2.0);
    }

    #[test]
    fn types_above_the_limit_count_for_every_type() {
        let (mut counts, published) = (QuestionCounts::default(), published());
        let odd: Vec<_> = (0..TYPES_MAX as u16).map(|n| question("ns1.g", 1_000 + n, 1)).collect();
        counts.add(1, &published, &odd);
        assert_eq!(rate(&rates(&counts, 100), "ns1.g", A), 0.0);
        counts.add(1, &published, &[question("ns1.g", A, 5)]);
        assert_eq!(rate(&rates(&counts, 100), "ns1.g", A), 5.0);
    }
}
