//! The key figures below the headline.

use crate::console::widgets::figures::rate;
use crate::console::widgets::mark::Mark;
use crate::print::plural;
use gslb_api::{
    ClientsNow, ClientsState, HealthState, LossSummary, LossVerdict, StatusReply, percent,
};

const NO_VALUE: &str = "\u{2013}";

pub(super) struct Figure {
    pub(super) name: &'static str,
    pub(super) value: String,
    pub(super) tone: Mark,
    pub(super) detail: String,
}

pub(super) fn figures(status: &StatusReply) -> Vec<Figure> {
    let clients = status.clients.as_ref();
    let mut figures =
        vec![trouble(status).unwrap_or_else(|| healthy(clients, status.has_partial_failures()))];
    // Without capacities, the verdict is unknown unless a name would lose all of its endpoints.
    let has_capacity = status.regions.iter().any(|region| region.capacity.is_some());
    let loss = status.region_loss.as_ref();
    figures.extend(
        loss.filter(|loss| has_capacity || loss.verdict != LossVerdict::Unknown).map(region_loss),
    );
    figures.extend([away(clients), regions_up(status)]);
    figures.extend(detours(status));
    if clients.is_some_and(|clients| clients.state == ClientsState::Unknown) {
        for figure in &mut figures {
            let (value, detail) = ("?".to_owned(), String::new());
            *figure = Figure { name: figure.name, value, tone: Mark::Unknown, detail };
        }
    }
    figures
}

/// Returns the figure that replaces the healthy share, if that share would hide a problem.
fn trouble(status: &StatusReply) -> Option<Figure> {
    let clients = status.clients.as_ref().filter(|all| all.state != ClientsState::Failing)?;
    let (name, value) = match clients.failed_requests {
        Some(failed) if status.has_failing_requests() => ("Requests that fail", percent(failed)),
        _ if clients.harmed_names > 0 => ("Harmed names", clients.harmed_names.to_string()),
        _ if clients.names_with_lost_family > 0 => {
            ("Names that lost an address family", clients.names_with_lost_family.to_string())
        }
        _ => return None,
    };
    let tone = if clients.harmed_names > 0 { Mark::Failing } else { Mark::Warn };
    let details = [clients.describe_harmed_names(), clients.describe_lost_families()];
    let detail = details.into_iter().flatten().collect::<Vec<_>>().join(", ");
    Some(Figure { name, value, tone, detail })
}

fn healthy(clients: Option<&ClientsNow>, has_partial_failures: bool) -> Figure {
    let is_failing = clients.is_some_and(|clients| clients.state == ClientsState::Failing);
    Figure {
        name: if has_partial_failures {
            "Clients sent to endpoints that are up"
        } else {
            "Clients sent to healthy endpoints"
        },
        value: clients.map_or_else(|| NO_VALUE.to_owned(), ClientsNow::healthy_percent_text),
        tone: match () {
            () if is_failing => Mark::Failing,
            () if has_partial_failures => Mark::Warn,
            () => Mark::Plain,
        },
        detail: clients.map(ClientsNow::describe_unhealthy).unwrap_or_default(),
    }
}

fn region_loss(loss: &LossSummary) -> Figure {
    let is_at_risk = matches!(loss.verdict, LossVerdict::Until | LossVerdict::No);
    Figure {
        name: "Can lose any one region",
        value: loss.verdict.describe(loss.until_ms),
        tone: if is_at_risk { Mark::Warn } else { Mark::Plain },
        detail: match loss.single_region_pools {
            0 => loss.cause.clone(),
            pools => {
                format!("{}; not counted: {}", loss.cause, plural(pools, "single-region pool"))
            }
        },
    }
}

fn away(clients: Option<&ClientsNow>) -> Figure {
    Figure {
        name: "Clients away from their usual region",
        value: clients.map_or_else(|| NO_VALUE.to_owned(), |clients| percent(clients.away)),
        tone: if clients.is_some_and(|all| all.away > 0.0) { Mark::Warn } else { Mark::Plain },
        detail: clients.map(|clients| clients.basis.to_string()).unwrap_or_default(),
    }
}

fn regions_up(status: &StatusReply) -> Figure {
    let up = status.regions.iter().filter(|region| region.own_state() == HealthState::Up).count();
    let queries = rate(status.regions.iter().map(|region| region.answers_per_second).sum());
    let nodes = status.serving_nodes().count();
    Figure {
        name: "Regions up",
        value: format!("{up} of {}", status.regions.len()),
        tone: Mark::Plain,
        detail: match status.serving_nodes().filter(|node| node.heard).count() {
            heard if heard < nodes => format!("{queries} queries/s on {heard} of {nodes} nodes"),
            _ => format!("{queries} queries/s"),
        },
    }
}

fn detours(status: &StatusReply) -> Option<Figure> {
    let latency = status.latency.as_ref().filter(|latency| latency.detour_percent > 0.0)?;
    Some(Figure {
        name: "Not fastest from the nearest region",
        value: percent(latency.detour_percent),
        tone: Mark::Plain,
        detail: format!("another region is faster, by {:.0} ms on average", latency.gain_ms),
    })
}
