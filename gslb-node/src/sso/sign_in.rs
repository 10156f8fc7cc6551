//! The unauthenticated routes with which people sign in: the authorization code flow with PKCE (RFC 7636), and the
//! device flow (RFC 8628).

use super::claims::Claims;
use super::discovery::{Discovery, Requests};
use super::id_token::IdToken;
use super::session::Session;
use super::settings::secrets;
use super::{Sso, principal, refused, unavailable};
use crate::context::caller::{ConnectionInfo, unauthorized};
use crate::context::{ApiError, Body, Result, now_ms};
use crate::outbound::check_url;
use axum::{Extension, Json};
use data_encoding::BASE64URL_NOPAD;
use gslb_api::{
    BrowserRequest, BrowserStart, DeviceRequest, DeviceStart, FinishReply, FinishRequest,
    SignInProviders, SignedIn,
};
use gslb_model::digest::sha256;
use gslb_state::Command;
use gslb_state::sso::{Provider, ProviderUse};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::header::{ACCEPT, CONTENT_TYPE};
use reqwest::{StatusCode, Url};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// How long a sign-in waits until the person is listed. Without a quorum, it succeeds all the same.
const NOTE_TIMEOUT: Duration = Duration::from_secs(1);
/// Starts a device code that has its PKCE verifier in front of the provider's code, so that any member can redeem it.
const PKCE_PREFIX: &str = "gslbpkce.";
/// The characters that a form must escape.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Handles the operation `ListSignInProviders`.
pub(crate) async fn providers(sso: Arc<Sso>) -> Result<Json<SignInProviders>> {
    sso.check_node()?;
    let state = sso.context.cluster.state();
    let for_people =
        state.providers.iter().filter(|(_, it)| matches!(it.usage, ProviderUse::People { .. }));
    Ok(Json(SignInProviders { providers: for_people.map(|(name, _)| name.clone()).collect() }))
}

/// Handles the operation `StartBrowserSignIn`.
pub(crate) async fn browser(
    sso: Arc<Sso>,
    Body(request): Body<BrowserRequest>,
) -> Result<Json<BrowserStart>> {
    let client = sso.client(&request.provider, request.console).await?;
    let mut url = client
        .endpoint("authorization", client.discovery.endpoints.authorization_endpoint.as_ref())?;
    url.query_pairs_mut().extend_pairs([
        ("response_type", "code"),
        ("client_id", &client.id),
        ("scope", &client.scope),
    ]);
    Ok(Json(BrowserStart { url: url.into() }))
}

/// Handles the operation `StartDeviceSignIn`.
pub(crate) async fn device(
    sso: Arc<Sso>,
    Body(request): Body<DeviceRequest>,
) -> Result<Json<DeviceStart>> {
    let client = sso.client(&request.provider, false).await?;
    let url = client
        .endpoint("device", client.discovery.endpoints.device_authorization_endpoint.as_ref())?;
    match client.post(&url, &[("scope", &client.scope)], Endpoint::Device).await? {
        // RFC 8628 has no PKCE, but Keycloak can require it.
        Err(refusal) if refusal.error == "invalid_request" => {}
        started => return started.map(Json).map_err(Refusal::into_error),
    }
    let mut random = [0; 32];
    aws_lc_rs::rand::fill(&mut random).map_err(ApiError::internal)?;
    let verifier = BASE64URL_NOPAD.encode(&random);
    let challenge = BASE64URL_NOPAD.encode(&sha256(verifier.as_bytes()));
    let form = [
        ("scope", &*client.scope),
        ("code_challenge", &challenge),
        ("code_challenge_method", "S256"),
    ];
    let start: DeviceStart =
        client.post(&url, &form, Endpoint::Device).await?.map_err(Refusal::into_error)?;
    Ok(Json(DeviceStart {
        device_code: format!("{PKCE_PREFIX}{verifier}.{}", start.device_code),
        ..start
    }))
}

/// Handles the operation `FinishSignIn`.
pub(crate) async fn finish(
    sso: Arc<Sso>,
    Extension(connection): Extension<ConnectionInfo>,
    Body(request): Body<FinishRequest>,
) -> Result<Json<FinishReply>> {
    let FinishRequest { provider: name, code, browser } = &request;
    let client = sso.client(name, browser.as_ref().is_some_and(|it| it.console)).await?;
    let form = match browser {
        Some(it) => vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", &it.redirect_uri),
            ("code_verifier", &it.verifier),
        ],
        None => {
            let grant = ("grant_type", "urn:ietf:params:oauth:grant-type:device_code");
            match code.strip_prefix(PKCE_PREFIX).and_then(|rest| rest.split_once('.')) {
                Some((verifier, code)) => {
                    vec![grant, ("device_code", code), ("code_verifier", verifier)]
                }
                None => vec![grant, ("device_code", code)],
            }
        }
    };
    let url = client.endpoint("token", client.discovery.endpoints.token_endpoint.as_ref())?;
    let tokens: Tokens = match client.post(&url, &form, Endpoint::Token).await? {
        Err(refusal)
            if ["authorization_pending", "slow_down"].contains(&refusal.error.as_str()) =>
        {
            return Ok(Json(FinishReply {
                signed_in: None,
                slow_down: refusal.error == "slow_down",
            }));
        }
        other => other.map_err(Refusal::into_error)?,
    };
    let claims = sso.claims(&client, &tokens, browser.as_ref().map(|it| it.nonce.as_str())).await?;
    let (context, state) = (&sso.context, sso.context.cluster.state());
    let (actor, sign_in) =
        claims.sign_in(name, &client.provider, now_ms(&state)).map_err(ApiError::forbidden)?;
    let who = principal(&state, actor.clone(), sign_in, connection.from)?.describe();
    if let Some(note) = state.person_to_note(&actor) {
        let _ = timeout(NOTE_TIMEOUT, context.propose_automatic(Command::NotePerson(note))).await;
    }
    tracing::info!(actor, from = who.from, "signed in");
    let (cluster, expires_ms) =
        (context.identity.cluster_uuid.clone(), now_ms(&state) + client.sign_in_ms);
    let token =
        Session { cluster, actor, sign_in, expires_ms }.token(context).map_err(unavailable)?;
    Ok(Json(FinishReply { signed_in: Some(SignedIn { token, expires_ms, who }), slow_down: false }))
}

#[derive(Deserialize)]
struct Tokens {
    id_token: String,
    access_token: String,
}

/// An error response of a provider (RFC 6749 5.2).
#[derive(Deserialize)]
struct Refusal {
    error: String,
    error_description: Option<String>,
    #[serde(skip)]
    status: StatusCode,
}

impl Refusal {
    fn may_concern_client(&self) -> bool {
        ["invalid_request", "invalid_client"].contains(&self.error.as_str())
    }

    fn into_error(self) -> ApiError {
        let description =
            self.error_description.map(|text| format!(" ({text})")).unwrap_or_default();
        if self.status.is_server_error()
            || self.status == StatusCode::TOO_MANY_REQUESTS
            || ["temporarily_unavailable", "server_error"].contains(&self.error.as_str())
        {
            return unavailable(format!(
                "the provider has a temporary error: {}{description}",
                self.error
            ));
        }
        unauthorized(&format!("the provider has refused the sign-in: {}{description}", self.error))
    }
}

/// An endpoint of a provider at which a client authenticates.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Endpoint {
    Device,
    Token,
}

/// One of our clients at a provider.
struct Client {
    provider: Arc<Provider>,
    requests: Requests,
    discovery: Arc<Discovery>,
    id: String,
    secret: Option<String>,
    scope: String,
    sign_in_ms: u64,
}

impl Sso {
    fn check_node(&self) -> Result<()> {
        let state = self.context.cluster.state();
        let members = Vec::from_iter(state.serving_members().map(|(_, node)| node.api.clone()));
        match &self.context.identity {
            identity if identity.observer => Err(ApiError::observer(&members)),
            identity if identity.witness => {
                Err(ApiError::witness(&Vec::from_iter(members.iter().map(String::as_str))))
            }
            _ => Ok(()),
        }
    }

    async fn client(&self, name: &str, is_console: bool) -> Result<Client> {
        self.check_node()?;
        let provider = Arc::clone(self.context.cluster.state().provider(name)?);
        let ProviderUse::People { client_id, console_client_id, scopes, sign_in_ms } =
            provider.usage.clone()
        else {
            return Err(ApiError::bad_request(format!(
                "provider {name} is for workloads, which send their ID token"
            )));
        };
        let [secret, console_secret] = secrets(&self.context, &provider).map_err(unavailable)?;
        let (id, secret) = console_client_id
            .filter(|_| is_console)
            .map_or((client_id, secret), |id| (id, console_secret));
        let discovery =
            self.discoveries.get(&provider, |_| true, false).await.map_err(unavailable)?;
        Ok(Client {
            requests: Requests::new(&self.context.outbound, &provider).map_err(unavailable)?,
            provider,
            discovery,
            id,
            secret,
            scope: format!("openid {}", scopes.join(" ")),
            sign_in_ms,
        })
    }

    /// Returns the claims of the ID token. The UserInfo endpoint adds the claims that the token lacks.
    async fn claims(
        &self,
        client: &Client,
        tokens: &Tokens,
        nonce: Option<&str>,
    ) -> Result<Claims> {
        let mut claims = self
            .verify(
                &client.provider,
                IdToken::parse(&tokens.id_token).map_err(refused)?,
                &client.id,
                true,
            )
            .await?;
        if nonce.is_some() && claims.text("nonce").as_deref() != nonce {
            return Err(refused("its nonce is not that of this sign-in"));
        }
        if claims.text("azp").is_some_and(|party| party != client.id) {
            return Err(refused("it was issued to another client"));
        }
        let mut used = client
            .provider
            .rules
            .values()
            .flat_map(|rule| rule.claims.keys().map(String::as_str))
            .chain(["email"]);
        let is_incomplete = used.any(|claim| claims.values(claim).is_empty());
        if let Some(url) =
            client.discovery.endpoints.userinfo_endpoint.as_ref().filter(|_| is_incomplete)
        {
            match client.user_info(url, &tokens.access_token).await {
                // The subjects must be equal (OpenID Connect Core 5.3.2).
                Ok(mut more) if more.text("sub") == claims.text("sub") => {
                    more.0.append(&mut claims.0);
                    claims = more;
                }
                other => tracing::warn!(
                    error = other.err(),
                    "cannot use the provider's UserInfo endpoint"
                ),
            }
        }
        Ok(claims)
    }
}

impl Client {
    fn endpoint(&self, kind: &str, url: Option<&String>) -> Result<Url> {
        let url = url
            .ok_or_else(|| ApiError::bad_request(format!("the provider has no {kind} endpoint")))?;
        check_url(url, &["https"])
            .map_err(|reason| unavailable(format!("the provider's {kind} endpoint: {reason}")))
    }

    /// Posts a form with this client's credentials.
    async fn post<T: DeserializeOwned>(
        &self,
        url: &Url,
        form: &[(&str, &str)],
        endpoint: Endpoint,
    ) -> Result<Result<T, Refusal>> {
        let methods = self.discovery.endpoints.token_endpoint_auth_methods_supported.as_ref();
        let takes_basic =
            methods.is_none_or(|all| all.iter().any(|method| method == "client_secret_basic"));
        let (secret, named) = (self.secret.as_deref(), [form, &[("client_id", &self.id)]].concat());
        let can_use_basic = secret.is_some() && takes_basic;
        // The device endpoints of Dex and older versions of authentik read only the body. Dex refuses no request, but
        // returns a useless code, so the body must be tried first.
        if !can_use_basic || endpoint == Endpoint::Device {
            let whole = [&named, secret.map(|it| ("client_secret", it)).as_slice()].concat();
            let reply = self.post_once(url, &whole, None).await?;
            if !can_use_basic || reply.is_ok() {
                return Ok(reply);
            }
        }
        // Okta refuses a client that is named in both the header and the body. Other providers need it in the body.
        match self.post_once(url, form, secret).await? {
            Err(first) if first.may_concern_client() => Ok(self
                .post_once(url, &named, secret)
                .await?
                .map_err(|it| if it.may_concern_client() { first } else { it })),
            other => Ok(other),
        }
    }

    /// Posts a form, with HTTP Basic authentication if there is a `secret`. Providers differ in their statuses, so the
    /// body decides.
    async fn post_once<T: DeserializeOwned>(
        &self,
        url: &Url,
        form: &[(&str, &str)],
        secret: Option<&str>,
    ) -> Result<Result<T, Refusal>> {
        let encode = |text: &str| utf8_percent_encode(text, RESERVED).to_string();
        let failed = |reason| unavailable(format!("cannot use {}: {reason}", self.provider.issuer));
        let mut request = self.requests.client.post(url.clone());
        if let Some(secret) = secret {
            request = request.basic_auth(encode(&self.id), Some(encode(secret)));
        }
        let body =
            Vec::from_iter(form.iter().map(|(name, value)| format!("{name}={}", encode(value))))
                .join("&");
        let request = request
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
            .header(ACCEPT, "application/json");
        let (status, body) = self.requests.fetch(request.body(body)).await.map_err(failed)?;
        let parsed = serde_json::from_slice(&body)
            .map(Ok)
            .or_else(|_| serde_json::from_slice(&body).map(|it| Err(Refusal { status, ..it })));
        let reason = format!("unexpected response with HTTP {}", status.as_u16());
        parsed.or_else(|_| match status {
            // Some providers refuse a client without an error response.
            StatusCode::BAD_REQUEST | StatusCode::UNAUTHORIZED => Ok(Err(Refusal {
                error: "invalid_client".to_owned(),
                error_description: Some(reason),
                status,
            })),
            _ => Err(failed(reason)),
        })
    }

    async fn user_info(&self, url: &str, access_token: &str) -> Result<Claims, String> {
        let request = self.requests.client.get(check_url(url, &["https"])?);
        match self
            .requests
            .fetch(request.bearer_auth(access_token).header(ACCEPT, "application/json"))
            .await?
        {
            (StatusCode::OK, body) => {
                serde_json::from_slice(&body).map_err(|error| error.to_string())
            }
            (status, _) => Err(format!("HTTP {}", status.as_u16())),
        }
    }
}
