//! The overview page: the effect on clients, its causes, the map and all regions.
//!
//! ```text
//! status --> headline, key_figures                  (the whole cluster, or the app that the filter names)
//!        `-> filter --> problems, warnings, regions
//! ```

mod headline;
mod key_figures;
mod problems;
mod regions;
mod warnings;

use super::confirmation::{Confirmation, Standing};
use super::events::{EventLine, latest, node_events};
use crate::console::filter::Filter;
use crate::console::frame::{Frame, Page, Visit, render};
use crate::console::widgets::figures::rate;
use crate::console::widgets::last_hour::{LastHour, Records};
use crate::console::widgets::map::{self, Flow, Position};
use crate::console::widgets::mark::Mark;
use askama::Template;
use gslb_api::operations::GetTraffic;
use gslb_api::{ErrorCode, LastHourParams, StatusParams, StatusReply};
use headline::Headline;
use key_figures::Figure;
use problems::Problems;
use regions::Regions;
use std::cmp::Reverse;

/// Number of events on the overview page.
const EVENTS_MAX: usize = 7;

/// Maximum number of pools or regions that a note names.
const LISTED_MAX: usize = 10;

#[derive(Template)]
#[template(path = "overview.html")]
struct Overview<'s> {
    frame: Frame<'s>,
    headline: Headline,
    confirmation: Option<Confirmation>,
    figures: Vec<Figure>,
    problems: Problems<'s>,
    flows: Vec<Flow<'s>>,
    /// The countries that the map must show in addition to the regions.
    clients: Vec<Position>,
    /// The name that a click on a country explains.
    busiest_name: &'s str,
    regions: Regions<'s>,
    last_hour: LastHour,
    /// Notes on the settings that keep their old meaning.
    notes: Vec<String>,
    events: Vec<EventLine>,
}

/// Returns the status of an app, if the filter is exactly the name of one.
async fn app_status(visit: &Visit) -> Option<StatusReply> {
    let params =
        StatusParams { app: Some(visit.filter.text().parse().ok()?), ..StatusParams::default() };
    visit.client().status_with(&params).await.ok()
}

/// Returns the status of the app that the filter names, and the last hour of that app or else of the cluster.
async fn selection(visit: &Visit) -> (Option<StatusReply>, Records) {
    let status = app_status(visit).await;
    let app = visit.filter.text().parse().ok().filter(|_| status.is_some());
    (status, Records::fetch(visit, LastHourParams { name: None, app }).await)
}

pub(in crate::console) async fn overview(visit: Visit) -> Page {
    let filter = &visit.filter;
    let (status, (of_app, records), traffic, events) = tokio::join!(
        visit.status(),
        selection(&visit),
        visit.client().get(GetTraffic),
        latest(&visit.console),
    );
    let (status, mut events) = (status?, events?);
    // The nodes of a new cluster start before its first event.
    let first_ms = events.last().map_or(0, |event| event.at_ms);
    events.extend(node_events(&status, first_ms));
    events.sort_by_key(|event| Reverse(event.at_ms));

    // The status of an app is already limited to that app.
    let no_filter = Filter::default();
    let (shown, filter_of_shown) =
        of_app.as_ref().map_or((&*status, filter), |of_app| (of_app, &no_filter));
    let traffic = match traffic {
        Err(error) if error.body().code == ErrorCode::Unreachable => return Err(error.into()),
        // The page is useful without the map.
        reply => reply.ok(),
    };
    let traffic = traffic.as_ref();
    let last_hour = records.draw(filter, &events);
    events.retain(|event| filter.matches(event.steps().flat_map(|it| [&it.what, &it.detail])));
    events.truncate(EVENTS_MAX);
    let mut regions = Regions::new(shown, traffic, filter_of_shown);
    if regions.is_table() {
        regions.add_history(&visit.console.loads().await, status.now_ms);
    }
    let selected = if filter.is_empty() { Vec::new() } else { regions.matching_ids() };
    let confirmation = Confirmation::find(&visit, &status).await;
    render(&Overview {
        frame: visit.frame("overview", &status),
        headline: Headline::new(shown),
        confirmation,
        figures: key_figures::figures(shown),
        problems: Problems::new(shown, filter_of_shown),
        flows: traffic.map(|traffic| map::flows(&status, traffic, &selected)).unwrap_or_default(),
        clients: traffic.map(|traffic| map::main_clients(&traffic.flows)).unwrap_or_default(),
        busiest_name: traffic.and_then(|traffic| traffic.busiest_name.as_deref()).unwrap_or(""),
        regions,
        last_hour,
        notes: status.notes(LISTED_MAX),
        events,
    })
}
