//! The pages of one pool and of one policy, each with the steered names that use it.

use super::table;
use crate::console::failure::Failure;
use crate::console::frame::{Frame, Page, Visit, render};
use crate::console::widgets::link::{label, segment};
use crate::console::widgets::mark::Mark;
use crate::console::widgets::paged::Paged;
use crate::print::{count, plural};
use askama::Template;
use axum::extract::Path;
use gslb_api::operations::{GetHealth, GetPolicy, ListNames, Operation};
use gslb_api::{
    DisabledEndpoint, EndpointHealth, HealthParams, HealthReply, NameLine, NamesParams, NamesReply,
    PolicyReply,
};
use gslb_model::{PolicyId, PoolId};
use std::collections::BTreeMap;
use std::str::FromStr;

#[derive(Template)]
#[template(path = "names/pool.html")]
struct PoolPage<'s> {
    frame: Frame<'s>,
    reply: &'s NamesReply,
    id: PoolId,
    /// The number of endpoints in each state.
    states: BTreeMap<&'static str, usize>,
    /// The present weights of the regions, if the pool can be split.
    weights: Option<String>,
    endpoints: Paged<&'s EndpointHealth>,
    disabled: Vec<DisabledEndpoint>,
    names: Paged<&'s NameLine>,
}

#[derive(Template)]
#[template(path = "names/policy.html")]
struct PolicyPage<'s> {
    frame: Frame<'s>,
    reply: &'s NamesReply,
    policy: PolicyReply,
    names: Paged<&'s NameLine>,
}

pub(in crate::console) async fn pool(visit: Visit, Path(id): Path<String>) -> Page {
    let filter = &visit.filter;
    let id: PoolId = parse_id("pool", &id)?;
    let names = NamesParams { pool: id.to_string(), ..NamesParams::default() };
    let health = HealthParams { pool: id.to_string(), ..HealthParams::default() };
    let (status, reply, health) = tokio::join!(
        visit.status(),
        visit.client().get_with(ListNames, &names),
        visit.client().get_with(GetHealth, &health),
    );
    let (status, reply, HealthReply { mut endpoints, disabled, pool_weights, .. }) =
        (status?, reply?, health?);
    let mut states = BTreeMap::new();
    for endpoint in &endpoints {
        *states.entry(endpoint.condition().as_str()).or_default() += 1;
    }
    let matches = |line: &EndpointHealth| {
        filter.matches([
            &*line.id,
            &line.pool,
            &line.region,
            &line.target,
            line.condition().as_str(),
        ])
    };
    // A filter that matches only names of the pool keeps all endpoints.
    if endpoints.iter().any(matches) || !reply.names.iter().any(|line| table::matches(line, filter))
    {
        endpoints.retain(matches);
    }
    endpoints.sort_by(|a, b| (&a.region, &a.id).cmp(&(&b.region, &b.id)));
    render(&PoolPage {
        frame: visit.frame("names", &status),
        reply: &reply,
        id,
        states,
        weights: pool_weights.as_ref().map(gslb_state::format_weights),
        disabled,
        endpoints: Paged::new(&endpoints, "endpoints", filter),
        names: table::rows(&reply.names, filter),
    })
}

pub(in crate::console) async fn policy(visit: Visit, Path(id): Path<String>) -> Page {
    let id: PolicyId = parse_id("policy", &id)?;
    let params = NamesParams::default();
    let (status, reply, policy) = tokio::join!(
        visit.status(),
        visit.client().get_with(ListNames, &params),
        visit.client().get(GetPolicy.at(&id)),
    );
    let (status, mut reply, policy) = (status?, reply?, policy?);
    reply.names.retain(|line| line.policy.as_deref() == Some(id.as_str()));
    render(&PolicyPage {
        frame: visit.frame("names", &status),
        reply: &reply,
        policy,
        names: table::rows(&reply.names, &visit.filter),
    })
}

/// Validates an ID from the URL, before it becomes part of an API request.
pub(in crate::console) fn parse_id<Id: FromStr>(kind: &str, text: &str) -> Result<Id, Failure> {
    text.parse().map_err(|_| Failure::not_found(format!("there is no {kind} {text}")))
}
