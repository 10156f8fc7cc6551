//! Makes large reads and previews give way to probes, Raft, the publishing of answers, and changes.
//!
//! Both run on a few threads of low priority, and each has its own queue, so that previews delay no page. A request that
//! has waited too long is refused as busy. Changes, metrics and requests between nodes never enter these queues.
//!
//! While a preview waits for probes or host names, it exchanges its slot for one of the places for waiting.

use super::budget::run_low_priority;
use super::{ApiError, Principal, Result};
use axum::http::StatusCode;
use axum::http::header::{CONTENT_TYPE, ETAG, HeaderName};
use axum::response::{IntoResponse, Response};
use gslb_api::{ErrorCode, MEASUREMENT_HEADER};
use gslb_listener::Queues;
use serde::Serialize;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

/// The numbers of reads and previews that run at once. Together, they weigh less for the scheduler than one thread of
/// normal priority. There are more previews, because a preview also collects the demand of the other nodes.
const READS_MAX: usize = 2;
pub(crate) const PREVIEWS_MAX: usize = 4;
/// The number of previews that may wait for probes or host names. Each of them holds a configuration in memory.
pub(crate) const WAITING_PREVIEWS_MAX: usize = 16;

/// How long a request waits for its turn. `gslbctl` gives up on a node after 15 s.
const WAIT_MAX: Duration = Duration::from_secs(5);
const RETRY_AFTER_S: f64 = 1.0;

pub(crate) struct Reads {
    reads: Arc<Semaphore>,
    previews: Arc<Semaphore>,
    waiting_previews: Arc<Semaphore>,
    /// Each caller has at most one preview in the shared queue, so that a script cannot starve a person.
    callers: Queues<String>,
}

impl Default for Reads {
    fn default() -> Self {
        Self {
            reads: Arc::new(Semaphore::new(READS_MAX)),
            previews: Arc::new(Semaphore::new(PREVIEWS_MAX)),
            waiting_previews: Arc::new(Semaphore::new(WAITING_PREVIEWS_MAX)),
            callers: Queues::default(),
        }
    }
}

impl Reads {
    /// Runs the slow part of a read in its turn.
    pub(crate) async fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T> {
        let turn = unless_busy("reads", enter(&self.reads)).await?;
        // The work cannot be cancelled, so it keeps the turn even if the caller gives up.
        let work = move || {
            let _turn = turn;
            work()
        };
        run_low_priority("cannot answer the request: see the node's log", work).await
    }

    /// Builds and encodes a large reply in its turn.
    pub(crate) async fn reply<R: Serialize + Send + 'static>(
        &self,
        build: impl FnOnce() -> R + Send + 'static,
    ) -> Result<Encoded<R>> {
        let json = self.compute(move || serde_json::to_vec(&build())).await?;
        Ok(Encoded { json: json.map_err(ApiError::internal)?, reply: PhantomData })
    }

    /// Waits until a caller's preview may run. The turn ends when the result is dropped.
    pub(crate) async fn preview_turn(&self, caller: &Principal) -> Result<PreviewTurn> {
        let turn = async {
            let _own = self.callers.turn(caller.key()).await;
            enter(&self.previews).await
        };
        Ok(PreviewTurn {
            slot: Some(unless_busy("previews", turn).await?),
            slots: Arc::clone(&self.previews),
            waiting_places: Arc::clone(&self.waiting_previews),
        })
    }
}

/// The right of a preview to compute.
pub(crate) struct PreviewTurn {
    /// `None` while the preview waits.
    slot: Option<OwnedSemaphorePermit>,
    slots: Arc<Semaphore>,
    waiting_places: Arc<Semaphore>,
}

/// Awaits other machines, and lets another preview compute meanwhile. A change has no `turn`, and just waits.
///
/// # Errors
/// Fails as busy, without starting `wait`, if too many previews wait already.
pub(crate) async fn without_slot<T>(
    turn: &mut Option<PreviewTurn>,
    wait: impl Future<Output = T>,
) -> Result<T> {
    let Some(turn) = turn else { return Ok(wait.await) };
    let _place = turn.waiting_places.try_acquire().map_err(|_| busy("previews"))?;
    drop(turn.slot.take());

    let result = wait.await;
    // This has no timeout, because a refusal would waste the probes.
    turn.slot = Some(enter(&turn.slots).await?);
    Ok(result)
}

async fn enter(queue: &Arc<Semaphore>) -> Result<OwnedSemaphorePermit> {
    Arc::clone(queue).acquire_owned().await.map_err(ApiError::internal)
}

async fn unless_busy<T>(requests: &str, turn: impl Future<Output = Result<T>>) -> Result<T> {
    timeout(WAIT_MAX, turn).await.map_err(|_| busy(requests))?
}

fn busy(requests: &str) -> ApiError {
    let message = format!(
        "this node is busy with other {requests}, but it still answers queries and accepts changes: try again"
    );
    ApiError::too_many_requests(ErrorCode::Busy, message, RETRY_AFTER_S)
}

/// A reply of the type `R`, encoded as JSON.
pub(crate) struct Encoded<R> {
    json: Vec<u8>,
    reply: PhantomData<R>,
}

impl<R> IntoResponse for Encoded<R> {
    fn into_response(self) -> Response {
        ([(CONTENT_TYPE, "application/json")], self.json).into_response()
    }
}

/// The reply to a conditional request (RFC 9110 13.1.2).
pub(crate) struct Tagged<R> {
    pub(crate) tag: String,
    /// The value of [`MEASUREMENT_HEADER`].
    pub(crate) measurement: String,
    /// `None` if the caller has the reply with this tag already.
    pub(crate) reply: Option<Encoded<R>>,
}

impl<R> IntoResponse for Tagged<R> {
    fn into_response(self) -> Response {
        let headers =
            [(ETAG, self.tag), (HeaderName::from_static(MEASUREMENT_HEADER), self.measurement)];
        match self.reply {
            Some(reply) => (headers, reply).into_response(),
            None => (StatusCode::NOT_MODIFIED, headers).into_response(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Operator;
    use futures::FutureExt;
    use futures::future::join_all;
    use tokio::time::sleep;

    const PROBE_TIME: Duration = Duration::from_secs(20);

    async fn probing_preview(reads: &Reads) -> Result<Option<PreviewTurn>> {
        let mut turn = Some(reads.preview_turn(&Operator::leader().principal).await?);
        without_slot(&mut turn, sleep(PROBE_TIME)).await?;
        Ok(turn)
    }

    #[tokio::test(start_paused = true)]
    async fn waiting_previews_are_bounded_and_leave_the_slots_to_others() {
        let reads = Reads::default();
        let waiting =
            (0..WAITING_PREVIEWS_MAX).map(|_| probing_preview(&reads).map(|turn| turn.is_ok()));
        let others = async {
            sleep(PROBE_TIME / 2).await;
            assert_eq!(reads.previews.available_permits(), PREVIEWS_MAX);

            let refusal = probing_preview(&reads).await.err().unwrap();
            assert_eq!(refusal.body.code, ErrorCode::Busy);
        };
        let (succeeded, ()) = tokio::join!(join_all(waiting), others);
        assert_eq!(succeeded, [true; WAITING_PREVIEWS_MAX]);

        let _computing = probing_preview(&reads).await.unwrap();
        assert_eq!(reads.previews.available_permits(), PREVIEWS_MAX - 1);
    }
}
