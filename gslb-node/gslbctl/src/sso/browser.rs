//! The client's part of a sign-in through a browser: the state, the nonce and PKCE.

use crate::client::Client;
use crate::{CtlError, Result};
use data_encoding::BASE64URL_NOPAD;
use gslb_api::operations::{FinishSignIn, StartBrowserSignIn};
use gslb_api::{
    BrowserProof, BrowserRequest, BrowserStart, ErrorBody, ErrorCode, FinishReply, FinishRequest,
    SignedIn,
};
use gslb_identity::crypto::random;
use gslb_model::digest::sha256;
use reqwest::Url;
use serde::{Deserialize, Serialize};

/// A started sign-in. Only the program or browser that started it knows these values.
#[derive(Serialize, Deserialize)]
pub(crate) struct Attempt {
    provider: String,
    state: String,
    proof: BrowserProof,
}

/// The parameters with which the provider redirects the browser.
#[derive(Deserialize)]
pub(crate) struct Callback {
    #[serde(default)]
    state: String,
    code: Option<String>,
    error: Option<String>,
    error_description: Option<String>,
}

fn random_text() -> Result<String> {
    let mut bytes = [0; 32];
    random(&mut bytes).map_err(|error| CtlError::File(error.to_string()))?;
    Ok(BASE64URL_NOPAD.encode(&bytes))
}

pub(super) fn refused(message: String) -> CtlError {
    CtlError::Refused { status: 401, body: ErrorBody::new(ErrorCode::Unauthorized, message) }
}

impl Attempt {
    /// Starts a sign-in, and returns the URL for the browser.
    pub(crate) async fn start(
        client: &Client,
        provider: String,
        redirect_uri: String,
        console: bool,
    ) -> Result<(Self, String)> {
        let request = BrowserRequest { provider: provider.clone(), console };
        let start: BrowserStart = client.submit(StartBrowserSignIn, &request).await?;
        let (state, nonce, verifier) = (random_text()?, random_text()?, random_text()?);
        let parameters = [
            ("redirect_uri", redirect_uri.as_str()),
            ("state", &state),
            ("nonce", &nonce),
            ("code_challenge", &BASE64URL_NOPAD.encode(&sha256(verifier.as_bytes()))),
            ("code_challenge_method", "S256"),
        ];
        let url = Url::parse_with_params(&start.url, parameters)
            .map_err(|error| CtlError::Response(error.to_string()))?;
        Ok((
            Self {
                provider,
                state,
                proof: BrowserProof { console, redirect_uri, verifier, nonce },
            },
            url.into(),
        ))
    }

    pub(crate) fn is_answered_by(&self, callback: &Callback) -> bool {
        self.state == callback.state
    }

    /// Redeems the code of a callback that [answers](Self::is_answered_by) this attempt.
    pub(crate) async fn finish(self, client: &Client, callback: Callback) -> Result<SignedIn> {
        let Some(code) = callback.code else {
            let reasons =
                Vec::from_iter(callback.error.into_iter().chain(callback.error_description));
            return Err(refused(format!(
                "the provider has refused the sign-in: {}",
                reasons.join(": ")
            )));
        };
        let request = FinishRequest { provider: self.provider, code, browser: Some(self.proof) };
        let reply: FinishReply = client.submit(FinishSignIn, &request).await?;
        reply
            .signed_in
            .ok_or_else(|| refused("the provider has not completed the sign-in".to_owned()))
    }
}
