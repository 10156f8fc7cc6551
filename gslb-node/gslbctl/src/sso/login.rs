//! The `gslbctl login` and `gslbctl logout` commands.

use super::browser::{Attempt, Callback, refused};
use crate::access::grant::describe_grant;
use crate::client::Client;
use crate::context::Context;
use crate::print::{Output, utc};
use crate::{CtlError, Result, Session};
use axum::Router;
use axum::extract::Query;
use axum::http::StatusCode;
use axum::routing::get;
use clap::Args;
use gslb_api::operations::{FinishSignIn, ListSignInProviders, SignOut, StartDeviceSignIn};
use gslb_api::{
    DeviceRequest, DeviceStart, FinishReply, FinishRequest, SIGN_IN_PREFIX, SignInProviders,
    SignedIn,
};
use std::io::ErrorKind;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

/// How long the person has to sign in with the browser.
const BROWSER_TIMEOUT: Duration = Duration::from_secs(600);
/// The default interval between polls of a device code, and its increase on request (RFC 8628 3.5).
const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// Sign in with an OpenID Connect provider.
#[derive(Debug, Args)]
#[command(after_help = "\
The sign-in is stored in the token file of the context. The first time, --server and --ca create that context.

Examples:
  gslbctl login --server 10.0.0.1:8053 --server 10.0.0.2:8053 --ca ca.pem
  gslbctl login
  gslbctl login --device  # on a machine without a browser")]
pub struct Login {
    /// The provider's name [default: the only provider for people].
    provider: Option<String>,
    /// Show a code to enter in a browser on any machine.
    #[arg(long)]
    device: bool,
    /// Print the URL instead of opening a browser.
    #[arg(long, conflicts_with = "device")]
    no_browser: bool,
    /// The port of the redirect URI, for a provider that demands a fixed one [default: any free port].
    #[arg(long, default_value_t = 0, hide_default_value = true, conflicts_with = "device")]
    port: u16,
    /// The API address of a member, for a new context; repeatable.
    #[arg(long = "server", value_name = "HOST:PORT", requires = "ca")]
    servers: Vec<String>,
    /// The cluster's ca.pem, for a new context.
    #[arg(long, value_name = "FILE", requires = "servers")]
    ca: Option<PathBuf>,
}

impl Login {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let (path, output) = (Context::find(session.context.as_deref())?, session.output);
        let context = match &self.ca {
            Some(ca) => Context::for_sign_in(&path, &self.servers, ca)?,
            None if !path.exists() => {
                return Err(CtlError::Context(format!(
                    "there is no context {}: add --server and --ca",
                    path.display()
                )));
            }
            None => Context::load(&path)?,
        };
        let (file, client) = (sign_in_file(&context)?, Client::new(&context.without_identity())?);
        let provider = match self.provider {
            Some(provider) => provider,
            None => only_provider(&client).await?,
        };
        let signed_in = match self.device {
            true => with_device(&client, provider, output).await?,
            false => with_browser(&client, provider, self.port, !self.no_browser, output).await?,
        };
        let SignedIn { token, expires_ms, who } = signed_in;
        gslb_identity::write_atomic(&file, format!("{token}\n").as_bytes(), 0o600)
            .map_err(|it| CtlError::unwritable(&file, it))?;
        output.show(&serde_json::json!({ "who": who, "expires_ms": expires_ms }), |o| {
            o.line(&format!(
                "{} is {} until {}",
                who.name,
                describe_grant(&who.grant),
                utc(expires_ms)
            ));
        })
    }
}

/// Returns the token file of a context, unless the context has other credentials, which must not be lost.
fn sign_in_file(context: &Context) -> Result<PathBuf> {
    let is_free = |path: &Path| match std::fs::read(path) {
        Ok(text) => text.is_empty() || text.starts_with(SIGN_IN_PREFIX.as_bytes()),
        Err(error) => error.kind() == ErrorKind::NotFound,
    };
    context.token_file().filter(|path| is_free(path)).ok_or_else(|| {
        CtlError::Context(format!(
            "{} has a certificate or a token, and no sign-in: choose a new file with --context, --server and --ca",
            context.path().display()
        ))
    })
}

async fn only_provider(client: &Client) -> Result<String> {
    let SignInProviders { providers } = client.get(ListSignInProviders).await?;
    match providers.as_slice() {
        [only] => Ok(only.clone()),
        [] => Err(refused(
            "the cluster has no provider for people: an admin adds one with gslbctl sso add"
                .to_owned(),
        )),
        several => {
            Err(CtlError::Usage(format!("name one of the providers {}", several.join(", "))))
        }
    }
}

async fn with_device(client: &Client, provider: String, output: Output) -> Result<SignedIn> {
    let start: DeviceStart =
        client.submit(StartDeviceSignIn, &DeviceRequest { provider: provider.clone() }).await?;
    output.diagnostic(&format!(
        "Open {} and enter the code {}",
        start.verification_uri, start.user_code
    ));
    let request = FinishRequest { provider, code: start.device_code, browser: None };
    let mut interval =
        start.interval.map_or(POLL_INTERVAL, |seconds| Duration::from_secs(seconds.max(1)));
    let poll = async {
        loop {
            sleep(interval).await;
            let reply: FinishReply = match client.submit(FinishSignIn, &request).await {
                Err(
                    error @ (CtlError::Refused { status: 429 | 500.., .. }
                    | CtlError::Unreachable(_)),
                ) => {
                    output.diagnostic(&format!("trying again: {}", error.summary()));
                    continue;
                }
                other => other?,
            };
            match reply.signed_in {
                Some(signed_in) => return Ok(signed_in),
                None => interval += POLL_INTERVAL * u32::from(reply.slow_down),
            }
        }
    };
    let polled = timeout(Duration::from_secs(start.expires_in), poll).await;
    polled.map_err(|_| refused("the code has expired: run gslbctl login again".to_owned()))?
}

/// Receives the provider's redirect on a loopback port (RFC 8252 7.3).
async fn with_browser(
    client: &Client,
    provider: String,
    port: u16,
    opens_browser: bool,
    output: Output,
) -> Result<SignedIn> {
    let failed = |error: std::io::Error| {
        CtlError::File(format!("cannot listen on port {port} of 127.0.0.1: {error}"))
    };
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await.map_err(failed)?;
    let redirect_uri = format!("http://{}/callback", listener.local_addr().map_err(failed)?);
    let (attempt, url) = Attempt::start(client, provider, redirect_uri, false).await?;
    output.diagnostic(&format!("Sign in at {url}"));
    if opens_browser && open::that_detached(&url).is_err() {
        output
            .diagnostic("no browser could be started: open the address yourself, or use --device");
    }
    let (sender, mut callbacks) = mpsc::channel::<(Callback, oneshot::Sender<String>)>(1);
    let receive = async move |Query(callback): Query<Callback>| {
        let (reply, page) = oneshot::channel();
        let _ = sender.send((callback, reply)).await;
        page.await.map_err(|_| {
            (StatusCode::BAD_REQUEST, "This is not the sign-in that gslbctl waits for.")
        })
    };
    let (stop, stopped) = oneshot::channel::<()>();
    let server = axum::serve(listener, Router::new().route("/callback", get(receive)));
    let server =
        tokio::spawn(server.with_graceful_shutdown(async { drop(stopped.await) }).into_future());
    let (callback, reply) = loop {
        match timeout(BROWSER_TIMEOUT, callbacks.recv()).await.ok().flatten() {
            Some((callback, reply)) if attempt.is_answered_by(&callback) => {
                break (callback, reply);
            }
            Some(_) => {}
            None => return Err(refused("nobody has signed in within 10 minutes".to_owned())),
        }
    };
    let result = attempt.finish(client, callback).await;
    let _ = reply.send(result.as_ref().map_or_else(CtlError::summary, |_| {
        "You are signed in. You can close this page.".to_owned()
    }));
    // Let the page reach the browser before the process ends.
    drop(stop);
    let _ = timeout(Duration::from_secs(1), server).await;
    result
}

/// End the sign-in, and delete it from this machine.
#[derive(Debug, Args)]
#[command(after_help = "\
This needs a quorum. Without one, the command deletes the sign-in and fails.

Examples:
  gslbctl logout")]
pub struct Logout;

impl Logout {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let context = session.context()?;
        let file = sign_in_file(&context)?;
        let token = match std::fs::read_to_string(&file) {
            Ok(token) => token,
            Err(error) if error.kind() == ErrorKind::NotFound => return show_signed_out(session),
            Err(error) => {
                return Err(CtlError::File(format!("cannot read {}: {error}", file.display())));
            }
        };

        // Delete the file first, so that it does not stay behind if the request fails or is interrupted.
        std::fs::remove_file(&file).map_err(|error| CtlError::unwritable(&file, error))?;
        if let Err(error) = end_sign_in(&context, token.trim()).await {
            session.output.diagnostic(
                "the sign-in is deleted from this machine, but a copy of it stays valid until it expires",
            );
            return Err(error);
        }
        show_signed_out(session)
    }
}

async fn end_sign_in(context: &Context, token: &str) -> Result<()> {
    if token.is_empty() {
        return Ok(());
    }

    let client = Client::new(&context.without_identity())?.with_token(token);
    match client.get(SignOut).await {
        // A refused sign-in has already expired or ended.
        Ok(_) | Err(CtlError::Refused { status: 401, .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

fn show_signed_out(session: &Session) -> Result<()> {
    let reply = serde_json::json!({ "signed_out": true });
    session.output.show(&reply, |output| output.line("signed out"))
}
