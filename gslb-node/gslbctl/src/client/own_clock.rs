//! Compares the nodes' DNSSEC signatures with this machine's clock. The nodes cannot detect a clock error that most
//! voters share.

use crate::print::{now_ms, plural, utc};
use gslb_api::{FindingSeverity, StatusFinding, StatusReply, WarningCode};

const SUMMARY: &str = "DNSSEC signatures are invalid by this machine's clock: either this clock is wrong, or \
                       validating resolvers reject the answers.";

/// Adds a critical warning if signatures are invalid by this machine's clock, unless the nodes report that themselves.
pub(crate) fn judge_signatures(mut status: StatusReply) -> StatusReply {
    let (code, severity) = (WarningCode::InvalidSignatures, FindingSeverity::Critical);
    let now_ms = now_ms();
    let reports = status.nodes.iter().filter(|node| node.heard).flat_map(|node| &node.report);
    let signings = reports.flat_map(|report| &report.signing);
    let invalid = signings.filter(|signing| signing.is_invalid_at(now_ms / 1_000)).count();
    if invalid == 0 || status.app.is_some() || status.codes.contains(&code) {
        return status;
    }
    let text = format!(
        "the DNSSEC signatures of {} are invalid at {}, the time of this machine. If that time is right, correct \
         the clocks of the voters (gslbctl doctor compares them)",
        plural(invalid, "node"),
        utc(now_ms)
    );
    status.summary = match status.texts(&severity).is_empty() {
        true => SUMMARY.to_owned(),
        false => format!("{} {SUMMARY}", status.summary),
    };
    status.codes.insert(0, code.clone());
    status.warnings.insert(0, text.clone());
    status.findings.insert(
        0,
        StatusFinding { code, severity, text, nodes: Vec::new(), command: None, incident: None },
    );
    status
}
