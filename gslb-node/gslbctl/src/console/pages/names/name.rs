//! The page of one steered name: its answers, shares, query rate and response codes.

use super::band::Band;
use super::table::{self, Share};
use crate::console::failure::Failure;
use crate::console::frame::{Frame, Page, Visit, render};
use crate::console::pages::events::{Timeline, stored};
use crate::console::widgets::last_hour::{LastHour, Records};
use crate::console::widgets::link::{label, parse_segment, segment};
use crate::console::widgets::paged::Paged;
use crate::show::names::{format_rate, format_rcodes};
use askama::Template;
use axum::extract::Path;
use gslb_api::operations::ListNames;
use gslb_api::{LastHourParams, NameLine, NamesParams, NamesReply, PeriodParams};
use std::net::Ipv6Addr;

#[derive(Template)]
#[template(path = "names/name.html")]
struct NamePage<'s> {
    frame: Frame<'s>,
    reply: &'s NamesReply,
    line: &'s NameLine,
    shares: Paged<Share<'s>>,
    example_client: &'static str,
    /// The stored history of the name. `None` if the node has none, such as an observer.
    history: Option<&'s Timeline>,
    band: Option<Band<'s>>,
    last_hour: LastHour,
}

pub(in crate::console) async fn name(visit: Visit, Path(name): Path<String>) -> Page {
    let filter = &visit.filter;
    let name = parse_segment(&name)?;
    let params = NamesParams { contains: name.to_string(), ..NamesParams::default() };
    let of_name = LastHourParams { name: Some(name.clone()), app: None };
    let (status, reply, history, last_hour) = tokio::join!(
        visit.status(),
        visit.client().get_with(ListNames, &params),
        stored(
            visit.client(),
            PeriodParams { name: Some(name.clone()), ..PeriodParams::default() }
        ),
        Records::fetch(&visit, of_name)
    );
    let (status, reply) = (status?, reply?);
    let Some(line) = reply.names.iter().find(|line| line.name == name) else {
        let message = format!("there is no steered name {}", label(&name));
        return Err(Failure::not_found(message));
    };
    let mut shares = table::shares(line);
    // A filter that selects the name by another field than a region keeps all regions.
    if filter.matches(&line.status.regions) || !table::matches(line, filter) {
        shares.retain(|share| filter.matches([share.region]));
    }
    shares.sort_by_key(|share| share.region);
    render(&NamePage {
        frame: visit.frame("names", &status),
        reply: &reply,
        line,
        shares: Paged::new(shares, "page", filter),
        example_client: example_client(line),
        history: history.as_ref(),
        band: history.as_ref().and_then(|it| Band::new(it, status.now_ms)),
        last_hour: last_hour.draw(filter, history.as_ref().map_or(&[], |it| &it.events)),
    })
}

/// Returns a documentation address, which has no location. Its family selects the query type of the explanation.
fn example_client(line: &NameLine) -> &'static str {
    // The answers list IPv4 addresses first.
    let first = line.status.answers.first();
    if first.is_some_and(|answer| answer.parse::<Ipv6Addr>().is_ok()) {
        "2001:db8::1"
    } else {
        "192.0.2.1"
    }
}
