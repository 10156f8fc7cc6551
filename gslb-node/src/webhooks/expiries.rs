//! The leader's task that announces near expiries to the webhooks of the whole cluster.

use super::message::about_expiries;
use crate::certificates::expiries::{Expiries, certificate_reports};
use crate::context::reports::{Reports, known_nodes};
use gslb_api::{Expiry, ExpiryKind};
use gslb_state::Command;
use gslb_state::webhooks::{Message, QueueMessages};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::sleep;

const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// The remaining times at which an expiry is announced again, in seconds.
const REMINDERS_S: [i64; 3] = [7 * 86_400, 86_400, 0];

/// Queues one message with the near expiries that are new to a webhook, or due for a reminder.
pub(crate) async fn lead(expiries: &Expiries, reports: &Reports) {
    let context = &reports.context;
    loop {
        sleep(POLL_INTERVAL).await;
        let state = context.cluster.state();
        let names = Vec::from_iter(
            state.webhooks.iter().filter(|(_, it)| it.app.is_none()).map(|(name, _)| name),
        );
        if names.is_empty() {
            continue;
        }
        let (members, observers) = known_nodes(reports, &state, &context.cluster.status()).await;
        let mut due =
            expiries.list(certificate_reports(&members).chain(certificate_reports(&observers)));
        due.retain(Expiry::is_due);
        let (reminders, at_ms) =
            (BTreeSet::from_iter(due.iter().map(reminder)), context.cluster.time_ms());
        for name in names {
            let outbox = state.outboxes.get(name).cloned().unwrap_or_default();
            let mut new = due.clone();
            new.retain(|expiry| !outbox.expiries.contains(&reminder(expiry)));
            if new.is_empty() {
                continue;
            }
            let id = format!("msg_expiry_{at_ms:x}_{}", name.replace('.', "_"));
            let body = about_expiries(&context.identity.cluster, &new, context.cluster.voters_ms());
            let queue = QueueMessages {
                webhook: name.clone(),
                expected: (outbox.seen, outbox.open.clone()),
                seen: outbox.seen,
                open: outbox.open.clone(),
                messages: vec![Message { id, at_ms, body }],
                expiries: Some(reminders.clone()),
            };
            context.propose_automatic(Command::QueueMessages(queue)).await;
        }
    }
}

/// Identifies an expiry and the number of its current reminder.
fn reminder(expiry: &Expiry) -> String {
    let Expiry { kind, name, ends_s, left_s, .. } = expiry;
    // The CA is listed for whichever node is reachable.
    let name = if *kind == ExpiryKind::Ca { "" } else { name };
    format!("{kind} {name} {ends_s} {}", REMINDERS_S.iter().filter(|at_s| left_s <= at_s).count())
}
