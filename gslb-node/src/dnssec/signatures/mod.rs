//! The signatures of signed zones, in memory and in the data directory.
//!
//! ```text
//! member: keyring signs, for a period of validity --+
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
use crate::compiling::{Compiling, aside};
use feed::SignatureFeed;
use gslb_identity::Identity;

/// The rest after the file was written, for each signature in it: each update of a zone brings new ones.
const REST: Duration = Duration::from_micros(150);

/// Where signatures are, and where an observer gets them; clones are the same.
#[derive(Clone)]
pub(crate) struct Signatures {
    pub(crate) store: Arc<SignatureStore>,
    pub(crate) keys: Keyring,
    file: PathBuf,
    /// How many had come new when it was written.
    kept: Arc<AtomicU64>,
    /// Tells that it may lack some.
    signed: Arc<Notify>,
    /// Of an observer: it makes none.
    pub(crate) feed: Option<SignatureFeed>,
}

impl Signatures {
    /// Those that are in the data folder.
    pub(crate) fn load(data: &Path, identity: &Arc<Identity>) -> Self {
        let (file, store) = (file::path(data), Arc::default());
        file::load(&file, &store);
        let keys = Keyring::new(identity, &store);
        Self { store, keys, file, kept: Arc::default(), signed: Arc::default(), feed: None }
    }

    /// The same; an observer fetches what is missing by its cluster.
    pub(crate) fn fed_by(self, cluster: Option<&Cluster>) -> Self {
        let feed = cluster.map(|cluster| SignatureFeed::new(cluster, &self.store));
        Self { feed, ..self }
    }

    /// Pre-signs failover answers in the background, and then saves all signatures.
    pub(crate) async fn sign_ahead(
        self,
        compiling: Compiling,
        keys: Arc<ZoneKeys>,
        state: Arc<State>,
        is_cancelled: Arc<AtomicBool>,
    ) {
        let signed = match &self.feed {
            Some(feed) => {
                feed.fetch_ahead(compiling, state, is_cancelled).await;
                Ok(())
            }
            None => aside(move || compiling.sign_ahead(keys, &state, &is_cancelled)).await,
        };
        if let Err(error) = signed {
            tracing::warn!(error, "cannot sign answers ahead");
        }
        self.signed.notify_one();
    }

    /// Writes the file whenever there are new signatures, for as long as the node lives.
    pub(crate) async fn keep_in_file(self) {
        loop {
            self.signed.notified().await;
            let own = self.clone();
            if let Err(error) =
                aside(move || own.keep().map_err(|why| why.to_string())).await.flatten()
            {
                tracing::warn!(error, "cannot keep the signatures");
            }
            sleep(REST * u32::try_from(self.store.count()).unwrap_or(u32::MAX)).await;
        }
    }

    fn keep(&self) -> std::io::Result<()> {
        let changes = self.store.changes();
        if self.kept.swap(changes, Ordering::Relaxed) == changes {
            return Ok(());
        }
        file::save(&self.file, &self.store)
    }
}
