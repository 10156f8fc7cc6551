//! The demo's control server and its client: kills and revives regions, and waits until all nodes have reacted.

use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use gslb_api::operations::{GetHealth, WaitForRevision};
use gslb_api::{EndpointCause, EndpointHealth, HealthReply, HealthState, WaitParams};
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

/// Interval for polling the nodes.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Timeout for the nodes to react to a killed or revived region.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(15);

pub(super) struct ControlState {
    pub(super) endpoints: Mutex<Vec<(&'static Region, Endpoints)>>,
    pub(super) nodes: Vec<SocketAddr>,
    pub(super) api: gslbctl::client::Client,
    /// The name that is queried to show where clients are sent.
    pub(super) name: Name,
    pub(super) clients: Vec<(&'static Region, Ipv4Addr)>,
    pub(super) card: Arc<Card>,
}

impl ControlState {
    /// Waits until every node gives an expected answer to clients of `region`, and returns the last answer.
    pub(super) async fn wait_for_answers(
        &self,
        region: &Region,
        is_expected: impl Fn(&[IpAddr]) -> bool,
    ) -> Vec<IpAddr> {
        let mut answer = Vec::new();
        let Some((_, client)) = self.clients.iter().find(|(r, _)| r.id == region.id) else {
            return answer;
        };
        for node in &self.nodes {
            let mut ticks = gslb_clock::ticks(POLL_INTERVAL);
            loop {
                ticks.tick().await;
                answer = addresses(*node, &self.name, *client).await.unwrap_or_default();
                if is_expected(&answer) {
                    break;
                }
            }
        }
        answer
    }

    /// Waits until the probes find the endpoints of `region` up or down, and every node serves that verdict. Returns
    /// the health of these endpoints.
    ///
    /// Polling with DNS queries would add to the regions' load, and drains or weights can hide a verdict from them.
    async fn wait_for_verdict(&self, region: &Region, up: bool) -> Vec<EndpointHealth> {
        let is_settled = |endpoint: &EndpointHealth| {
            // A recovered endpoint is degraded until its cooldown ends.
            let is_cooling_down = up && endpoint.degraded.is_some();
            endpoint.agreed_up == Some(up) && !is_cooling_down
                || endpoint.why == EndpointCause::Frozen
        };
        let mut ticks = gslb_clock::ticks(POLL_INTERVAL);
        loop {
            ticks.tick().await;
            // Retry after an error, because the user may have killed a node.
            let health = self.api.get(GetHealth).await;
            let Ok(HealthReply { revision, mut endpoints, .. }) = health else { continue };
            endpoints.retain(|endpoint| endpoint.region == region.id);
            if endpoints.iter().all(is_settled) {
                let params = WaitParams { revision, timeout: "1s".to_owned() };
                let reply = self.api.get_with(WaitForRevision, &params).await;
                if reply.is_ok_and(|reply| reply.serving.len() >= self.nodes.len()) {
                    return endpoints;
                }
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
    let event =
        format!("the endpoints of {} are {}", region.id, if up { "up again" } else { "down" });
    let settled = timeout(SETTLE_TIMEOUT, async {
        let health = state.wait_for_verdict(region, up).await;
        (health, state.wait_for_answers(region, |answer| !answer.is_empty()).await)
    });
    let Ok((health, answer)) = settled.await else {
        let text = format!("{event}, but not all nodes have reacted: see gslbctl status\n");
        return (StatusCode::GATEWAY_TIMEOUT, text);
    };
    let text = format!(
        "{event}; after {} ms all three nodes send clients in {} to {}\n{}",
        began.elapsed().as_millis(),
        region.label,
        describe_regions(&answer),
        health.iter().find_map(|endpoint| explain(endpoint, up)).unwrap_or_default()
    );
    (StatusCode::OK, text)
}

/// Explains why the answers do not follow the probes of an endpoint. Returns `None` if they do.
fn explain(endpoint: &EndpointHealth, up: bool) -> Option<String> {
    let EndpointHealth { id, region, state, why, .. } = endpoint;
    let clear = |target| format!("{target} is still {state}; `gslbctl clear {target}` ends that");
    let note = match why {
        EndpointCause::Frozen => {
            "the mass-failure brake holds the last verdicts: see gslbctl status".to_owned()
        }
        _ if *state == HealthState::Failing => {
            format!("{region} keeps its clients although it fails: see gslbctl status")
        }
        EndpointCause::OwnOverride if up => clear(id),
        EndpointCause::RegionOverride if up => clear(region),
        _ => return None,
    };
    Some(format!("note: {note}\n"))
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
    format!(
        "no demo is running at {at}: start one with `gslb-node demo`, or pass its address with --at"
    )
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
