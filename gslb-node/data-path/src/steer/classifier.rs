//! The map of a name: its place-dependent filters over its regions, and the classes that they tell apart.

use geo::{ClassTable, Place, PlaceTable, Prefix};
use gslb_model::latency::Measured;
use gslb_model::{Client, Config, Filter, Policy, Pool, Region};
use gslb_state::State;
use std::collections::{BTreeMap, HashMap};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// The ranks of a class: for each place-dependent filter of the policy in order, one rank a region. Behind them, if round
/// trips are measured, the regions that some answers go to for that, by 1.
pub type Ranks = Vec<Vec<u8>>;

/// Names whose policies have equal place-dependent filters over equal regions share one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MapKey {
    filters: Vec<Filter>,
    regions: Vec<Arc<Region>>,
    /// What load balancers measured, if a filter goes by it.
    measured: Option<Arc<Measured>>,
}

/// By the regions only, which tell most keys apart.
impl Hash for MapKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.regions.iter().for_each(|region| region.id.hash(state));
    }
}

impl MapKey {
    /// The key of a policy over a pool; weights and capacities play no part in it.
    pub fn new(state: &State, policy: Option<&Policy>, pool: &Pool) -> Self {
        let filters = policy.map_or(&[][..], |p| &p.filters).iter();
        let filters = filters.filter(|filter| filter.is_by_place()).cloned();
        let regions = regions_of(&state.config, pool)
            .into_iter()
            .map(|r| Arc::new(Region { bias: r.bias, ..Region::new(r.id.clone(), r.location) }));
        let latency = policy.and_then(Policy::latency);
        let measured = latency.map(|_| Arc::clone(&state.latency.measured));
        Self { filters: filters.collect(), regions: regions.collect(), measured }
    }

    /// The client networks that its filters tell apart.
    fn networks(&self) -> Vec<Prefix> {
        let measured = self.measured.iter().flat_map(|measured| measured.networks());
        self.filters.iter().flat_map(Filter::networks).chain(measured).collect()
    }

    /// Whether an operator tells some networks apart.
    pub fn names_networks(&self) -> bool {
        self.filters.iter().any(|filter| !filter.networks().is_empty())
    }

    /// Whether places play a part at all.
    pub fn is_by_place(&self) -> bool {
        !self.filters.is_empty()
    }
}

pub fn regions_of<'c>(config: &'c Config, pool: &Pool) -> Vec<&'c Arc<Region>> {
    pool.regions().into_iter().filter_map(|id| config.regions.get(id)).collect()
}

/// The ranks by a filter among those that the filters before left tied: a filter may tell only few ranks apart, and
/// what comes later anyway is not to use them up.
fn ranks_within(
    before: &[Vec<u8>],
    regions: &[&Region],
    ranks: impl Fn(&[&Region]) -> Vec<u8>,
) -> Vec<u8> {
    if before.is_empty() {
        return ranks(regions);
    }
    let mut groups: BTreeMap<Vec<u8>, Vec<usize>> = BTreeMap::new();
    for position in 0..regions.len() {
        let tied = before.iter().filter_map(|ranks| ranks.get(position).copied()).collect();
        groups.entry(tied).or_default().push(position);
    }
    let mut all = vec![0; regions.len()];
    for group in groups.into_values() {
        let here: Vec<&Region> = group.iter().filter_map(|at| regions.get(*at).copied()).collect();
        for (at, rank) in group.into_iter().zip(ranks(&here)) {
            if let Some(of) = all.get_mut(at) {
                *of = rank;
            }
        }
    }
    all
}

/// Numbers the classes of a map as places are met. Class 0 is that of the unknown place.
#[derive(Debug)]
pub struct Classifier {
    key: MapKey,
    numbers: HashMap<Ranks, u16>,
    classes: Vec<Ranks>,
}

impl Classifier {
    pub fn new(key: MapKey) -> Self {
        let mut classifier = Self { key, numbers: HashMap::new(), classes: Vec::new() };
        classifier.class((&Place::default()).into());
        classifier
    }

    /// The class of every address.
    pub fn build(&mut self, places: &PlaceTable) -> ClassTable {
        let networks = self.key.networks();
        if networks.is_empty() {
            return ClassTable::build(places, |place| self.class(place.into()));
        }
        // Places come first: where there are too many classes, a network has that of its place.
        let class = |place: &_, network| self.class(Client { place, network, measured: None });
        ClassTable::build_by_network(places, &networks, class)
    }

    pub fn ranks<'c>(&self, client: impl Into<Client<'c>>) -> Ranks {
        geo::checkpoint::step();
        let client = Client { measured: self.key.measured.as_deref(), ..client.into() };
        let regions: Vec<&Region> = self.key.regions.iter().map(AsRef::as_ref).collect();
        // Whom a client may not get uses up no ranks of other filters, wherever the fence stands.
        let fences = self.key.filters.iter().filter(|filter| matches!(filter, Filter::Fence(_)));
        let mut before: Ranks =
            fences.map(|of| of.ranks(&regions, client).unwrap_or_default()).collect();
        let fences = before.len();
        let mut explored = None;
        for filter in &self.key.filters {
            let within = |of: &dyn Fn(&[&Region]) -> Option<Vec<u8>>| {
                ranks_within(&before, &regions, |here| of(here).unwrap_or_default())
            };
            if filter.explores(&client) {
                explored = Some(within(&|here| filter.explored(here, &client)));
            }
            let ranks = within(&|here| filter.ranks(here, client));
            before.push(ranks);
        }
        before.extend(explored);
        before.split_off(fences)
    }

    /// The class of a client; past the most classes, that of the unknown place.
    fn class(&mut self, client: Client<'_>) -> u16 {
        let ranks = self.ranks(client);
        if let Some(number) = self.numbers.get(&ranks) {
            return *number;
        }
        // The highest number stands for no class.
        let number = u16::try_from(self.classes.len()).ok().filter(|number| *number < u16::MAX);
        let Some(number) = number else {
            return client.network.map_or(0, |_| self.class(client.place.into()));
        };
        self.classes.push(ranks.clone());
        self.numbers.insert(ranks, number);
        number
    }

    /// The ranks of every class, by number.
    pub fn classes(&self) -> &[Ranks] {
        &self.classes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::state;
    use geo::Point;

    /// Ten degrees apart on the equator; those of the first rule lie farthest from the client at 0.
    const REGIONS: [(&str, u32); 7] =
        [("a", 0), ("b", 10), ("c", 20), ("d", 30), ("x", 80), ("y", 90), ("z", 100)];

    #[test]
    fn the_nearest_of_a_group_comes_first_however_many_of_others_are_nearer() {
        let (mut regions, mut endpoints) = (String::new(), String::new());
        for (id, lon) in REGIONS {
            regions += &format!("{{ id = \"{id}\", location = {{ lat = 0.0, lon = {lon}.0 }} }},");
            endpoints +=
                &format!("{{ id = \"{id}1\", region = \"{id}\", address = \"192.0.2.{lon}\" }},");
        }
        let state = state(&format!(
            r#"
            regions = [{regions}]
            pools = [{{ id = "web", endpoints = [{endpoints}] }}]
            [[policies]]
            id = "near"
            filters = [
                {{ kind = "geo", rules = [{{ continent = "AS", regions = ["x", "y", "z"] }}] }},
                {{ kind = "proximity" }},
            ]
            "#
        ));
        let (policy, pool) = (&state.config.policies["near"], &state.config.pools["web"]);
        let classifier = Classifier::new(MapKey::new(&state, Some(policy), pool));
        let (continent, location) = ("AS".parse().ok(), Point::from_degrees(0.0, 0.0));
        let place = Place { continent, location, ..Place::default() };
        let ranks = classifier.ranks(&place);
        assert_eq!(ranks[1], [0, 1, 2, 3, 0, 1, 2], "{ranks:?}");
    }
}
