//! Compares the nodes' DNSSEC signatures with this machine's clock. The nodes cannot detect a clock error that most
//! voters share.

use crate::print::{now_ms, plural, utc};
use gslb_api::{
    CheckState, FindingSeverity, SigningReport, StatusFinding, StatusReply, WarningCode,
};

const SUMMARY: &str = "DNSSEC signatures are invalid by this machine's clock: either this clock is wrong, or \
                       validating resolvers reject the answers.";

const ADVICE: &str =
    "If that time is right, correct the clocks of the voters (gslbctl doctor compares them)";

/// Adds a critical warning if signatures are invalid by this machine's clock, unless the nodes report that themselves.
pub(super) fn check_signatures(status: &mut StatusReply) {
    if status.app.is_some() || status.codes.contains(&WarningCode::InvalidSignatures) {
        return;
    }
    let reports = status.nodes.iter().filter(|node| node.heard).flat_map(|node| &node.report);
    let Some(finding) = invalid_signatures(reports.flat_map(|report| &report.signing)) else {
        return;
    };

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

    status.codes.insert(0, finding.code.clone());
    status.warnings.insert(0, finding.text.clone());
    status.findings.insert(0, finding);
}

/// Returns a warning if the signatures of any node are invalid by this machine's clock.
pub(crate) fn invalid_signatures<'r>(
    signings: impl Iterator<Item = &'r SigningReport>,
) -> Option<StatusFinding> {
    let now_ms = now_ms();
    let node_count = signings.filter(|signing| signing.is_invalid_at(now_ms / 1_000)).count();
    if node_count == 0 {
        return None;
    }

    let code = WarningCode::InvalidSignatures;
    let kind = format!("{code}/own_clock");
    let problem = format!(
        "the DNSSEC signatures of {} are invalid at {}, the time of this machine",
        plural(node_count, "node"),
        utc(now_ms)
    );
    Some(StatusFinding {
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
    })
}
