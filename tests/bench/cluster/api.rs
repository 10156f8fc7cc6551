//! A client for a node's API that uses a single HTTP/2 connection.

use gslb_identity::AdminIdentity;
use gslb_tests::node::Node;
use serde_json::{Value, json};
use std::path::Path;
use std::time::Duration;

/// Request timeout. It is long because a change waits for a leader to be elected.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Debug)]
pub(crate) struct Api {
    client: reqwest::Client,
    base: String,
}

impl Api {
    /// Creates a client that authenticates with the admin certificate in `directory`.
    pub(crate) fn new(directory: &Path, node: &Node) -> Self {
        let identity = AdminIdentity::load(directory).expect("the directory has an admin identity");
        let client = reqwest::Client::builder()
            .tls_backend_preconfigured(identity.client_config().expect("a certificate"))
            .http2_prior_knowledge()
            .no_proxy()
            .tcp_nodelay(true)
            .timeout(REQUEST_TIMEOUT)
            .build()
            .expect("a client");
        Self { client, base: format!("https://{}", node.api()) }
    }

    /// Sets the weight of the region `iad`, and returns the new revision.
    pub(crate) async fn set_weight(&self, weight: u64) -> Result<String, String> {
        let body = json!({ "region": "iad", "weight": weight % 1_000, "reason": "" });
        let reply = self.post("/v1/weights", &body).await?;
        reply["revision"].as_str().map(str::to_owned).ok_or_else(|| reply.to_string())
    }

    pub(crate) async fn post(&self, path: &str, body: &Value) -> Result<Value, String> {
        let request = self.client.post(format!("{}{path}", self.base)).json(body);
        let answer = request.send().await.map_err(|error| error.to_string())?;
        let (status, text) = (answer.status(), answer.text().await.unwrap_or_default());
        if !status.is_success() {
            return Err(format!("{status}: {text}"));
        }
        Ok(serde_json::from_str(&text).unwrap_or_default())
    }

    /// Waits up to three seconds for the node to serve `revision`. Panics on timeout.
    pub(crate) async fn wait_for_revision(&self, revision: &str) {
        self.try_wait_for_revision(revision).await.expect("the node serves the revision");
    }

    /// Waits up to three seconds for the node to serve `revision`. Returns the reason on failure.
    pub(crate) async fn try_wait_for_revision(&self, revision: &str) -> Result<(), String> {
        let url = format!("{}/v1/node?at_least={revision}&wait_ms=3000", self.base);
        let answer = self.client.get(url).send().await.map_err(|error| format!("{error:?}"))?;
        let text = answer.text().await.map_err(|error| format!("{error:?}"))?;
        let report: Value = serde_json::from_str(&text).map_err(|error| error.to_string())?;
        let served = report["served"].as_str().ok_or_else(|| text.clone())?;
        if index(served) >= index(revision) {
            Ok(())
        } else {
            Err(format!("the node serves revision {served}"))
        }
    }
}

/// Returns the log index of a revision such as `1.42`.
fn index(revision: &str) -> u64 {
    revision.split_once('.').expect("history and index").1.parse().expect("an index")
}
