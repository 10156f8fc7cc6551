//! OpenID Connect providers, and the steps of a sign-in.

use crate::{GrantShape, ReadLabel, RevisionText, WhoReply};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The start of the bearer token that a sign-in yields.
pub const SIGN_IN_PREFIX: &str = "gslbsso_";

/// The response to `GET /v1/providers`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ProvidersReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The providers, sorted by name.
    pub providers: Vec<ProviderLine>,
}

/// An OpenID Connect provider, without its secrets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ProviderLine {
    /// The name of the provider.
    pub name: String,
    /// The issuer URL.
    pub issuer: String,
    /// The client with which people sign in; null for workloads.
    pub client_id: Option<String>,
    /// The audience of the ID tokens of workloads; null for people.
    pub audience: Option<String>,
    /// The claim with the stable ID.
    pub id_claim: String,
    /// The other settings, as text.
    pub settings: String,
    /// The reason why the answering node cannot get the provider's keys; null if it can.
    pub problem: Option<String>,
    /// The rules, sorted by name.
    pub rules: Vec<ProviderRuleLine>,
}

/// A rule that gives a role to the holders of certain claims.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ProviderRuleLine {
    /// The name of the rule.
    pub name: String,
    /// The claims that must all have, or contain, these values.
    pub claims: BTreeMap<String, String>,
    /// The permissions.
    pub grant: GrantShape,
}

/// A person who has signed in with a provider.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PersonLine {
    /// The provider and the stable ID, as `PROVIDER:ID`.
    pub identity: String,
    /// The email address or user name at the last sign-in. It decides no rights.
    pub label: String,
    /// The time of the first sign-in with this label, in ms since 1970.
    pub since_ms: u64,
}

/// The response to `GET /sign-in`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SignInProviders {
    /// The names of the providers with which people can sign in.
    pub providers: Vec<String>,
}

/// The body of `POST /sign-in/browser`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct BrowserRequest {
    /// The name of the provider.
    pub provider: String,
    /// Whether to use the client of the team console.
    #[serde(default)]
    pub console: bool,
}

/// The response to `POST /sign-in/browser`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct BrowserStart {
    /// The authorization URL. The caller adds `redirect_uri`, `state`, `nonce` and the PKCE challenge.
    pub url: String,
}

/// The body of `POST /sign-in/device`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct DeviceRequest {
    /// The name of the provider.
    pub provider: String,
}

/// The response to `POST /sign-in/device` (RFC 8628 3.2).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DeviceStart {
    /// The code with which the caller polls.
    pub device_code: String,
    /// The code that the person enters.
    pub user_code: String,
    /// The page on which the person enters the code.
    #[serde(alias = "verification_url")]
    pub verification_uri: String,
    /// The lifetime of the codes, in seconds.
    pub expires_in: u64,
    /// The minimum time between polls, in seconds; null for 5.
    pub interval: Option<u64>,
}

/// The body of `POST /sign-in/finish`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct FinishRequest {
    /// The name of the provider.
    pub provider: String,
    /// The authorization code, or the device code.
    pub code: String,
    /// The details of a sign-in through a browser; null for a device code.
    pub browser: Option<BrowserProof>,
}

/// The values with which a sign-in through a browser was started.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct BrowserProof {
    /// Whether the client of the team console was used.
    pub console: bool,
    /// The redirect URI.
    pub redirect_uri: String,
    /// The PKCE code verifier.
    pub verifier: String,
    /// The nonce that the ID token must contain.
    pub nonce: String,
}

/// The response to `POST /sign-in/finish`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FinishReply {
    /// The sign-in; null while the person has not confirmed the device code.
    pub signed_in: Option<SignedIn>,
    /// Whether the provider demands a longer time between polls.
    pub slow_down: bool,
}

/// A completed sign-in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SignedIn {
    /// The bearer token, which every member accepts.
    pub token: String,
    /// The expiry time, in ms since 1970.
    pub expires_ms: u64,
    /// The identity and permissions.
    pub who: WhoReply,
}
