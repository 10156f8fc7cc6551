//! Adds, replaces or removes a webhook.

use super::{Outbox, Webhook};
use crate::command::change::{Change, Sender, describe_both, or_none};
use crate::{Generation, Reply, State};
use gslb_model::AppId;
use gslb_model::limits::{SEALED_LEN_MAX, WEBHOOKS_MAX};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetWebhook {
    pub name: String,
    /// The new webhook. `None` removes the webhook.
    pub webhook: Option<NewWebhook>,
    pub reason: String,
}

/// The fields of a [`Webhook`] that an admin sets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewWebhook {
    pub sealed: Vec<u8>,
    pub host: String,
    pub app: Option<AppId>,
}

impl Change for SetWebhook {
    fn summary(&self, _: Generation) -> String {
        let action = if self.webhook.is_some() { "webhook" } else { "remove webhook" };
        format!("{action} {}", self.name)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        let describe = |webhook: &Webhook| match &webhook.app {
            Some(app) => format!("{} for app {app}", webhook.host),
            None => format!("{} for the cluster", webhook.host),
        };
        describe_both(before, after, |state| or_none(state.webhooks.get(&self.name).map(describe)))
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        let name = &self.name;
        let Some(NewWebhook { sealed, host, app }) = self.webhook.clone() else {
            if Arc::make_mut(&mut state.webhooks).remove(name).is_none() {
                refuse!(NotFound, "there is no webhook {name}");
            }
            Arc::make_mut(&mut state.outboxes).remove(name);
            return Ok(None);
        };
        if sealed.is_empty() || sealed.len() > SEALED_LEN_MAX {
            refuse!(Invalid, "a webhook needs a URL and a secret");
        }
        if let Some(app) = &app {
            state.check_app(app)?;
        }
        let previous = state.webhooks.get(name);
        if previous.is_none() && state.webhooks.len() >= WEBHOOKS_MAX {
            refuse!(Limit, "there can be at most {WEBHOOKS_MAX} webhooks");
        }
        // A corrected URL gets the messages that the wrong one did not accept.
        let kept = previous.filter(|it| it.app == app).and_then(|_| state.outboxes.get(name));
        let outbox = match kept {
            Some(kept) => Outbox { failure: None, is_gone: false, ..Outbox::clone(kept) },
            None => Outbox { seen: state.revision(), ..Outbox::default() },
        };
        Arc::make_mut(&mut state.outboxes).insert(name.clone(), Arc::new(outbox));
        let webhook = Webhook { sealed, host, app, by: by.name.to_owned(), at_ms: state.time_ms };
        Arc::make_mut(&mut state.webhooks).insert(name.clone(), webhook);
        Ok(None)
    }
}
