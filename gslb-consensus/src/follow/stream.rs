//! The ordered stream of frames for one follower.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::sync::Arc;

use bytes::Bytes;
use futures::Stream;
use tokio::sync::broadcast;
use tokio::sync::broadcast::error::RecvError;

use super::broadcast::{FeedBroadcast, Has, Joined, Told};
use gslb_state::feed::{PROBES, Versions};

struct Line {
    hub: Arc<FeedBroadcast>,
    observer: u64,
    version: u16,
    queue: VecDeque<Bytes>,
    messages: broadcast::Receiver<Told>,
    /// The follower's state once it has received all messages sent so far.
    has: Has,
}

/// Returns the feed stream for one follower. The stream ends when the observer is removed from the state, when this
/// node can no longer feed, or when the state needs a newer feed protocol version.
pub(super) fn stream(
    hub: Arc<FeedBroadcast>,
    observer: u64,
    version: u16,
    joined: Joined,
) -> impl Stream<Item = Result<Bytes, Infallible>> + Send + 'static {
    let queue = joined.queue(version);
    let Joined { messages, has, .. } = joined;
    let line = Line { hub, observer, version, queue, messages, has };
    futures::stream::unfold(line, async |mut line| {
        let bytes = line.next().await?;
        Some((Ok(bytes), line))
    })
}

impl Joined {
    /// Returns the initial messages for a follower with the given protocol version.
    fn queue(&self, version: u16) -> VecDeque<Bytes> {
        let probes = Some(&self.probes).filter(|_| version >= PROBES);
        probes.into_iter().chain(&self.first).cloned().collect()
    }
}

impl Line {
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            if let Some(bytes) = self.queue.pop_front() {
                return Some(bytes);
            }
            let received = self.messages.recv().await;
            // Heartbeats arrive every second, so these conditions are checked at least once per second.
            let state = self.hub.state();
            let is_recorded = state.observers.contains_key(&self.observer);
            if !is_recorded || !Versions::of(&state).hold(self.version) || !self.hub.feeds() {
                return None;
            }
            match received {
                Ok(Told { since, .. }) if since > self.version => {}
                Ok(Told { bytes, has, .. }) => {
                    self.has = has.unwrap_or_else(|| self.has.clone());
                    return Some(bytes);
                }
                Err(RecvError::Closed) => return None,
                Err(RecvError::Lagged(missed)) => {
                    tracing::info!(observer = self.observer, missed, "a follower is too slow");
                    let joined = self.hub.join_again(self.has.clone()).await;
                    self.queue = joined.queue(self.version);
                    (self.messages, self.has) = (joined.messages, joined.has);
                }
            }
        }
    }
}
