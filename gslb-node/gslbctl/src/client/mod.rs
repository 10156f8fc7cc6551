//! The HTTP client for the cluster's API. Any node can handle a request; if a node does not respond, the client tries
//! the next node. `requests` has a method for each form of operation, and `race` selects the node to try first.

mod own_clock;
mod race;
mod requests;
mod status;

pub(crate) use own_clock::invalid_signatures;
pub(crate) use requests::LARGE_CHANGE_TIMEOUT;
pub(crate) use status::TaggedStatus;

use crate::busy::{RetryBudget, retry_after};
use crate::context::Context;
use crate::print::Output;
use crate::{ConnectError, CtlError, Result};
use gslb_api::operations::{Method, Operation, Target};
use gslb_api::{ACCEPT_HEADER, Accepted, ErrorBody, ErrorCode, PERSON_HEADER, REMOVED_HEADER};
use gslb_identity::classify_tls_error;
use gslb_identity::crypto::random;
use parking_lot::Mutex;
use reqwest::header::{HeaderValue, IF_NONE_MATCH};
use reqwest::{RequestBuilder, Response, StatusCode, Url};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

/// Connect timeout, after which the client tries the next node.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Default request timeout. It is longer than the time for which the cluster retries internally.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);

/// The timeout of a status request to one node. It is short, so that a console page has time to try another node before
/// it reports that no node responds.
pub(super) const STATUS_TIMEOUT: Duration = Duration::from_millis(2_500);

/// The HTTP status which means that the outcome of a change is unknown.
const STATUS_UNKNOWN_OUTCOME: u16 = 504;

/// An authenticated API client that fails over between nodes and gives each change a unique ID.
#[derive(Clone)]
pub struct Client {
    http: reqwest::Client,
    servers: Vec<String>,
    /// Index in `servers` of the node that responded last. That node is tried first, which avoids waiting for a dead
    /// node twice.
    preferred: Arc<AtomicUsize>,
    /// Whether `preferred` has been set to a server that responded.
    has_selected: Arc<AtomicBool>,
    /// Bearer token, sent instead of a client certificate.
    token: Option<String>,
    /// In a team console, the IP address of the browser that requested the current change.
    user_address: Arc<Mutex<Option<String>>>,
    /// The output on which waits for a busy node are reported.
    output: Option<Output>,
    pub(crate) accepted: Option<Accepted>,
    /// The ID of the changes. `None` gives each change a new one.
    change_id: Option<u128>,
    /// The entity tag of a reply that the node need not send again.
    known_tag: Option<HeaderValue>,
}

/// The content type and bytes of a request body, if there is a body.
type Payload = Option<(&'static str, Vec<u8>)>;

impl Client {
    pub fn new(context: &Context) -> Result<Self> {
        if context.servers().is_empty() {
            let path = context.path().display();
            let hint = "lists no servers yet: create the first node with `gslbctl node add`";
            return Err(CtlError::Context(format!("{path} {hint}")));
        }
        let http = reqwest::Client::builder()
            .tls_backend_preconfigured(context.tls()?)
            .connect_timeout(CONNECT_TIMEOUT)
            // Drop idle connections before the node does. A request would fail if it were sent just as the node closes
            // the connection.
            .pool_idle_timeout(gslb_listener::HEADER_TIMEOUT / 2)
            .redirect(reqwest::redirect::Policy::none())
            .no_proxy()
            .https_only(true)
            .build()
            .map_err(|error| {
                CtlError::Context(format!("TLS cannot be set up: {}", root_cause(&error)))
            })?;
        let (servers, token) = (context.servers().to_vec(), context.token()?);
        let (preferred, has_selected, user_address) = Default::default();
        Ok(Self {
            http,
            servers,
            preferred,
            has_selected,
            token,
            user_address,
            output: None,
            accepted: None,
            change_id: None,
            known_tag: None,
        })
    }

    pub fn with_token(self, token: &str) -> Self {
        Self { token: Some(token.to_owned()), ..self }
    }

    /// Returns a client that reports on the terminal when it waits for a busy node.
    pub fn with_progress(self, output: Output) -> Self {
        Self { output: Some(output), ..self }
    }

    /// Returns a client whose changes have this ID. The cluster commits equal changes with one ID only once.
    pub(crate) fn with_change_id(&self, id: u128) -> Self {
        Self { change_id: Some(id), ..self.clone() }
    }

    pub(crate) fn servers(&self) -> &[String] {
        &self.servers
    }

    /// Returns a client that sends its requests only to `server`.
    pub(crate) fn for_server(&self, server: &str) -> Self {
        Self {
            servers: vec![server.to_owned()],
            preferred: Arc::default(),
            has_selected: Arc::new(AtomicBool::new(true)),
            ..self.clone()
        }
    }

    /// Returns a client that sends its requests only to the server that responded last.
    pub(crate) fn without_failover(&self) -> Self {
        let preferred = self.servers.get(self.preferred.load(Ordering::Relaxed));
        self.for_server(preferred.map_or("", String::as_str))
    }

    /// Returns the shared variable that holds the IP address of the console user. Changes are sent on behalf of that
    /// user.
    pub(super) fn user_address(&self) -> Arc<Mutex<Option<String>>> {
        Arc::clone(&self.user_address)
    }

    /// Sends a request to the first node that accepts it, and retries while nodes are busy. All attempts carry the same
    /// change ID, so a change is applied at most once.
    async fn send<O: Operation<Query: Serialize>>(
        &self,
        target: Target<O>,
        params: &O::Query,
        payload: &Payload,
        timeout: Duration,
    ) -> Result<Response> {
        let segments: Vec<&str> = target.segments().collect();
        self.send_to_any(O::METHOD, &segments, &query(params)?, payload, timeout).await
    }

    /// Implements [`Self::send`]. It has no type parameter, so that it is compiled once for all operations.
    async fn send_to_any(
        &self,
        method: Method,
        path: &[&str],
        query: &[(String, String)],
        payload: &Payload,
        timeout: Duration,
    ) -> Result<Response> {
        let is_change = method != Method::Get;
        let id = is_change.then(|| self.change_id.map_or_else(change_id, Ok)).transpose()?;
        self.select_server(timeout.min(REQUEST_TIMEOUT)).await?;
        let (mut failed, budget) = (Failures::default(), RetryBudget::new());
        // A node that was removed from the cluster has stale state. Its response is used only if no other node
        // responds.
        let (mut servers, mut removed) = (self.servers_in_order(), None);
        let mut is_last_resort = false;
        loop {
            let mut busy: Option<(&str, Duration)> = None;
            for server in std::mem::take(&mut servers) {
                let request = self.http.request(http_method(method), url(server, path, query)?);
                let request = self.add_headers_and_body(request.timeout(timeout), id, payload);
                let response = match request.send().await {
                    Ok(response) if is_from_removed_node(&response) && !is_last_resort => {
                        removed = removed.or(Some(server));
                        continue;
                    }
                    Ok(response)
                        if response.status().is_success() || is_not_modified(&response) =>
                    {
                        let index = self.servers.iter().position(|candidate| candidate == server);
                        self.preferred.store(index.unwrap_or_default(), Ordering::Relaxed);
                        return Ok(response);
                    }
                    Ok(response) => response,
                    Err(error) => {
                        failed.record_transport_error(server, &error, is_change);
                        continue;
                    }
                };
                let pause = retry_after(response.headers());
                let (status, body) = refusal(server, response).await;
                // If the caller is rate limited, do not try the next node, because that node would limit the caller
                // too.
                let is_rate_limited = body.code == ErrorCode::TooManyRequests;
                match (status, pause) {
                    (429 | 503, Some(pause)) => {
                        busy = busy.filter(|(_, least)| *least <= pause).or(Some((server, pause)));
                    }
                    // This node may be partitioned, so try the next node. The change ID prevents applying the change
                    // twice.
                    (503 | 504, _) => {}
                    _ => return Err(CtlError::Refused { status, body }),
                }
                failed.record_refusal(status, body);
                if is_rate_limited {
                    break;
                }
            }
            match busy {
                Some((server, pause)) if budget.wait(server, pause, self.output).await => {
                    (servers, is_last_resort) = (self.servers_in_order(), false);
                }
                _ if !is_last_resort && failed.refused.is_none() && removed.is_some() => {
                    (servers, is_last_resort) = (removed.into_iter().collect(), true);
                }
                _ => return Err(self.explain_timeouts(failed.into_error(), timeout).await),
            }
        }
    }

    fn add_headers_and_body(
        &self,
        mut request: RequestBuilder,
        id: Option<u128>,
        payload: &Payload,
    ) -> RequestBuilder {
        if let Some(id) = id {
            request = request.header("gslb-client", format!("{id:032x}")).header("gslb-seq", 1);
        }
        if let Some(tag) = &self.known_tag {
            request = request.header(IF_NONE_MATCH, tag);
        }
        if let Some(person) = &*self.user_address.lock() {
            request = request.header(PERSON_HEADER, person);
        }
        if let Some(accepted) = &self.accepted {
            request = request.header(ACCEPT_HEADER, accepted.to_string());
        }
        if let Some(token) = &self.token {
            request = request.bearer_auth(token);
        }
        if let Some((kind, body)) = payload {
            request = request.header("content-type", *kind).body(body.clone());
        }
        request
    }
}

/// Generates a random ID for one change.
fn change_id() -> Result<u128> {
    let mut id = [0; 16];
    random(&mut id).map_err(|error| CtlError::File(error.to_string()))?;
    Ok(u128::from_be_bytes(id))
}

/// The failures collected while trying the nodes in turn.
#[derive(Default)]
struct Failures {
    tried: Vec<(String, ConnectError)>,
    refused: Option<(u16, ErrorBody)>,
}

impl Failures {
    /// Records an error response. An earlier response that reported an unknown outcome is never overwritten, because
    /// the change may have been applied even if other nodes refuse it later.
    fn record_refusal(&mut self, status: u16, body: ErrorBody) {
        if self.refused.as_ref().is_none_or(|(before, _)| *before != STATUS_UNKNOWN_OUTCOME) {
            self.refused = Some((status, body));
        }
    }

    fn record_transport_error(&mut self, server: &str, error: &reqwest::Error, is_change: bool) {
        self.tried.push((server.to_owned(), connect_error(error)));
        if is_change && !error.is_connect() {
            let message = format!(
                "{server} received the request but did not answer ({}): the change may or may not \
                 have been made. Check gslbctl audit before you try again",
                connect_error(error)
            );
            self.record_refusal(
                STATUS_UNKNOWN_OUTCOME,
                ErrorBody::new(ErrorCode::UnknownOutcome, message),
            );
        }
    }

    fn into_error(self) -> CtlError {
        match self.refused {
            Some((status, body)) => CtlError::Refused { status, body },
            None => CtlError::Unreachable(self.tried),
        }
    }
}

fn http_method(method: Method) -> reqwest::Method {
    match method {
        Method::Get => reqwest::Method::GET,
        Method::Post => reqwest::Method::POST,
        Method::Put => reqwest::Method::PUT,
        Method::Delete => reqwest::Method::DELETE,
    }
}

/// Returns the URL of an operation without inputs on one server.
fn url_of<O: Operation<PathValue = ()>>(server: &str, operation: O) -> Result<Url> {
    let target = Target::from(operation);
    url(server, &Vec::from_iter(target.segments()), &[])
}

fn is_not_modified(response: &Response) -> bool {
    response.status() == StatusCode::NOT_MODIFIED
}

fn is_from_removed_node(response: &Response) -> bool {
    response.headers().contains_key(REMOVED_HEADER)
}

/// Returns the HTTP status and error body of an unsuccessful response.
async fn refusal(server: &str, response: Response) -> (u16, ErrorBody) {
    let status = response.status().as_u16();
    let text = response.text().await.unwrap_or_default();
    let body = serde_json::from_str::<ErrorBody>(&text).unwrap_or_else(|_| {
        ErrorBody::new(ErrorCode::Answer, format!("{server} answered {status}: {}", text.trim()))
    });
    (status, body)
}

/// Converts `params` to query string pairs, omitting null fields.
fn query(params: &impl Serialize) -> Result<Vec<(String, String)>> {
    let value = serde_json::to_value(params).map_err(|e| CtlError::Response(e.to_string()))?;
    let text = |value: &serde_json::Value| match value {
        serde_json::Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    Ok(match value {
        serde_json::Value::Object(fields) => fields
            .iter()
            .filter(|(_, value)| !value.is_null())
            .map(|(key, value)| (key.clone(), text(value)))
            .collect(),
        _ => Vec::new(),
    })
}

/// Builds a URL on `server`, and escapes each segment of `path`.
fn url(server: &str, path: &[&str], query: &[(String, String)]) -> Result<Url> {
    // The URL parser drops these characters, so the request would act on an object with another name.
    if path.iter().any(|segment| segment.contains(['\n', '\r', '\t'])) {
        return Err(CtlError::Usage("a name cannot contain a line break or a tab".to_owned()));
    }
    let mut url = Url::parse(server).map_err(|e| CtlError::Context(format!("{server}: {e}")))?;
    if let Ok(mut segments) = url.path_segments_mut() {
        segments.clear().extend(path);
    }
    if !query.is_empty() {
        url.query_pairs_mut().extend_pairs(query);
    }
    Ok(url)
}

async fn json<T: DeserializeOwned>(response: Response) -> Result<T> {
    let url = response.url().clone();
    let bytes = response.bytes().await.map_err(|error| CtlError::Response(root_cause(&error)))?;
    serde_json::from_slice(&bytes).map_err(|error| {
        let hint = "do the node and this gslbctl have different versions?";
        CtlError::Response(format!("cannot read the answer from {url}: {error}; {hint}"))
    })
}

/// Classifies a transport error as a TLS error, a timeout or another failure.
fn connect_error(error: &reqwest::Error) -> ConnectError {
    match classify_tls_error(error) {
        Some(trouble) => ConnectError::Tls(trouble),
        None if error.is_timeout() => ConnectError::TimedOut,
        None => ConnectError::Other(root_cause(error)),
    }
}

/// Returns the message of the innermost source of `error`.
fn root_cause(error: &dyn std::error::Error) -> String {
    let mut innermost = error;
    while let Some(source) = innermost.source() {
        innermost = source;
    }
    innermost.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::ConfigParams;
    use std::assert_matches;

    #[test]
    fn later_refusal_does_not_hide_unknown_outcome() {
        let body = |code: &str| ErrorBody::new(code.into(), "");
        let mut failed = Failures::default();
        failed.record_refusal(503, body("no_leader"));
        failed.record_refusal(504, body("unknown_outcome"));
        failed.record_refusal(503, body("no_quorum"));
        assert_eq!(failed.into_error().body().code, ErrorCode::UnknownOutcome);
        assert_eq!(Failures::default().into_error().body().code, ErrorCode::Unreachable);
    }

    #[test]
    fn name_with_a_line_break_is_refused() {
        assert_matches!(url("https://h:1", &["v1", "keys", "n\nl"], &[]), Err(CtlError::Usage(_)));
    }

    #[test]
    fn path_and_parameters_are_escaped() {
        let params = ConfigParams {
            expect: Some("1.42 &".to_owned()),
            dry_run: true,
            ..ConfigParams::default()
        };
        let query = query(&params).unwrap();
        let url = url("https://h:1", &["v1", "nodes", "a b/c"], &query).unwrap();
        assert_eq!(url.as_str(), "https://h:1/v1/nodes/a%20b%2Fc?dry_run=true&expect=1.42+%26");
    }
}
