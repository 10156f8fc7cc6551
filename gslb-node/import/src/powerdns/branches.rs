//! Converts a first-match decision function into rules in which the narrowest match wins.
//!
//! The function is evaluated for an unknown client, and then for a client in every location and network that the
//! function tested.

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
    asked: RefCell<Vec<Clients>>,
}

impl Client {
    pub(super) fn of(clients: &Clients) -> Self {
        let network = if let Clients::Network(prefix) = clients { Some(*prefix) } else { None };
        Self { place: clients.place(), network, asked: RefCell::default() }
    }

    pub(super) fn is_among(&self, clients: Clients) -> bool {
        let is_among = match &clients {
            Clients::Place(places) => places.matches(&self.place),
            Clients::Asn(asn) => self.place.asn == Some(*asn),
            // A /0 prefix matches all remaining clients, regardless of their address family.
            Clients::Network(prefix) if prefix.length() == 0 => return true,
            Clients::Network(prefix) => self.network.is_some_and(|own| {
                own.length() >= prefix.length() && prefix.contains(own.address())
            }),
        };
        self.asked.borrow_mut().push(clients);
        is_among
    }
}

pub(super) type Branches<T> = BTreeMap<Clients, T>;

/// Returns the result of `decide` for each client group that it distinguishes, starting with the groups in `known`.
pub(super) fn explore<T>(
    known: impl IntoIterator<Item = Clients>,
    mut decide: impl FnMut(&Client) -> Result<T, String>,
) -> Result<Branches<T>, String> {
    let mut open: BTreeSet<Clients> = known.into_iter().chain([Clients::ALL]).collect();
    let mut branches = Branches::new();
    while let Some(clients) = open.pop_first() {
        let client = Client::of(&clients);
        let decided = decide(&client)?;
        open.extend(clients.wider().filter(|wider| !branches.contains_key(wider)));
        branches.insert(clients, decided);
        open.extend(client.asked.take().into_iter().filter(|asked| !branches.contains_key(asked)));
    }
    Ok(branches)
}

/// Returns whether the result for some network also depends on the client's location, which rules cannot express.
pub(super) fn mixes_networks_and_places<T: PartialEq>(
    branches: &Branches<T>,
    mut decide: impl FnMut(&Client) -> Result<T, String>,
) -> bool {
    let is_place = |clients: &Clients| matches!(clients, Clients::Place(_));
    let networks = branches.iter().filter(|(clients, _)| !is_place(clients));
    let places = || {
        let places = branches.keys().take_while(|clients| is_place(clients));
        places.filter(|of| **of != Clients::Place(Selector::Anywhere))
    };
    let pairs = networks.flat_map(|network| places().map(move |place| (network, place)));
    pairs.take(PAIRS_MAX).any(|((network, decided), place)| {
        let mut client = Client::of(network);
        client.place = Place { asn: client.place.asn, ..place.place() };
        decide(&client).as_ref() != Ok(decided)
    })
}
