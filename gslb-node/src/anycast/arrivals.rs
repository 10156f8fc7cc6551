//! Reports which anycast sites received the recent queries from each country.

use crate::capacity::Capacity;
use crate::capacity::loads::PATIENCE;
use geo::Country;
use gslb_api::SiteShare;
use gslb_state::State;
use std::collections::BTreeMap;
use tokio::time::timeout;

const NAMED: usize = 5;

/// Returns the sites that receive queries from `country`, sorted by descending share.
pub(crate) async fn sites_reached(
    capacity: &Capacity,
    state: &State,
    country: Option<Country>,
) -> Vec<SiteShare> {
    if state.anycast.announcers.is_empty() {
        return Vec::new();
    }
    let Ok(demand) = timeout(PATIENCE, capacity.demand()).await else { return Vec::new() };
    let mut sites = BTreeMap::<&str, f64>::new();
    for (node, queries) in demand.arrivals.from(country) {
        if let Some(of) = state.anycast.announcers.get(&node) {
            *sites.entry(&of.site).or_default() += queries;
        }
    }
    let all: f64 = sites.values().sum();
    let share = |(site, queries): (&str, f64)| SiteShare {
        site: site.to_owned(),
        share: (queries / all * 1_000.0).round() / 1_000.0,
    };
    let mut shares: Vec<SiteShare> = sites.into_iter().map(share).collect();
    shares.sort_by(|a, b| b.share.total_cmp(&a.share));
    shares
}

/// Returns a sentence that describes where a site's queries come from, or `None` if the site had no recent queries.
pub(crate) async fn clients_of_site(
    capacity: &Capacity,
    state: &State,
    site: &str,
) -> Option<String> {
    let there = state.anycast.announcers.iter().filter(|(_, of)| of.site == site);
    let nodes: Vec<u64> = there.map(|(node, _)| *node).collect();
    let demand = timeout(PATIENCE, capacity.demand()).await.ok()?;
    let mut countries: Vec<_> = demand.arrivals.reach(&nodes).into_iter().collect();
    countries.sort_by(|a, b| b.1.total_cmp(&a.1));
    let all: f64 = countries.iter().map(|(_, queries)| queries).sum();
    let name = |(country, _): &(Option<Country>, f64)| {
        country.map_or_else(|| "unknown places".to_owned(), |country| country.to_string())
    };
    let named: Vec<String> = countries.iter().take(NAMED).map(name).collect();
    (all > 0.0).then(|| {
        format!(
            "site {site} gets {all:.1} queries a second for steered names, most of them from {}",
            named.join(", ")
        )
    })
}
