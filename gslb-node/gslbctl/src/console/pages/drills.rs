//! The drill pages: running, scheduled and finished drills.

use crate::console::failure::Failure;
use crate::console::forms::{Reason, Submitted};
use crate::console::frame::{Frame, Page, Visit, render};
use crate::console::widgets::mark::Mark;
use crate::drill::traffic::{Grade, PeriodShares, outcome, periods};
use crate::print::{self, span, utc};
use askama::Template;
use axum::Form;
use axum::extract::Path;
use gslb_api::operations::{ListDrills, ListSchedules};
use gslb_api::{Applied, ChangeRequest, DrillReport, ScheduleLine, StopRequest};
use gslb_model::AppId;
use gslb_state::drill::End;

#[derive(Template)]
#[template(path = "drills.html")]
struct DrillsPage<'s> {
    frame: Frame<'s>,
    headline: String,
    running: Vec<DrillReport>,
    schedules: Vec<ScheduleLine>,
    ended: Vec<DrillReport>,
}

#[derive(Template)]
#[template(path = "drill.html")]
struct DrillPage<'s> {
    frame: Frame<'s>,
    drill: &'s DrillReport,
    facts: Vec<(&'static str, String)>,
    periods: Vec<PeriodShares>,
    /// The region's remaining share of traffic over time, as an SVG path in a 1000 by 100 box.
    curve: String,
}

pub(in crate::console) async fn drills(visit: Visit) -> Page {
    let (status, drills, schedules) = tokio::join!(
        visit.status(),
        visit.client().get(ListDrills),
        visit.client().get(ListSchedules),
    );
    let (status, mut drills, mut schedules) = (status?, drills?, schedules?.schedules);
    schedules.sort_by_key(|schedule| schedule.next_ms);
    drills.ended.reverse();
    let headline = match (drills.running.first(), schedules.first()) {
        (Some(drill), _) => format!("A drill runs on {}: {}.", target(drill), drill.phase),
        (None, Some(next)) => {
            format!("The next drill takes {} out at {}.", next.region, utc(next.next_ms))
        }
        (None, None) => "No drill runs, and none is planned.".to_owned(),
    };
    for list in [&mut drills.running, &mut drills.ended] {
        list.retain(|drill| visit.filter.matches([&target(drill), &drill.owner, &drill.reason]));
    }
    schedules.retain(|schedule| {
        visit.filter.matches([
            &schedule.name,
            &named(&schedule.region, schedule.pool.as_deref(), schedule.app.as_ref()),
        ])
    });
    render(&DrillsPage {
        frame: visit.frame("drills", &status),
        headline,
        running: drills.running,
        schedules,
        ended: drills.ended,
    })
}

/// Handles `GET /drills/{id}`: shows the drill report, in a form suitable for an auditor.
pub(in crate::console) async fn drill(visit: Visit, Path(id): Path<u64>) -> Page {
    let (status, drills) = tokio::join!(visit.status(), visit.client().get(ListDrills),);
    let (status, drills) = (status?, drills?);
    let mut all = drills.running.iter().chain(&drills.ended);
    let Some(drill) = all.find(|drill| drill.id == id) else {
        return Err(Failure::not_found(format!("there is no drill {id}")));
    };
    render(&DrillPage {
        frame: visit.frame("drills", &status),
        drill,
        facts: facts(drill),
        periods: periods(drill),
        curve: curve(drill, drills.now_ms),
    })
}

pub(in crate::console) async fn stop(
    visit: Visit,
    Path(id): Path<u64>,
    Form(form): Form<Submitted<Reason>>,
) -> Page {
    let stop = StopRequest { id, ramp: false, reason: form.fields.reason.clone() };
    let _: Applied = form.client(visit.client()).change(&ChangeRequest::StopDrill(stop)).await?;
    visit.redirect(&format!("/drills/{id}"))
}

fn named(region: &str, pool: Option<&str>, app: Option<&AppId>) -> String {
    let whole = app.map_or_else(|| region.to_owned(), |app| format!("{region} in app {app}"));
    pool.map_or(whole, |pool| format!("{region} in pool {pool}"))
}

fn target(drill: &DrillReport) -> String {
    match &drill.site {
        Some(site) => format!("site {site}"),
        None => named(&drill.region, drill.pool.as_deref(), drill.app.as_ref()),
    }
}

fn state(drill: &DrillReport) -> (Mark, String) {
    match &drill.ended {
        None => {
            (Mark::Hand, format!("{}, {} % of its traffic", drill.phase, drill.kept_per_mille / 10))
        }
        Some(end) if end.how == End::Completed => match outcome(drill, end.how) {
            (Grade::Success, text) => (Mark::Up, text),
            (Grade::Unknown, text) => (Mark::Plain, text),
            (Grade::Problem, text) => (Mark::Warn, text),
        },
        Some(end) => (Mark::Warn, format!("{}: {}", end.how, end.why)),
    }
}

fn facts(drill: &DrillReport) -> Vec<(&'static str, String)> {
    let plan = format!("{} with ramps of {}", span(drill.for_ms), span(drill.ramp_ms));
    let mut facts = vec![
        ("Who", drill.owner.clone()),
        ("Why", drill.reason.clone()),
        ("Plan", plan),
        ("Started", format!("{} at revision {}", utc(drill.started_ms), drill.started)),
    ];
    facts.extend(drill.abort_if.iter().map(|condition| ("Aborts if", condition.clone())));
    if let Some(end) = &drill.ended {
        facts.push(("Ended", format!("{} at revision {}", utc(end.at_ms), end.revision)));
    }
    if drill.record > 0 {
        facts.push(("Audit", format!("record {} holds the hash of this report", drill.record)));
    }
    facts
}

/// Returns an SVG path that plots the region's remaining share of traffic over time.
fn curve(drill: &DrillReport, now_ms: u64) -> String {
    let end = drill.ended.as_ref().map_or(now_ms, |end| end.at_ms);
    let length = end.saturating_sub(drill.started_ms).max(1) as f64;
    let mut path = "M0,0".to_owned();
    for step in &drill.steps {
        let x = 1_000.0 * step.at_ms.saturating_sub(drill.started_ms) as f64 / length;
        let y = 100.0 - f64::from(step.kept_per_mille) / 10.0;
        path.push_str(&format!("H{x:.0}V{y:.0}"));
    }
    path + "H1000"
}
