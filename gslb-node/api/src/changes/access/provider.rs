//! Adds or removes an OpenID Connect provider, or one of its rules.

use crate::GrantShape;
use crate::changes::{RequestContext, RequestError, Result, optional_duration};
use gslb_state::Command;
use gslb_state::sso::{Provider, ProviderRule, ProviderUse, SetProvider, SetProviderRule};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const DEFAULT_SIGN_IN_MS: u64 = 12 * 3_600_000;
const DEFAULT_SCOPES: [&str; 2] = ["email", "profile"];

/// The issuers whose claim `sub` is no stable ID, by the start of their URL, each with the claim that is.
const ID_CLAIMS: [(&str, &str); 3] = [
    ("https://login.microsoftonline.com/", "oid"),
    ("https://token.actions.githubusercontent.com", "repository_id"),
    ("https://gitlab.com", "project_id"),
];

/// A request to add or replace a provider. It needs either `client_id`, for people, or `audience`, for workloads.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ProviderRequest {
    /// The name of the provider, with which its identities start.
    pub name: String,
    /// The issuer URL, exactly as in the claim `iss`.
    pub issuer: String,
    /// The client of `gslbctl login`, and by default of the team console.
    pub client_id: Option<String>,
    /// The secret of that client, if it has one.
    pub client_secret: Option<String>,
    /// The client of the team console.
    pub console_client_id: Option<String>,
    /// The secret of that client, if it has one.
    pub console_client_secret: Option<String>,
    /// The scopes besides `openid`. If empty, they are `email` and `profile`.
    #[serde(default)]
    pub scopes: Vec<String>,
    /// The duration of a sign-in, at most `7d`. The default is `12h`.
    pub sign_in: Option<String>,
    /// The audience that the ID tokens of workloads must have.
    pub audience: Option<String>,
    /// For workloads, a JSON Web Key Set to use instead of fetching the keys.
    pub keys: Option<String>,
    /// The claim with the stable ID. The default is `sub`, except for Entra ID, GitHub and GitLab.com.
    pub id_claim: Option<String>,
    /// CA certificates in PEM format that replace the system's CAs for this provider.
    pub ca: Option<String>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

/// Omits the secrets from the debug output.
impl std::fmt::Debug for ProviderRequest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "ProviderRequest({})", self.name)
    }
}

impl ProviderRequest {
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Command> {
        let (issuer, usage) = (self.issuer.trim().to_owned(), self.usage()?);
        let is_for_people = matches!(usage, ProviderUse::People { .. });
        // People who sign in at GitLab have no project.
        let fits = |(start, claim): &&(&str, &str)| {
            issuer.starts_with(start) && (!is_for_people || *claim == "oid")
        };
        let default_claim = ID_CLAIMS.iter().find(fits).map_or("sub", |(_, claim)| claim);
        let id_claim = self.id_claim.unwrap_or_else(|| default_claim.to_owned());
        let provider = Provider {
            issuer,
            usage,
            id_claim,
            ca: self.ca,
            sealed: Vec::new(),
            rules: [].into(),
            added_ms: 0,
        };
        let provider = context
            .keys
            .seal_provider(provider, [self.client_secret, self.console_client_secret])?;
        Ok(Command::SetProvider(SetProvider {
            name: self.name,
            provider: Some(provider.into()),
            reason: self.reason,
        }))
    }

    fn usage(&self) -> Result<ProviderUse> {
        let for_people = [
            &self.client_secret,
            &self.console_client_id,
            &self.console_client_secret,
            &self.sign_in,
        ];
        let has_settings_for_people =
            for_people.into_iter().any(Option::is_some) || !self.scopes.is_empty();
        let given = |text: &Option<String>| {
            text.as_deref().map(str::trim).filter(|it| !it.is_empty()).map(str::to_owned)
        };
        match (given(&self.client_id), given(&self.audience)) {
            (Some(client_id), None) if self.keys.is_none() => Ok(ProviderUse::People {
                client_id,
                console_client_id: given(&self.console_client_id),
                scopes: if self.scopes.is_empty() {
                    DEFAULT_SCOPES.map(str::to_owned).into()
                } else {
                    self.scopes.clone()
                },
                sign_in_ms: optional_duration("sign_in", self.sign_in.as_ref())?
                    .unwrap_or(DEFAULT_SIGN_IN_MS),
            }),
            (None, Some(audience)) if !has_settings_for_people => {
                Ok(ProviderUse::Workloads { audience, keys: self.keys.clone() })
            }
            _ => Err(RequestError::bad_request(
                "a provider is either for people, with `client_id`, or for workloads, with `audience` and optional `keys`",
            )),
        }
    }
}

/// A request to remove a provider with its rules.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveProviderRequest {
    /// The name of the provider.
    pub name: String,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl RemoveProviderRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        Ok(Command::SetProvider(SetProvider {
            name: self.name,
            provider: None,
            reason: self.reason,
        }))
    }
}

/// A request to add or replace a rule of a provider.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ProviderRuleRequest {
    /// The name of the provider.
    pub provider: String,
    /// The name of the rule.
    pub name: String,
    /// The claims that must all have, or contain, these values. Dots select nested claims.
    pub claims: BTreeMap<String, String>,
    /// The permissions that the rule gives.
    pub grant: GrantShape,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl ProviderRuleRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let Self { provider, name, claims, grant, reason } = self;
        let grant = grant.try_into().map_err(|reason: String| RequestError::bad_request(reason))?;
        Ok(Command::SetProviderRule(SetProviderRule {
            provider,
            name,
            rule: Some(ProviderRule { claims, grant }),
            reason,
        }))
    }
}

/// A request to remove a rule of a provider.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveProviderRuleRequest {
    /// The name of the provider.
    pub provider: String,
    /// The name of the rule.
    pub name: String,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl RemoveProviderRuleRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let Self { provider, name, reason } = self;
        Ok(Command::SetProviderRule(SetProviderRule { provider, name, rule: None, reason }))
    }
}
