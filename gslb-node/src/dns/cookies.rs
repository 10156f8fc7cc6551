//! What DNS cookies are made with. Clients of an anycast address reach any node, so all have the same secrets.
//!
//! ```text
//!  member:   cluster key, day --> secrets --> Publication
//!                                    '--/feed/v1/cookie-secrets--> observer --> Publication, and those behind it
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

/// How often it is looked whether there are new ones.
const LOOK: Duration = Duration::from_secs(60);
/// The same for an observer that was told of none yet.
const LOOK_FIRST: Duration = Duration::from_secs(1);

/// Keeps the secrets of a node those of its cluster, and offers them to its followers.
pub(crate) async fn follow(
    identity: Arc<Identity>,
    cluster: Cluster,
    publication: Arc<Publication>,
    offered: Arc<watch::Sender<Bytes>>,
    given: Option<CookieSecret>,
) {
    // For a node without the cluster's key, and an observer that has heard nobody yet.
    let own = match ClusterKey::create() {
        Ok(own) => own,
        Err(error) => return tracing::warn!(%error, "cannot make DNS cookies"),
    };
    let mut told: Option<CookieSecrets> = None;
    loop {
        if identity.observer
            && given.is_none()
            && let Ok(secrets) = cluster.fetch_cookie_secrets().await
        {
            told = postcard::from_bytes(&secrets).ok().or(told);
        }
        let secrets = told.unwrap_or_else(|| {
            let key = identity.cluster_key().ok().flatten();
            let key = key.as_ref().unwrap_or(&own);
            let secret = |day| given.map_or_else(|| key.cookie_secret(day), |given| given.0);
            CookieSecrets::around(clock::unix_ms() / 1_000, secret)
        });
        publication.set_cookie_secrets(secrets);
        if told.is_some() || given.is_some() || !identity.observer {
            offered.send_replace(postcard::to_stdvec(&secrets).unwrap_or_default().into());
        }
        sleep(if identity.observer && told.is_none() && given.is_none() {
            LOOK_FIRST
        } else {
            LOOK
        })
        .await;
    }
}
