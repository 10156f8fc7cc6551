//! Demand by name and client location. It has no client addresses, so it can be sent to other nodes.

use super::query_rates::QueryRates;
use super::sample::Sample;
use geo::{Place, PlaceTable};
use serde::{Deserialize, Serialize};
use std::collections::HashMap;

/// The demand of one or more nodes, independent of the configuration and of steering decisions.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Tally {
    /// Length of the measurement period, in seconds.
    pub covers_s: u64,
    /// Number of sampled queries that the tally is based on.
    #[serde(rename = "sightings")]
    pub samples: u64,
    /// Number of queries that the samples represent.
    pub seen: u64,
    lines: Vec<Line>,
    /// Queries per second for names that are not steered, by name key. This list is encoded last, so that older
    /// versions can decode the other fields and ignore it.
    #[serde(skip)]
    statics: Vec<(u64, f64)>,
}

/// When a tally is reduced in size, it may keep one non-steered name for every this many entries that are allowed for
/// steered names.
const LINES_PER_STATIC_NAME: usize = 4;

/// The queries for one name from one location.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Line {
    /// The statistics key of the name, as in a sampled query.
    name: u64,
    place: Place,
    /// Queries per second.
    queries: f64,
}

impl Tally {
    pub fn new(sample: &Sample, geoip: &PlaceTable) -> Self {
        let mut sums: HashMap<(u64, &Place), f64> = HashMap::new();
        for (sampled, rate) in sample.rates() {
            let (place, _) = geoip.place_of(sampled.client.address());
            *sums.entry((sampled.name, place)).or_default() += rate;
        }
        let line = |((name, place), queries): ((u64, &Place), f64)| Line {
            name,
            place: place.clone(),
            queries,
        };
        Self {
            covers_s: sample.covers_s(),
            samples: sample.len() as u64,
            seen: sample.represented_queries(),
            lines: sums.into_iter().map(line).collect(),
            statics: Vec::new(),
        }
    }

    /// Adds the demand for names that are not steered, from their separate sample.
    pub fn with_statics(mut self, sample: &Sample) -> Self {
        let mut names: HashMap<u64, f64> = HashMap::new();
        sample.rates().for_each(|(query, rate)| *names.entry(query.name).or_default() += rate);
        self.statics = names.into_iter().collect();
        self
    }

    /// Encodes the tally for sending to another node.
    pub fn encode(&self) -> Vec<u8> {
        let bytes = postcard::to_stdvec(self).unwrap_or_default();
        postcard::to_extend(&self.statics, bytes).unwrap_or_default()
    }

    /// Decodes the output of [`Self::encode`], from this version or the previous one.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (tally, rest): (Self, _) = postcard::take_from_bytes(bytes).ok()?;
        Some(Self { statics: postcard::from_bytes(rest).unwrap_or_default(), ..tally })
    }

    /// Reduces the tally to at most `lines_max` entries, each for one name and location. The rates of dropped entries
    /// are added to neighbouring entries.
    pub fn thinned(mut self, lines_max: usize) -> Self {
        self.statics.sort_unstable_by(|a, b| b.1.total_cmp(&a.1).then(a.0.cmp(&b.0)));
        self.statics.truncate(lines_max / LINES_PER_STATIC_NAME);
        if self.lines.len() <= lines_max {
            return self;
        }
        // Sort by name and then location, so that neighbouring entries tend to share a name and a country.
        self.lines.sort_unstable_by(|a, b| (a.name, &a.place).cmp(&(b.name, &b.place)));
        let step = self.lines.iter().map(|line| line.queries).sum::<f64>() / lines_max as f64;
        let (mut passed, mut steps) = (0.0, 0.0);
        self.lines.retain_mut(|line| {
            passed += line.queries;
            // Round the running total to the nearest multiple of `step`. Rounding down could lose the last step to
            // floating-point error.
            let until = (passed / step + 0.5).floor();
            line.queries = (until - steps) * step;
            steps = until;
            line.queries > 0.0
        });
        self
    }

    /// Merges the demand of another node into this tally.
    pub fn add(&mut self, other: Self) {
        // A recently started node covers a shorter period, but its rates are added unchanged.
        self.covers_s = self.covers_s.max(other.covers_s);
        self.samples += other.samples;
        self.seen += other.seen;
        // Drop invalid rates from the other node, so that sums stay finite.
        let is_rate = |line: &Line| line.queries.is_finite() && line.queries >= 0.0;
        self.lines.extend(other.lines.into_iter().filter(is_rate));
        let statics = other.statics.into_iter();
        self.statics.extend(statics.filter(|(_, rate)| rate.is_finite() && *rate >= 0.0));
    }

    /// Returns the queries per second for each name key.
    pub fn by_name(&self) -> HashMap<u64, f64> {
        let mut names = HashMap::new();
        let steered = self.lines.iter().map(|line| (line.name, line.queries));
        let all = steered.chain(self.statics.iter().copied());
        all.for_each(|(name, queries)| *names.entry(name).or_default() += queries);
        names
    }

    /// Returns the queries per second by name and type.
    pub fn query_rates(&self) -> QueryRates {
        let mut rates = QueryRates::default();
        self.by_name().into_iter().for_each(|(name, rate)| rates.add(name, None, rate));
        rates
    }

    /// Returns each entry of the tally as a name key, a client location and its queries per second.
    pub(super) fn lines(&self) -> impl Iterator<Item = (u64, &Place, f64)> {
        self.lines.iter().map(|line| (line.name, &line.place, line.queries))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::sampled_a_query;

    fn line(name: u64, country: &str, queries: f64) -> Line {
        let place = Place { country: Some(country.parse().unwrap()), ..Place::default() };
        Line { name, place, queries }
    }

    fn rate(tally: &Tally, fits: impl Fn(u64, &str) -> bool) -> f64 {
        let matching_rate = |(name, location, rate): (u64, &Place, f64)| {
            fits(name, location.country.unwrap().as_str()).then_some(rate)
        };
        tally.lines().filter_map(matching_rate).sum()
    }

    #[test]
    fn clients_of_one_location_share_a_line() {
        let sampled = |name, n: u8| sampled_a_query(name, &format!("10.1.{n}.1"));
        let mut sample = Sample::default();
        sample.add(1, 60, &[sampled(1, 1), sampled(1, 2), sampled(2, 3)]);
        let tally = Tally::new(&sample, &PlaceTable::empty());
        let mut lines: Vec<_> = tally.lines().map(|(name, _, rate)| (name, rate)).collect();
        lines.sort_by_key(|line| line.0);
        assert_eq!(lines, [(1, 40.0), (2, 20.0)]);
        assert_eq!((tally.covers_s, tally.samples, tally.seen), (1, 3, 60));
    }

    #[test]
    fn static_names_are_appended_and_thinned() {
        let sampled = |name| sampled_a_query(name, "0.0.0.0");
        let mut sample = Sample::default();
        sample.add(1, 60, &[sampled(1), sampled(2), sampled(2)]);
        let tally = Tally { lines: vec![line(7, "DE", 5.0)], ..Tally::default() };
        let tally = tally.with_statics(&sample);
        let decoded = Tally::decode(&tally.encode()).unwrap();
        assert_eq!(decoded.by_name(), HashMap::from([(7, 5.0), (1, 20.0), (2, 40.0)]));
        // An older version ignores the non-steered names when decoding, and sends none.
        let old: Tally = postcard::from_bytes(&tally.encode()).unwrap();
        assert_eq!(old.by_name(), HashMap::from([(7, 5.0)]));
        assert_eq!(Tally::decode(&postcard::to_stdvec(&tally).unwrap()), Some(old));
        assert_eq!(Tally::decode(&[]), None);
        assert_eq!(
            tally.thinned(LINES_PER_STATIC_NAME).by_name(),
            HashMap::from([(7, 5.0), (2, 40.0)])
        );
    }

    #[test]
    fn thinning_preserves_name_and_country_shares() {
        let countries = ["DE", "FR", "US", "SG", "JP"];
        // One entry has a tenth of all queries, and 3,000 small entries share the remaining queries.
        let small = |n: usize| line(n as u64 % 50, countries[n * 7 % 5], (n % 3 + 1) as f64);
        let mut lines: Vec<Line> = (0..3_000).map(small).collect();
        lines.push(line(7, "BR", 660.0));
        let whole = Tally { lines, ..Tally::default() };
        let few = whole.clone().thinned(300);
        assert!(few.lines.len() <= 300, "{}", few.lines.len());
        let all = rate(&whole, |_, _| true);
        assert!((rate(&few, |_, _| true) - all).abs() < 1e-6 * all);
        for country in ["DE", "FR", "US", "SG", "JP", "BR"] {
            let share = |tally: &Tally| rate(tally, |_, from| from == country) / all;
            assert!(
                (share(&few) - share(&whole)).abs() < 0.02,
                "{country}: {} {}",
                share(&few),
                share(&whole)
            );
        }
        for name in 0..50 {
            let share = |tally: &Tally| rate(tally, |key, _| key == name) / all;
            assert!(
                (share(&few) - share(&whole)).abs() < 0.005,
                "{name}: {} {}",
                share(&few),
                share(&whole)
            );
        }
        assert_eq!(whole.clone().thinned(3_001), whole);
    }
}
