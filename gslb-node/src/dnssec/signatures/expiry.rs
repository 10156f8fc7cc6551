//! Until when the signatures hold that the node answers with. They are made anew long before, unless the machine slept:
//! then the data path refuses signed answers for as long as it takes to make or fetch new ones.

use gslb_clock as clock;
use gslb_consensus::raft::WallClock;
use gslb_data_path::compile::ZoneKeys;
use gslb_serve::Publication;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

use super::feed::SignatureFeed;

/// How often it is looked whether they have ended.
const LOOK: Duration = Duration::from_millis(250);

/// Knows when the signatures end, and says so to the data path.
pub(crate) struct SignaturesEnd {
    /// By the voters' clocks, s since 1970; none: nothing is signed.
    expiration_s: Option<u64>,
    clock: WallClock,
    feed: Option<SignatureFeed>,
    publication: Arc<Publication>,
}

impl SignaturesEnd {
    /// Of what is answered with these keys.
    pub(crate) fn new(
        keys: &ZoneKeys,
        clock: WallClock,
        feed: Option<SignatureFeed>,
        publication: &Arc<Publication>,
    ) -> Self {
        let expiration_s = keys.values().flatten().map(|key| key.expiration.into()).min();
        let this = Self { expiration_s, clock, feed, publication: Arc::clone(publication) };
        this.tell();
        this
    }

    /// Returns once they have ended, if this node makes new ones; an observer waits to be told of them.
    pub(crate) async fn reached(&self) {
        loop {
            sleep(LOOK).await;
            self.tell();
            if self.feed.is_none() && has_passed(&self.publication) {
                return;
            }
        }
    }

    /// Tells the data path: clocks are compared now and then, and an observer hears that signatures are good.
    fn tell(&self) {
        let own_s = |at_s: u64| self.clock.own_ms(at_s.saturating_mul(1_000)) / 1_000;
        let good_s = self.feed.as_ref().map_or(0, SignatureFeed::good_until_s);
        self.publication.set_signatures_end(self.expiration_s.map_or(u64::MAX, own_s).max(good_s));
    }
}

/// Whether the signatures that are answered with have ended.
pub(crate) fn has_passed(publication: &Publication) -> bool {
    publication.signatures_ended(clock::unix_ms() / 1_000)
}
