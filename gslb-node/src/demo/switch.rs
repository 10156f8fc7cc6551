//! The demo's control server and its client: kills and revives regions, and waits until the DNS answers have changed.

use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use hickory_proto::rr::Name;
use reqwest::{Client, Method};
use std::io::{self, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use super::card::Card;
use super::dns_query::addresses;
use super::endpoints::{Endpoints, REGIONS, Region};

/// Interval for querying the nodes while waiting for their answers to change. These queries count as demand, so a
/// shorter interval would overload the regions.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Timeout for the DNS answers to change.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(15);

pub(super) struct ControlState {
    pub(super) endpoints: Mutex<Vec<(&'static Region, Endpoints)>>,
    pub(super) nodes: Vec<SocketAddr>,
    /// The name that is queried to detect whether the answers have changed.
    pub(super) name: Name,
    pub(super) clients: Vec<(&'static Region, Ipv4Addr)>,
    pub(super) card: Arc<Card>,
}

impl ControlState {
    /// Waits until every node gives the expected answer to clients of `region`, and returns the last answer. If
    /// `expect_local` is true, the answer must contain all endpoints of that region. Otherwise it must contain only
    /// endpoints of other regions.
    pub(super) async fn wait_for_answers(
        &self,
        region: &Region,
        expect_local: bool,
    ) -> Result<Vec<IpAddr>, String> {
        let Some((_, client)) = self.clients.iter().find(|(r, _)| r.id == region.id) else {
            return Ok(Vec::new());
        };
        let all = async {
            let mut answer = Vec::new();
            for node in &self.nodes {
                answer = self.wait_for_node(*node, *client, region, expect_local).await;
            }
            answer
        };
        timeout(SETTLE_TIMEOUT, all).await.map_err(|_| {
            let outcome = if expect_local { "did not come back" } else { "did not move" };
            let detail = format!("the answers for clients in {} {outcome}", region.label);
            format!("the nodes do not give the expected answers: {detail}")
        })
    }

    async fn wait_for_node(
        &self,
        node: SocketAddr,
        client: Ipv4Addr,
        region: &Region,
        expect_local: bool,
    ) -> Vec<IpAddr> {
        let own = region.addresses();
        let mut ticks = gslb_clock::ticks(POLL_INTERVAL);
        loop {
            ticks.tick().await;
            let found = addresses(node, &self.name, client).await.unwrap_or_default();
            let is_whole = if expect_local { found.len() == own.len() } else { !found.is_empty() };
            if is_whole && found.iter().all(|address| own.contains(address) == expect_local) {
                return found;
            }
        }
    }
}

pub(super) fn routes(state: Arc<ControlState>) -> Router {
    Router::new()
        .route("/kill/{region}", post(|state, region| set_region_up(state, region, false)))
        .route("/revive/{region}", post(|state, region| set_region_up(state, region, true)))
        .route("/more", get(async |state: State<Arc<ControlState>>| state.card.more()))
        .with_state(state)
}

type TextResponse = (StatusCode, String);

async fn set_region_up(
    state: State<Arc<ControlState>>,
    Path(region): Path<String>,
    up: bool,
) -> TextResponse {
    let Some(region) = Region::find(&region) else {
        return (StatusCode::NOT_FOUND, format!("there is no region {region}: eu, na or as\n"));
    };
    let began = Instant::now();
    let mut all = state.endpoints.lock().await;
    let Some((_, endpoints)) = all.iter_mut().find(|(r, _)| r.id == region.id) else {
        return (StatusCode::NOT_FOUND, "this region has no endpoints\n".to_owned());
    };
    if up {
        if let Err(error) = endpoints.revive().await {
            return (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n"));
        }
    } else {
        endpoints.kill().await;
    }
    drop(all);
    match state.wait_for_answers(region, up).await {
        Ok(answer) => {
            let took = began.elapsed().as_millis();
            let status = if up { "are up again" } else { "are down" };
            let text = format!(
                "the endpoints of {} {status}; after {took} ms all three nodes send clients in {} to {}\n",
                region.id,
                region.label,
                describe_regions(&answer)
            );
            (StatusCode::OK, text)
        }
        Err(error) => (StatusCode::GATEWAY_TIMEOUT, format!("{error}\n")),
    }
}

/// Describes an answer by listing each of its regions with that region's addresses.
fn describe_regions(answer: &[IpAddr]) -> String {
    let describe = |region: &Region| {
        let own = region.addresses();
        let in_region = answer.iter().filter(|address| own.contains(address));
        let in_region: Vec<String> = in_region.map(ToString::to_string).collect();
        (!in_region.is_empty()).then(|| format!("{} ({})", region.label, in_region.join(", ")))
    };
    REGIONS.iter().filter_map(describe).collect::<Vec<_>>().join(" and ")
}

/// Kills or revives a region of the demo that listens at `at`, and prints the result.
pub async fn switch(at: SocketAddr, region: &str, up: bool) -> Result<(), String> {
    let verb = if up { "revive" } else { "kill" };
    let text = call(at, Method::POST, &format!("{verb}/{region}")).await?;
    let text = text.ok_or_else(|| no_demo_error(at))?;
    let _ = io::stdout().write_all(text.as_bytes());
    Ok(())
}

/// Fetches the additional example commands from the demo at `at`. Returns `None` if no demo is running there.
pub(super) async fn fetch_more(at: SocketAddr) -> Result<Option<String>, String> {
    call(at, Method::GET, "more").await
}

/// Returns the error message for an address at which no demo is running.
pub(super) fn no_demo_error(at: SocketAddr) -> String {
    format!("no demo is running at {at}: use the --at address that the demo printed")
}

/// Sends a request to the demo at `at`. Returns `None` if nothing listens there.
async fn call(at: SocketAddr, method: Method, path: &str) -> Result<Option<String>, String> {
    let client = Client::builder().tls_backend_preconfigured(plain_only()?).no_proxy().build();
    let client = client.map_err(|error| error.to_string())?;
    let answer = match client.request(method, format!("http://{at}/{path}")).send().await {
        Ok(answer) => answer,
        Err(error) if error.is_connect() => return Ok(None),
        Err(error) => return Err(format!("the program at {at} is not a demo: {error}")),
    };
    let (status, text) = (answer.status(), answer.text().await);
    let text = text.map_err(|error| error.to_string())?;
    if status.is_success() { Ok(Some(text)) } else { Err(text.trim_end().to_owned()) }
}

/// Returns a TLS configuration without trusted roots, for a client that only uses plain HTTP.
fn plain_only() -> Result<rustls::ClientConfig, String> {
    let provider = gslb_identity::crypto::provider();
    let builder = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?;
    Ok(builder.with_root_certificates(rustls::RootCertStore::empty()).with_no_client_auth())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::demo::{files::CAPACITY, visitors::QUERY_INTERVAL};

    #[test]
    fn one_region_can_serve_the_visitors_and_the_polling() {
        let rate = 1.0 / POLL_INTERVAL.as_secs_f64() + 1.0 / QUERY_INTERVAL.as_secs_f64();
        // Leave room for the user's own queries.
        assert!(rate <= 0.8 * f64::from(CAPACITY), "{rate} queries per second");
    }
}
