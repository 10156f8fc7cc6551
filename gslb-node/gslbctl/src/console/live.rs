//! Server-sent events that notify open pages of changes and of whether the cluster is reachable.

use super::frame::Failure;
use super::serve::Console;
use super::widgets::figures::clock;
use crate::client::STATUS_TIMEOUT;
use crate::{CtlError, Result};
use axum::extract::State;
use axum::http::HeaderName;
use axum::response::IntoResponse;
use axum::response::sse::{Event, Sse};
use futures::stream::unfold;
use gslb_api::{StatusParams, StatusReply};
use parking_lot::Mutex;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::{MissedTickBehavior, interval};

/// The interval at which the cluster status is polled. Hidden pages close their stream, which stops the polling.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The longest time between two `changed` events, in ms. Pages also show ages and other data that the status lacks.
const REFRESH_MS: u64 = 5_000;

/// The header that stops nginx from buffering the events.
const UNBUFFERED: [(HeaderName, &str); 1] = [(HeaderName::from_static("x-accel-buffering"), "no")];

/// The age up to which the pages of a session share a poll. It is below the interval, so that one page polls each time.
const SHARED_AGE_MAX: Duration = Duration::from_millis(900);

/// The result of one poll.
#[derive(Clone)]
enum Polled {
    Status {
        /// A summary of the status, which is used to detect changes.
        summary: String,
        /// The cluster time.
        time: String,
    },
    /// A node runs, but has not answered in time.
    Busy,
    /// The reason why no node responds.
    Lost(String),
}

/// The status that the open pages of a session share.
#[derive(Default)]
pub(super) struct PolledStatus {
    /// The status that was requested last, with the time of its arrival.
    newest: Mutex<Option<Received>>,
    /// Locked during a poll.
    last_poll: tokio::sync::Mutex<Option<Poll>>,
}

struct Received {
    requested: Instant,
    arrived: Instant,
    status: Arc<StatusReply>,
}

struct Poll {
    started: Instant,
    ended: Instant,
    result: Polled,
}

impl PolledStatus {
    /// Returns the status for the update of an open page, or `None` if no poll has just succeeded.
    pub(super) fn recent(&self) -> Option<Arc<StatusReply>> {
        let newest = self.newest.lock();
        let recent = newest.as_ref().filter(|newest| newest.arrived.elapsed() < POLL_INTERVAL)?;
        Some(Arc::clone(&recent.status))
    }

    /// Keeps a status, unless a later request has already returned one. A page must never go back in time.
    pub(super) fn keep(&self, requested: Instant, status: &Arc<StatusReply>) {
        let mut newest = self.newest.lock();
        if newest.as_ref().is_none_or(|newest| newest.requested < requested) {
            let status = Arc::clone(status);
            *newest = Some(Received { requested, arrived: Instant::now(), status });
        }
    }
}

/// Returns the result of a recent or running poll, or else polls. All open pages of a session thereby cost one request.
async fn shared_poll(console: &Console) -> Result<Polled> {
    let arrived = Instant::now();
    let mut last_poll = console.polled.last_poll.lock().await;
    if let Some(last) = &*last_poll
        && (last.ended > arrived || last.started.elapsed() < SHARED_AGE_MAX)
    {
        return Ok(last.result.clone());
    }

    let started = Instant::now();
    let result = poll(console).await?;
    *last_poll = Some(Poll { started, ended: Instant::now(), result: result.clone() });
    Ok(result)
}

/// Polls the cluster status once.
///
/// # Errors
/// Fails if the certificate or token no longer has read access.
async fn poll(console: &Console) -> Result<Polled> {
    let requested = Instant::now();
    let status = match console.client.status_within(&StatusParams::default(), STATUS_TIMEOUT).await
    {
        Ok(status) => Arc::new(status),
        Err(revoked @ CtlError::Refused { status: 401 | 403, .. }) => return Err(revoked),
        Err(error) if error.is_busy() => return Ok(Polled::Busy),
        Err(error) => return Ok(Polled::Lost(error.summary())),
    };
    console.polled.keep(requested, &status);

    let regions = status.regions.iter();
    let regions =
        regions.map(|region| (&region.id, &region.state, region.weight, region.answers_per_second));
    let regions: Vec<_> = regions.collect();
    let StatusReply { revision, summary, warnings, leader, .. } = &*status;
    let (failed, period) = (status.down.len(), status.now_ms / REFRESH_MS);
    let summary =
        format!("{revision} {summary} {warnings:?} {regions:?} {leader:?} {failed} {period}");
    Ok(Polled::Status { summary, time: clock(status.now_ms) })
}

/// Handles `GET /live` by sending one event per second. The events `alive` and `changed` carry the cluster time. The
/// events `busy` and `lost` carry the reason why there is no status. The stream ends when the user's session ends or the
/// user loses access.
pub(super) async fn live(
    State(console): State<Arc<Console>>,
) -> Result<impl IntoResponse, Failure> {
    // The first poll is the baseline, which matches the page that was just rendered.
    let first = shared_poll(&console).await?;
    let mut ticks = interval(POLL_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let initial = (Arc::downgrade(&console), ticks, first);
    let events = unfold(initial, async |(session, mut ticks, last)| {
        ticks.tick().await;
        let is_over = |console: &Console| console.until.is_some_and(|end| end <= Instant::now());
        let console = session.upgrade().filter(|console| !is_over(console))?;
        let now = shared_poll(&console).await.ok()?;
        Some((Ok::<_, Infallible>(event(&last, &now)), (session, ticks, now)))
    });
    Ok((UNBUFFERED, Sse::new(events)))
}

fn event(last: &Polled, now: &Polled) -> Event {
    let (name, data) = match (last, now) {
        (Polled::Status { summary: before, .. }, Polled::Status { summary, time })
            if summary == before =>
        {
            ("alive", time.as_str())
        }
        (_, Polled::Status { time, .. }) => ("changed", time.as_str()),
        (_, Polled::Busy) => ("busy", "the node is running, but too busy to update this page"),
        (_, Polled::Lost(reason)) => ("lost", reason.as_str()),
    };
    Event::default().event(name).data(data)
}
