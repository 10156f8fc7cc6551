//! A blocking client for a node's API.

use gslb_identity::AdminIdentity;
use gslb_slowdown::scaled;
use gslb_tests::node::Node;
use reqwest::{Method, StatusCode};
use serde_json::Value;
use std::path::Path;
use std::time::Duration;
use tokio::runtime::Handle;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub(crate) struct Api {
    runtime: Handle,
    client: reqwest::Client,
    base: String,
}

impl Api {
    /// Creates a client that authenticates with the admin certificate in `directory`.
    pub(crate) fn new(runtime: &Handle, directory: &Path, node: &Node) -> Self {
        let identity = AdminIdentity::load(directory).expect("the directory has an admin identity");
        let client = reqwest::Client::builder()
            .tls_backend_preconfigured(identity.client_config().expect("a certificate"))
            .http2_prior_knowledge()
            .no_proxy()
            .tcp_nodelay(true)
            .connect_timeout(scaled(Duration::from_secs(1)))
            .timeout(scaled(REQUEST_TIMEOUT))
            .build()
            .expect("a client");
        Self { runtime: runtime.clone(), client, base: format!("https://{}", node.api()) }
    }

    pub(crate) fn get(&self, path: &str) -> Result<Value, String> {
        match self.request(Method::GET, path, &[], None)? {
            (StatusCode::OK, reply) if !reply.is_null() => Ok(reply),
            (status, reply) => Err(format!("{status}: {reply}")),
        }
    }

    /// Sends a request with the given headers, and returns the status and the body. A body that is not JSON is returned
    /// as null.
    pub(crate) fn request(
        &self,
        method: Method,
        path: &str,
        headers: &[(&str, String)],
        body: Option<&Value>,
    ) -> Result<(StatusCode, Value), String> {
        let mut request = self.client.request(method, format!("{}{path}", self.base));
        for (name, value) in headers {
            request = request.header(*name, value);
        }
        let request = body.into_iter().fold(request, |request, body| request.json(body));
        self.runtime.block_on(async {
            let answer = request.send().await.map_err(|error| error.to_string())?;
            let status = answer.status();
            let text = answer.text().await.map_err(|error| error.to_string())?;
            Ok((status, serde_json::from_str(&text).unwrap_or_default()))
        })
    }
}
