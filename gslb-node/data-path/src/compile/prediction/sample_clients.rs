//! Example clients that match the rules of a policy, for predictions that need no measured queries.

use super::ClientClass;
use super::Outlook;
use geo::{Place, Prefix, Selector};
use gslb_model::{Client, EndpointId, Filter, Region, RegionId, Target};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::LazyLock;

/// Maximum number of rules of one filter for which a region gets a sample client.
const RULES_MAX: usize = 8;

static COUNTRIES: LazyLock<Vec<Place>> = LazyLock::new(geo::country::all);

#[derive(Clone, Debug, Default)]
pub struct SampleClient<'p> {
    place: Place,
    network: Option<Prefix>,
    /// The locations whose `fence` rules allow the same regions as for this client.
    pub fenced: Vec<&'p Selector>,
}

impl<'c> From<&'c SampleClient<'_>> for Client<'c> {
    fn from(sample: &'c SampleClient<'_>) -> Self {
        Self { network: sample.network, ..Self::from(&sample.place) }
    }
}

impl<'p> SampleClient<'p> {
    /// Returns a client of unknown location, and then one client for each set of regions that a fence allows.
    pub fn by_fence(outlook: &'p Outlook) -> Vec<Self> {
        let mut all = BTreeMap::new();
        for (at, filter) in filters(outlook).enumerate() {
            let Filter::Fence(fence) = filter else { continue };
            for rule in &fence.rules {
                let new = || Self::default().inside(&rule.places);
                all.entry((at, &rule.regions)).or_insert_with(new).fenced.push(&rule.places);
            }
        }
        [Self::default()].into_iter().chain(all.into_values()).collect()
    }

    /// Returns clients that may prefer a region, in one list for each filter and fence. The most typical client of a
    /// list is first.
    pub(crate) fn of_region(outlook: &'p Outlook, region: &Region) -> Vec<Vec<Self>> {
        let (id, mut here) = (&region.id, Self::default());
        here.place.location = region.location;
        let (mut located, mut lists) = (Vec::new(), Vec::new());
        for filter in filters(outlook) {
            if let Filter::Geo(geo) = filter {
                located.extend(geo.rules.iter().filter(|rule| rule.regions.contains(id)));
            } else if let Filter::Asn(asn) = filter {
                let rules =
                    asn.rules.iter().filter(|rule| rule.regions.contains(id)).take(RULES_MAX);
                let places =
                    rules.map(|it| Place { asn: it.asn.first().copied(), ..Place::default() });
                lists.push(places.map(|place| Self { place, ..Self::default() }).collect());
            }
            let networks = sample_networks(filter, id).into_iter().map(Some);
            lists.push(networks.map(|network| Self { network, ..Self::default() }).collect());
        }
        located.sort_by_key(|rule| rule.places.narrowness());
        let located = located.iter().take(RULES_MAX).map(|rule| here.clone().inside(&rule.places));
        lists.push(located.chain([here.clone()]).collect());
        for mut client in Self::by_fence(outlook).into_iter().skip(1) {
            client.place.location = region.location;
            lists.push(vec![client]);
        }
        lists
    }

    fn inside(mut self, selector: &Selector) -> Self {
        let at = &mut self.place;
        match selector.clone() {
            Selector::Anywhere => {}
            Selector::Continent(continent) => at.continent = Some(continent),
            Selector::Country(country) => at.country = Some(country),
            Selector::Subdivision(country, part) => {
                (at.country, at.subdivision) = (Some(country), Some(part))
            }
            Selector::City(country, city) => {
                (at.country, at.city) = (Some(country), Some(city.into()))
            }
        }
        let known = COUNTRIES.iter().find(|known| known.country == at.country);
        at.continent = at.continent.or(known.and_then(|known| known.continent));
        self
    }
}

/// The largest share that an endpoint has in the answers to any client, by its ID and address.
type LargestShares<'o> = BTreeMap<(&'o EndpointId, Option<IpAddr>), f64>;

impl Outlook {
    /// Returns the ranks of clients that together reach every region that any client gets.
    pub(crate) fn sample_ranks(&self) -> BTreeSet<ClientClass> {
        let mut all = BTreeSet::from([self.ranks(&SampleClient::default())]);
        let located = Vec::from_iter(filters(self).filter(|it| it.depends_on_location()));
        let regions =
            self.sources().filter(|_| !located.is_empty()).flat_map(|it| &it.view.regions);
        for region in regions {
            for mut ranks in
                SampleClient::of_region(self, region).iter().flatten().map(|it| self.ranks(it))
            {
                all.insert(ranks.clone());
                // Any region can have the lowest RTT for some network.
                for (rows, source) in ranks.ranks.split_mut(Vec::is_empty).zip(self.sources()) {
                    for (row, _) in rows
                        .iter_mut()
                        .zip(&located)
                        .filter(|(_, it)| matches!(it, Filter::Latency(_)))
                    {
                        *row = source
                            .view
                            .regions
                            .iter()
                            .map(|it| u8::from(it.id != region.id))
                            .collect();
                    }
                }
                all.insert(ranks);
            }
        }
        all
    }

    /// Returns the classes of the countries of a continent, and of the listed networks, which may be anywhere.
    pub(crate) fn classes_in(&self, continent: geo::Continent) -> BTreeSet<ClientClass> {
        let (continent, is_located) =
            (Some(continent), filters(self).any(Filter::depends_on_location));
        let countries = COUNTRIES
            .iter()
            .filter(|it| it.continent == continent)
            .take(if is_located { usize::MAX } else { 1 });
        let regions = self.sources().flat_map(|it| &it.view.regions);
        let listed = regions.flat_map(|it| SampleClient::of_region(self, it)).flatten();
        let listed = listed.filter(|it| {
            it.network.is_some() || it.place.asn.is_some() || it.place.continent == continent
        });
        countries
            .map(|it| self.ranks(it))
            .chain(listed.map(|it| ClientClass { continent, ..self.ranks(&it) }))
            .collect()
    }

    /// Returns the endpoints that some client gets, and the fallback addresses that some client gets.
    pub(in crate::compile) fn largest_shares(&self) -> (LargestShares<'_>, BTreeSet<IpAddr>) {
        let (mut shares, mut fallback) = (LargestShares::new(), BTreeSet::new());
        for answer in self.sample_ranks().iter().flat_map(|ranks| self.answers(ranks)) {
            fallback.extend(answer.addresses);
            for (endpoint, share) in answer.endpoints {
                let address =
                    if let Target::Address(it) = endpoint.target { Some(it) } else { None };
                let largest = shares.entry((&endpoint.id, address)).or_default();
                *largest = share.max(*largest);
            }
        }
        (shares, fallback)
    }

    /// Returns whether some client is steered to a region.
    pub fn uses(&self, region: &Region) -> bool {
        let mut clients = SampleClient::of_region(self, region).into_iter().flatten();
        clients.any(|client| super::share_of(&self.shares(&self.ranks(&client)), &region.id) > 0.0)
    }
}

fn filters(outlook: &Outlook) -> impl Iterator<Item = &Filter> {
    outlook.source.policy.iter().flat_map(|policy| &policy.filters)
}

/// Returns a prefix of each rule of a `subnet` filter that names a region. Rules that prefer the region come first.
fn sample_networks(filter: &Filter, region: &RegionId) -> Vec<Prefix> {
    match filter {
        Filter::Subnet(subnet) => {
            let naming = subnet.regions.iter().filter(|(_, regions)| regions.contains(region));
            naming.map(|(prefix, _)| *prefix).take(RULES_MAX).collect()
        }
        Filter::SubnetOrder(subnet) => {
            let naming = subnet.rules().filter_map(|(order, prefixes)| {
                Some((order.iter().position(|tied| tied.contains(region))?, *prefixes.first()?))
            });
            let mut naming: Vec<(usize, Prefix)> = naming.collect();
            naming.sort_unstable();
            naming.into_iter().map(|(_, prefix)| prefix).take(RULES_MAX).collect()
        }
        _ => Vec::new(),
    }
}
