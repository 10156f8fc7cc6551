//! Signs people in to the team console, with a token or with an OpenID Connect provider.

use super::failure::Failure;
use super::frame::{Page, render};
use super::guard::{cookie, cookie_value, secret, session_cookie};
use super::serve::home;
use super::serve::{Console, pages};
use super::sessions::{SESSION_LIFETIME, Session};
use super::team::{PeerAddress, Team, client_address};
use crate::client::{Client, STATUS_TIMEOUT};
use crate::sso::browser::{Attempt, Callback};
use askama::Template;
use axum::extract::{Path, Query, State};
use axum::http::header::{HOST, LOCATION, REFRESH, SET_COOKIE};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{AppendHeaders, IntoResponse, Redirect, Response};
use axum::{Extension, Form};
use data_encoding::BASE64URL_NOPAD;
use gslb_api::operations::{GetIdentity, ListSignInProviders};
use gslb_api::{ErrorCode, SignInProviders, WhoReply};
use gslb_listener::source_of;
use serde::Deserialize;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// The delay after a failed sign-in. Attempts from one source address run one at a time, which limits guessing.
const FAILED_SIGN_IN_DELAY: Duration = Duration::from_secs(1);

/// The page to redirect to after signing in.
#[derive(Default, Deserialize)]
pub(super) struct Next {
    #[serde(default)]
    pub(super) next: String,
}

impl Next {
    /// Returns the redirect target if it is a page of this console, and `/` otherwise. This prevents open redirects.
    pub(super) fn path(&self) -> &str {
        let is_own = self.next.starts_with('/')
            && !self.next.starts_with("//")
            && self.next.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
        if is_own { &self.next } else { "/" }
    }

    fn path_for(&self, who: &WhoReply) -> String {
        if self.path() == "/" { home(who) } else { self.path().to_owned() }
    }
}

#[derive(Template)]
#[template(path = "sign_in.html")]
struct SignInPage<'p> {
    next: &'p str,
    providers: Vec<String>,
    wrong: Option<String>,
}

pub(super) async fn page(State(team): State<Arc<Team>>, Query(next): Query<Next>) -> Page {
    render_page(&team, &next, None).await
}

async fn render_page(team: &Team, next: &Next, wrong: Option<String>) -> Page {
    // An unreachable node lists no providers, and a token still works.
    let listed = team.anonymous.call_within(ListSignInProviders, &(), STATUS_TIMEOUT).await;
    let SignInProviders { providers } = listed.unwrap_or_default();
    render(&SignInPage { next: next.path(), providers, wrong })
}

async fn refuse(team: &Team, next: &Next, reason: String) -> Result<Response, Failure> {
    Ok((StatusCode::FORBIDDEN, render_page(team, next, Some(reason)).await?).into_response())
}

#[derive(Deserialize)]
pub(super) struct Token {
    token: String,
    #[serde(flatten)]
    next: Next,
}

fn client_for(
    team: &Team,
    token: &str,
    from: IpAddr,
    headers: &HeaderMap,
) -> Result<Client, Failure> {
    let client = Client::new(&team.context)?.with_token(token);
    *client.user_address().lock() = Some(client_address(from, headers));
    Ok(client)
}

/// Starts a session in place of the browser's previous one, and returns its cookie.
fn start_session(
    team: &Team,
    headers: &HeaderMap,
    client: Client,
    who: WhoReply,
    lifetime: Duration,
) -> Result<String, Failure> {
    if let Some(previous) = session_cookie(headers, team.port) {
        team.sessions.end(previous);
    }

    let (id, now, user, user_address) =
        (secret()?, Instant::now(), who.name.clone(), client.user_address());
    let expires_at = now + lifetime;
    let pages = pages(Arc::new(Console::new(client, who, Some(expires_at))));
    team.sessions.add(id.clone(), Session { user, user_address, pages, expires_at }, now);
    Ok(cookie(team.port, &id) + "; Path=/; HttpOnly; SameSite=Strict; Secure")
}

pub(super) async fn with_token(
    State(team): State<Arc<Team>>,
    Extension(PeerAddress(from)): Extension<PeerAddress>,
    headers: HeaderMap,
    Form(given): Form<Token>,
) -> Result<Response, Failure> {
    let token = given.token.trim();
    if let Some(character) = token.chars().find(|character| !character.is_ascii_graphic()) {
        let reason = format!(
            "the token contains the character U+{:04X}: copy it again",
            u32::from(character)
        );
        return refuse(&team, &given.next, reason).await;
    }

    let client = client_for(&team, token, from, &headers)?;
    let attempt = team.attempts.turn(source_of(from)).await;
    let who = match client.get(GetIdentity).await {
        Ok(who) => who,
        Err(error) if error.body().code == ErrorCode::Unreachable => return Err(error.into()),
        Err(error) => {
            sleep(FAILED_SIGN_IN_DELAY).await;
            return refuse(&team, &given.next, error.body().message).await;
        }
    };
    drop(attempt);
    let next = given.next.path_for(&who);
    let cookie = start_session(&team, &headers, client, who, SESSION_LIFETIME)?;
    Ok((StatusCode::SEE_OTHER, [(SET_COOKIE, cookie), (LOCATION, next)]).into_response())
}

/// Returns the start of the cookie that holds a started sign-in. The prefix keeps other hosts from setting it.
fn attempt_cookie(port: u16) -> String {
    format!("__Host-gslb_sign_in_{port}=")
}

/// The attributes of that cookie. `Lax` lets it accompany the redirect from the provider.
const ATTEMPT_ATTRIBUTES: &str = "Path=/; HttpOnly; SameSite=Lax; Secure";

/// Redirects the browser to a provider. The browser holds the attempt, so strangers cannot fill this process's memory.
pub(super) async fn with_provider(
    State(team): State<Arc<Team>>,
    Path(provider): Path<String>,
    Query(next): Query<Next>,
    headers: HeaderMap,
) -> Result<Response, Failure> {
    let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let (attempt, url) =
        match Attempt::start(&team.anonymous, provider, format!("https://{host}/callback"), true)
            .await
        {
            Ok(started) => started,
            Err(error) => return refuse(&team, &next, error.body().message).await,
        };
    let value =
        BASE64URL_NOPAD.encode(&serde_json::to_vec(&(attempt, next.path())).unwrap_or_default());
    let cookie = format!("{}{value}; Max-Age=600; {ATTEMPT_ATTRIBUTES}", attempt_cookie(team.port));
    Ok((StatusCode::SEE_OTHER, [(SET_COOKIE, cookie), (LOCATION, url)]).into_response())
}

/// Finishes the sign-in to which the provider has redirected the browser.
pub(super) async fn callback(
    State(team): State<Arc<Team>>,
    Extension(PeerAddress(from)): Extension<PeerAddress>,
    Query(callback): Query<Callback>,
    headers: HeaderMap,
) -> Result<Response, Failure> {
    let stored = cookie_value(&headers, &attempt_cookie(team.port))
        .and_then(|it| BASE64URL_NOPAD.decode(it.as_bytes()).ok());
    let stored = stored.and_then(|bytes| serde_json::from_slice::<(Attempt, String)>(&bytes).ok());
    let Some((attempt, next)) = stored.filter(|(attempt, _)| attempt.is_answered_by(&callback))
    else {
        let reason = "this sign-in was not started in this browser, or took longer than 10 minutes";
        return refuse(&team, &Next::default(), reason.to_owned()).await;
    };
    let next = Next { next };
    let signed_in = match attempt.finish(&team.anonymous, callback).await {
        Ok(signed_in) => signed_in,
        Err(error) => return refuse(&team, &next, error.body().message).await,
    };
    let lifetime =
        Duration::from_millis(signed_in.expires_ms.saturating_sub(crate::print::now_ms()));
    let client = client_for(&team, &signed_in.token, from, &headers)?;
    let next = next.path_for(&signed_in.who);
    let session = start_session(&team, &headers, client, signed_in.who, lifetime)?;
    let used = format!("{}; Max-Age=0; {ATTEMPT_ATTRIBUTES}", attempt_cookie(team.port));
    // A redirect would continue the provider's navigation, to which the browser adds no `Strict` cookie.
    let headers = [(SET_COOKIE, session), (SET_COOKIE, used), (REFRESH, format!("0; url={next}"))];
    Ok((AppendHeaders(headers), "You are signed in.").into_response())
}

pub(super) async fn sign_out(State(team): State<Arc<Team>>, headers: HeaderMap) -> Redirect {
    if let Some(id) = session_cookie(&headers, team.port) {
        team.sessions.end(id);
    }
    Redirect::to("/sign-in")
}
