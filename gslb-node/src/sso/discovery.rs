//! Fetches and caches the endpoints and keys of providers (OpenID Connect Discovery 4).

use super::id_token::{Key, parse_keys};
use crate::config::OutboundConfig;
use crate::outbound;
use gslb_state::sso::{Provider, ProviderUse};
use parking_lot::Mutex;
use reqwest::header::ACCEPT;
use reqwest::{Client, RequestBuilder, StatusCode};
use serde::Deserialize;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The timeout of one request. A sign-in makes up to four, within the 15 s for which `gslbctl` waits.
const TIMEOUT: Duration = Duration::from_millis(3_500);
const RESPONSE_BYTES_MAX: usize = 1 << 20;
/// The age at which the data is fetched again.
pub(super) const REFRESH_AGE: Duration = Duration::from_secs(3_600);
/// How long the data is used while fetching fails.
const AGE_MAX: Duration = Duration::from_secs(86_400);
/// The minimum time between two fetches that a stranger's token can cause.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Deserialize)]
pub(super) struct Endpoints {
    issuer: String,
    jwks_uri: String,
    pub(super) authorization_endpoint: Option<String>,
    pub(super) device_authorization_endpoint: Option<String>,
    pub(super) token_endpoint: Option<String>,
    pub(super) userinfo_endpoint: Option<String>,
    pub(super) token_endpoint_auth_methods_supported: Option<Vec<String>>,
}

pub(super) struct Discovery {
    pub(super) endpoints: Endpoints,
    pub(super) keys: Vec<Key>,
    fetched_at: Instant,
}

/// The reason for a fetch. Each has its own rate limit, so that a failed refresh delays no sign-in.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Need {
    Refresh,
    Stranger,
    Trusted,
}

#[derive(Default)]
struct Entry {
    known: Option<Arc<Discovery>>,
    /// Whether the last fetch failed.
    is_failing: bool,
    /// The end of the last fetch for each need, and its error.
    attempts: HashMap<Need, (Instant, Option<String>)>,
}

/// The cached data of one provider. The asynchronous lock admits one fetch at a time.
#[derive(Default)]
struct Slot {
    entry: Mutex<Entry>,
    fetching: tokio::sync::Mutex<()>,
}

/// The issuer and the CA of a provider.
type Source = (String, Option<String>);

pub(super) struct Discoveries {
    network: OutboundConfig,
    slots: Mutex<HashMap<Source, Arc<Slot>>>,
}

impl Discoveries {
    pub(super) fn new(network: OutboundConfig) -> Self {
        Self { network, slots: Mutex::default() }
    }

    /// Returns the data of a provider. It is fetched if it is missing, or if its keys are not `sufficient`.
    pub(super) async fn get(
        &self,
        provider: &Provider,
        sufficient: impl Fn(&[Key]) -> bool,
        is_trusted: bool,
    ) -> Result<Arc<Discovery>, String> {
        let slot = self.slot(provider);
        if let Some(known) = slot.known(AGE_MAX).filter(|it| sufficient(&it.keys)) {
            return Ok(known);
        }
        let error = slot
            .fetch(&self.network, provider, if is_trusted { Need::Trusted } else { Need::Stranger })
            .await;
        let usable = slot.known(AGE_MAX).filter(|it| error.is_none() || sufficient(&it.keys));
        usable.ok_or_else(|| {
            format!("cannot get the keys of {}: {}", provider.issuer, error.unwrap_or_default())
        })
    }

    /// Fetches the data of a provider if it is older than `age_max`, and returns the error.
    pub(super) async fn refresh(&self, provider: &Provider, age_max: Duration) -> Option<String> {
        let slot = self.slot(provider);
        let has_keys = matches!(provider.usage, ProviderUse::Workloads { keys: Some(_), .. });
        if has_keys || (slot.known(age_max).is_some() && !self.is_failing(provider)) {
            None
        } else {
            slot.fetch(&self.network, provider, Need::Refresh).await
        }
    }

    pub(super) fn is_failing(&self, provider: &Provider) -> bool {
        self.slot(provider).entry.lock().is_failing
    }

    fn slot(&self, provider: &Provider) -> Arc<Slot> {
        let key = (provider.issuer.clone(), provider.ca.clone());
        Arc::clone(self.slots.lock().entry(key).or_default())
    }
}

impl Slot {
    fn known(&self, age_max: Duration) -> Option<Arc<Discovery>> {
        self.entry.lock().known.clone().filter(|it| it.fetched_at.elapsed() < age_max)
    }

    /// Fetches the data, and returns the error. Unless the need is trusted, the result of the last attempt stands
    /// for [`RETRY_INTERVAL`].
    async fn fetch(
        &self,
        network: &OutboundConfig,
        provider: &Provider,
        need: Need,
    ) -> Option<String> {
        let _fetching = self.fetching.lock().await;
        let attempt = self.entry.lock().attempts.get(&need).cloned();
        if let Some((_, error)) =
            attempt.filter(|(at, _)| need != Need::Trusted && at.elapsed() < RETRY_INTERVAL)
        {
            return error;
        }
        let fetched = discover(network, provider).await.map(Arc::new);
        let mut entry = self.entry.lock();
        entry.is_failing = fetched.is_err();
        entry.known = fetched.clone().ok().or(entry.known.take());
        entry.attempts.insert(need, (Instant::now(), fetched.clone().err()));
        fetched.err()
    }
}

async fn discover(network: &OutboundConfig, provider: &Provider) -> Result<Discovery, String> {
    let requests = Requests::new(network, provider)?;
    let url = format!("{}/.well-known/openid-configuration", provider.issuer.trim_end_matches('/'));
    let endpoints: Endpoints = serde_json::from_slice(&requests.get(&url).await?)
        .map_err(|error| format!("{url} is no discovery document: {error}"))?;
    if endpoints.issuer != provider.issuer {
        return Err(format!("its discovery document names the issuer {:?}", endpoints.issuer));
    }
    let keys = parse_keys(&requests.get(&endpoints.jwks_uri).await?)?;
    Ok(Discovery { endpoints, keys, fetched_at: Instant::now() })
}

/// Sends the requests to one provider.
pub(super) struct Requests {
    pub(super) client: Client,
    network: OutboundConfig,
}

impl Requests {
    pub(super) fn new(network: &OutboundConfig, provider: &Provider) -> Result<Self, String> {
        Ok(Self {
            client: outbound::client(network, provider.ca.as_deref(), TIMEOUT)?,
            network: network.clone(),
        })
    }

    async fn get(&self, url: &str) -> Result<Vec<u8>, String> {
        // Kubernetes refuses a request for its keys that accepts only JSON.
        let request = self
            .client
            .get(outbound::check_url(url, &["https"])?)
            .header(ACCEPT, "application/json, */*");
        match self.fetch(request).await? {
            (StatusCode::OK, body) => Ok(body),
            (status, _) => Err(format!("HTTP {} from {url}", status.as_u16())),
        }
    }

    /// Sends a request, and returns the status and the body of the response.
    pub(super) async fn fetch(
        &self,
        request: RequestBuilder,
    ) -> Result<(StatusCode, Vec<u8>), String> {
        let (mut response, mut body) = (outbound::send(&self.network, request).await?, Vec::new());
        while let Some(chunk) = response.chunk().await.map_err(outbound::describe)? {
            body.extend_from_slice(&chunk);
            if body.len() > RESPONSE_BYTES_MAX {
                return Err(format!(
                    "the response is larger than {} MiB",
                    RESPONSE_BYTES_MAX >> 20
                ));
            }
        }
        Ok((response.status(), body))
    }
}
