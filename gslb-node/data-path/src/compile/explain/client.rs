//! Finds the class, the region ranks and the ECS scope of the client whose answer is explained.

use crate::compile::decision::answer_source::{AnswerSource, Outcome};
use crate::compile::decision::client_hash::sticky_network;
use crate::compile::maps::Continents;
use crate::compile::maps::{Map, OwnTable, Rankers};
use crate::compile::pool::pool_view::Kind;
use crate::compile::published::{Published, Steered};
use crate::steer::{Classifier, MapKey, MapKeys, RankBuffer, Ranks};
use crate::wire::code::rtype;
use geo::Continent;
use geo::{ClassTable, Country, PlaceTable, Prefix};
use gslb_model::DnsName;
use gslb_state::State;
use std::net::IpAddr;
use std::sync::Arc;

/// The origin of a query, whose location determines the answer.
#[derive(Clone, Copy, Debug)]
pub enum Asker {
    /// A query without ECS from this source address.
    Source(IpAddr),
    /// A query from a resolver that sends the client's subnet with the recommended prefix length (RFC 7871 11.1).
    Subnet {
        client: IpAddr,
        /// The resolver's address, which is used if the client's address cannot be located.
        resolver: IpAddr,
    },
    /// Like `Subnet`, but the resolver sends this prefix, whatever its length.
    Prefix { subnet: Prefix, resolver: IpAddr },
}

impl Asker {
    pub(super) fn address(self) -> IpAddr {
        match self {
            Self::Source(address) => address,
            Self::Subnet { client, .. } => client,
            Self::Prefix { subnet, .. } => subnet.address(),
        }
    }

    /// Returns the source address of the query, which `sources` matches.
    pub(super) fn source(self) -> IpAddr {
        match self {
            Self::Source(address) => address,
            Self::Subnet { resolver, .. } | Self::Prefix { resolver, .. } => resolver,
        }
    }

    /// Returns the client subnet that a resolver would send.
    fn subnet(self) -> Option<Prefix> {
        match self {
            Self::Prefix { subnet, .. } => Some(subnet),
            _ => Prefix::containing(self.address(), if self.address().is_ipv4() { 24 } else { 56 }),
        }
    }

    /// Returns the continent of the query, and the ECS scope that an answer for the client's subnet has.
    pub(super) fn continent(self, geoip: &Arc<PlaceTable>) -> (Option<Continent>, u8) {
        let all = Continents::new(geoip);
        let (continent, scope) = all.find(self.subnet(), self.source());
        (
            if let Self::Source(address) = self { all.find(None, address).0 } else { continent },
            scope,
        )
    }

    pub(super) fn sticky_network(self) -> (IpAddr, u8) {
        let subnet = self.subnet().map(|subnet| (subnet.address(), subnet.length()));
        sticky_network(subnet, self.address())
    }

    /// Returns the client class of the query, and the ECS scope that an answer for the client's subnet has.
    fn class(self, map: &ClassTable) -> (u16, u8) {
        let length = self.subnet().map_or(0, Prefix::length);
        match self {
            Self::Source(address) => {
                (map.class_of_source(address), map.class_of_subnet(address, length).1)
            }
            Self::Subnet { resolver, .. } | Self::Prefix { resolver, .. } => {
                map.class_of_client(self.address(), length, resolver)
            }
        }
    }
}

/// How the clients of a name are classified, which determines the ECS scope.
#[derive(Clone, Copy, Debug)]
pub enum Lookup<'m> {
    /// By a class table. If these maps lack it, it is built, which takes seconds with a city database. The maps must
    /// come from the same GeoIP table.
    Table(&'m [Map]),
    PerQuery,
}

impl Published {
    /// Returns how the clients of a steered name are classified. `maps` are reused for the explanation.
    pub fn lookup<'m>(&self, name: &DnsName, maps: &'m [Map]) -> Lookup<'m> {
        let steered =
            [rtype::A, rtype::AAAA].into_iter().find_map(|qtype| self.find_steered(name, qtype));
        let has_map = |steered: &Steered| match steered.table.pools() {
            Some(pools) => pools.members().all(|member| member.steered.map.is_some()),
            None => steered.map.is_some(),
        };
        if steered.is_some_and(has_map) { Lookup::Table(maps) } else { Lookup::PerQuery }
    }
}

#[derive(Default)]
pub(super) struct Classified {
    /// The client class, or 0 if the region set has no class table and is ranked at query time.
    pub(super) class: u16,
    pub(super) scope: u8,
    pub(super) ranks: Ranks,
}

pub(super) fn classify(
    state: &State,
    geoip: &Arc<PlaceTable>,
    source: &AnswerSource,
    origin: Asker,
    lookup: Lookup<'_>,
) -> Classified {
    let (key, classifier) =
        MapKeys::new(state).key_and_classifier(source.policy.as_ref(), &source.view.pool);
    if !classifier.is_location_dependent() {
        return Classified::default();
    }
    let own = match lookup {
        Lookup::Table(maps) => {
            OwnTable::find(maps, key).or_else(|| OwnTable::build(&classifier, geoip))
        }
        Lookup::PerQuery => None,
    };
    let listed = own.map(|own| {
        let (class, scope) = origin.class(&own.table);
        let ranks = own.classes.get(usize::from(class)).cloned().unwrap_or_default();
        Classified { class, scope, ranks }
    });
    let Some(listed) = listed else {
        let client = rank_client(key, &classifier, geoip, origin);
        // A query is not ranked while all clients get the same fallback or no records, so its answer has scope 0.
        let is_ranked = matches!(source.outcome().0, Outcome::Regions(by) if by.policy.is_some());
        return Classified { scope: if is_ranked { client.scope } else { 0 }, ..client };
    };
    if !classifier.refines_classes() {
        return listed;
    }
    let client = Classified { class: listed.class, ..rank_client(key, &classifier, geoip, origin) };
    if let (Outcome::Regions(decider), _) = source.outcome() {
        let parts = [Kind::V4, Kind::V6].map(|kind| decider.parts(&listed.ranks, kind));
        if decider.reaches_merged_rank(&classifier, &listed.ranks, parts.iter().flatten()) {
            return client;
        }
    }
    // The class determines the answer. Show the client's complete ranks, unless its subnet spans several classes and
    // the two lookups chose different ones.
    match classifier.class_of(&client.ranks) == listed.ranks {
        true => Classified { scope: listed.scope, ..client },
        false => listed,
    }
}

/// Ranks the regions for a client as a query does without a class table.
fn rank_client(
    key: MapKey,
    classifier: &Classifier,
    geoip: &Arc<PlaceTable>,
    origin: Asker,
) -> Classified {
    let ranker = Rankers::default().get(key, classifier, geoip, &[]);
    let mut ranks = RankBuffer::default();
    let scope = match origin {
        Asker::Subnet { resolver, .. } | Asker::Prefix { resolver, .. } => {
            ranker.rank(origin.subnet(), resolver, &mut ranks)
        }
        Asker::Source(address) => {
            ranker.rank(None, address, &mut ranks);
            ranker.rank(origin.subnet(), address, &mut RankBuffer::default())
        }
    };
    Classified { class: 0, scope, ranks: ranks.to_ranks() }
}

/// Returns a representative client address in a country.
pub fn client_in(geoip: &PlaceTable, country: Country) -> Option<IpAddr> {
    geoip.example_in(country).or_else(|| PlaceTable::builtin().example_in(country))
}
