//! Place files between the nodes: what this node decides by is offered to those that follow it, and an
//! observer may decide by what the node that feeds it offers.

use gslb_consensus::follow::PlaceFileStore;
use gslb_consensus::raft::Cluster;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::files::PlaceReport;

/// How long after files did not come whole they are asked for again.
const AGAIN: Duration = Duration::from_secs(2);
/// The same at most.
const SELDOM: Duration = Duration::from_secs(120);

/// Offers the place data that is in use, with every change, for as long as the node lives.
pub(crate) async fn offer(shelf: Arc<PlaceFileStore>, mut reports: watch::Receiver<PlaceReport>) {
    loop {
        let report = reports.borrow_and_update().clone();
        // Refused files lie where those that are in use lay: what was offered before stays.
        if report.refused.is_none() {
            let shelf = Arc::clone(&shelf);
            let offered =
                spawn_blocking(move || shelf.offer(&report.edition, &report.label, &report.files));
            match offered.await {
                Ok(Ok(())) => {}
                Ok(Err(error)) => {
                    tracing::warn!(%error, "cannot offer place files to observers");
                }
                Err(error) => tracing::error!(%error, "cannot offer place files to observers"),
            }
        }
        if reports.changed().await.is_err() {
            return;
        }
    }
}

/// Fetches the place files that the node offers which feeds this one, with every change.
pub(crate) async fn fetch(cluster: Cluster, files: watch::Sender<Vec<PathBuf>>) {
    let Some(mut places) = cluster.fed_places() else { return };
    // What was offered before this began counts, too.
    places.mark_changed();
    loop {
        if places.changed().await.is_err() {
            return;
        }
        let mut pause = AGAIN;
        loop {
            // What it offers comes before it is known to be one to follow.
            cluster.is_fed().await;
            let offered = places.borrow_and_update().clone();
            if offered.edition.is_empty() {
                // It has none yet, or none that is good.
                break;
            }
            let (label, edition) = (offered.label, offered.edition);
            match cluster.fetch_places(offered.files).await {
                Ok(paths) => {
                    tracing::info!(label, edition, "place data loaded from the feed");
                    files.send_replace(paths);
                    break;
                }
                Err(why) => {
                    tracing::warn!(label, edition, why, "cannot download place data; retrying");
                    // Unless it offers something else meanwhile.
                    let _ = timeout(pause, places.changed()).await;
                    pause = (pause * 2).min(SELDOM);
                }
            }
        }
    }
}
