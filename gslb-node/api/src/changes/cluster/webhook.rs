//! Adds or removes a webhook.

use crate::changes::{RequestContext, RequestError, Result};
use data_encoding::BASE64;
use gslb_model::AppId;
use gslb_state::Command;
use gslb_state::webhooks::SetWebhook;
use serde::{Deserialize, Serialize};

/// The prefix of a signing secret in the Standard Webhooks specification.
pub const WEBHOOK_SECRET_PREFIX: &str = "whsec_";

/// A request to add or replace a webhook.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct WebhookRequest {
    /// The name of the webhook.
    pub name: String,
    /// The HTTP or HTTPS URL. It is stored encrypted, and never shown.
    pub url: String,
    /// The signing secret: `whsec_`, followed by 24 to 64 bytes in Base64.
    pub secret: String,
    /// The app whose incidents are sent. If absent, all incidents are sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

/// Omits the URL and the secret from the debug output.
impl std::fmt::Debug for WebhookRequest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "WebhookRequest({})", self.name)
    }
}

/// A request to remove a webhook.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveWebhookRequest {
    /// The name of the webhook.
    pub name: String,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

/// Validates the name of a webhook, which follows the rules for IDs.
fn webhook_name(text: &str) -> Result<String> {
    let invalid = |error| RequestError::bad_request(format!("`name`: {error}"));
    text.parse::<AppId>().map(String::from).map_err(invalid)
}

impl WebhookRequest {
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Command> {
        let name = webhook_name(&self.name)?;
        let secret = self.secret.trim();
        let key = BASE64.decode(secret.trim_start_matches(WEBHOOK_SECRET_PREFIX).as_bytes());
        let key = key.ok().filter(|key| (24..=64).contains(&key.len())).ok_or_else(|| {
            RequestError::bad_request("`secret` must be whsec_ and 24 to 64 bytes in Base64")
        })?;
        let webhook = Some(context.keys.seal_webhook(self.url.trim(), &key, self.app)?);
        Ok(Command::SetWebhook(SetWebhook { name, webhook, reason: self.reason }))
    }
}

impl RemoveWebhookRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let name = webhook_name(&self.name)?;
        Ok(Command::SetWebhook(SetWebhook { name, webhook: None, reason: self.reason }))
    }
}
