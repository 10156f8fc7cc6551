//! Distributes GeoIP files to observers. Each node offers the files that it uses to its downstream observers, and an
//! observer can use the files of its upstream node.

use gslb_consensus::follow::PlaceFileStore;
use gslb_consensus::raft::Cluster;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::files::GeoipReport;

/// Initial delay before a failed download is retried.
const RETRY_DELAY_MIN: Duration = Duration::from_secs(2);
/// Maximum delay before a failed download is retried.
const RETRY_DELAY_MAX: Duration = Duration::from_secs(120);

/// Offers the GeoIP files in use to observers after every change, until the node stops.
pub(crate) async fn offer(store: Arc<PlaceFileStore>, mut reports: watch::Receiver<GeoipReport>) {
    loop {
        let report = reports.borrow_and_update().clone();
        // If this node rejected its current GeoIP files, keep offering the previous files to observers. The rejected
        // files have overwritten the files from which the GeoIP table in use was loaded.
        if report.refused.is_none() {
            let store = Arc::clone(&store);
            let offered =
                spawn_blocking(move || store.offer(&report.edition, &report.label, &report.files));
            match offered.await {
                Ok(Ok(())) => {}
                Ok(Err(error)) => {
                    tracing::warn!(%error, "cannot offer GeoIP files to observers");
                }
                Err(error) => tracing::error!(%error, "cannot offer GeoIP files to observers"),
            }
        }
        if reports.changed().await.is_err() {
            return;
        }
    }
}

/// Downloads the GeoIP files that the upstream node offers, after every change.
pub(crate) async fn fetch(cluster: Cluster, files: watch::Sender<Vec<PathBuf>>) {
    let Some(mut offers) = cluster.fed_places() else { return };
    // Also handle an offer that arrived before this task started.
    offers.mark_changed();
    loop {
        if offers.changed().await.is_err() {
            return;
        }
        let mut pause = RETRY_DELAY_MIN;
        loop {
            // An offer can arrive before the upstream node is accepted as the replication source, so wait for that.
            cluster.wait_until_fed().await;
            let offered = offers.borrow_and_update().clone();
            if offered.edition.is_empty() {
                // The upstream node has no valid GeoIP data yet.
                break;
            }
            let (label, edition) = (offered.label, offered.edition);
            match cluster.fetch_places(offered.files).await {
                Ok(paths) => {
                    tracing::info!(label, edition, "GeoIP data loaded from the feed");
                    files.send_replace(paths);
                    break;
                }
                Err(reason) => {
                    tracing::warn!(label, edition, reason, "cannot download GeoIP data; retrying");
                    // Wait before the retry, unless a new offer arrives.
                    let _ = timeout(pause, offers.changed()).await;
                    pause = (pause * 2).min(RETRY_DELAY_MAX);
                }
            }
        }
    }
}
