//! Sends the join request of a node that has only a token and no certificate yet.

use super::error::JoinError;
use gslb_api::operations::{JoinCluster, Operation};
use gslb_api::{ErrorBody, JoinReply, JoinRequest};
use gslb_consensus::dial::with_causes;
use gslb_identity::{TlsTrouble, TokenFile, classify_tls_error};
use reqwest::{Client, StatusCode};
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use std::time::Duration;

/// The connection timeout. A node that does not accept a connection within this time is skipped.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for the whole request. It must exceed the 10 s for which the cluster retries internally.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

enum JoinOutcome {
    Admitted(Box<JoinReply>),
    /// This node is unreachable or cannot admit nodes right now. Another node may succeed.
    TryNext(String),
    Refused(String),
}

/// Sends the join request to each of `addresses` in turn, until a node admits or refuses this node.
pub(super) async fn request_join(
    token: &TokenFile,
    addresses: &[String],
    request: &str,
) -> Result<JoinReply, JoinError> {
    let client = client(token)?;
    let body = JoinRequest { token: token.token.clone(), request: request.to_owned() };
    let mut errors = Vec::new();
    for address in addresses {
        match try_node(&client, address, &body).await {
            JoinOutcome::Admitted(reply) => return Ok(*reply),
            JoinOutcome::TryNext(message) => errors.push(format!("{address}: {message}")),
            JoinOutcome::Refused(message) => return Err(JoinError::Refused(message)),
        }
    }
    Err(JoinError::Unreachable(errors.join("; ")))
}

/// Builds an HTTP client that only trusts servers with a certificate from the cluster's CA.
fn client(token: &TokenFile) -> Result<Client, JoinError> {
    let broken = |error: &dyn std::fmt::Display| JoinError::Token(format!("authority: {error}"));
    let mut roots = RootCertStore::empty();
    for ca in CertificateDer::pem_slice_iter(token.authority.as_bytes()) {
        let ca = ca.map_err(|error| broken(&error))?;
        roots.add(ca).map_err(|error| broken(&error))?;
    }
    if roots.is_empty() {
        return Err(broken(&"it contains no certificate"));
    }
    let provider = gslb_identity::crypto::provider();
    let config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(|error| broken(&error))?
        .with_root_certificates(roots)
        .with_no_client_auth();
    Client::builder()
        .tls_backend_preconfigured(config)
        .connect_timeout(CONNECT_TIMEOUT)
        .timeout(REQUEST_TIMEOUT)
        .redirect(reqwest::redirect::Policy::none())
        .no_proxy()
        .https_only(true)
        .build()
        .map_err(|error| broken(&error))
}

async fn try_node(client: &Client, address: &str, request: &JoinRequest) -> JoinOutcome {
    let answer = match client
        .post(format!("https://{address}{}", JoinCluster::PATH))
        .json(request)
        .send()
        .await
    {
        Ok(answer) => answer,
        Err(error) => {
            let reason = match classify_tls_error(&error) {
                Some(TlsTrouble::OtherCluster) => {
                    "it belongs to another cluster than the token: check the address".to_owned()
                }
                _ => with_causes(&error),
            };
            return JoinOutcome::TryNext(reason);
        }
    };
    let status = answer.status();
    let body = match answer.bytes().await {
        Ok(body) => body,
        Err(error) => return JoinOutcome::TryNext(with_causes(&error)),
    };
    if status == StatusCode::OK {
        return match serde_json::from_slice(&body) {
            Ok(reply) => JoinOutcome::Admitted(Box::new(reply)),
            // Do not include the response body in the error, because it may contain the cluster key.
            Err(_) => {
                JoinOutcome::TryNext("cannot read its answer: does it run a newer version?".into())
            }
        };
    }
    let error = serde_json::from_slice::<ErrorBody>(&body).ok();
    let message = error.map_or_else(|| format!("it answered {status}"), |error| error.message);
    match status {
        // Try another node if this one lags behind, or cannot sign certificates.
        StatusCode::SERVICE_UNAVAILABLE
        | StatusCode::GATEWAY_TIMEOUT
        | StatusCode::TOO_MANY_REQUESTS => JoinOutcome::TryNext(message),
        _ => JoinOutcome::Refused(message),
    }
}
