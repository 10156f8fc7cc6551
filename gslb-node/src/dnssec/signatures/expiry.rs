//! Tracks when the served signatures expire. They are renewed long before that, unless the machine was suspended. In
//! that case the data path refuses signed answers until new signatures have been created or fetched.

use gslb_clock as clock;
use gslb_consensus::raft::WallClock;
use gslb_data_path::compile::ZoneKeys;
use gslb_serve::Publication;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

use super::feed::SignatureFeed;

/// Interval between checks for expiry.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Publishes the expiry time of the served signatures to the data path.
pub(crate) struct SignatureExpiry {
    /// The earliest expiration by the voters' clocks, in seconds since the Unix epoch. `None` if no zone is signed.
    expiration_s: Option<u64>,
    clock: WallClock,
    feed: Option<SignatureFeed>,
    publication: Arc<Publication>,
}

impl SignatureExpiry {
    /// Publishes and starts tracking the expiry of the signatures that were made with `keys`.
    pub(crate) fn new(
        keys: &ZoneKeys,
        clock: WallClock,
        feed: Option<SignatureFeed>,
        publication: &Arc<Publication>,
    ) -> Self {
        let expiration_s = keys.values().flatten().map(|key| key.expiration.into()).min();
        let this = Self { expiration_s, clock, feed, publication: Arc::clone(publication) };
        this.publish();
        this
    }

    /// Returns once the signatures have expired. Never returns on an observer, which gets new signatures from its
    /// upstream node.
    pub(crate) async fn reached(&self) {
        loop {
            sleep(POLL_INTERVAL).await;
            self.publish();
            if self.feed.is_none() && has_expired(&self.publication) {
                return;
            }
        }
    }

    /// Publishes the expiry time, converted to the local clock. The result changes when this node compares its clock
    /// with other nodes, and when an observer hears from its upstream node.
    fn publish(&self) {
        let own_s = |at_s: u64| self.clock.own_ms(at_s.saturating_mul(1_000)) / 1_000;
        let good_s = self.feed.as_ref().map_or(0, SignatureFeed::valid_until_s);
        self.publication.set_signatures_end(self.expiration_s.map_or(u64::MAX, own_s).max(good_s));
    }
}

/// Returns whether the served signatures have expired.
pub(crate) fn has_expired(publication: &Publication) -> bool {
    publication.signatures_ended(clock::unix_ms() / 1_000)
}
