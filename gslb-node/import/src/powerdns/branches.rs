//! Converts a decision function, such as a Lua script, into steering rules. In the function, the first matching
//! condition wins. Among the rules, the narrowest match wins.
//!
//! The function is first evaluated for a client with an unknown location and network. It is then evaluated for a client
//! in every location and network that it tested for.

use crate::clients::Clients;
use geo::{Place, Prefix, Selector};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of network and location combinations to evaluate.
const PAIRS_MAX: usize = 500;

#[derive(Default)]
pub(super) struct Client {
    pub(super) place: Place,
    pub(super) network: Option<Prefix>,
    tested: RefCell<Vec<Clients>>,
}

impl Client {
    pub(super) fn new(clients: &Clients) -> Self {
        let network = if let Clients::Network(prefix) = clients { Some(*prefix) } else { None };
        Self { place: clients.common_location(), network, tested: RefCell::default() }
    }

    pub(super) fn is_among(&self, clients: Clients) -> bool {
        let is_among = match &clients {
            Clients::Location(selector) => selector.matches(&self.place),
            Clients::Asn(asn) => self.place.asn == Some(*asn),
            // A /0 prefix matches all remaining clients, regardless of their address family.
            Clients::Network(prefix) if prefix.length() == 0 => return true,
            Clients::Network(prefix) => self.network.is_some_and(|network| {
                network.length() >= prefix.length() && prefix.contains(network.address())
            }),
        };
        self.tested.borrow_mut().push(clients);
        is_among
    }
}

pub(super) type Branches<T> = BTreeMap<Clients, T>;

/// Calls `decide` once per client group, and returns the result for each group. Starts with the groups in `known`.
/// Whenever `decide` tests whether a client is in another group, that group is evaluated too.
pub(super) fn explore<T>(
    known: impl IntoIterator<Item = Clients>,
    mut decide: impl FnMut(&Client) -> Result<T, String>,
) -> Result<Branches<T>, String> {
    let mut pending: BTreeSet<Clients> = known.into_iter().chain([Clients::ALL]).collect();
    let mut branches = Branches::new();
    while let Some(clients) = pending.pop_first() {
        let client = Client::new(&clients);
        let decided = decide(&client)?;
        pending.extend(clients.enclosing_location().filter(|wider| !branches.contains_key(wider)));
        branches.insert(clients, decided);
        pending.extend(
            client.tested.take().into_iter().filter(|tested| !branches.contains_key(tested)),
        );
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
