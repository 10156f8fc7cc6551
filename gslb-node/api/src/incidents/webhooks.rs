//! The registered webhooks.

use crate::{ReadLabel, RevisionText};
use gslb_model::AppId;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The response to `GET /v1/webhooks`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct WebhooksReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The webhooks, sorted by name.
    pub webhooks: Vec<WebhookLine>,
}

/// A webhook, without its URL and secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct WebhookLine {
    /// The name of the webhook.
    pub name: String,
    /// The host of the URL.
    pub host: String,
    /// The app whose incidents are sent; null for the whole cluster.
    pub app: Option<AppId>,
    /// The number of undelivered messages.
    pub waiting: usize,
    /// The number of messages that were dropped since the last success.
    pub dropped: u64,
    /// The reason why the last attempt failed; null after a success.
    pub failure: Option<String>,
    /// The admin who added the webhook.
    pub by: String,
    /// The time at which the webhook was added, in ms since 1970.
    pub at_ms: u64,
}

/// The response to `POST /v1/webhooks/{name}/test`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct WebhookTest {
    /// The name of the node that sent the message.
    pub node: String,
    /// Whether the receiver accepted the message.
    pub accepted: bool,
    /// The HTTP status, or the reason why there was no response.
    pub result: String,
}
