//! The ordered stream of frames for one follower.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use futures::Stream;
use tokio::sync::broadcast;
use tokio::sync::broadcast::error::RecvError;

use super::broadcast::{FeedBroadcast, FeedMessage, FollowerState, Joined};
use gslb_state::feed::Versions;

struct FollowerStream {
    hub: Arc<FeedBroadcast>,
    observer: u64,
    version: u16,
    queue: VecDeque<Bytes>,
    messages: broadcast::Receiver<FeedMessage>,
    /// The state that the follower will have after it receives all messages sent so far.
    follower_state: FollowerState,
}

/// Returns the feed stream for one follower. The stream ends if the follower is removed from the state, or if this node
/// can no longer send the feed. It also ends if the state needs a newer feed protocol version than the follower uses.
pub(super) fn stream(
    broadcast: Arc<FeedBroadcast>,
    observer: u64,
    version: u16,
    joined: Joined,
) -> impl Stream<Item = Bytes> + Send + 'static {
    let Joined { messages, first, follower_state } = joined;
    let queue = VecDeque::from(first);
    let connection =
        FollowerStream { hub: broadcast, observer, version, queue, messages, follower_state };
    futures::stream::unfold(connection, async |mut connection| {
        let bytes = connection.next().await?;
        Some((bytes, connection))
    })
}

impl FollowerStream {
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            if let Some(bytes) = self.queue.pop_front() {
                return Some(bytes);
            }
            let received = self.messages.recv().await;
            // Check after each message whether the stream must end. A heartbeat arrives every second, so the check runs
            // at least that often.
            let state = self.hub.state();
            let is_recorded = state.observers.contains_key(&self.observer);
            if !is_recorded
                || !Versions::for_state(&state).contains(self.version)
                || !self.hub.can_feed()
            {
                return None;
            }
            match received {
                Ok(FeedMessage { bytes, follower_state }) => {
                    self.follower_state =
                        follower_state.unwrap_or_else(|| self.follower_state.clone());
                    return Some(bytes);
                }
                Err(RecvError::Closed) => return None,
                Err(RecvError::Lagged(missed)) => {
                    tracing::info!(observer = self.observer, missed, "a follower is too slow");
                    let joined = self.hub.rejoin(self.follower_state.clone()).await;
                    self.queue = joined.first.into();
                    (self.messages, self.follower_state) = (joined.messages, joined.follower_state);
                }
            }
        }
    }
}
