//! Tells open pages whether the cluster is reachable, and when something has changed.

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
use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::{MissedTickBehavior, interval};

/// How often the cluster is asked; a page that nobody looks at closes its stream.
const ASK_EVERY: Duration = Duration::from_secs(1);

/// What nginx wants to hear, or it holds events back until it has many.
const UNBUFFERED: [(HeaderName, &str); 1] = [(HeaderName::from_static("x-accel-buffering"), "no")];

/// What a page is to know: what of the status is worth a look, and its time; or why no node answers.
type Seen = Result<(String, String), String>;

/// # Errors
/// The certificate or token may read nothing any more.
async fn seen(console: &Console) -> Result<Seen> {
    let status: StatusReply = match console.client.status().await {
        Ok(status) => status,
        Err(revoked @ CtlError::Refused { status: 401 | 403, .. }) => return Err(revoked),
        Err(error) => return Ok(Err(error.in_short())),
    };
    let regions = status.regions.iter();
    let regions = regions.map(|of| (&of.id, &of.state, of.weight, of.answers_per_second));
    let regions: Vec<_> = regions.collect();
    let gist = format!("{} {} {:?} {regions:?}", status.revision, status.summary, status.warnings);
    Ok(Ok((gist, clock(status.now_ms))))
}

/// `GET /live`: each second `alive`, or `changed` when the pages differ from before, with the time of the cluster;
/// `lost` and why while no node answers. It ends with the session of who looks, and with their rights.
pub(super) async fn live(
    State(console): State<Arc<Console>>,
) -> Result<impl IntoResponse, Failure> {
    // The first look finds the page as it was just made.
    let first = seen(&console).await?;
    let mut ticks = interval(ASK_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let begun = (Arc::downgrade(&console), ticks, first);
    let events = unfold(begun, async |(session, mut ticks, last)| {
        ticks.tick().await;
        let is_over = |console: &Console| console.until.is_some_and(|end| end <= Instant::now());
        let console = session.upgrade().filter(|console| !is_over(console))?;
        let now = seen(&console).await.ok()?;
        let (name, data) = match (&now, &last) {
            (Ok((now, time)), Ok((last, _))) if now == last => ("alive", time),
            (Ok((_, time)), _) => ("changed", time),
            (Err(why), _) => ("lost", why),
        };
        let event = Event::default().event(name).data(data);
        Some((Ok::<_, Infallible>(event), (session, ticks, now)))
    });
    Ok((UNBUFFERED, Sse::new(events)))
}
