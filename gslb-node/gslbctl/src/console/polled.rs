//! The cluster status that the pages of a session share.
//!
//! The node confirms an unchanged status without sending it again. The status stays the same object for as long as the
//! replicated state and the node's measurements are unchanged too.

use super::failure::Failure;
use crate::client::{Client, TaggedStatus};
use gslb_api::StatusReply;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;

/// The age up to which open pages share a poll. It is below their interval, so that one of them polls each time.
pub(super) const SHARED_AGE_MAX: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(super) struct PolledStatus(Mutex<Option<Poll>>);

struct Poll {
    started: Instant,
    ended: Instant,
    result: Result<TaggedStatus, Failure>,
}

impl PolledStatus {
    /// Returns a status that was requested at most `age_max` before this call. Only one request runs at a time.
    pub(super) async fn get(
        &self,
        client: &Client,
        age_max: Duration,
    ) -> Result<Arc<StatusReply>, Failure> {
        let arrived = Instant::now();
        let mut last = self.0.lock().await;

        // The callers that have waited for a failed request would otherwise wait for each other's timeouts.
        let is_usable = |poll: &Poll| {
            poll.started + age_max > arrived || (poll.result.is_err() && poll.ended > arrived)
        };
        let poll = match last.take_if(|poll| is_usable(poll)) {
            Some(poll) => poll,
            None => {
                let started = Instant::now();
                let known = last.as_ref().and_then(|poll| poll.result.as_ref().ok());
                let result = client.status_since(known).await.map_err(Failure::from);
                Poll { started, ended: Instant::now(), result }
            }
        };
        last.insert(poll).result.clone().map(|tagged| tagged.status)
    }
}
