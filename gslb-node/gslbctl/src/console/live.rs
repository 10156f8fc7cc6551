//! Server-sent events that notify open pages of changes and of whether the cluster is reachable.

use super::frame::Failure;
use super::serve::Console;
use super::widgets::figures::clock;
use crate::{CtlError, Result};
use axum::extract::State;
use axum::http::HeaderName;
use axum::response::IntoResponse;
use axum::response::sse::{Event, Sse};
use futures::stream::unfold;
use gslb_api::StatusReply;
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

/// The result of one poll. `Ok` holds a status summary, which is used to detect changes, and the cluster time. `Err`
/// holds the reason why no node responds.
type PollResult = Result<(String, String), String>;

/// The age up to which a polled status may be rendered.
const POLLED_AGE_MAX: Duration = Duration::from_millis(250);

/// The age up to which the other pages of a session use a poll. It is below the interval, so that one page polls each time.
const SHARED_AGE_MAX: Duration = Duration::from_millis(900);

#[derive(Default)]
pub(super) struct PolledStatus {
    /// The status of the last poll. The page update that the poll triggers reuses it, which halves the load on the node.
    status: Mutex<Option<(Instant, StatusReply)>>,
    /// Locked during a poll.
    last_poll: tokio::sync::Mutex<Option<Poll>>,
}

struct Poll {
    started: Instant,
    ended: Instant,
    result: PollResult,
}

impl PolledStatus {
    pub(super) fn take(&self) -> Option<StatusReply> {
        let (at, status) = self.status.lock().take()?;
        (at.elapsed() < POLLED_AGE_MAX).then_some(status)
    }
}

/// Returns the result of a recent or running poll, or else polls. All open pages of a session thereby cost one request.
async fn shared_poll(console: &Console) -> Result<PollResult> {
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
async fn poll(console: &Console) -> Result<PollResult> {
    let status: StatusReply = match console.client.status().await {
        Ok(status) => status,
        Err(revoked @ CtlError::Refused { status: 401 | 403, .. }) => return Err(revoked),
        Err(error) => return Ok(Err(error.summary())),
    };
    let regions = status.regions.iter();
    let regions =
        regions.map(|region| (&region.id, &region.state, region.weight, region.answers_per_second));
    let regions: Vec<_> = regions.collect();
    let StatusReply { revision, summary, warnings, leader, .. } = &status;
    let (failed, period) = (status.down.len(), status.now_ms / REFRESH_MS);
    let summary =
        format!("{revision} {summary} {warnings:?} {regions:?} {leader:?} {failed} {period}");
    let time = clock(status.now_ms);
    *console.polled.status.lock() = Some((Instant::now(), status));
    Ok(Ok((summary, time)))
}

/// Handles `GET /live` by sending one event per second. The events `alive` and `changed` carry the cluster time. The
/// event `lost` carries the reason why no node responds. The stream ends when the user's session ends or the user loses
/// access.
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
        let (name, data) = match (&now, &last) {
            (Ok((now, time)), Ok((last, _))) if now == last => ("alive", time),
            (Ok((_, time)), _) => ("changed", time),
            (Err(reason), _) => ("lost", reason),
        };
        let event = Event::default().event(name).data(data);
        Some((Ok::<_, Infallible>(event), (session, ticks, now)))
    });
    Ok((UNBUFFERED, Sse::new(events)))
}
