//! The change page: previews the effect of a change, and applies it on confirmation.

use super::clients;
use crate::CtlError;
use crate::change::{ACTIONS, ChangeForm, RAMPS, TIMES};
use crate::console::filter::Filter;
use crate::console::frame::{Failure, Frame, Page, Visit, render};
use crate::console::widgets::load::Loads;
use crate::console::widgets::mark::Mark;
use askama::Template;
use axum::Form;
use axum::extract::Query;
use axum::http::StatusCode;
use gslb_api::operations::PlanChange;
use gslb_api::{Applied, ErrorCode, PlanReply, StatusReply};
use gslb_state::Role;

/// The error codes of refusals that an admin may override.
const OVERRIDABLE_CODES: [ErrorCode; 3] =
    [ErrorCode::SafetyRule, ErrorCode::Drill, ErrorCode::Overload];

#[derive(Template)]
#[template(path = "change.html")]
struct ChangePage<'s> {
    frame: Frame<'s>,
    form: ChangeForm,
    /// The largest weight on the slider.
    weight_max: u16,
    headline: String,
    basis: String,
    notes: Vec<String>,
    refused: Option<String>,
    /// Whether the current user may override the refusal.
    can_override: bool,
    /// Whether the page has the checkbox for an emergency change.
    offers_emergency: bool,
    plan: PlanReply,
}

/// Handles `GET /change`: previews a change without applying it.
pub(in crate::console) async fn plan(visit: Visit, Query(form): Query<ChangeForm>) -> Page {
    let status = visit.status().await?;
    let form = with_defaults(form, &status, &visit.filter)?;
    let planned = match form.preview() {
        Ok(request) => visit.client().submit(PlanChange, &request).await,
        Err(message) => Err(CtlError::Usage(message)),
    };
    let (plan, refused, is_for_safety) = match planned {
        Ok(plan) => {
            // If a preview succeeds but reports a refusal, the cause is a missing quorum or region capacity. An admin
            // may override the latter.
            let refused = plan.refused.clone();
            (Some(plan), refused, status.has_quorum() || form.is_emergency())
        }
        Err(error) => match error.body() {
            body if body.code == ErrorCode::Unreachable => return Err(error.into()),
            body => (None, Some(body.message), OVERRIDABLE_CODES.contains(&body.code)),
        },
    };
    let basis = basis(plan.as_ref());
    let plan = plan.unwrap_or_default();
    let moved: f64 = plan.forecast.moved.values().sum();
    let mut notes = plan.notes.clone();
    if moved > 0.0 {
        notes.extend(peak_warnings(&visit.console.loads().await, &plan, status.now_ms));
    }
    let largest = status.regions.iter().map(|region| region.weight.max(region.declared)).max();
    render(&ChangePage {
        frame: visit.frame("change", &status),
        weight_max: largest.unwrap_or(100).max(100),
        headline: form.outcome(&plan, refused.is_some()),
        basis,
        notes,
        refused,
        can_override: is_for_safety && visit.console.who.grant.has_role(Role::Admin),
        offers_emergency: form.is_emergency() || (form.allows_emergency() && !status.has_quorum()),
        plan,
        form,
    })
}

/// Fills empty form fields with defaults: drain the first matching region for an hour.
fn with_defaults(
    mut form: ChangeForm,
    status: &StatusReply,
    filter: &Filter,
) -> Result<ChangeForm, Failure> {
    if form.is_shift() || form.is_split() {
        return Ok(form);
    }
    let first = super::region::first_match(status, filter)?;
    if form.region.is_empty() {
        form.region.clone_from(&first.id);
    }
    let Some(region) = status.regions.iter().find(|region| region.id == form.region) else {
        return Err(Failure::not_found(format!("there is no region {}", form.region)));
    };
    if form.action.is_empty() {
        "drain".clone_into(&mut form.action);
    }
    if form.lasts.is_empty() {
        "1h".clone_into(&mut form.lasts);
    }
    if form.weight.is_empty() {
        form.weight = region.weight.to_string();
    }
    Ok(form)
}

/// Returns a warning for each region that gains traffic from the change and would be near or above its capacity at its
/// next peak.
fn peak_warnings<'p>(
    loads: &'p Loads,
    plan: &'p PlanReply,
    now_ms: u64,
) -> impl Iterator<Item = String> + 'p {
    let gains = plan.forecast.regions.iter().filter(|(_, load)| load.after > load.now);
    gains.filter_map(move |(region, load)| {
        let peak = loads.peak(region.as_str(), load.after, now_ms)?;
        (peak.tone != "none").then(|| format!("After this change {region} would be {}.", peak.text))
    })
}

fn basis(plan: Option<&PlanReply>) -> String {
    let Some(plan) = plan else { return "Nothing has changed.".to_owned() };
    let minutes = plan.forecast.covers_s.div_ceil(60).max(1);
    let mut basis = format!(
        "Nothing has changed yet. From the queries of the last {minutes} min, on revision {}.",
        plan.revision
    );
    if !plan.missing.is_empty() {
        basis.push_str(&format!(" Queries to {} are not included.", plan.missing.join(", ")));
    }
    basis
}

/// Handles `POST /change`: applies the change.
pub(in crate::console) async fn submit(visit: Visit, Form(form): Form<ChangeForm>) -> Page {
    let bad = |message: String| Failure::new(StatusCode::BAD_REQUEST, message);
    if form.reason.trim().is_empty() {
        return Err(bad("a reason is missing: the next on-call engineer needs it".to_owned()));
    }
    let request = form.request().map_err(bad)?;
    let applied: Applied = visit.client().change(&request).await?;
    let Some(delivery) = applied.emergency else {
        return visit.done(applied.revision);
    };
    let overview = format!("/?emergency={}", delivery.id);
    *visit.console.last_emergency.lock() = Some(delivery);
    visit.redirect(&overview)
}
