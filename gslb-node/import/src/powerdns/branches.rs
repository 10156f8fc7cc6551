//! Converts a decision function, such as a Lua script, into steering rules. In the function, the first matching
//! condition wins. Among the rules, the narrowest match wins.
//!
//! The function is first evaluated for an IPv4 client with an unknown location and network. It is then evaluated for a
//! client in every location and network that it tested for.

use crate::clients::Clients;
use crate::subdivisions::subdivisions_of;
use geo::{Continent, Place, Prefix, Selector};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv6Addr;
use std::sync::LazyLock;

/// Maximum number of network and location combinations to evaluate.
const PAIRS_MAX: usize = 500;

static COUNTRIES: LazyLock<Vec<Place>> = LazyLock::new(geo::country::all);

/// A value that PowerDNS looks up in its GeoIP databases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Attribute {
    Continent,
    Country,
    Region,
    City,
    Asn,
}

#[derive(Default)]
pub(super) struct Client {
    pub(super) place: Place,
    network: Option<Prefix>,
    /// The result of [`Self::lacks`] if rules cannot separate the clients with and without the attribute.
    lacks_details: bool,
    tested: RefCell<Vec<Clients>>,
}

impl Client {
    pub(super) fn new(clients: &Clients) -> Self {
        let network = if let Clients::Network(prefix) = clients { Some(*prefix) } else { None };
        Self { place: clients.common_location(), network, ..Self::default() }
    }

    pub(super) fn is_among(&self, clients: Clients) -> bool {
        let is_among = match &clients {
            Clients::Location(selector) => selector.matches(&self.place),
            Clients::Asn(asn) => self.place.asn == Some(*asn),
            Clients::Network(prefix) if prefix.length() == 0 => {
                return self.is_ipv6() == prefix.address().is_ipv6();
            }
            Clients::Network(prefix) => self.network.is_some_and(|network| {
                network.length() >= prefix.length() && prefix.contains(network.address())
            }),
        };
        self.tested.borrow_mut().push(clients);
        is_among
    }

    pub(super) fn is_ipv6(&self) -> bool {
        self.tested.borrow_mut().extend(all_ipv6());
        self.network.is_some_and(|network| network.address().is_ipv6())
    }

    /// Returns whether the GeoIP databases have no value of `attribute` for the client.
    ///
    /// No rule matches only clients with an unknown value. Instead, every known value counts as tested and gets its own
    /// rule, so that the enclosing rule keeps only the clients without a value. Where the possible values are not
    /// known, as for cities, the client is assumed to have one.
    pub(super) fn lacks(&self, attribute: Attribute) -> bool {
        let place = &self.place;
        let known: Vec<Selector> = match (attribute, place.continent, place.country) {
            (Attribute::Asn, ..) if place.asn.is_some() => return false,
            (_, None, _) => Continent::ALL.map(Selector::Continent).into(),
            (Attribute::Asn, ..) => return self.lacks_details,
            (Attribute::Continent, ..) | (Attribute::Country, _, Some(_)) => return false,
            (_, continent, None) => {
                let within = COUNTRIES.iter().filter(|country| country.continent == continent);
                within.filter_map(|country| country.country).map(Selector::Country).collect()
            }
            _ if place.city.is_some() => return false,
            (Attribute::Region, ..) if place.subdivision.is_some() => return false,
            (Attribute::Region, _, Some(country)) => subdivisions_of(country).collect(),
            (Attribute::City, ..) => Vec::new(),
        };
        let lacks = !known.is_empty() || self.lacks_details;
        self.tested.borrow_mut().extend(known.into_iter().map(Clients::Location));
        lacks
    }
}

fn all_ipv6() -> Option<Clients> {
    Prefix::containing(Ipv6Addr::UNSPECIFIED.into(), 0).map(Clients::Network)
}

pub(super) type Branches<T> = BTreeMap<Clients, T>;

/// Calls `decide` once per client group, and returns the result for each group. Starts with the groups in `known`.
/// Whenever `decide` tests whether a client is in another group, that group is evaluated too.
pub(super) fn explore<T: PartialEq>(
    known: impl IntoIterator<Item = Clients>,
    mut decide: impl FnMut(&Client) -> Result<T, String>,
) -> Result<Branches<T>, String> {
    let mut pending: BTreeSet<Clients> = known.into_iter().chain([Clients::ALL]).collect();
    let mut branches = Branches::new();
    while let Some(clients) = pending.pop_first() {
        let client = Client::new(&clients);
        let decided = decide(&client)?;
        branches.insert(clients.clone(), decided);
        let next = client.tested.take().into_iter().chain(clients.enclosing_location());
        pending.extend(next.filter(|group| !branches.contains_key(group)));
    }
    // A rule for all IPv6 clients would hide the location rules. Remove it unless the address family matters.
    if let Some(ipv6) = all_ipv6().filter(|ipv6| branches.contains_key(ipv6)) {
        let is_same = |(location, decided): (&Clients, &T)| {
            let client = Client { place: location.common_location(), ..Client::new(&ipv6) };
            decide(&client).as_ref() == Ok(decided)
        };
        if branches.iter().filter(|(group, _)| !matches!(group, Clients::Network(_))).all(is_same) {
            branches.remove(&ipv6);
        }
    }
    Ok(branches)
}

/// Returns whether the result for some network also depends on the client's location, which rules cannot express.
pub(super) fn mixes_networks_and_places<T: PartialEq>(
    branches: &Branches<T>,
    mut decide: impl FnMut(&Client) -> Result<T, String>,
) -> bool {
    let is_location = |clients: &Clients| matches!(clients, Clients::Location(_));
    let networks = branches.iter().filter(|(clients, _)| !is_location(clients));
    let locations = || {
        let location_keys = branches.keys().take_while(|clients| is_location(clients));
        location_keys.filter(|group| **group != Clients::Location(Selector::Anywhere))
    };
    let pairs = networks.flat_map(|network| locations().map(move |location| (network, location)));
    pairs.take(PAIRS_MAX).any(|((network, decided), location)| {
        let mut client = Client::new(network);
        client.place = Place { asn: client.place.asn, ..location.common_location() };
        decide(&client).as_ref() != Ok(decided)
    })
}

/// Returns whether the result for some location changes if the client's subdivision, city or AS is unknown, in a way
/// that rules cannot express.
pub(super) fn depends_on_unknown_details<T: PartialEq>(
    branches: &Branches<T>,
    mut decide: impl FnMut(&Client) -> Result<T, String>,
) -> bool {
    branches.iter().any(|(clients, decided)| {
        let client = Client { lacks_details: true, ..Client::new(clients) };
        client.place.continent.is_some() && decide(&client).as_ref() != Ok(decided)
    })
}
