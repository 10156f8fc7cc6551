//! Builds the JSON bodies of messages.

use crate::incidents::tracking::{Announcement, Phase};
use gslb_api::{Expiry, IncidentLine};
use gslb_model::text::sanitize;
use serde::Serialize;

/// Maximum length of each list in a message.
const LISTED_MAX: usize = 20;

#[derive(Clone, Copy, Debug, Serialize)]
pub(super) enum Event {
    #[serde(rename = "incident.opened")]
    Opened,
    #[serde(rename = "incident.updated")]
    Updated,
    #[serde(rename = "incident.resolved")]
    Resolved,
    #[serde(rename = "quorum.lost")]
    QuorumLost,
    #[serde(rename = "quorum.restored")]
    QuorumRestored,
    #[serde(rename = "expiry.due")]
    ExpiryDue,
    #[serde(rename = "test")]
    Test,
}

#[derive(Serialize)]
struct Body<'b> {
    text: String,
    /// The key is not `type`, because Mattermost refuses a `type` that does not start with `custom_`.
    event: Event,
    timestamp: String,
    cluster: &'b str,
    #[serde(flatten)]
    details: Option<Details<'b>>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Details<'d> {
    Incident {
        incident_id: String,
        started_ms: u64,
        #[serde(skip_serializing_if = "Option::is_none")]
        incident: Option<&'d IncidentLine>,
    },
    Expiries {
        expiries: &'d [Expiry],
    },
}

pub(super) fn about_expiries(cluster: &str, due: &[Expiry], now_ms: u64) -> String {
    let expiries = due.get(..LISTED_MAX).unwrap_or(due);
    let mut parts = Vec::from_iter(expiries.iter().map(Expiry::to_string));
    parts.extend(
        (due.len() > LISTED_MAX)
            .then(|| format!("gslbctl status lists {} more", due.len() - LISTED_MAX)),
    );
    body(
        cluster,
        Event::ExpiryDue,
        &parts.join(" | "),
        now_ms,
        Some(Details::Expiries { expiries }),
    )
}

/// Returns the body of a message about the cluster itself.
pub(super) fn about_cluster(cluster: &str, event: Event, text: &str, now_ms: u64) -> String {
    body(cluster, event, text, now_ms, None)
}

/// Returns the body of a message about an incident. Its dates are those of the calendar, which is `lead_ms` behind
/// cluster time.
pub(super) fn about_incident(
    cluster: &str,
    announcement: Announcement,
    now_ms: u64,
    lead_ms: u64,
) -> String {
    let Announcement { phase, id, started_ms, text, mut line } = announcement;
    let [started_ms, now_ms] = [started_ms, now_ms].map(|ms| ms.saturating_sub(lead_ms));
    let (event, label) = match phase {
        Phase::Opened => (Event::Opened, "Incident"),
        Phase::Updated => (Event::Updated, "Update of incident"),
        Phase::Resolved => (Event::Resolved, "End of incident"),
    };
    if let Some(line) = &mut line {
        line.since_ms = started_ms;
        line.regions.truncate(LISTED_MAX);
        line.apps.truncate(LISTED_MAX);
        line.pools.truncate(LISTED_MAX);
    }
    let text = format!("{label} {id}: {text}.");
    body(
        cluster,
        event,
        &text,
        now_ms,
        Some(Details::Incident { incident_id: id, started_ms, incident: line.as_ref() }),
    )
}

fn body(
    cluster: &str,
    event: Event,
    text: &str,
    now_ms: u64,
    details: Option<Details<'_>>,
) -> String {
    let now = i64::try_from(now_ms).ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    let (text, timestamp) =
        (format!("gslb {cluster}: {}", escape(text)), now.unwrap_or_default().to_string());
    serde_json::to_string(&Body { text, event, timestamp, cluster, details }).unwrap_or_default()
}

/// Keeps Slack and Mattermost from finding mentions or disguised links in a text, which may quote a probed server.
fn escape(text: &str) -> String {
    let text = sanitize(text, &[]).replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    text.replace('@', "@\u{200b}").replace("](", "] (")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_servers_text_mentions_nobody() {
        let escaped = "&lt;!channel&gt; @\u{200b}all [a] (http://b) &amp;amp;";
        assert_eq!(escape("<!channel> @all [a](http://b) &amp;"), escaped);
    }
}
