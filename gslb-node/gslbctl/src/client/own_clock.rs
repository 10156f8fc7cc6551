//! Compares the nodes' DNSSEC signatures with this machine's clock. The nodes cannot detect a clock error that most
//! voters share.

use crate::print::{now_ms, plural, utc};
use gslb_api::{CheckState, FindingSeverity, StatusFinding, StatusReply, WarningCode};

const SUMMARY: &str = "DNSSEC signatures are invalid by this machine's clock: either this clock is wrong, or \
                       validating resolvers reject the answers.";

const ADVICE: &str =
    "If that time is right, correct the clocks of the voters (gslbctl doctor compares them)";

/// Adds a critical warning if signatures are invalid by this machine's clock, unless the nodes report that themselves.
pub(super) fn check_signatures(status: &mut StatusReply) {
    let now_ms = now_ms();
    let reports = status.nodes.iter().filter(|node| node.heard).flat_map(|node| &node.report);
    let signings = reports.flat_map(|report| &report.signing);
    let invalid = signings.filter(|signing| signing.is_invalid_at(now_ms / 1_000)).count();
    let is_reported = status.codes.contains(&WarningCode::InvalidSignatures);
    if invalid == 0 || status.app.is_some() || is_reported {
        return;
    }

    let has_critical_finding =
        status.findings.iter().any(|finding| finding.severity == FindingSeverity::Critical);
    status.summary = if has_critical_finding {
        format!("{} {SUMMARY}", status.summary)
    } else {
        SUMMARY.to_owned()
    };
    // The reports of a node with outdated data prove nothing.
    if let Some(verdict) = &mut status.verdict
        && verdict.state != CheckState::Unknown
    {
        verdict.state = CheckState::Critical;
    }

    let finding = invalid_signatures(invalid, now_ms);
    status.codes.insert(0, finding.code.clone());
    status.warnings.insert(0, finding.text.clone());
    status.findings.insert(0, finding);
}

fn invalid_signatures(node_count: usize, now_ms: u64) -> StatusFinding {
    let code = WarningCode::InvalidSignatures;
    let kind = format!("{code}/own_clock");
    let problem = format!(
        "the DNSSEC signatures of {} are invalid at {}, the time of this machine",
        plural(node_count, "node"),
        utc(now_ms)
    );
    StatusFinding {
        id: kind.clone(),
        kind,
        code,
        severity: FindingSeverity::Critical,
        text: format!("{problem}. {ADVICE}"),
        problem,
        advice: Some(ADVICE.to_owned()),
        nodes: Vec::new(),
        pool: None,
        region: None,
        command: None,
        incident: None,
    }
}
