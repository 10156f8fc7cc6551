//! The list of zones, and the page of one zone.
//!
//! `summary` joins the replies behind `gslbctl zone list`, `dnssec status`, `secondary list` and `record list` by zone.
//! `signing` words the DNSSEC state and the next step.

mod signing;
mod summary;

use crate::console::failure::Failure;
use crate::console::frame::{Frame, Page, Visit, render};
use crate::console::widgets::link::{label, parse_segment, segment};
use crate::console::widgets::mark::Mark;
use crate::console::widgets::paged::Paged;
use crate::print::{Tone, count, plural};
use crate::zone::list::{format_serial, source};
use askama::Template;
use axum::extract::Path;
use gslb_api::{RecordLine, StatusReply, WarningCode};
use gslb_state::secondary_zones::accept_command;
use summary::{Replies, ZoneSummary};

const PROBLEMS_LISTED_MAX: usize = 5;

/// The warnings about zones that report more than the problems of [`ZoneSummary`].
const WARNINGS: [WarningCode; 6] = [
    WarningCode::Servfail,
    WarningCode::TransferLoss,
    WarningCode::SteeredHidden,
    WarningCode::ParentDs,
    WarningCode::ZoneKeys,
    WarningCode::Secondary,
];

#[derive(Template)]
#[template(path = "zones/list.html")]
struct ZonesPage<'s> {
    frame: Frame<'s>,
    headline: String,
    problems: Vec<&'s ZoneSummary<'s>>,
    /// The number of zones with a problem that `problems` omits.
    more_problems: usize,
    warnings: Vec<&'s str>,
    zones: Paged<&'s ZoneSummary<'s>>,
}

#[derive(Template)]
#[template(path = "zones/zone.html")]
struct ZonePage<'s> {
    frame: Frame<'s>,
    zone: &'s ZoneSummary<'s>,
    /// The command that accepts a held transfer.
    accept: Option<String>,
    rollovers_paused: bool,
    records: Paged<&'s RecordLine>,
}

pub(in crate::console) async fn zones(visit: Visit) -> Page {
    let filter = &visit.filter;
    let (status, replies) = tokio::try_join!(visit.status(), Replies::fetch(visit.client()))?;
    let (mut all, mut warnings) = (replies.summaries(), warnings(&status));
    let headline = headline(&all, warnings.len());
    all.retain(|zone| zone.matches(filter));
    warnings.retain(|warning| filter.matches([warning]));
    let mut problems: Vec<_> = all.iter().filter(|zone| !zone.problems.is_empty()).collect();
    problems.sort_by_key(|zone| zone.tone() != Tone::Bad);
    let omitted = problems.split_off(problems.len().min(PROBLEMS_LISTED_MAX));
    render(&ZonesPage {
        frame: visit.frame("zones", &status),
        headline,
        problems,
        more_problems: omitted.len(),
        warnings,
        zones: Paged::new(&all, "page", filter),
    })
}

pub(in crate::console) async fn zone(visit: Visit, Path(apex): Path<String>) -> Page {
    let apex = parse_segment(&apex)?;
    let (status, mut replies) = tokio::try_join!(visit.status(), Replies::fetch(visit.client()))?;
    let name = apex.to_string();
    replies.zones.zones.retain(|line| line.zone == name);
    let Some(zone) = replies.summaries().pop() else {
        return Err(Failure::not_found(format!("there is no zone {}", label(name))));
    };
    let held = zone.line.primary.as_ref().and_then(|primary| primary.held.as_ref());
    let records =
        zone.records.iter().copied().filter(|line| summary::record_matches(line, &visit.filter));
    render(&ZonePage {
        frame: visit.frame("zones", &status),
        zone: &zone,
        accept: held.map(|held| accept_command(&apex, held.serial)),
        rollovers_paused: replies.dnssec.rollovers_paused,
        records: Paged::new(records, "page", &visit.filter),
    })
}

fn headline(zones: &[ZoneSummary<'_>], warnings: usize) -> String {
    let all = plural(zones.len(), "zone");
    match zones.iter().filter(|zone| !zone.problems.is_empty()).count() {
        0 if warnings > 0 => format!("{all}, {}", plural(warnings, "warning")),
        0 if zones.is_empty() => "No zone is declared".to_owned(),
        0 => format!("{all}, no problems"),
        affected => format!("Problems with {} of {all}", count(affected)),
    }
}

fn warnings(status: &StatusReply) -> Vec<&str> {
    let coded = status.codes.iter().zip(&status.warnings);
    coded.filter(|(code, _)| WARNINGS.contains(code)).map(|(_, text)| text.as_str()).collect()
}
