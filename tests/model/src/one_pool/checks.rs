//! Compares the responses to the clients of one prefix with the model and with `explain`.

use super::explanation;
use super::model::{self, Expected, Location};
use super::scenario::{Draw, Family, PLACES, Scenario, UNKNOWN};
use crate::wire::{NOERROR, Query, Response, SERVFAIL, address_in};
use geo::{PlaceTable, Prefix};
use gslb_data_path::answer::Worker;
use gslb_data_path::compile::pool_view::Kind;
use gslb_data_path::compile::{Published, names_with_groups};
use gslb_data_path::outlook::Outlook;
use gslb_model::{DnsName, Target};
use gslb_state::ServedState;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

/// The number of clients whose responses are checked in every respect.
const CLIENTS: usize = 4;

/// The first and the largest size of a sample. Every place has more networks than the largest sample has clients.
const SAMPLE_MIN: usize = 100;
const SAMPLE_MAX: usize = 6_400;

/// Bounds on [`surprise`]. A sample is doubled above the first, and a correct share exceeds the second with a
/// probability below 10⁻⁸.
const SUSPICIOUS: f64 = 2.0;
const IMPLAUSIBLE: f64 = 20.0;

/// The smallest share for which a sample grows until it contains the address.
const SHARE_SOUGHT: f64 = 0.004;

/// One state of a scenario, compiled in two ways.
pub(super) struct Stage<'a> {
    pub scenario: &'a Scenario,
    pub state: &'a ServedState,
    pub name: &'a DnsName,
    pub places: &'a Arc<PlaceTable>,
    /// The serving set of a compiler that has compiled all earlier states.
    pub incremental: &'a Published,
    pub fresh: &'a Published,
}

/// The clients of one prefix that have the same location, and their query.
#[derive(Clone, Copy, Debug)]
pub(super) struct Audience {
    pub location: Location,
    pub prefix: Prefix,
    pub family: Family,
    pub has_ecs: bool,
    /// A random number that selects the clients.
    pub offset: u64,
}

impl Audience {
    /// Returns clients from different /24 or /48 networks.
    fn clients(self) -> impl Iterator<Item = IpAddr> {
        let host_bits = if self.prefix.address().is_ipv4() { 8 } else { 80 };
        // An odd stride visits every network of the prefix once.
        let networks = (0_u128..).map(move |number| u128::from(self.offset) + number * 40_503);
        let clients = networks.map(move |net| address_in(self.prefix, net << host_bits | 9));
        // Skip the clients of a narrower place.
        let narrower = PLACES.iter().skip(self.location.map_or(0, |place| place + 1));
        let narrower: Vec<Prefix> =
            narrower.flat_map(|place| place.prefixes).map(|text| text.parse().unwrap()).collect();
        clients.filter(move |client| !narrower.iter().any(|prefix| prefix.contains(*client)))
    }
}

impl Stage<'_> {
    pub(super) fn check(&self, audience: Audience) {
        let expected = model::expected(self.scenario, audience.location, audience.family);
        // Both workers are new and get the same queries, so they make the same draws.
        let [mut worker, mut other] = [(); 2].map(|()| Worker::new(Arc::default()));
        for (number, client) in audience.clients().take(CLIENTS).enumerate() {
            let query = self.query(audience, client);
            let response = query.send(&mut worker, self.incremental);
            assert_eq!(response, query.send(&mut other, self.fresh), "fresh compiler, {query:?}");
            check_response(query, &response, &expected);
            self.check_scope(query, &response, &expected);
            if number == 0 {
                explanation::check(self, query, &response, &expected);
                self.check_prediction(query, &response, &expected);
            }
        }
        if self.scenario.policy.draw == Draw::Sticky {
            self.check_stickiness(audience, &mut worker);
        }
        let mut responses = BTreeSet::new();
        let mut answers = audience.clients().map(|client| {
            let query = self.query(audience, client);
            let response = query.send(&mut worker, self.incremental);
            if responses.insert(response.clone()) {
                check_response(query, &response, &expected);
                self.check_answer(query, &response);
            }
            response.addresses
        });
        match &expected {
            Expected::Shares { addresses, .. } => check_shares(addresses, &mut answers),
            _ => answers.take(CLIENTS).for_each(drop),
        }
    }

    fn query(&self, audience: Audience, client: IpAddr) -> Query<'_> {
        Query { name: self.name, family: audience.family, client, has_ecs: audience.has_ecs }
    }

    /// Checks that the prediction for guards and previews has the addresses and shares of the real answers.
    fn check_prediction(&self, query: Query<'_>, response: &Response, expected: &Expected) {
        let (.., group) =
            names_with_groups(&self.state.config).find(|(it, ..)| it.name == *self.name).unwrap();
        let kind = if query.family == Family::V4 { Kind::V4 } else { Kind::V6 };
        let place = self.places.place_of(query.client).0;
        let outlooks =
            [Outlook::for_group, Outlook::eligible].map(|new| new(self.state, group).unwrap());
        let client = outlooks[0].source.policy.as_ref().map_or(place.into(), |it| {
            it.client(place, query.client, &self.state.latency.measured)
        });
        let [answer, eligible] = outlooks.each_ref().map(|it| it.answer(&it.ranks(client), kind));
        let targets = BTreeSet::from_iter(answer.targets());
        assert_eq!(answer.all_down, eligible.all_down);
        assert_eq!(answer.is_servfail, response.rcode == SERVFAIL, "{answer:?}");
        assert_eq!(targets.is_empty(), response.addresses.is_empty(), "{answer:?}");
        assert!(
            response.addresses.iter().all(|it| targets.contains(&Target::Address(*it))),
            "{answer:?}"
        );
        let Expected::Shares { addresses, .. } = expected else { return };
        assert_eq!(targets, addresses.keys().copied().map(Target::Address).collect());
        for (address, share) in addresses
            .iter()
            .filter(|_| self.scenario.policy.max_answers == 1 && answer.addresses.is_empty())
        {
            let own =
                answer.endpoints.iter().filter(|(it, _)| it.target == Target::Address(*address));
            assert!(
                (own.map(|(_, it)| it).sum::<f64>() - share).abs() < 0.005,
                "{address}: {answer:?}"
            );
        }
    }

    /// Checks the size and the signature of an answer, and that its addresses are from one region.
    fn check_answer(&self, query: Query<'_>, response: &Response) {
        assert!(response.addresses.len() <= self.scenario.policy.max_answers, "{response:?}");
        let regions: BTreeSet<_> = response.addresses.iter().map(|a| self.region_of(*a)).collect();
        assert!(regions.len() <= 1, "several regions in {response:?}");
        match self.scenario.is_signed && !response.addresses.is_empty() {
            true => assert!(query.verifies(response), "bad signature in {response:?}"),
            false => assert_eq!(response.signature, None),
        }
    }

    fn region_of(&self, address: IpAddr) -> Option<usize> {
        self.scenario.endpoint_with(address).map(|endpoint| endpoint.region)
    }

    /// Checks that the model gives the same answers to all clients for which a resolver would cache the response.
    fn check_scope(&self, query: Query<'_>, response: &Response, expected: &Expected) {
        assert_eq!(response.scope.is_some(), query.has_ecs, "{query:?} {response:?}");
        let Some(length) = response.cached_scope() else { return };
        assert!(length <= query.source_length(), "scope /{length} for {query:?}");
        let scope = Prefix::containing(query.client, length).unwrap();
        let prefixes = PLACES.iter().flat_map(|place| place.prefixes).chain(UNKNOWN);
        let prefixes = prefixes.map(|text| text.parse::<Prefix>().unwrap()).chain([scope]);
        let edges = prefixes.flat_map(|prefix| [0, u128::MAX].map(|bits| address_in(prefix, bits)));
        let locations: BTreeSet<Location> =
            edges.filter(|edge| scope.contains(*edge)).map(model::locate).collect();
        for location in locations {
            let there = model::expected(self.scenario, location, query.family);
            assert!(there.is_close_to(expected), "{scope} includes place {location:?}: {there:?}");
        }
        if self.scenario.policy.draw == Draw::Sticky
            && matches!(expected, Expected::Shares { addresses, .. } if addresses.len() > 1)
        {
            let network = if query.client.is_ipv4() { 24 } else { 48 };
            assert!(length >= network, "sticky clients share the scope {scope}");
        }
    }

    /// Checks that all hosts of a network get one answer, and one region for both families if the shares are equal.
    fn check_stickiness(&self, audience: Audience, worker: &mut Worker) {
        let expected = |family| model::expected(self.scenario, audience.location, family);
        let has_equal_shares = match [Family::V4, Family::V6].map(expected) {
            [Expected::Shares { regions: v4, .. }, Expected::Shares { regions: v6, .. }] => {
                v4 == v6
            }
            _ => false,
        };
        for client in audience.clients().take(CLIENTS) {
            let network = Prefix::containing(client, if client.is_ipv4() { 24 } else { 48 });
            let neighbour = address_in(network.unwrap(), u128::MAX);
            let mut answer = |query: Query<'_>| query.send(worker, self.incremental).addresses;
            let query = self.query(audience, client);
            assert_eq!(answer(query), answer(self.query(audience, neighbour)), "{query:?}");
            if has_equal_shares {
                let [v4, v6] = [Family::V4, Family::V6]
                    .map(|family| self.region_of(answer(Query { family, ..query })[0]));
                assert_eq!(v4, v6, "regions of A and AAAA for {client}");
            }
        }
    }
}

/// Checks that the model allows a response.
fn check_response(query: Query<'_>, response: &Response, expected: &Expected) {
    let (rcodes, allowed): (&[u8], Vec<&IpAddr>) = match expected {
        Expected::Shares { addresses, .. } => (&[NOERROR], addresses.keys().collect()),
        Expected::AnyOf(addresses) => (&[NOERROR, SERVFAIL], addresses.iter().collect()),
        Expected::Nodata => (&[NOERROR], Vec::new()),
        Expected::Servfail => (&[SERVFAIL], Vec::new()),
    };
    let is_allowed = rcodes.contains(&response.rcode)
        && response.addresses.is_empty() == allowed.is_empty()
        && response.addresses.iter().all(|address| allowed.contains(&address));
    assert!(is_allowed, "{query:?}\ngot {response:?}\nexpected {expected:?}");
}

/// Checks how often the answers contain each address. The sample grows while a count is suspicious, or a rare address
/// has not appeared. Small errors are therefore found without paying for a large sample each time.
fn check_shares(expected: &BTreeMap<IpAddr, f64>, answers: &mut impl Iterator<Item = Vec<IpAddr>>) {
    let is_certain = expected.values().all(|share| *share > 1.0 - 1e-9);
    let (mut size, mut more) = (0, if is_certain { CLIENTS } else { SAMPLE_MIN });
    let mut counts: BTreeMap<IpAddr, usize> = BTreeMap::new();
    loop {
        answers.by_ref().take(more).flatten().for_each(|it| *counts.entry(it).or_default() += 1);
        size += more;
        let mut is_settled = true;
        for (address, share) in expected {
            let count = counts.get(address).copied().unwrap_or(0);
            let surprise = surprise(count, size, *share);
            assert!(surprise < IMPLAUSIBLE, "{size} answers: {counts:?}\nexpected {expected:?}");
            is_settled &= surprise < SUSPICIOUS && (count > 0 || *share < SHARE_SOUGHT);
        }
        if is_settled || size >= SAMPLE_MAX {
            return;
        }
        more = size;
    }
}

/// Returns the exponent of the Chernoff bound: a count that is this far from `size * share` has a probability of at
/// most `exp(-surprise)`.
fn surprise(count: usize, size: usize, share: f64) -> f64 {
    let share = share.clamp(1e-4, 1.0 - 1e-4);
    let term = |count: usize, share: f64| match count {
        0 => 0.0,
        _ => count as f64 * (count as f64 / (size as f64 * share)).ln(),
    };
    term(count, share) + term(size - count, 1.0 - share)
}
