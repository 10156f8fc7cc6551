//! The shared cell that holds the current serving set.

use arc_swap::{ArcSwap, Cache};
use gslb_clock as clock;
use gslb_data_path::answer::{Meta, Staleness, Worker};
use gslb_data_path::compile::Published;
use gslb_data_path::wire::cookie::CookieSecrets;
use parking_lot::Mutex;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, AtomicU32, AtomicU64, Ordering};

/// Holds the current serving set. Readers never block, and publishers block only on each other.
#[derive(Debug)]
pub struct Publication {
    current: ArcSwap<Published>,
    /// The current [`Staleness`], stored as its discriminant.
    stale: AtomicU8,
    /// Expiry time of the DNSSEC signatures in the current set, in Unix seconds on this node's clock.
    signatures_end_s: AtomicU64,
    /// Secrets for generating DNS cookies. If `None`, cookies in queries are ignored.
    cookies: Mutex<Option<CookieSecrets>>,
    cookie_version: AtomicU32,
    /// Replaced serving sets that a reader may still hold. This list holds the last reference to each set, so that a
    /// thread that answers queries never spends time freeing one.
    old: Mutex<Vec<Arc<Published>>>,
}

/// One thread's view of a [`Publication`].
#[derive(Debug)]
pub struct Reader {
    cache: Cache<Shared, Arc<Published>>,
}

/// Adapter that lets the `arc_swap` cache read the current serving set through an `Arc<Publication>`.
#[derive(Debug)]
struct Shared(Arc<Publication>);

impl std::ops::Deref for Shared {
    type Target = ArcSwap<Published>;

    fn deref(&self) -> &Self::Target {
        &self.0.current
    }
}

const FRESH: u8 = Staleness::Fresh as u8;
const MARKED: u8 = Staleness::Marked as u8;

impl Publication {
    pub fn new(first: Arc<Published>) -> Arc<Self> {
        Arc::new(Self {
            current: ArcSwap::new(first),
            stale: AtomicU8::new(Staleness::Fresh as u8),
            signatures_end_s: AtomicU64::new(u64::MAX),
            cookies: Mutex::default(),
            cookie_version: AtomicU32::default(),
            old: Mutex::default(),
        })
    }

    pub fn publish(&self, next: Arc<Published>) {
        let mut old = self.old.lock();
        old.push(self.current.swap(next));
        old.retain(|set| Arc::strong_count(set) > 1);
    }

    /// Returns the current serving set, for callers outside the fast path.
    pub fn current(&self) -> Arc<Published> {
        self.current.load_full()
    }

    pub fn set_stale(&self, stale: Staleness) {
        self.stale.store(stale as u8, Ordering::Relaxed);
    }

    #[inline]
    pub fn staleness(&self) -> Staleness {
        match self.stale.load(Ordering::Relaxed) {
            FRESH => Staleness::Fresh,
            MARKED => Staleness::Marked,
            _ => Staleness::Refused,
        }
    }

    pub fn set_signatures_end(&self, end_s: u64) {
        self.signatures_end_s.store(end_s, Ordering::Relaxed);
    }

    /// Returns whether the DNSSEC signatures have expired at `now_s`. This happens if the node was suspended for days
    /// and has not re-signed yet.
    #[inline]
    pub fn signatures_ended(&self, now_s: u64) -> bool {
        now_s >= self.signatures_end_s.load(Ordering::Relaxed)
    }

    /// Returns the metadata for a query that arrives now from `source`.
    pub fn meta(&self, source: IpAddr, tcp: bool) -> Meta {
        let now_s = clock::unix_ms() / 1000;
        let (stale, signatures_ended) = (self.staleness(), self.signatures_ended(now_s));
        Meta {
            source: source.to_canonical(),
            tcp,
            now_s,
            stale,
            signatures_expired: signatures_ended,
        }
    }

    pub fn set_cookie_secrets(&self, secrets: CookieSecrets) {
        let mut current = self.cookies.lock();
        if *current != Some(secrets) {
            *current = Some(secrets);
            self.cookie_version.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Passes the current cookie secrets to a worker. This costs one relaxed load if the secrets have not changed.
    #[inline]
    pub fn sync_cookie_secrets(&self, worker: &mut Worker) {
        let version = self.cookie_version.load(Ordering::Relaxed);
        if worker.cookie_version() != version {
            let secrets = *self.cookies.lock();
            worker.set_cookie_secrets(secrets, version);
        }
    }

    pub fn reader(self: &Arc<Self>) -> Reader {
        Reader { cache: Cache::new(Shared(Arc::clone(self))) }
    }

    /// Frees the replaced serving sets that no reader holds any more. Returns the number of sets that are still held.
    ///
    /// [`publish`](Self::publish) also frees unused sets. Call this method periodically, so that they are freed even if
    /// no new set is published.
    pub fn sweep(&self) -> usize {
        let mut old = self.old.lock();
        old.retain(|set| Arc::strong_count(set) > 1);
        old.len()
    }
}

impl Reader {
    /// Returns the current serving set. This costs one relaxed load if no new set was published.
    #[inline]
    pub fn current(&mut self) -> &Arc<Published> {
        self.cache.load()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_data_path::compile::Names;

    fn set(index: u64) -> Arc<Published> {
        Arc::new(Published {
            revision: gslb_data_path::compile::published::Revision { history: 1, index },
            names: Arc::new(Names::build(0, &[]).unwrap()),
            steered: Vec::new(),
            maps: Vec::new(),
            regions: Arc::default(),
            draw_key: 0,
            sticky_salts: Default::default(),
        })
    }

    #[test]
    fn replaced_sets_are_freed_after_last_reader() {
        let publication = Publication::new(set(1));
        let mut reader = publication.reader();
        assert_eq!(reader.current().revision.index, 1);
        publication.publish(set(2));
        assert_eq!(publication.sweep(), 1, "the reader still holds the old set");
        assert_eq!(reader.current().revision.index, 2);
        assert_eq!(publication.sweep(), 0);
        assert_eq!(publication.current().revision.index, 2);
    }

    #[test]
    fn staleness_and_signature_expiry_are_stored() {
        let publication = Publication::new(set(1));
        for stale in [Staleness::Marked, Staleness::Refused, Staleness::Fresh] {
            publication.set_stale(stale);
            assert_eq!(publication.staleness(), stale);
        }
        assert!(!publication.signatures_ended(u64::MAX - 1), "no expiry time is set");
        publication.set_signatures_end(100);
        assert_eq!([99, 100].map(|now_s| publication.signatures_ended(now_s)), [false, true]);
    }
}
