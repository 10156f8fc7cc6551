//! Returns an observer to a preferred upstream node after a failover.
//!
//! Without the return, every observer behind a relay would keep its own feed over the slow link after the relay has
//! restarted.

use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use reqwest::Method;
use tokio::time::{Instant, sleep, timeout};

use super::dialer::Dialer;
use gslb_state::feed::FeedHeartbeat;

pub(super) const HEARTBEAT_PATH: &str = "/feed/v1/heartbeat";

/// Time between two checks of the preferred nodes, and the timeout for each node.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

const DELAY_MAX: Duration = Duration::from_secs(300);

/// The delay before an observer starts to check its preferred nodes. It doubles with each return, because a node may
/// pass the check and still fail to deliver the feed, for example behind an MTU black hole.
#[derive(Debug, Default)]
pub(super) struct ReturnDelay {
    /// The time of the last return, and the delay that follows from it.
    last: Option<(Instant, Duration)>,
}

impl ReturnDelay {
    pub(super) fn get(&self) -> Duration {
        let recent = self.last.filter(|(at, _)| at.elapsed() < 2 * DELAY_MAX);
        recent.map_or(CHECK_INTERVAL, |(_, delay)| delay)
    }

    /// Like `get`, but zero without a recent return, and short enough for leaving a node without a quorum.
    pub(super) fn after_return(&self) -> Duration {
        let recent =
            self.last.map(|(at, delay)| delay.min(3 * CHECK_INTERVAL).saturating_sub(at.elapsed()));
        recent.unwrap_or_default()
    }

    pub(super) fn record_return(&mut self) {
        self.last = Some((Instant::now(), (2 * self.get()).min(DELAY_MAX)));
    }
}

/// Waits until the heartbeat of one of `nodes` passes `is_usable`, and returns the index of the first such node.
pub(super) async fn first_usable(
    dialer: &Dialer,
    nodes: &[String],
    delay: Duration,
    is_usable: impl Fn(&FeedHeartbeat) -> bool,
) -> usize {
    sleep(delay).await;
    loop {
        for (index, node) in nodes.iter().enumerate() {
            if let Ok(Some(beat)) = timeout(CHECK_INTERVAL, heartbeat(dialer, node)).await
                && is_usable(&beat)
            {
                return index;
            }
        }
        sleep(CHECK_INTERVAL).await;
    }
}

/// Requests the heartbeats of all `nodes` at once, and returns the index of the first one that passes `is_usable`.
pub(super) async fn any_usable(
    dialer: &Dialer,
    nodes: &[String],
    is_usable: impl Fn(&FeedHeartbeat) -> bool,
) -> Option<usize> {
    let mut replies = FuturesUnordered::new();
    for (index, node) in nodes.iter().enumerate() {
        replies
            .push(async move { (index, timeout(CHECK_INTERVAL, heartbeat(dialer, node)).await) });
    }
    while let Some((index, reply)) = replies.next().await {
        if reply.ok().flatten().is_some_and(|beat| is_usable(&beat)) {
            return Some(index);
        }
    }
    None
}

/// Requests one heartbeat. Returns `None` if the node cannot send the feed.
async fn heartbeat(dialer: &Dialer, node: &str) -> Option<FeedHeartbeat> {
    let response = dialer.call(node, Method::GET, HEARTBEAT_PATH, Bytes::new()).await.ok()?;
    postcard::from_bytes(&response.bytes().await.ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn repeated_returns_back_off() {
        let (mut delay, mut seconds) = (ReturnDelay::default(), Vec::new());
        for _ in 0..8 {
            seconds.push(delay.get().as_secs());
            tokio::time::advance(delay.get()).await;
            delay.record_return();
        }
        assert_eq!(seconds, [5, 10, 20, 40, 80, 160, 300, 300]);
        tokio::time::advance(2 * DELAY_MAX).await;
        assert_eq!(delay.get(), CHECK_INTERVAL);
    }
}
