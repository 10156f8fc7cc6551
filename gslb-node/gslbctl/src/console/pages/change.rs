//! The change page: previews the effect of a change, and applies it on confirmation.

use super::clients;
use crate::CtlError;
use crate::change::{ACTIONS, ChangeForm, RAMPS, TIMES};
use crate::console::failure::{Failure, predicted_refusal};
use crate::console::forms::{Refusal, Submitted};
use crate::console::frame::{Frame, Page, Visit, render};
use crate::console::serve::home;
use crate::console::widgets::load::Loads;
use crate::console::widgets::mark::Mark;
use crate::print;
use askama::Template;
use axum::Form;
use axum::extract::Query;
use axum::response::IntoResponse;
use gslb_api::operations::{GetHealth, PlanChange};
use gslb_api::{
    Applied, Basis, ChangeRequest, ErrorCode, HealthParams, PlanReply, RegionStatus,
    RuntimeWeightLine, StatusParams, StatusReply,
};
use gslb_model::document::units::format_ms;
use gslb_state::Role;

/// The error codes of refusals that an admin may override.
const OVERRIDABLE_CODES: [ErrorCode; 3] =
    [ErrorCode::SafetyRule, ErrorCode::Drill, ErrorCode::Overload];

/// The duration that the form proposes.
const DEFAULT_TIME: &str = "1h";

const MINUTE_MS: u64 = 60_000;

#[derive(Template)]
#[template(path = "change.html")]
struct ChangePage<'s> {
    frame: Frame<'s>,
    form: ChangeForm,
    /// The largest weight on the slider.
    weight_max: u16,
    /// Whether the weight is the user's choice, and not the present weight.
    is_weight_chosen: bool,
    /// Whether the duration of the weight is the user's choice, and not the remaining time of the present weight.
    is_end_chosen: bool,
    refusal: Option<Refusal>,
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
    render_form(&visit, form, None).await
}

async fn render_form(visit: &Visit, form: ChangeForm, refusal: Option<Refusal>) -> Page {
    let status = visit.status().await?;
    let is_weight_chosen = !form.weight.is_empty();
    let is_end_chosen = form.weight_for.is_some();
    let form = with_defaults(form, &status, visit).await?;
    let planned = match checked(visit, &form, form.preview()).await {
        Ok(request) => visit.client().submit(PlanChange, &request).await,
        Err(error) => Err(error),
    };
    let (plan, refused, is_for_safety) = match planned {
        Ok(plan) => {
            // If a preview succeeds but reports a refusal, the cause is a missing quorum or region capacity. An admin
            // may override the latter.
            let refused = predicted_refusal(plan.refused.as_deref(), &plan.findings);
            (Some(plan), refused, status.has_quorum() || form.is_emergency())
        }
        Err(error) if error.body().code == ErrorCode::Unreachable || error.is_busy() => {
            return Err(error.into());
        }
        Err(error) => {
            let can_be_overridden = OVERRIDABLE_CODES.contains(&error.body().code);
            (None, Some(Failure::from(error).message), can_be_overridden)
        }
    };

    let basis = basis(plan.as_ref());
    let plan = plan.unwrap_or_default();
    let moved: f64 = plan.forecast.moved.values().sum();
    let mut notes = plan.notes.clone();
    if moved > 0.0 {
        notes.extend(peak_warnings(&visit.console.loads().await, &plan, status.now_ms));
    }
    let weights = status.regions.iter().map(|region| region.weight.max(region.declared));
    let largest = weights.chain(form.weight.parse()).max();
    render(&ChangePage {
        frame: visit.frame("change", &status),
        weight_max: largest.unwrap_or(100).max(100),
        is_weight_chosen,
        is_end_chosen,
        refusal,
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
async fn with_defaults(
    mut form: ChangeForm,
    status: &StatusReply,
    visit: &Visit,
) -> Result<ChangeForm, Failure> {
    if form.is_shift() || form.is_split() {
        return Ok(form);
    }
    let first = super::region::first_match(status, &visit.filter)?;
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
        DEFAULT_TIME.clone_into(&mut form.lasts);
    }

    let present = runtime_weight(&form, region, visit).await;
    if form.weight.is_empty() {
        form.weight = present.as_ref().map_or(region.weight, |line| line.weight).to_string();
    }
    if form.weight_for.is_none() {
        let expires_ms = present.and_then(|line| line.expires_ms);
        form.weight_for = expires_ms.map(|at_ms| remaining_time(at_ms, status.now_ms));
    }
    // An emergency change must expire.
    if form.weight_duration().is_none() && form.is_emergency() {
        form.weight_for = Some(DEFAULT_TIME.to_owned());
    }
    Ok(form)
}

/// Returns the runtime weight that applies to a region in the pool or app of the form.
async fn runtime_weight(
    form: &ChangeForm,
    region: &RegionStatus,
    visit: &Visit,
) -> Option<RuntimeWeightLine> {
    let own = match form.app.trim().parse() {
        Ok(app) => {
            let params = StatusParams { app: Some(app), ..StatusParams::default() };
            let regions = visit.client().status_with(&params).await.map(|status| status.regions);
            let own = regions.into_iter().flatten().find(|own| own.id == region.id);
            own.and_then(|own| own.pools.into_iter().find_map(|pool| pool.runtime))
        }
        Err(_) => {
            let pool = region.pools.iter().find(|pool| pool.pool == form.pool.trim());
            pool.and_then(|pool| pool.runtime.clone())
        }
    };
    own.or_else(|| region.runtime.clone())
}

/// Formats the time until an expiry, rounded up to whole minutes.
fn remaining_time(expires_ms: u64, now_ms: u64) -> String {
    let minutes = expires_ms.saturating_sub(now_ms).div_ceil(MINUTE_MS).max(1);
    format_ms(minutes * MINUTE_MS)
}

/// Returns the request of a form, unless its endpoint contradicts its region.
async fn checked(
    visit: &Visit,
    form: &ChangeForm,
    request: Result<ChangeRequest, String>,
) -> Result<ChangeRequest, CtlError> {
    let request = request.map_err(CtlError::Usage)?;
    let Some(endpoint) = form.endpoint() else { return Ok(request) };

    let params = HealthParams { region: form.region.clone(), ..HealthParams::default() };
    let health = visit.client().get_with(GetHealth, &params).await?;
    if !health.endpoints.iter().any(|line| line.id == endpoint) {
        return Err(CtlError::Usage(format!("region {} has no endpoint {endpoint}", form.region)));
    }
    Ok(request)
}

/// Returns the durations to choose from. A duration from the URL is one of them, because the preview uses it.
fn times(selected: &str) -> Vec<&str> {
    let is_listed = selected.is_empty() || TIMES.contains(&selected);
    TIMES.into_iter().chain((!is_listed).then_some(selected)).collect()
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
        "Nothing has changed yet. The shares are a {} of the last {minutes} min, on revision {}.",
        Basis::Forecast,
        plan.revision
    );
    if !plan.missing.is_empty() {
        basis.push_str(&format!(" Queries to {} are not included.", plan.missing.join(", ")));
    }
    if plan.missing_observers > 0 {
        let observers = print::plural(plan.missing_observers, "observer");
        basis.push_str(&format!(" Queries to {observers} are not included."));
    }
    basis
}

/// Handles `POST /change`: applies the change, or returns to the filled form.
pub(in crate::console) async fn submit(
    visit: Visit,
    Form(form): Form<Submitted<ChangeForm>>,
) -> Page {
    let failure = match send(&visit, &form).await {
        Ok(Applied { emergency: Some(delivery), .. }) => {
            let address = format!("{}?emergency={}", home(&visit.console.who), delivery.id);
            *visit.console.last_emergency.lock() = Some(delivery);
            return visit.redirect(&address);
        }
        Ok(applied) => return visit.done(applied.revision),
        Err(error) => Failure::from(error),
    };

    let refusal = form.refusal(&failure);
    match render_form(&visit, form.fields, Some(refusal)).await {
        Ok(page) => Ok((failure.status, page).into_response()),
        Err(_) => Err(failure),
    }
}

async fn send(visit: &Visit, form: &Submitted<ChangeForm>) -> Result<Applied, CtlError> {
    if form.fields.reason.trim().is_empty() {
        let message = "a reason is missing: the next on-call engineer needs it";
        return Err(CtlError::Usage(message.to_owned()));
    }
    // On a slow link, the fields can be ahead of the preview, and can still have the values of another region.
    if let Some(previewed) = &form.fields.previewed
        && *previewed != form.fields.fingerprint()
    {
        let message =
            "the form was changed after its preview: check the new preview, and submit it again";
        return Err(CtlError::Usage(message.to_owned()));
    }
    let request = checked(visit, &form.fields, form.fields.request()).await?;
    form.client(visit.client()).change(&request).await
}
