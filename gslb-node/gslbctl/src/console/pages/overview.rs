//! The overview page: the health of the answers, the regions that clients are sent to, and warnings.

use super::events::{EventLine, latest};
use crate::console::frame::{Frame, Page, render, status};
use crate::console::serve::Console;
use crate::console::widgets::bar;
use crate::console::widgets::figures::rate;
use crate::console::widgets::load::{Loads, Peak, Strip};
use crate::console::widgets::map::Map;
use crate::console::widgets::mark::Mark;
use crate::show::events::stable_text;
use askama::Template;
use axum::extract::{Query, State};
use gslb_api::{
    ClientsNow, ClientsState, EmergencyDelivery, HealthState, ReadParams, RegionStatus,
    StatusReply, TrafficReply, WarningCode, percent, released_text,
};
use gslb_sync::IgnorePoison;
use serde::Deserialize;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

/// Number of events on the overview page.
const EVENTS_MAX: usize = 7;

/// Maximum number of pools or regions that a note names.
const LISTED_MAX: usize = 10;

#[derive(Template)]
#[template(path = "overview.html")]
struct Overview<'s> {
    frame: Frame<'s>,
    headline: String,
    tone: Mark,
    notice: Option<Notice>,
    /// The nodes that serve the emergency change that the user just made.
    delivery: Option<EmergencyDelivery>,
    figures: Vec<Figure>,
    map: Option<Map>,
    queries: String,
    regions: Vec<RegionRow<'s>>,
    warnings: Vec<Warning>,
    /// Notes on the settings that keep their old meaning.
    old_meaning: Vec<String>,
    events: Vec<EventLine>,
}

/// The banner that confirms the change that the user just made.
struct Notice {
    what: String,
    revision: String,
    can_undo: bool,
}

struct Figure {
    name: &'static str,
    value: String,
    tone: &'static str,
    detail: String,
}

struct RegionRow<'s> {
    region: &'s RegionStatus,
    /// The utilization text and bar width, if the region declares a capacity.
    used: Option<(String, String)>,
    tone: &'static str,
    /// The load chart of the last day. `None` until there is enough data.
    strip: Option<Strip>,
    /// The region's peak hour, if the peak needs attention.
    peak: Option<Peak>,
}

/// A warning and the command that resolves it.
struct Warning {
    /// An identifier that stays the same for as long as the warning is active.
    key: String,
    what: String,
    command: Option<String>,
}

#[derive(Deserialize)]
pub(in crate::console) struct Params {
    /// The revision of the change that the user just made.
    done: Option<String>,
    /// The ID of the emergency change that the user just made.
    emergency: Option<String>,
}

pub(in crate::console) async fn overview(
    State(console): State<Arc<Console>>,
    Query(params): Query<Params>,
) -> Page {
    let read = ReadParams::default();
    let (status, traffic, past, loads) = tokio::join!(
        status(&console),
        console.client.get::<TrafficReply>("/v1/traffic", &read),
        latest(&console, EVENTS_MAX),
        console.loads(),
    );
    let (status, past) = (status?, past?);
    // Omit the map if the request for traffic data fails, because older nodes lack that API route.
    let traffic = traffic.ok();
    let queries = status.regions.iter().map(|region| region.answers_per_second).sum();
    let notice = params.done.map(|revision| {
        let event = past.events.iter().find(|event| event.undo.as_ref() == Some(&revision));
        let what = event
            .map_or_else(|| format!("Revision {revision} is in force"), |event| event.what.clone());
        Notice { what, can_undo: event.is_some(), revision }
    });
    let delivery = console.last_emergency.lock().ignore_poison().clone();
    let delivery = delivery.filter(|last| params.emergency.as_ref() == Some(&last.id));
    render(&Overview {
        frame: Frame { console: &console, page: "overview", status: &status },
        headline: headline(&status),
        tone: tone(&status),
        notice,
        delivery,
        figures: figures(&status, past.last_change),
        map: traffic.as_ref().and_then(|traffic| Map::new(&status, traffic)),
        queries: rate(queries),
        regions: status.regions.iter().map(|region| row(region, &loads, status.now_ms)).collect(),
        warnings: status.warnings.iter().map(|text| warning(text)).collect(),
        old_meaning: status.old_meaning.iter().flat_map(|old| old.describe(LISTED_MAX)).collect(),
        events: past.events,
    })
}

/// Returns a one-sentence summary of the current status.
pub(in crate::console) fn headline(status: &StatusReply) -> String {
    match status.summary.as_str() {
        "" => format!("{} warnings", status.warnings.len()),
        summary => summary.to_owned(),
    }
}

/// Returns the overall status icon, which reflects the worst current effect on clients. Deliberate changes by operators
/// do not count as problems.
fn tone(status: &StatusReply) -> Mark {
    let is_unhealthy = |region: &RegionStatus| {
        matches!(Mark::of(region.state), Mark::Down | Mark::Warn | Mark::Failing)
    };
    match status.clients.as_ref().map(|clients| clients.state) {
        Some(ClientsState::Unknown) => Mark::Unknown,
        _ if status.has_failing_clients() => Mark::Failing,
        _ if status.codes.contains(&WarningCode::TransferHeld) => Mark::Down,
        Some(ClientsState::Moved) if status.regions.iter().any(is_unhealthy) => Mark::Warn,
        Some(ClientsState::Moved) => Mark::Hand,
        _ if status.warnings.is_empty() => Mark::Up,
        _ => Mark::Warn,
    }
}

fn figures(status: &StatusReply, last_change: Option<(String, String)>) -> Vec<Figure> {
    let not_up = status.regions.iter().filter(|region| region.state != HealthState::Up);
    let not_up: Vec<String> =
        not_up.map(|region| format!("{} {}", region.id, region.state)).collect();
    let up = format!("{} of {}", status.regions.len() - not_up.len(), status.regions.len());
    let (when, change) = last_change.unwrap_or_else(|| ("none yet".to_owned(), String::new()));
    let queries: f64 = status.regions.iter().map(|region| region.answers_per_second).sum();
    let clients = status.clients.as_ref();
    let [healthy, away] =
        [ClientsNow::healthy_percent_text, |clients: &ClientsNow| percent(clients.away)]
            .map(|format_figure| clients.map_or_else(|| "\u{2013}".to_owned(), format_figure));
    let others = match clients.map(ClientsNow::describe_unhealthy).unwrap_or_default() {
        others if others.is_empty() => format!("of {} queries/s", rate(queries)),
        others => others,
    };
    let tone = |is_odd: bool, tone| if is_odd { tone } else { "none" };
    let is_bad =
        tone(clients.is_some_and(|clients| clients.state >= ClientsState::Failing), "down");
    let is_away = tone(clients.is_some_and(|clients| clients.away > 0.0), "warn");
    let is_out = tone(!not_up.is_empty(), "warn");
    let figure = |name, value, tone, detail| Figure { name, value, tone, detail };
    let detours =
        status.latency.as_ref().filter(|latency| latency.detour_percent > 0.0).map(|latency| {
            let gain = format!("another region is faster, by {:.0} ms on average", latency.gain_ms);
            figure(
                "Not fastest from the nearest region",
                percent(latency.detour_percent),
                "none",
                gain,
            )
        });
    let always = [
        figure("Clients sent to healthy endpoints", healthy, is_bad, others),
        figure("Clients away from their usual region", away, is_away, String::new()),
        figure("Regions up", up, is_out, not_up.join(", ")),
        figure("Last change by a person", when, "none", change),
    ];
    always.into_iter().chain(detours).collect()
}

fn row<'s>(region: &'s RegionStatus, loads: &Loads, now_ms: u64) -> RegionRow<'s> {
    let queries = region.answers_per_second;
    let tone = bar::tone(region.used_percent);
    let used = region.used_percent.zip(region.capacity).map(|(used, capacity)| {
        (format!("{used:.0} % of {}", rate(f64::from(capacity))), bar::width(used))
    });
    RegionRow {
        region,
        used,
        tone,
        strip: loads.strip(&region.id, queries),
        peak: loads.peak(&region.id, queries, now_ms).filter(|peak| peak.tone != "none"),
    }
}

/// Splits a trailing command from a warning, so that the command can be copied separately.
fn warning(text: &str) -> Warning {
    let mut hasher = DefaultHasher::new();
    stable_text(text).hash(&mut hasher);
    let key = format!("{:x}", hasher.finish());
    let (what, command) = released_text::split_command(text);
    Warning { key, what: what.to_owned(), command }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warning_command_is_split_off() {
        let parsed = warning(
            "region fra has recovered; to fail back: gslbctl failback fra --reason \"...\"",
        );
        assert_eq!(parsed.what, "region fra has recovered; to fail back");
        assert_eq!(parsed.command.as_deref(), Some("gslbctl failback fra --reason \"...\""));
        assert!(warning("node n1 is silent (see gslbctl status)").command.is_none());
    }
}
