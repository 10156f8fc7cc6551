//! Caches API responses that are too large to fetch for every update of a page.

use crate::Result;
use crate::client::Client;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;

/// The recent responses of one route, with their parameters.
pub(super) struct Cache<P, R>(Mutex<Vec<(Instant, P, Arc<R>)>>);

impl<P, R> Default for Cache<P, R> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<P: PartialEq + Serialize, R: DeserializeOwned> Cache<P, R> {
    /// Returns the response to these parameters that is younger than `ttl`, or fetches one.
    pub(super) async fn get(
        &self,
        client: &Client,
        path: &str,
        params: P,
        ttl: Duration,
    ) -> Result<Arc<R>> {
        let mut entries = self.0.lock().await;
        entries.retain(|(at, ..)| at.elapsed() < ttl);
        if let Some((.., reply)) = entries.iter().find(|(_, known, _)| *known == params) {
            return Ok(Arc::clone(reply));
        }
        let reply = Arc::new(client.get(path, &params).await?);
        entries.push((Instant::now(), params, Arc::clone(&reply)));
        Ok(reply)
    }
}
