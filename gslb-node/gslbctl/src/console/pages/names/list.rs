//! The list of steered names, with their problems first.

use super::table;
use crate::console::frame::{Frame, Page, Visit, render};
use crate::console::widgets::link::{label, parse_segment, segment};
use crate::console::widgets::paged::Paged;
use crate::print::{count, plural};
use askama::Template;
use gslb_api::operations::ListNames;
use gslb_api::{NameLine, NamesParams, NamesReply};
use std::collections::BTreeMap;

const PROBLEMS_LISTED_MAX: usize = 5;
const BUSIEST_LISTED_MAX: usize = 3;

#[derive(Template)]
#[template(path = "names/list.html")]
struct NamesPage<'s> {
    frame: Frame<'s>,
    reply: &'s NamesReply,
    headline: String,
    /// The zone to which the page is limited.
    zone: Option<String>,
    busiest: Vec<&'s NameLine>,
    problems: Vec<Problem<'s>>,
    /// The number of names with a problem that `problems` omits.
    more_problems: usize,
    names: Paged<&'s NameLine>,
}

/// The names of one pool that have the same problem.
struct Problem<'s> {
    busiest: &'s NameLine,
    names: usize,
}

pub(in crate::console) async fn names(visit: Visit) -> Page {
    let params = NamesParams::default();
    let (status, reply) = tokio::join!(visit.status(), visit.client().get_with(ListNames, &params));
    let (status, mut reply) = (status?, reply?);
    let zone = visit.filter.parameter("zone").map(parse_segment).transpose()?;
    if let Some(zone) = &zone {
        reply.names.retain(|line| {
            line.name.is_in(zone) && line.zone.as_ref().is_none_or(|own| own == zone)
        });
    }

    let matching = reply.names.iter().filter(|line| table::matches(line, &visit.filter));
    let mut problems = problems(matching.clone());
    let omitted = problems.split_off(problems.len().min(PROBLEMS_LISTED_MAX));
    let mut busiest: Vec<&NameLine> = matching.filter(|line| line.status.queries > 0.0).collect();
    busiest.sort_by(|a, b| b.status.queries.total_cmp(&a.status.queries));
    busiest.truncate(BUSIEST_LISTED_MAX);
    render(&NamesPage {
        frame: visit.frame("names", &status),
        reply: &reply,
        headline: headline(&reply.names),
        zone: zone.map(label),
        busiest,
        problems,
        more_problems: omitted.iter().map(|problem| problem.names).sum(),
        names: table::rows(&reply.names, &visit.filter),
    })
}

fn headline(names: &[NameLine]) -> String {
    let all = plural(names.len(), "steered name");
    match names.iter().filter(|line| line.status.has_problem()).count() {
        0 if names.is_empty() => "No steered name is declared".to_owned(),
        0 => format!("{all}, no problems"),
        affected => format!("Problems with {} of {all}", count(affected)),
    }
}

/// Groups the names with problems, worst first. `names` must have the order of the API.
fn problems<'s>(names: impl Iterator<Item = &'s NameLine>) -> Vec<Problem<'s>> {
    let mut groups = BTreeMap::new();
    for line in names.filter(|line| line.status.has_problem()) {
        let status = &line.status;
        let key = (!status.is_harmed(), status.state.rank(), &line.pool, &status.problem);
        groups.entry(key).or_insert(Problem { busiest: line, names: 0 }).names += 1;
    }
    groups.into_values().collect()
}
