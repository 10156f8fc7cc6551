//! API handlers for the timeline and the availability report.

use super::excerpt::Excerpt;
use super::report::report as sum_up;
use super::timeline::{Selection, new_leaders, timeline};
use super::{DAY_MS, Span};
use crate::context::{ApiError, Params, Result, now_ms};
use crate::incidents::Incidents;
use axum::Json;
use gslb_api::{AvailabilityReply, EVENTS_MAX, EventsReply, PeriodParams};
use gslb_model::moment::parse_moment;
use gslb_state::State;
use std::io;
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// The length of a period without a start, in ms.
const DEFAULT_PERIOD_MS: u64 = 30 * DAY_MS;

/// Handles the operation `ListEvents`.
pub(crate) async fn events(
    incidents: Arc<Incidents>,
    Params(params): Params<PeriodParams>,
) -> Result<Json<EventsReply>> {
    let limit = params.limit.unwrap_or(EVENTS_MAX).min(EVENTS_MAX);
    if params.leaders {
        return incidents.read_leaders(&params, limit).await;
    }
    let list = move |history: &Excerpt, selection: &Selection| timeline(history, selection, limit);
    incidents.read(params, list).await
}

/// Handles the operation `GetAvailability`.
pub(crate) async fn report(
    incidents: Arc<Incidents>,
    Params(params): Params<PeriodParams>,
) -> Result<Json<AvailabilityReply>> {
    let sum_up = |history: &Excerpt, selection: &Selection| {
        sum_up(history, selection).map(|reply| {
            let has_names = !reply.names.is_empty();
            (reply, has_names)
        })
    };
    incidents.read(params, sum_up).await
}

impl Incidents {
    /// Returns the period of a request. Refuses the request on an observer.
    fn requested_period(&self, params: &PeriodParams, state: &State) -> Result<Span> {
        if self.context.cluster.is_observer() {
            let message = "an observer keeps no history: send the request to a member";
            return Err(ApiError::bad_request(message));
        }
        // A period excludes its end.
        period(params, state.record_ms(now_ms(state)) + 1)
    }

    async fn read_leaders(&self, params: &PeriodParams, limit: usize) -> Result<Json<EventsReply>> {
        if params.name.is_some() || params.app.is_some() {
            return Err(ApiError::bad_request("`leaders` cannot be combined with `name` or `app`"));
        }
        let state = self.context.cluster.state();
        let period = self.requested_period(params, &state)?;
        let history = Arc::clone(&self.history);
        let permit = Arc::clone(&self.history.readers).acquire_owned().await;
        let read = spawn_blocking(move || {
            let _permit = permit;
            new_leaders(&history, period, limit)
        });
        read.await.map_err(io::Error::other).flatten().map(Json).map_err(unreadable)
    }

    /// Runs `work` on the history. It returns its result, and whether the history has any of the selected names.
    async fn read<T: Send + 'static>(
        &self,
        params: PeriodParams,
        work: impl FnOnce(&Excerpt, &Selection) -> io::Result<(T, bool)> + Send + 'static,
    ) -> Result<Json<T>> {
        let state = self.context.cluster.state();
        let period = self.requested_period(&params, &state)?;
        let selection = Selection { name: params.name, app: params.app };
        let selected = selection.clone();
        let permit = Arc::clone(&self.history.readers).acquire_owned().await;
        let history = self.excerpt(period).await;
        let read = spawn_blocking(move || {
            let _permit = permit;
            work(&history, &selected)
        });
        let (reply, has_names) =
            read.await.map_err(io::Error::other).flatten().map_err(unreadable)?;
        if !has_names {
            check_exists(&selection, &state)?;
        }
        Ok(Json(reply))
    }
}

fn unreadable(error: io::Error) -> ApiError {
    ApiError::internal(format!("cannot read the history of incidents: {error}"))
}

fn period(params: &PeriodParams, now_ms: u64) -> Result<Span> {
    let moment = |field: &str, text: &Option<String>| {
        let parsed = text.as_ref().map(|text| parse_moment(text, now_ms)).transpose();
        parsed.map_err(|reason| ApiError::bad_request(format!("`{field}`: {reason}")))
    };
    let to_ms = moment("until", &params.until)?.map_or(now_ms, |ms| ms.min(now_ms));
    let from_ms =
        moment("since", &params.since)?.unwrap_or(to_ms.saturating_sub(DEFAULT_PERIOD_MS));
    if from_ms >= to_ms {
        return Err(ApiError::bad_request(
            "`since` must be in the past, and before `until`; times are in UTC",
        ));
    }
    Ok(Span(from_ms, to_ms))
}

/// Refuses a misspelled name or app, whose empty history would look like a quiet one.
fn check_exists(selection: &Selection, state: &State) -> Result<()> {
    selection.app.iter().try_for_each(|app| state.check_app(app))?;
    match selection.name.as_ref().filter(|name| !state.config.names.contains_key(*name)) {
        Some(name) => {
            Err(ApiError::not_found(format!("there is no steered name {name}: see gslbctl names")))
        }
        None => Ok(()),
    }
}
