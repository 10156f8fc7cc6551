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
    /// What the follower has once it got all that left the queue.
    has: Has,
}

/// The stream of one follower: it ends once the observer is recorded no more, the node feeds no more, or
/// what there is to tell needs a newer version of the feed.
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
    /// What a follower is sent first that speaks a version.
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
            // Beats come each second, so that this is looked at as often.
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
