//! Decides when the publishing loop creates the next batch of outstanding signatures.

use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::compiled::Compiled;
use crate::dnssec::signatures::feed::SignatureFeed;

/// The first pause after a signature could not be obtained. Each further pause is twice as long.
const FIRST_PAUSE: Duration = Duration::from_millis(10);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// Inserts pauses between signing steps. It pauses after a non-urgent step, and after a step that could not obtain a
/// signature.
pub(super) struct SigningPace {
    /// The source of an observer's signatures.
    feed: Option<SignatureFeed>,
    /// A task that fetches the missing signatures or sleeps, and returns the length of the next pause.
    waiting: JoinSet<Duration>,
    pause: Duration,
}

impl SigningPace {
    pub(super) fn new(feed: Option<SignatureFeed>) -> Self {
        Self { feed, waiting: JoinSet::new(), pause: FIRST_PAUSE }
    }

    /// Ends the current pause. Called when the traffic state changes and other signatures are needed.
    pub(super) fn reset(&mut self) {
        (self.waiting, self.pause) = (JoinSet::new(), FIRST_PAUSE);
    }

    pub(super) fn after_step(&mut self, compiled: &Compiled, took: Duration) {
        if !compiled.lacks_signature {
            // Pause between non-urgent signing steps to leave CPU time for queries. The steps cannot run at low
            // priority instead, because a failover may have to wait for a step.
            if compiled.backlog.outdated == 0 && compiled.has_backlog() {
                self.waiting.spawn(async move {
                    sleep(took.min(LONGEST_PAUSE)).await;
                    FIRST_PAUSE
                });
            }
            return;
        }
        let (feed, pause) = (self.feed.clone(), self.pause);
        self.waiting.spawn(async move {
            match feed {
                Some(feed) if feed.fetch_wanted().await > 0 => return FIRST_PAUSE,
                Some(_) => {}
                None if pause == FIRST_PAUSE => tracing::error!("cannot sign answers; retrying"),
                None => {}
            }
            sleep(pause).await;
            (pause * 2).min(LONGEST_PAUSE)
        });
    }

    /// Pauses after a step that returned an error.
    pub(super) fn after_error(&mut self) {
        self.waiting.spawn(async {
            sleep(LONGEST_PAUSE).await;
            FIRST_PAUSE
        });
    }

    pub(super) fn is_ready(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Waits until the next step may run.
    pub(super) async fn ready(&mut self) {
        while let Some(next) = self.waiting.join_next().await {
            self.pause = next.unwrap_or(LONGEST_PAUSE);
        }
    }
}
