//! Makes large reads and previews give way to probes, Raft, the publishing of answers, and changes.
//!
//! Both run on a few threads of low priority, and each has its own queue, so that previews delay no page. A request that
//! has waited too long is refused as busy. Changes, metrics and requests between nodes never enter these queues.

use super::budget::run_low_priority;
use super::{ApiError, Principal, Result};
use axum::http::StatusCode;
use axum::http::header::{CONTENT_TYPE, ETAG};
use axum::response::{IntoResponse, Response};
use gslb_api::ErrorCode;
use gslb_listener::Queues;
use serde::Serialize;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

/// The numbers of reads and previews that run at once. Together, they weigh less for the scheduler than one thread of
/// normal priority. There are more previews, because a preview can wait for probes.
const READS_MAX: usize = 2;
pub(crate) const PREVIEWS_MAX: usize = 4;

/// How long a request waits for its turn. `gslbctl` gives up on a node after 15 s.
const WAIT_MAX: Duration = Duration::from_secs(5);
const RETRY_AFTER_S: f64 = 1.0;

pub(crate) struct Reads {
    reads: Arc<Semaphore>,
    previews: Arc<Semaphore>,
    /// Each caller has at most one preview in the shared queue, so that a script cannot starve a person.
    callers: Queues<String>,
}

impl Default for Reads {
    fn default() -> Self {
        Self {
            reads: Arc::new(Semaphore::new(READS_MAX)),
            previews: Arc::new(Semaphore::new(PREVIEWS_MAX)),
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
    pub(crate) async fn preview_turn(&self, caller: &Principal) -> Result<OwnedSemaphorePermit> {
        let turn = async {
            let _own = self.callers.turn(caller.key()).await;
            enter(&self.previews).await
        };
        unless_busy("previews", turn).await
    }
}

async fn enter(queue: &Arc<Semaphore>) -> Result<OwnedSemaphorePermit> {
    Arc::clone(queue).acquire_owned().await.map_err(ApiError::internal)
}

async fn unless_busy<T>(requests: &str, turn: impl Future<Output = Result<T>>) -> Result<T> {
    if let Ok(result) = timeout(WAIT_MAX, turn).await {
        return result;
    }
    let message = format!(
        "this node is busy with other {requests}, but it still answers queries and accepts changes: try again"
    );
    Err(ApiError::too_many_requests(ErrorCode::Busy, message, RETRY_AFTER_S))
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
    /// `None` if the caller has the reply with this tag already.
    pub(crate) reply: Option<Encoded<R>>,
}

impl<R> IntoResponse for Tagged<R> {
    fn into_response(self) -> Response {
        let headers = [(ETAG, self.tag)];
        match self.reply {
            Some(reply) => (headers, reply).into_response(),
            None => (StatusCode::NOT_MODIFIED, headers).into_response(),
        }
    }
}
