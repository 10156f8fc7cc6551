//! Demand by name, client location, query type and response code. Other nodes receive it, so its only addresses
//! are the networks of the resolvers that `sources` lists.

use super::followed::direct_rates;
use super::networks::RuleNetworks;
use super::networks::{SourceRate, source_rates};
use super::query_rates::{QueryRates, QuestionRate, UNKNOWN_TYPE};
use super::question_counts::QuestionCounts;
use super::regrouping::Regrouping;
use super::sample::Sample;
use crate::compile::overlay;
use crate::compile::prediction::{MixedRate, QueryMix};
use geo::{Place, PlaceTable, Prefix};
use gslb_model::Client;
use gslb_state::State;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::net::IpAddr;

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
    /// The rates of all names, including the names in `lines`. This list is encoded separately; see `Encoded`.
    #[serde(skip)]
    questions: Vec<QuestionRate>,
    /// The rates of the names with `sources`. This list is also encoded separately.
    #[serde(skip)]
    sources: Vec<SourceRate>,
    /// The part of each rate in `lines` that follows no CNAME of a steered name. Empty if that part is not known.
    #[serde(skip)]
    direct: Vec<f64>,
}

/// The wire layout of a tally: its serialized fields, an unused list that 0.9 expects, `questions`, the `network` of
/// each line, and `sources`. The `planned_place` of each line follows, and then the `mix` of each line,
/// which 0.9 lacks.
type Encoded = (Tally, Vec<(u64, f64)>, Vec<QuestionRate>, Vec<Option<Prefix>>, Vec<SourceRate>);

/// The queries for one name from one location.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Line {
    /// The statistics key of the name, as in a sampled query.
    name: u64,
    place: Place,
    /// The prefix of the `subnet` rule that matches the clients. It is encoded separately; see `Encoded`.
    #[serde(skip)]
    network: Option<Prefix>,
    /// The location of the clients under a planned file, if it differs. It is also encoded separately.
    #[serde(skip)]
    planned_place: Option<Place>,
    /// Queries per second.
    queries: f64,
    /// The mix of query types. It is also encoded separately.
    #[serde(skip)]
    mix: QueryMix,
}

/// One line of a tally, in the form that predictions use.
#[derive(Clone, Copy)]
pub(crate) struct Queries<'t> {
    /// The statistics key of the name.
    pub(crate) name: u64,
    pub(crate) client: Client<'t>,
    pub(crate) mix: QueryMix,
    /// Queries per second.
    pub(crate) rate: f64,
}

impl Tally {
    /// Sums a sample by name and location.
    pub fn new(sample: &Sample, geoip: &PlaceTable) -> Self {
        Self::by_subnet_rule(sample, geoip, &State::default())
    }

    /// Sums a sample by name, location and matching `subnet` rule of `state`.
    pub fn by_subnet_rule(sample: &Sample, geoip: &PlaceTable, state: &State) -> Self {
        Self::grouped(sample, geoip, state, &RuleNetworks::new(state), |_| None)
    }

    /// Like [`Self::by_subnet_rule`], but also separates the clients that a planned file treats differently. `database`
    /// is `geoip` without the present `[[places]]`.
    pub fn regrouped(
        sample: &Sample,
        [geoip, database]: [&PlaceTable; 2],
        state: &State,
        regrouping: &Regrouping,
    ) -> Self {
        let patches =
            regrouping.places.as_deref().map(|places| BTreeMap::from_iter(overlay(places)));
        let planned_place = |address| Some(database.place_with_overlay(patches.as_ref()?, address));
        Self::grouped(sample, geoip, state, &regrouping.networks, planned_place)
    }

    fn grouped(
        sample: &Sample,
        geoip: &PlaceTable,
        state: &State,
        networks: &RuleNetworks,
        planned_place: impl Fn(IpAddr) -> Option<Place>,
    ) -> Self {
        type Key<'p> = (u64, &'p Place, Option<Prefix>, Option<Place>);
        let sources = source_rates(sample, state);
        let sample = sample.load();

        let mut sums: HashMap<Key<'_>, MixedRate> = HashMap::new();
        for (sampled, rate) in sample.rates() {
            let address = sampled.client.address();
            let (place, _) = geoip.place_of(address);
            let planned = planned_place(address).filter(|planned| planned != place);
            let key = (sampled.name, place, networks.matching(&sampled), planned);
            sums.entry(key).or_default().add(rate, QueryMix::of_type(sampled.qtype));
        }

        let line = |((name, place, network, planned_place), sum): (Key<'_>, MixedRate)| Line {
            name,
            place: place.clone(),
            network,
            planned_place,
            queries: sum.total,
            mix: sum.mix(),
        };
        Self {
            covers_s: sample.covers_s(),
            samples: sample.len() as u64,
            seen: sample.represented_queries(),
            lines: sums.into_iter().map(line).collect(),
            questions: Vec::new(),
            sources,
            direct: Vec::new(),
        }
        .with_untyped()
    }

    /// Sets the rates by query type and response code, with at most `rates_max` entries.
    pub fn with_questions(self, counts: &QuestionCounts, rates_max: usize) -> Self {
        Self { questions: counts.rates(rates_max), ..self }.with_untyped()
    }

    /// Adds a rate of unknown type for each name in `lines` that has no rate yet.
    fn with_untyped(mut self) -> Self {
        let typed: HashSet<u64> = self.questions.iter().map(|rate| rate.name).collect();
        let mut untyped: BTreeMap<u64, f64> = BTreeMap::new();
        for line in &self.lines {
            if !typed.contains(&line.name) {
                *untyped.entry(line.name).or_default() += line.queries;
            }
        }
        self.questions.extend(untyped.into_iter().map(|(name, queries)| QuestionRate {
            name,
            qtype: UNKNOWN_TYPE,
            rcode: None,
            queries: queries as f32,
        }));
        self
    }

    /// Encodes the tally for sending to another node.
    pub fn encode(&self) -> Vec<u8> {
        let networks: Vec<Option<Prefix>> = self.lines.iter().map(|line| line.network).collect();
        let unused: Vec<(u64, f64)> = Vec::new();
        let planned: Vec<&Option<Place>> =
            self.lines.iter().map(|line| &line.planned_place).collect();
        let mixes: Vec<QueryMix> = self.lines.iter().map(|line| line.mix).collect();
        postcard::to_vec(&(self, unused, &self.questions, networks, &self.sources, planned, mixes))
            .unwrap_or_default()
    }

    /// Decodes the output of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (encoded, rest): (Encoded, _) = postcard::take_from_bytes(bytes).ok()?;
        let (mut tally, _, questions, networks, sources) = encoded;
        for (line, network) in tally.lines.iter_mut().zip(networks) {
            line.network = network;
        }

        let (planned, rest): (Vec<Option<Place>>, _) = postcard::take_from_bytes(rest).ok()?;
        for (line, place) in tally.lines.iter_mut().zip(planned) {
            line.planned_place = place;
        }

        let mixes: Vec<QueryMix> = postcard::from_bytes(rest).unwrap_or_default();
        for (line, mix) in tally.lines.iter_mut().zip(mixes) {
            line.mix = mix;
        }
        Some(Self { questions, sources, ..tally })
    }

    /// Reduces the tally to at most `lines_max` entries, each for one name and location. The rates of dropped entries
    /// are added to neighbouring entries.
    pub fn thinned(mut self, lines_max: usize) -> Self {
        if self.lines.len() <= lines_max {
            return self;
        }
        // Sort by name, network and location, so that neighbouring entries tend to share a name and a country.
        self.lines.sort_unstable_by(|a, b| {
            let order = (a.name, a.network, &a.place).cmp(&(b.name, b.network, &b.place));
            order.then_with(|| a.planned_place.cmp(&b.planned_place))
        });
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
        self.sources.extend(other.sources);

        // Drop invalid rates from the other node, so that sums stay finite.
        let is_rate = |line: &Line| line.queries.is_finite() && line.queries >= 0.0;
        self.lines.extend(other.lines.into_iter().filter(is_rate));
        let is_valid = |rate: &QuestionRate| rate.queries.is_finite() && rate.queries >= 0.0;
        self.questions.extend(other.questions.into_iter().filter(is_valid));
    }

    /// Multiplies the load by `factor`. The names stay in use.
    pub fn scale(&mut self, factor: f64) {
        self.lines.iter_mut().for_each(|line| line.queries *= factor);
    }

    /// Finds the queries that follow the CNAMEs which `state` serves. Call it last, on the demand of all nodes, because
    /// a resolver may send the two queries to different nodes.
    #[must_use]
    pub fn with_followed(self, state: &State) -> Self {
        Self { direct: direct_rates(&self, state), ..self }
    }

    /// Returns the same lines in the same order, with the locations that the clients have under the planned file.
    pub fn as_planned(&self) -> Cow<'_, Self> {
        if self.lines.iter().all(|line| line.planned_place.is_none()) {
            return Cow::Borrowed(self);
        }

        let mut planned = self.clone();
        for line in &mut planned.lines {
            if let Some(place) = line.planned_place.take() {
                line.place = place;
            }
        }
        Cow::Owned(planned)
    }

    /// Like `lines`, but omits the queries that follow the CNAME of a steered name, so that each client counts once.
    pub(super) fn direct_lines(&self) -> impl Iterator<Item = Queries<'_>> {
        self.lines().enumerate().filter_map(|(at, line)| match self.direct.get(at) {
            Some(&rate) => (rate > 0.0).then_some(Queries { rate, ..line }),
            None => Some(line),
        })
    }

    /// Returns the queries per second by name, type and response code.
    pub fn query_rates(&self) -> QueryRates {
        let mut rates = QueryRates::default();
        self.questions.iter().for_each(|rate| rates.add(*rate));
        self.sources.iter().for_each(|rate| rates.add_source(*rate));
        rates
    }

    pub(crate) fn lines(&self) -> impl Iterator<Item = Queries<'_>> {
        self.lines.iter().map(|line| {
            let client = Client { network: line.network, ..Client::from(&line.place) };
            Queries { name: line.name, client, mix: line.mix, rate: line.queries }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compile::Steered;
    use crate::tests::sampled_a_query;
    use crate::wire::code::rtype::{A, AAAA};
    use gslb_model::DnsName;

    fn line(name: u64, country: &str, queries: f64) -> Line {
        let place = Place { country: Some(country.parse().unwrap()), ..Place::default() };
        Line { name, place, network: None, planned_place: None, queries, mix: QueryMix::ONLY_A }
    }

    fn rate(tally: &Tally, fits: impl Fn(u64, &str) -> bool) -> f64 {
        let matching_rate = |Queries { name, client, rate, .. }: Queries<'_>| {
            fits(name, client.place.country.unwrap().as_str()).then_some(rate)
        };
        tally.lines().filter_map(matching_rate).sum()
    }

    #[test]
    fn clients_of_one_location_share_a_line() {
        let sampled = |name, n: u8| sampled_a_query(name, &format!("10.1.{n}.1"));
        let mut sample = Sample::default();
        sample.add(1, 60, &[sampled(1, 1), sampled(1, 2), sampled(2, 3)]);
        let tally = Tally::new(&sample, &PlaceTable::empty());
        let mut lines: Vec<_> = tally.lines().map(|line| (line.name, line.rate)).collect();
        lines.sort_by_key(|line| line.0);
        assert_eq!(lines, [(1, 40.0), (2, 20.0)]);
        assert_eq!((tally.covers_s, tally.samples, tally.seen), (1, 3, 60));
    }

    #[test]
    fn encoding_keeps_the_rates_by_type() {
        let names: [DnsName; 2] = ["www.g.example", "mail.g.example"].map(|n| n.parse().unwrap());
        let [www, mail] = names.each_ref().map(|name| Steered::key_of(name.wire()));
        let rate = |name, queries| QuestionRate { name, qtype: A, rcode: Some(0), queries };
        let questions = vec![rate(www, 5.0), rate(mail, 20.0)];
        let tally = Tally { lines: vec![line(www, "DE", 5.0)], questions, ..Tally::default() };
        let decoded = Tally::decode(&tally.encode()).unwrap();
        assert_eq!(decoded, tally);
        assert_eq!(Tally::decode(&[]), None);

        let rates = decoded.query_rates();
        let by_type = names.each_ref().map(|name| [A, AAAA].map(|qtype| rates.rate(name, qtype)));
        assert_eq!(by_type, [[5.0, 0.0], [20.0, 0.0]]);
        assert_eq!(rates.by_rcode(&names[0]), BTreeMap::from([(0, 5.0)]));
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

    #[test]
    fn load_follows_a_rise_but_not_a_shift_between_nodes() {
        let node = |last_minute: usize| {
            let mut sample = Sample::default();
            for second in 1..=600 {
                let queries = if second > 540 { last_minute } else { 50 };
                sample.add(second, queries as u64, &vec![sampled_a_query(1, "10.1.0.1"); queries]);
            }
            Tally::decode(&Tally::new(&sample, &PlaceTable::empty()).encode()).unwrap()
        };
        for (rates, expected) in [([150, 50], 200.0), ([100, 0], 100.0)] {
            let mut all = Tally::default();
            rates.into_iter().for_each(|rate| all.add(node(rate)));
            let total: f64 = all.lines().map(|line| line.rate).sum();
            assert!((total - expected).abs() < 3.0, "{rates:?}: {total}");
        }
    }
}
