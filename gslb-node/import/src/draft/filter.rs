//! The filters of a policy, as described in docs/steering.md. Regions that the steered name does not use are dropped
//! from the filters.

use geo::{Prefix, Selector};
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::ops::Deref;
use std::sync::Arc;

/// The clients of a rule. Thousands of names may have a rule for the same thousands of prefixes, so clones share the
/// list. Cloning a list, hashing it and comparing it with its clone take constant time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientList<Client: Eq>(Arc<Vec<Client>>);

impl<Client: Eq> ClientList<Client> {
    /// Returns a number that only the clones of this list have, for as long as one of them exists.
    pub(crate) fn identity(&self) -> usize {
        Arc::as_ptr(&self.0).addr()
    }
}

impl<Client: Eq + Hash> Hash for ClientList<Client> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.len(), self.first(), self.last()).hash(state);
    }
}

impl<Client: Eq> Deref for ClientList<Client> {
    type Target = [Client];

    fn deref(&self) -> &[Client] {
        &self.0
    }
}

impl<Client: Eq> From<Vec<Client>> for ClientList<Client> {
    fn from(clients: Vec<Client>) -> Self {
        Self(Arc::new(clients))
    }
}

impl<Client: Eq> FromIterator<Client> for ClientList<Client> {
    fn from_iter<I: IntoIterator<Item = Client>>(clients: I) -> Self {
        Vec::from_iter(clients).into()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct GeoRule {
    pub location: Selector,
    pub regions: Vec<String>,
    /// Whether `regions` is a failover order, in which the first healthy region answers. Otherwise the regions are
    /// equally preferred.
    pub is_order: bool,
}

impl GeoRule {
    /// Returns each region with its position in the order. Where several rules have one location, the last rule that
    /// lists a region applies.
    pub(crate) fn positions(&self) -> impl Iterator<Item = (&str, u32)> {
        let regions = self.regions.iter().zip(0..);
        regions.map(|(region, at)| (region.as_str(), if self.is_order { at } else { 0 }))
    }

    /// Builds the rules that give a location these tiers of regions, best tier first.
    pub(crate) fn for_tiers(location: &Selector, tiers: &[Vec<String>]) -> Vec<Self> {
        let rule = |regions, is_order| Self { location: location.clone(), regions, is_order };
        if let [only] = tiers {
            return vec![rule(only.clone(), false)];
        }
        // If regions are tied, emit several rules for the location, because one `order` list cannot express a tie.
        // Two regions count as tied if they have the same position in two rules for the same location.
        let order = |column: usize| {
            let regions = tiers.iter().filter_map(|tier| tier.get(column).or(tier.last()));
            rule(regions.cloned().collect(), true)
        };
        (0..tiers.iter().map(Vec::len).max().unwrap_or(0)).map(order).collect()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Rule<Client: Eq, Choice = String> {
    pub clients: ClientList<Client>,
    pub regions: Vec<Choice>,
}

/// A rule of the `subnet` filter. Its `regions` are choices, best first, and the regions of one choice are tied.
pub type SubnetRule = Rule<Prefix, Vec<String>>;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Tier {
    pub regions: Vec<String>,
    /// Minimum healthy endpoints of the tier, in traffic file syntax: `2` or `50%`.
    pub min_healthy: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Filter {
    Geo(Vec<GeoRule>),
    Subnet(Vec<SubnetRule>),
    Asn(Vec<Rule<u32>>),
    Failover(Vec<Tier>),
    /// A `weighted` filter with per-client rules. Clients are written as in a latency table (`DE`, `continent EU`,
    /// `AS3320`), and weights may have any scale.
    WeightsByClient(Vec<Rule<String, (String, u64)>>),
    Proximity,
    Latency,
    Weighted,
    Sticky,
    All,
}

impl Filter {
    /// Builds a failover filter that prefers the regions in the given order. Each region forms its own tier.
    pub fn order(regions: impl IntoIterator<Item = String>) -> Self {
        Self::tiers(regions.into_iter().map(|region| vec![region]))
    }

    /// Builds a failover filter from tiers, most preferred first. The regions within a tier are equally preferred.
    pub fn tiers(tiers: impl IntoIterator<Item = Vec<String>>) -> Self {
        Self::Failover(
            tiers.into_iter().map(|regions| Tier { regions, min_healthy: None }).collect(),
        )
    }

    /// Builds a `subnet` filter from the choices of each network. Networks with equal choices share a rule. Returns
    /// `None` if no network has a choice.
    pub fn subnet(networks: impl IntoIterator<Item = (Prefix, Vec<Vec<String>>)>) -> Option<Self> {
        let mut rules: BTreeMap<Vec<Vec<String>>, Vec<Prefix>> = BTreeMap::new();
        for (prefix, choices) in networks.into_iter().filter(|(_, choices)| !choices.is_empty()) {
            rules.entry(choices).or_default().push(prefix);
        }
        let rules: Vec<SubnetRule> = rules
            .into_iter()
            .map(|(regions, clients)| Rule { clients: clients.into(), regions })
            .collect();
        (!rules.is_empty()).then_some(Self::Subnet(rules))
    }

    pub fn kind(&self) -> &'static str {
        match self {
            Self::Geo(_) => "geo",
            Self::Subnet(_) => "subnet",
            Self::Asn(_) => "asn",
            Self::Failover(_) => "failover",
            Self::WeightsByClient(_) | Self::Weighted => "weighted",
            Self::Proximity => "proximity",
            Self::Latency => "latency",
            Self::Sticky => "sticky",
            Self::All => "all",
        }
    }

    /// Returns the [`ClientList::identity`] of each rule's prefixes or AS numbers.
    pub(crate) fn list_identities(&self) -> Vec<usize> {
        match self {
            Self::Subnet(rules) => rules.iter().map(|rule| rule.clients.identity()).collect(),
            Self::Asn(rules) => rules.iter().map(|rule| rule.clients.identity()).collect(),
            _ => Vec::new(),
        }
    }

    pub(crate) fn needs_locations(&self) -> bool {
        matches!(self, Self::Proximity | Self::Latency)
    }

    /// Returns whether the filter ranks regions by the client's location or network.
    pub(crate) fn depends_on_client(&self) -> bool {
        self.needs_locations() || matches!(self, Self::Geo(_) | Self::Subnet(_) | Self::Asn(_))
    }

    /// Returns whether the filter also affects regions that it does not list.
    pub(crate) fn is_for_all_regions(&self) -> bool {
        !matches!(self, Self::Geo(_) | Self::Subnet(_) | Self::Asn(_) | Self::Failover(_))
    }

    pub(crate) fn regions_mut(&mut self) -> Vec<&mut String> {
        match self {
            Self::Geo(rules) => rules.iter_mut().flat_map(|rule| &mut rule.regions).collect(),
            Self::Subnet(rules) => {
                rules.iter_mut().flat_map(|rule| &mut rule.regions).flatten().collect()
            }
            Self::Asn(rules) => rules.iter_mut().flat_map(|rule| &mut rule.regions).collect(),
            Self::Failover(tiers) => tiers.iter_mut().flat_map(|tier| &mut tier.regions).collect(),
            Self::WeightsByClient(rules) => rules
                .iter_mut()
                .flat_map(|rule| &mut rule.regions)
                .map(|weighted| &mut weighted.0)
                .collect(),
            Self::Proximity | Self::Latency | Self::Weighted | Self::Sticky | Self::All => {
                Vec::new()
            }
        }
    }
}
