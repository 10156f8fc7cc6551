//! The share of each name's clients that ends at an endpoint.

use super::cells::Cells;
use crate::compile::names_by_group;
use crate::compile::pool_view::Kind;
use crate::outlook::{ClientClass, Outlook, Outlooks};
use gslb_model::{DnsName, EndpointId};
use gslb_state::State;
use std::collections::BTreeMap;

/// The shares by endpoint and name. An endpoint that no client gets has no entry.
pub type EndpointShares = BTreeMap<EndpointId, BTreeMap<DnsName, f64>>;

/// Returns the shares of the endpoints, also behind CNAMEs to steered names, if every country sends equally many
/// queries. The shares of both address families and of all `sources` are added, so they suit only comparisons.
pub fn endpoint_shares(state: &State) -> EndpointShares {
    let uniform = Cells::uniform(state);
    let mut outlooks = Outlooks::following(state);
    let mut shares = EndpointShares::new();
    for (group, names) in names_by_group(&state.config) {
        let Some(outlook) = outlooks.get(group) else { continue };
        let mut of_group = BTreeMap::new();
        for (class, rate) in uniform.classes_of(group) {
            add_class(&mut of_group, outlook, class, rate / names.len() as f64);
        }

        for (endpoint, share) in of_group.into_iter().filter(|(_, share)| *share > 0.0) {
            let by_name = shares.entry(endpoint).or_default();
            for name in &names {
                *by_name.entry(name.name.clone()).or_default() += share;
            }
        }
    }
    shares
}

/// Adds the endpoints that the clients of a class get. These clients are the fraction `part` of all clients.
fn add_class(
    shares: &mut BTreeMap<EndpointId, f64>,
    outlook: &Outlook,
    class: &ClientClass,
    part: f64,
) {
    let (steps, _) = outlook.steps(class);
    for step in steps {
        let by_family =
            [Kind::V4, Kind::V6].map(|family| step.outlook.answers_by_pool(&step.class, family));
        for (answer, pool_part) in by_family.into_iter().flatten() {
            for (endpoint, share) in answer.endpoints {
                *shares.entry(endpoint.id.clone()).or_default() +=
                    part * step.part * pool_part * share;
            }
        }
    }
}
