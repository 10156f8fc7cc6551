//! Uploads a large command to the members before it enters the log.
//!
//! The log is replicated in order, so a large entry would hold back the health changes and drains behind it. Once the
//! members have its pieces, the entry is as quick to replicate as a small one.

use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::time::{Instant, sleep_until};

use crate::pieces::{self, LARGE_BYTES};
use crate::raft::core::Core;
use crate::raft::leader::membership_steps::{has_caught_up, has_majority};
use crate::raft::transport::client::Lane;
use gslb_state::Command;

/// How long a minority of slow members may delay one change. They then fall behind, and catch up through the log.
const MINORITY_TIMEOUT: Duration = Duration::from_secs(90);

/// Large commands that follow each other within this time count as one change.
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// The start of the current series of large commands, and its last activity.
#[derive(Default)]
pub(crate) struct Series(Mutex<Option<(Instant, Instant)>>);

impl Series {
    /// Returns the start of the series to which a new command belongs.
    fn join(&self) -> Instant {
        let (mut series, now) = (self.0.lock(), Instant::now());
        let current = series.filter(|(_, active)| active.elapsed() < PAUSE_MAX);
        series.insert((current.map_or(now, |(start, _)| start), now)).0
    }

    fn extend(&self, start: Instant) {
        *self.0.lock() = Some((start, Instant::now()));
    }
}

/// Returns whether a command can be large, and may wait for the slowest member. A failover never may.
pub(super) fn is_bulk(command: &Command) -> bool {
    matches!(command, Command::StageChunk(_) | Command::PutConfig(_) | Command::PutTransfer(_))
}

impl Core {
    /// Uploads a log entry to the members that are up to date, and waits while they make progress.
    pub(super) async fn distribute(&self, entry: &Arc<[u8]>) {
        if entry.len() <= LARGE_BYTES {
            return;
        }
        let Some(metrics) = self.metrics() else { return };
        let messenger = &self.messenger;
        let members = metrics.membership_config.nodes().map(|(id, _)| *id).filter(|id| {
            let is_receiving = !messenger.links.is_down(*id) && !messenger.uploads.has_failed(*id);
            *id != metrics.id && has_caught_up(*id, &metrics) && is_receiving
        });
        let members = Vec::from_iter(members);
        if members.is_empty() {
            return;
        }
        let all = Vec::from_iter(pieces::cut(Bytes::from_owner(Arc::clone(entry))));
        let upload =
            async |id: u64| (id, messenger.upload(Lane::Bulk, id.into(), all.clone()).await);
        let mut uploads: FuturesUnordered<_> = members.into_iter().map(upload).collect();
        let voters = BTreeSet::from_iter(metrics.membership_config.voter_ids());
        let (start, mut holders) = (self.large_commands.join(), BTreeSet::from([metrics.id]));
        loop {
            tokio::select! {
                finished = uploads.next() => match finished {
                    Some((id, result)) => holders.extend(result.is_ok().then_some(id)),
                    None => break,
                },
                () = sleep_until(start + MINORITY_TIMEOUT), if has_majority(&voters, &holders) => break,
            }
        }
        self.large_commands.extend(start);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn series_ends_after_a_pause() {
        let series = Series::default();
        let start = series.join();
        advance(MINORITY_TIMEOUT).await;
        series.extend(start);
        advance(PAUSE_MAX - Duration::from_millis(1)).await;
        assert_eq!(series.join(), start);
        advance(PAUSE_MAX).await;
        assert_eq!(series.join(), Instant::now());
    }
}
