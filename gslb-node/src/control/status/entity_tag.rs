//! The entity tag of a status, which stays the same while only time passes.

use axum::http::HeaderValue;
use gslb_api::{Consistency, DiskPace, NodeReport, ProbeTiming, ReadLabel, StatusReply};
use std::hash::{DefaultHasher, Hasher};

/// Returns the tag of a status. It is weak, because replies with the same tag differ in their clocks (RFC 9110 8.8.1).
pub(super) fn entity_tag(reply: &StatusReply) -> String {
    let mut content = reply.clone();
    content.now_ms = 0;
    content.read = ReadLabel::new(Consistency::Local, None);
    if let Some(loss) = &mut content.region_loss {
        loss.at_ms = 0;
    }
    for expiry in &mut content.expiries {
        expiry.left_s = 0;
    }
    for region in &mut content.regions {
        region.response_ms = None;
    }
    for status in &mut content.nodes {
        status.heard_ms_ago = None;
        if let Some(report) = &mut status.report {
            clear_gauges(report);
        }
    }

    let mut hasher = DefaultHasher::new();
    hasher.write(&serde_json::to_vec(&content).unwrap_or_default());
    format!("W/\"{:x}\"", hasher.finish())
}

/// Returns whether the value of an `If-None-Match` header covers a tag, by the weak comparison of RFC 9110 13.1.2.
pub(super) fn is_listed(tag: &str, header: &HeaderValue) -> bool {
    let opaque = tag.trim_start_matches("W/");
    let mut listed = header.to_str().unwrap_or_default().split(',').map(str::trim);
    listed.any(|known| known == "*" || known.trim_start_matches("W/") == opaque)
}

/// Clears the timers and gauges that move on an idle node. A value that matters causes a finding, which changes the tag.
fn clear_gauges(report: &mut NodeReport) {
    report.uptime_ms = 0;
    report.quorum_age_ms = None;
    report.space.free_bytes = None;
    report.disk = DiskPace::default();
    report.probe_timing = ProbeTiming::default();
    for link in report.ways.values_mut() {
        link.rtt_ms = None;
    }
    if let Some(signing) = &mut report.signing {
        signing.ends_in_s = 0;
        signing.for_s = 0;
        for zone in &mut signing.changed {
            zone.for_s = 0;
        }
    }
    if let Some(feed) = &mut report.feed {
        feed.resynced_ms_ago = None;
    }
}
