//! The list of filters, and their trait.

use super::all::All;
use super::asn::{self, Asn};
use super::client::Client;
use super::failover::{self, Failover};
use super::fence::{self, Fence};
use super::geo::{self, Geo};
use super::latency::{self, Latency};
use super::proximity::Proximity;
use super::subnet::{self, Subnet};
use super::weighted::{self, Weighted, Weights};
use crate::document::Sources;
use crate::document::input::Fields;
use crate::id::RegionId;
use crate::traffic::region::{PerRegion, Region};
use ::geo::{Prefix, Selector};
use serde::{Deserialize, Serialize};

/// One step of a policy: it splits what the ones before it left tied.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Filter {
    Geo(Geo),
    Proximity,
    Failover(Failover),
    Weighted,
    Asn(Asn),
    /// The same as `weighted`, and each client keeps its region and endpoint.
    Sticky,
    /// Prefers the regions that a rule names for the client's addresses.
    Subnet(Subnet),
    /// Prefers the regions with the shortest round trip.
    Latency(Latency),
    /// Lets clients get no regions but those that a rule names.
    Fence(Fence),
    /// Answers with endpoints of every region that is up, among what is tied.
    All,
    /// The same as `weighted`, with other weights for some clients.
    Weights(Weights),
}

type Reader = fn(&Fields<'_, '_>, Sources<'_>) -> Filter;

/// The word of each filter in files, since which format generation members know it, and how it is read.
const READERS: [(&str, u16, Reader); 10] = [
    ("geo", 1, |fields, _| Filter::Geo(geo::read(fields))),
    ("proximity", 1, |_, _| Filter::Proximity),
    ("failover", 1, |fields, _| Filter::Failover(failover::read(fields))),
    ("weighted", 1, |fields, _| weighted::read(fields).map_or(Filter::Weighted, Filter::Weights)),
    ("asn", 13, |fields, _| Filter::Asn(asn::read(fields))),
    ("sticky", 14, |_, _| Filter::Sticky),
    ("subnet", 14, |fields, _| Filter::Subnet(subnet::read(fields))),
    ("all", 14, |_, _| Filter::All),
    ("fence", 14, |fields, _| Filter::Fence(fence::read(fields))),
    ("latency", 14, |fields, sources| Filter::Latency(latency::read(fields, sources))),
];

/// The fields that some filter has: none of them is unknown where the kind is not known.
const FIELDS: [&str; 9] =
    ["rules", "order", "tiers", "spill", "trickle", "resume", "file", "table", "explore"];

/// What is known of a kind of filter.
pub(super) struct About {
    /// Its word in files, tables and explanations.
    pub(super) word: &'static str,
    /// Whether its ranks depend on the client's place.
    pub(super) is_by_place: bool,
    /// Whether every region needs a location for it.
    pub(super) needs_locations: bool,
}

/// What each filter must answer. No method has a default.
pub(super) trait Kind {
    fn about(&self) -> About;
    /// Writes its fields as TOML.
    fn write(&self, out: &mut String);
    /// The regions that it names.
    fn regions(&self) -> Vec<&RegionId>;
    /// Returns the rank of each region for a client (0 is best, equal is tied), or `None` if the filter draws by weight.
    /// Must not allocate: it can run in a query.
    fn ranks(&self, regions: &[&Region], client: &Client<'_>) -> Option<PerRegion<u8>>;
    /// Why a region has its rank; none: its weight says so.
    fn reason(&self, region: &Region, client: &Client<'_>) -> Option<String>;
}

impl Filter {
    fn kind(&self) -> &dyn Kind {
        match self {
            Self::Geo(of) => of,
            Self::Proximity => &Proximity,
            Self::Failover(of) => of,
            Self::Weighted => &Weighted("weighted"),
            Self::Sticky => &Weighted("sticky"),
            Self::Asn(of) => of,
            Self::Subnet(of) => of,
            Self::Latency(of) => of,
            Self::Fence(of) => of,
            Self::All => &All,
            Self::Weights(of) => of,
        }
    }

    pub fn word(&self) -> &'static str {
        self.kind().about().word
    }

    /// Reads the filter that `kind` names.
    pub(crate) fn read(fields: &Fields<'_, '_>, sources: Sources<'_>) -> Option<Self> {
        let words = READERS.map(|(word, ..)| word);
        let word = fields.kind(&words);
        let reader = READERS.iter().find(|(known, ..)| Some(*known) == word);
        if reader.is_none() {
            fields.also(&FIELDS);
        }
        reader.map(|(.., read)| read(fields, sources))
    }

    pub(crate) fn write(&self, out: &mut String) {
        self.kind().write(out);
    }

    pub fn regions(&self) -> Vec<&RegionId> {
        self.kind().regions()
    }

    /// The client networks that it tells apart.
    pub fn networks(&self) -> Vec<Prefix> {
        match self {
            Self::Subnet(of) => of.regions.keys().copied().collect(),
            Self::Latency(of) => of.prefixes().collect(),
            Self::Weights(of) => of.prefixes().collect(),
            _ => Vec::new(),
        }
    }

    /// Returns the location selectors of its rules.
    pub fn selectors(&self) -> Vec<&Selector> {
        match self {
            Self::Geo(geo) => geo.rules.iter().map(|rule| &rule.places).collect(),
            Self::Fence(fence) => fence.rules.iter().map(|rule| &rule.places).collect(),
            _ => Vec::new(),
        }
    }

    pub fn is_by_place(&self) -> bool {
        self.kind().about().is_by_place
    }

    pub fn needs_locations(&self) -> bool {
        self.kind().about().needs_locations
    }

    /// The first format generation whose members know it.
    pub fn since(&self) -> u16 {
        if matches!(self, Self::Weights(_)) {
            return 14;
        }
        READERS.iter().find(|(word, ..)| *word == self.word()).map_or(1, |(_, since, _)| *since)
    }

    /// The rank of each region for a client: 0 is best, equal is tied; none: it draws by weight.
    pub fn ranks<'c>(
        &self,
        regions: &[&Region],
        client: impl Into<Client<'c>>,
    ) -> Option<PerRegion<u8>> {
        self.kind().ranks(regions, &client.into())
    }

    /// Whether some answers to a client go to a second choice to have it measured.
    pub fn explores(&self, client: &Client<'_>) -> bool {
        matches!(self, Self::Latency(of) if of.explores(client))
    }

    /// The regions that they go to, by 1; none: it measures nothing.
    pub fn explored(&self, regions: &[&Region], client: &Client<'_>) -> Option<PerRegion<u8>> {
        match self {
            Self::Latency(of) => of.explored(regions, client),
            _ => None,
        }
    }

    /// Why a region has its rank; none: its weight says so.
    pub fn reason<'c>(&self, region: &Region, client: impl Into<Client<'c>>) -> Option<String> {
        self.kind().reason(region, &client.into())
    }
}
