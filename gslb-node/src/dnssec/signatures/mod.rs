//! The signatures of signed zones, in memory and in the data directory. A member creates the signatures, whereas an
//! observer fetches them from its upstream node.
//!
//! ```text
//! member: keyring signs, for a validity period -----+
//! observer: feed fetches from its upstream node ----+-> store -> serving -> expiry
//!                                                         `<-> file
//! ```

pub(crate) mod expiry;
pub(crate) mod feed;
mod file;
pub(crate) mod validity;

use gslb_consensus::follow::SignatureStore;
use gslb_consensus::raft::Cluster;
use gslb_data_path::compile::ZoneKeys;
use gslb_state::State;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::sleep;

use super::keyring::Keyring;
use crate::compiling::{SharedCompiler, run_low_priority};
use feed::SignatureFeed;
use gslb_identity::Identity;

/// Length of the pause after writing the signature file, per stored signature. The pause limits the write load, because
/// every zone update adds signatures.
const PAUSE_PER_SIGNATURE: Duration = Duration::from_micros(150);

/// The signature store with its file and, on an observer, its feed. Clones share their state.
#[derive(Clone)]
pub(crate) struct Signatures {
    pub(crate) store: Arc<SignatureStore>,
    pub(crate) keys: Keyring,
    file: PathBuf,
    /// The store's change counter at the last write of the file.
    saved_changes: Arc<AtomicU64>,
    /// Notified when the store may have signatures that are not in the file yet.
    signed: Arc<Notify>,
    /// The source of signatures on an observer, which cannot sign. `None` on a member.
    pub(crate) feed: Option<SignatureFeed>,
}

impl Signatures {
    /// Loads the signatures from the data directory.
    pub(crate) fn load(data: &Path, identity: &Arc<Identity>) -> Self {
        let (file, store) = (file::path(data), Arc::default());
        file::load(&file, &store);
        let keys = Keyring::new(identity, &store);
        Self {
            store,
            keys,
            file,
            saved_changes: Arc::default(),
            signed: Arc::default(),
            feed: None,
        }
    }

    /// Adds a feed that fetches missing signatures through `cluster`. Members pass `None`.
    pub(crate) fn with_feed(self, cluster: Option<&Cluster>) -> Self {
        let feed = cluster.map(|cluster| SignatureFeed::new(cluster, &self.store));
        Self { feed, ..self }
    }

    /// Pre-signs failover answers in the background, and then saves all signatures.
    pub(crate) async fn sign_ahead(
        self,
        compiling: SharedCompiler,
        keys: Arc<ZoneKeys>,
        state: Arc<State>,
        is_cancelled: Arc<AtomicBool>,
    ) {
        let signed = match &self.feed {
            Some(feed) => {
                feed.fetch_ahead(compiling, state, is_cancelled).await;
                Ok(())
            }
            None => {
                run_low_priority(move || compiling.sign_ahead(keys, &state, &is_cancelled)).await
            }
        };
        if let Err(error) = signed {
            tracing::warn!(error, "cannot pre-sign failover answers");
        }
        self.signed.notify_one();
    }

    /// Writes the file whenever there are new signatures, until the node stops.
    pub(crate) async fn persist(self) {
        loop {
            self.signed.notified().await;
            let signatures = self.clone();
            if let Err(error) = run_low_priority(move || {
                signatures.save_if_changed().map_err(|reason| reason.to_string())
            })
            .await
            .flatten()
            {
                tracing::warn!(error, "cannot save the signatures");
            }
            sleep(PAUSE_PER_SIGNATURE * u32::try_from(self.store.count()).unwrap_or(u32::MAX))
                .await;
        }
    }

    fn save_if_changed(&self) -> std::io::Result<()> {
        let changes = self.store.changes();
        if self.saved_changes.swap(changes, Ordering::Relaxed) == changes {
            return Ok(());
        }
        file::save(&self.file, &self.store)
    }
}
