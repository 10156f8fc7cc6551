//! Maintains the secrets for DNS cookies. All nodes use the same secrets, because clients of an anycast address can
//! reach any node. Members derive the secrets from the cluster key and the current day, and observers fetch them from
//! their upstream node.
//!
//! ```text
//!  member:   cluster key, day --> secrets --> Publication
//!                                    '--/feed/v1/cookie-secrets--> observer --> Publication, downstream observers
//! ```

use crate::config::CookieSecret;
use bytes::Bytes;
use gslb_clock as clock;
use gslb_consensus::raft::Cluster;
use gslb_data_path::wire::cookie::CookieSecrets;
use gslb_identity::{ClusterKey, Identity};
use gslb_serve::Publication;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

/// Interval between refreshes of the secrets.
const POLL_INTERVAL: Duration = Duration::from_secs(60);
/// Refresh interval for an observer that has not received any secrets yet.
const INITIAL_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Keeps this node's cookie secrets in sync with the cluster, and offers them to downstream observers.
pub(crate) async fn sync_secrets(
    identity: Arc<Identity>,
    cluster: Cluster,
    publication: Arc<Publication>,
    offered: Arc<watch::Sender<Bytes>>,
    configured: Option<CookieSecret>,
) {
    // Create a random fallback key. It is used by a node that lacks the cluster key, and by an observer that has not
    // received secrets yet.
    let fallback_key = match ClusterKey::create() {
        Ok(own) => own,
        Err(error) => return tracing::warn!(%error, "cannot generate a secret for DNS cookies"),
    };
    let mut received: Option<CookieSecrets> = None;
    loop {
        if identity.observer
            && configured.is_none()
            && let Ok(secrets) = cluster.fetch_cookie_secrets().await
        {
            received = postcard::from_bytes(&secrets).ok().or(received);
        }
        let secrets = received.unwrap_or_else(|| {
            let key = identity.cluster_key().ok().flatten();
            let key = key.as_ref().unwrap_or(&fallback_key);
            let secret = |day| configured.map_or_else(|| key.cookie_secret(day), |given| given.0);
            CookieSecrets::around(clock::unix_ms() / 1_000, secret)
        });
        publication.set_cookie_secrets(secrets);
        if received.is_some() || configured.is_some() || !identity.observer {
            offered.send_replace(postcard::to_vec(&secrets).unwrap_or_default().into());
        }
        sleep(if identity.observer && received.is_none() && configured.is_none() {
            INITIAL_POLL_INTERVAL
        } else {
            POLL_INTERVAL
        })
        .await;
    }
}
