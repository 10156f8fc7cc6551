//! Reports which anycast sites received the recent queries from each country.

use crate::capacity::Capacity;
use crate::capacity::loads::DEMAND_TIMEOUT;
use crate::context::finding::Finding;
use geo::Country;
use gslb_api::SiteShare;
use gslb_state::State;
use std::collections::BTreeMap;
use tokio::time::timeout;

const MAX_LISTED_COUNTRIES: usize = 5;

/// Returns the sites that receive queries from `country`, sorted by descending share.
pub(crate) async fn sites_reached(
    capacity: &Capacity,
    state: &State,
    country: Option<Country>,
) -> Vec<SiteShare> {
    if state.anycast.announcers.is_empty() {
        return Vec::new();
    }
    let Ok(demand) = timeout(DEMAND_TIMEOUT, capacity.demand()).await else { return Vec::new() };
    let mut sites = BTreeMap::<&str, f64>::new();
    for (node, queries) in demand.arrivals.by_node(country) {
        if let Some(announcer) = state.anycast.announcers.get(&node) {
            *sites.entry(&announcer.site).or_default() += queries;
        }
    }
    let total: f64 = sites.values().sum();
    let share = |(site, queries): (&str, f64)| SiteShare {
        site: site.to_owned(),
        share: (queries / total * 1_000.0).round() / 1_000.0,
    };
    let mut shares: Vec<SiteShare> = sites.into_iter().map(share).collect();
    shares.sort_by(|a, b| b.share.total_cmp(&a.share));
    shares
}

/// Returns a note on where a site's queries come from, or `None` if the site had no recent queries.
pub(crate) async fn clients_of_site(
    capacity: &Capacity,
    state: &State,
    site: &str,
) -> Option<Finding> {
    let at_site = state.anycast.announcers.iter().filter(|(_, announcer)| announcer.site == site);
    let nodes: Vec<u64> = at_site.map(|(node, _)| *node).collect();
    let demand = timeout(DEMAND_TIMEOUT, capacity.demand()).await.ok()?;
    let mut countries: Vec<_> = demand.arrivals.by_country(&nodes).into_iter().collect();
    countries.sort_by(|a, b| b.1.total_cmp(&a.1));
    let total: f64 = countries.iter().map(|(_, queries)| queries).sum();
    let name = |(country, _): &(Option<Country>, f64)| {
        country.map_or_else(|| "unknown places".to_owned(), |country| country.to_string())
    };
    let named: Vec<String> = countries.iter().take(MAX_LISTED_COUNTRIES).map(name).collect();
    let problem = format!(
        "site {site} gets {total:.1} queries a second for steered names, most of them from {}",
        named.join(", ")
    );
    (total > 0.0).then(|| Finding::reply(problem))
}
