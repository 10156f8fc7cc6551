//! Webhooks, and the messages that wait for them.
//!
//! ```text
//! leader: incidents --QueueMessages--> outbox --> leader: HTTP request --NoteDelivery--> message removed
//! ```
//!
//! A message is committed before it is sent, and removed after the receiver has accepted it. A new leader therefore
//! loses no message, and repeats at most one, with the same ID.

mod outbox;
mod set_webhook;
#[cfg(test)]
mod tests;

pub use outbox::{Delivery, Message, NoteDelivery, Outbox, QueueMessages};
pub use set_webhook::{NewWebhook, SetWebhook};

use gslb_model::{AppId, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// The webhooks by name.
pub type Webhooks = BTreeMap<String, Webhook>;

/// The outboxes by the name of their webhook.
pub type Outboxes = BTreeMap<String, Arc<Outbox>>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Webhook {
    /// The URL and the signing key, encrypted with the cluster key.
    pub sealed: Vec<u8>,
    /// The host of the URL, which is no secret.
    pub host: String,
    /// The app whose incidents are sent. `None` for the whole cluster.
    pub app: Option<AppId>,
    pub by: String,
    pub at_ms: u64,
}

/// The common cause of the failures in one incident.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Cause {
    Site(RegionId),
    App(AppId),
    /// A pool of the main file, which counts as an application of its own.
    Pool(PoolId),
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Site(site) => write!(f, "{site}"),
            Self::App(app) => write!(f, "app {app}"),
            Self::Pool(pool) => write!(f, "pool {pool}"),
        }
    }
}

/// An incident that was announced, and whose end was not.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenIncident {
    pub id: String,
    pub cause: Cause,
    pub started_ms: u64,
    /// The time of the last announcement.
    pub announced_ms: u64,
    /// The extent and effect in the last announcement. A change of this text causes an update.
    pub announced: String,
}
