//! The region page: endpoint health as seen by each node, overrides and health transitions.

use super::events::{EventLine, transitions};
use crate::console::failure::Failure;
use crate::console::filter::Filter;
use crate::console::frame::{Frame, Page, Visit, render};
use crate::console::widgets::condition::Condition;
use crate::console::widgets::figures::response_time;
use crate::console::widgets::load::{Peak, Strip};
use crate::console::widgets::mark::Mark;
use crate::print;
use crate::traffic;
use askama::Template;
use axum::extract::Path;
use gslb_api::Basis;
use gslb_api::operations::{GetHealth, ListTransitions};
use gslb_api::{
    EndpointHealth, HealthParams, HealthReply, HealthState, OverrideLine, ProbeLine, RegionPool,
    RegionStatus, StatusReply, VantageLine,
};
use gslb_model::percent::format_per_mille;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum length of a reply in a table cell, in characters. The list of failed endpoints has the whole text.
const CELL_CHARS_MAX: usize = 22;
/// Maximum number of failed endpoints that are listed above the table.
const FAILED_LISTED_MAX: usize = 10;
/// Maximum number of pools that the summary line names.
const NAMED_POOLS_MAX: usize = 5;

#[derive(Template)]
#[template(path = "region.html")]
struct RegionPage<'s> {
    frame: Frame<'s>,
    region: &'s RegionStatus,
    condition: Condition<'s>,
    /// The regions that the filter matches.
    choices: Vec<Condition<'s>>,
    facts: String,
    /// The load chart of the last day, or `None` until there is enough data.
    strip: Option<Strip>,
    peak: Option<Peak>,
    response_times: Option<Strip>,
    connections: Option<Strip>,
    /// The load chart of each pool, if the region has several pools.
    pools: Vec<(String, Strip)>,
    health: HealthReply,
    /// The first endpoints that fail their health checks.
    failed: Vec<Failed>,
    /// The number of failed endpoints that `failed` omits.
    more_failed: usize,
    events: Vec<EventLine>,
}

struct Failed {
    endpoint: String,
    target: String,
    /// Each present error, with the names of the nodes that get it.
    errors: BTreeMap<String, Vec<String>>,
}

struct Cell {
    tone: Mark,
    short: String,
    whole: String,
}

/// Handles `GET /regions`: redirects to the first region.
pub(in crate::console) async fn first(visit: Visit) -> Page {
    let status = visit.status().await?;
    let region = first_match(&status, &visit.filter)?;
    visit.redirect(&format!("/regions/{}", region.id))
}

/// Returns the first region that the filter matches, or else the first of all regions.
pub(super) fn first_match<'s>(
    status: &'s StatusReply,
    filter: &Filter,
) -> Result<&'s RegionStatus, Failure> {
    let matching = status.regions.iter().find(|region| Condition::of(region).matches(filter));
    matching.or(status.regions.first()).ok_or_else(|| {
        let message = "no region is declared yet: gslbctl apply -f traffic.toml";
        Failure::not_found(message)
    })
}

pub(in crate::console) async fn region(visit: Visit, Path(id): Path<String>) -> Page {
    let params = HealthParams { region: id.clone(), probes: true, ..HealthParams::default() };
    let status = visit.status().await?;
    let Some(region) = status.regions.iter().find(|region| region.id == id) else {
        return Err(Failure::not_found(format!("there is no region {id}")));
    };
    let (health, history, loads, pools) = tokio::join!(
        visit.client().get_with(GetHealth, &params),
        visit.client().get(ListTransitions),
        visit.console.loads(),
        visit.console.pool_strips(&id),
    );
    let (mut health, mut history) = (health?, history?.turns);
    let endpoint_ids: BTreeSet<&str> =
        health.endpoints.iter().map(|endpoint| endpoint.id.as_str()).collect();
    history.retain(|transition| endpoint_ids.contains(transition.endpoint.as_str()));
    health
        .overrides
        .retain(|entry| entry.target == id || endpoint_ids.contains(entry.target.as_str()));
    health.overrides = health.overrides.iter().flat_map(OverrideLine::unstacked).collect();
    health.endpoints.retain(|row| {
        visit.filter.matches([&id, &row.id, &row.pool, &row.target, &row.condition().to_string()])
    });
    // The order ignores the health, so that rows do not move while the page is open.
    health.endpoints.sort_by(|a, b| (&a.pool, &a.id).cmp(&(&b.pool, &b.id)));
    // Without a quorum, the vote of a node that has stopped stays in the state.
    for vantage in &mut health.vantages {
        vantage.live &= status.nodes.iter().any(|node| node.node.id == vantage.node && node.heard);
    }
    let down: BTreeSet<&str> = status.down.iter().map(|endpoint| endpoint.id.as_str()).collect();
    let down = Vec::from_iter(
        health.endpoints.iter().filter(|endpoint| down.contains(endpoint.id.as_str())),
    );
    let more_failed = down.len().saturating_sub(FAILED_LISTED_MAX);
    let failed = down
        .into_iter()
        .take(FAILED_LISTED_MAX)
        .map(|endpoint| describe_failure(endpoint, &health))
        .collect();

    let conditions = status.regions.iter().map(Condition::of);
    let queries = region.answers_per_second;
    render(&RegionPage {
        strip: loads.strip(&id, queries),
        peak: loads.peak(&id, queries, status.now_ms),
        response_times: loads.response_times(&id),
        connections: loads.connections(&id),
        pools: if region.pools.len() > 1 { pools } else { Vec::new() },
        frame: visit.frame("regions", &status),
        region,
        condition: Condition::of(region),
        choices: conditions.filter(|condition| condition.matches(&visit.filter)).collect(),
        facts: facts(region),
        health,
        failed,
        more_failed,
        events: transitions(&history).into_iter().take(12).collect(),
    })
}

fn describe_failure(endpoint: &EndpointHealth, health: &HealthReply) -> Failed {
    let mut errors: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for node in &health.vantages {
        let cell = cell(endpoint, node, &health.probes);
        if cell.tone == Mark::Down {
            errors.entry(cell.whole).or_default().push(node.name.clone());
        }
    }
    if errors.is_empty() {
        errors.insert(endpoint.reason.clone(), Vec::new());
    }
    Failed { endpoint: endpoint.id.clone(), target: endpoint.target.clone(), errors }
}

/// Returns a summary line for a region: endpoints, share, utilization and weight.
fn facts(region: &RegionStatus) -> String {
    let in_use = |pool: &RegionPool| pool.up.max(pool.failing);
    let pools = region.pools.iter();
    let endpoints = if pools.len() > NAMED_POOLS_MAX {
        let all: usize = pools.clone().map(|pool| pool.of).sum();
        format!("{} of {all} in {} pools", pools.map(in_use).sum::<usize>(), region.pools.len())
    } else {
        let counts = pools.map(|pool| format!("{} {} of {}", pool.pool, in_use(pool), pool.of));
        counts.collect::<Vec<_>>().join(", ")
    };
    let mut facts = vec![format!("Endpoints in use: {endpoints}")];
    if let Some(share) = region.share_percent {
        facts.push(Basis::Measured.label(&format!("{share:.0} % of all answers")));
    }
    if let Some(used) = region.used_percent {
        facts.push(format!("{used:.0} % of its capacity"));
    }
    if let Some((up, all)) = region.balancers.and_then(|load| load.servers_up.zip(load.servers)) {
        facts.push(format!("{up} of {all} servers up"));
    }
    if let Some(connections) = region.balancers.and_then(|load| load.connections) {
        facts.push(format!("{connections} connections"));
    }
    if let Some(errors) = region.errors_permille() {
        let pool = region.worst_pool.as_ref().map(|pool| format!(" in pool {pool}"));
        facts.push(format!("{} errors{}", format_per_mille(errors), pool.unwrap_or_default()));
    }
    if let Some(part) = region.limit_percent {
        facts.push(format!("{part} % of its limits"));
    }
    facts.push(format!("weight {}", region.weight));
    facts.join(" \u{b7} ")
}

/// Builds the table cell for one node's view of an endpoint: the probe RTT, a standby's reply, or the reason for the
/// failure.
fn cell(endpoint: &EndpointHealth, node: &VantageLine, probes: &[ProbeLine]) -> Cell {
    if !node.live {
        let whole = format!("{} is silent", node.name);
        return Cell { tone: Mark::Unknown, short: "unknown".to_owned(), whole };
    }
    let Some(vote) = endpoint.votes.iter().find(|vote| vote.node == node.node) else {
        let (short, whole) = ("\u{2013}".to_owned(), "no result yet".to_owned());
        return Cell { tone: Mark::Unknown, short, whole };
    };
    let probe = probes.iter().find(|line| line.node == node.node && line.endpoint == endpoint.id);
    if endpoint.is_standby_for(node.node) {
        let reply = probe.map_or(&vote.reason, |line| &line.reason);
        let short = reply.chars().take(CELL_CHARS_MAX).collect();
        return Cell { tone: Mark::Up, short, whole: format!("standby: {reply}") };
    }
    let time = probe.map(|line| line.rtt_us_ewma).filter(|us| *us > 0);
    // A vote keeps the first error of a failure.
    let present = probe.map(|line| &line.reason).filter(|reason| !vote.up && !reason.is_empty());
    let reason = present.unwrap_or(&vote.reason);
    let short = match (vote.up, time) {
        (true, Some(us)) => response_time(us),
        (true, None) => "up".to_owned(),
        (false, _) => reason.chars().take(CELL_CHARS_MAX).collect(),
    };
    let state = if vote.up { HealthState::Up } else { HealthState::Down };
    Cell {
        tone: Mark::of(state.or_degraded(vote.degraded.is_some())),
        short,
        whole: reason.clone(),
    }
}
