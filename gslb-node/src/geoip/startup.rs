//! Delays opening the DNS listeners at startup until the node steers by the rolled-out GeoIP files. The wait ends early
//! if the files cannot be obtained.

use futures::future::join_all;
use gslb_model::digest::hex;
use gslb_state::feed::GeoIpFileInfo;
use std::time::Duration;
use tokio::time::{sleep, timeout};

use super::Geoip;
use super::routes::PEER_PATH;
use crate::fallback::Fallback;

/// Time allowed to download, load and compile the files. After that the node answers with the data that it has.
const TIMEOUT: Duration = Duration::from_secs(60);

const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) async fn wait_for_rollout(geoip: &Geoip, fallback: &Fallback) {
    let served = async {
        let mut compiled = geoip.served.clone();
        while geoip.lacks_rollout(&fallback.filter(&geoip.context.cluster.state())) {
            // Poll in addition to waiting for a new table. The state may switch to a rollout that is already served,
            // which produces no new table.
            if let Ok(Err(_)) = timeout(POLL_INTERVAL, compiled.changed()).await {
                return;
            }
        }
    };
    tokio::select! {
        biased;
        () = served => {}
        file = unavailable_file(geoip) => {
            tracing::warn!(file, "no reachable node has this rolled-out GeoIP file: using this node's own data");
        }
        () = sleep(TIMEOUT) => {
            tracing::warn!("timed out waiting for the rolled-out GeoIP files: using this node's own data");
        }
    }
}

/// Returns the name of a file of the active rollout once that file turns out to be unavailable.
async fn unavailable_file(geoip: &Geoip) -> String {
    loop {
        for file in &geoip.context.cluster.state().places.active.files {
            if !may_be_available(geoip, file).await {
                return file.name.clone();
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns whether this node or a reachable member may have the file. A file can be missing everywhere, for example
/// after a backup without it was restored.
async fn may_be_available(geoip: &Geoip, file: &GeoIpFileInfo) -> bool {
    if geoip.store.contains(file) {
        return true;
    }
    let (cluster, state) = (&geoip.context.cluster, geoip.context.cluster.state());
    let status = cluster.status();
    // Request the empty chunk at the end of the file, which only tests whether the file exists.
    let path = format!("{PEER_PATH}{}?from={}", hex(&file.sha256), file.bytes);
    let may_have = async |id: u64| match cluster.peer(id).get(&path).await {
        Ok((code, _)) => code != 404,
        // If the request to the leader fails, assume that the leader has the file. It was reachable a moment ago, and
        // usually has the file.
        Err(_) => status.leader == Some(id),
    };
    let others = state.serving_members().map(|(id, _)| id).filter(|id| *id != status.node_id);
    join_all(others.map(may_have)).await.contains(&true)
}
