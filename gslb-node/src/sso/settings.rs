//! Checks and lists the settings of providers, and encrypts their client secrets.

use super::Sso;
use super::id_token::parse_keys;
use super::session::cluster_key;
use crate::context::{Context, Read};
use crate::outbound;
use axum::Json;

use futures::future::join_all;
use gslb_api::{ProviderLine, ProviderRuleLine, ProvidersReply};
use gslb_identity::ClusterKey;
use gslb_state::sso::{Provider, ProviderRule, ProviderUse};
use std::sync::Arc;
use std::time::Duration;

/// The secrets of the client of `gslbctl login` and of the console's client. The JSON form is stored, encrypted.
type Secrets = [Option<String>; 2];

/// Checks what can be checked without the provider, which may be unreachable.
pub(crate) fn check(provider: &Provider) -> Result<(), String> {
    let url = outbound::check_url(&provider.issuer, &["https"])
        .map_err(|reason| format!("`issuer`: {reason}"))?;
    if url.query().is_some() || url.fragment().is_some() || url.path().contains("/.well-known/") {
        return Err(
            "`issuer`: expected the value of the claim `iss`, without /.well-known/ or a query"
                .to_owned(),
        );
    }
    outbound::client(&Default::default(), provider.ca.as_deref(), Duration::MAX)?;
    match &provider.usage {
        ProviderUse::Workloads { keys: Some(keys), .. } => {
            parse_keys(keys.as_bytes()).map(drop).map_err(|it| format!("`keys`: {it}"))
        }
        _ => Ok(()),
    }
}

pub(crate) fn seal(cluster: &ClusterKey, secrets: &Secrets) -> Result<Vec<u8>, String> {
    let text = serde_json::to_vec(secrets).map_err(|error| error.to_string())?;
    cluster.seal(ClusterKey::SERVICE_SECRET, &text).map_err(|error| error.to_string())
}

pub(super) fn secrets(context: &Context, provider: &Provider) -> Result<Secrets, String> {
    if provider.sealed.is_empty() {
        return Ok([None, None]);
    }
    let text = cluster_key(context)?.open(ClusterKey::SERVICE_SECRET, &provider.sealed);
    serde_json::from_slice(&text.map_err(|error| error.to_string())?)
        .map_err(|error| error.to_string())
}

/// Handles the operation `ListProviders`.
pub(crate) async fn list(sso: Arc<Sso>, Read { state, read }: Read) -> Json<ProvidersReply> {
    let checks = state.providers.values().map(|it| sso.discoveries.refresh(it, Duration::ZERO));
    let problems = join_all(checks).await;
    let rule = |(name, rule): (&String, &ProviderRule)| ProviderRuleLine {
        name: name.clone(),
        claims: rule.claims.clone(),
        grant: (&rule.grant).into(),
    };
    let line = |((name, provider), problem): ((&String, &Arc<Provider>), _)| {
        let (client_id, audience) = match provider.usage.clone() {
            ProviderUse::People { client_id, .. } => (Some(client_id), None),
            ProviderUse::Workloads { audience, .. } => (None, Some(audience)),
        };
        let (issuer, id_claim) = (provider.issuer.clone(), provider.id_claim.clone());
        ProviderLine {
            name: name.clone(),
            issuer,
            client_id,
            audience,
            id_claim,
            settings: provider.describe(),
            problem,
            rules: provider.rules.iter().map(rule).collect(),
        }
    };
    Json(ProvidersReply {
        revision: state.revision(),
        read,
        providers: state.providers.iter().zip(problems).map(line).collect(),
    })
}
