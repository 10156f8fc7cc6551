//! Caches API responses that are too large to fetch for every update of a page.

use crate::Result;
use crate::client::Client;
use gslb_api::operations::Operation;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;

/// The recent responses of one operation, with their parameters.
pub(super) struct Cache<O: Operation>(Mutex<Vec<Entry<O>>>);

type Entry<O> = (Instant, <O as Operation>::Query, Arc<<O as Operation>::Reply>);

impl<O: Operation> Default for Cache<O> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<O> Cache<O>
where
    O: Operation<PathValue = (), Query: PartialEq + Serialize, Body = (), Reply: DeserializeOwned>,
{
    /// Returns the response to these parameters that is younger than `ttl`, or fetches one.
    pub(super) async fn get(
        &self,
        client: &Client,
        operation: O,
        params: O::Query,
        ttl: Duration,
    ) -> Result<Arc<O::Reply>> {
        let mut entries = self.0.lock().await;
        entries.retain(|(at, ..)| at.elapsed() < ttl);
        if let Some((.., reply)) = entries.iter().find(|(_, known, _)| *known == params) {
            return Ok(Arc::clone(reply));
        }
        let reply = Arc::new(client.get_with(operation, &params).await?);
        entries.push((Instant::now(), params, Arc::clone(&reply)));
        Ok(reply)
    }
}
