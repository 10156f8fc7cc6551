//! API handlers that list and test webhooks, and the notes of `status` about them.

use super::message::{Event, about_cluster};
use super::receiver::{Outcome, describe_status, send};
use crate::context::finding::Finding;
use crate::context::{ApiError, Context, Operator, Read, Result};
use axum::Json;
use axum::extract::Path;
use gslb_api::{WarningCode, WebhookLine, WebhookTest, WebhooksReply};
use gslb_model::AppId;
use gslb_state::State;
use std::sync::Arc;

/// Handles the operation `ListWebhooks`.
pub(crate) async fn list(Read { state, read }: Read) -> Json<WebhooksReply> {
    Json(WebhooksReply { revision: state.revision(), read, webhooks: lines(&state).collect() })
}

fn lines(state: &State) -> impl Iterator<Item = WebhookLine> {
    state.webhooks.iter().map(|(name, webhook)| {
        let outbox = state.outboxes.get(name).cloned().unwrap_or_default();
        WebhookLine {
            name: name.clone(),
            host: webhook.host.clone(),
            app: webhook.app.clone(),
            waiting: outbox.messages.len(),
            dropped: outbox.dropped,
            failure: outbox.failure.clone(),
            by: webhook.by.clone(),
            at_ms: webhook.at_ms,
        }
    })
}

/// Handles the operation `TestWebhook`.
pub(crate) async fn test(
    context: Arc<Context>,
    operator: Operator,
    Path(name): Path<String>,
) -> Result<Json<WebhookTest>> {
    let caller = &operator.principal.name;
    // A webhook that was just added through another node must be known here.
    let state = context.cluster.linearizable().await.unwrap_or_else(|_| context.cluster.state());
    let unknown = || {
        ApiError::not_found(format!(
            "there is no webhook {name}: run gslbctl notify list on a member"
        ))
    };
    let webhook = state.webhooks.get(&name.to_ascii_lowercase()).ok_or_else(unknown)?;
    let (now_ms, node) = (gslb_clock::unix_ms(), context.identity.name.clone());
    let text = format!("This is a test of webhook {name}, by {caller} from node {node}.");
    let body = about_cluster(&context.identity.cluster, Event::Test, &text, now_ms);
    let (accepted, result) =
        match send(&context, webhook, &format!("msg_test_{now_ms:x}"), &body).await {
            Outcome::Accepted(status) => (true, describe_status(status)),
            Outcome::Refused(status) => (false, describe_status(status)),
            Outcome::Failed(reason, _) => (false, reason),
        };
    Ok(Json(WebhookTest { node, accepted, result }))
}

/// Returns a note for each webhook whose last delivery failed. `app` limits the notes to the webhooks of that app.
pub(crate) fn findings(state: &State, app: Option<&AppId>) -> Vec<Finding> {
    let selected = lines(state).filter(|line| app.is_none() || line.app.as_ref() == app);
    let note = |line: WebhookLine| {
        let WebhookLine { name, host, app, waiting, dropped, failure, .. } = line;
        let failure = failure?;
        let problem = format!(
            "webhook {name} cannot deliver to {host}: {failure}. Messages waiting: {waiting}, dropped: {dropped}"
        );
        let app = app.map_or_else(String::new, |app| format!(" --app {app}"));
        let command = format!("gslbctl notify add {name}{app} --url-file FILE");
        let note = Finding::note(WarningCode::Webhook, "undelivered", problem).object(name);
        Some(note.change("To correct its URL, add it again", command))
    };
    selected.filter_map(note).collect()
}
