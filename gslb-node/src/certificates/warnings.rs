//! Warnings and notes about rejected certificates and near expiries.

use super::expiries::certificate_reports;
use crate::context::finding::Finding;
use gslb_api::{Expiry, ExpiryKind, NodeStatus, WarningCode};

/// The expiries that are warnings. The others are notes, which change no exit code.
const WARNINGS: [ExpiryKind; 4] =
    [ExpiryKind::Ca, ExpiryKind::Issuer, ExpiryKind::Node, ExpiryKind::Dns];

pub(crate) fn findings(nodes: &[NodeStatus], expiries: &[Expiry]) -> Vec<Finding> {
    let mut findings = rejection_warnings(nodes);
    findings.extend(expiries.iter().filter(|expiry| expiry.is_due()).map(expiry_finding));
    findings
}

fn rejection_warnings(nodes: &[NodeStatus]) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for (node, report) in certificate_reports(nodes) {
        let dns_refused = report.dns.as_ref().and_then(|dns| dns.refused.as_ref());
        let rejections = [
            ("rejected", "certificate files", report.refused.as_ref()),
            ("dns_rejected", "files for DNS over TLS", dns_refused),
        ];
        for (topic, files, reason) in rejections {
            let Some(reason) = reason else { continue };
            let problem =
                format!("node {node} rejected its new {files} and keeps the old ones: {reason}");
            warnings.push(Finding::warning(WarningCode::Certificate, topic, problem).node(node));
        }
    }
    warnings
}

fn expiry_finding(expiry: &Expiry) -> Finding {
    let Expiry { kind, name, renew, .. } = expiry;
    let finding = if WARNINGS.contains(kind) {
        Finding::warning(WarningCode::Certificate, "expiry", expiry.problem())
    } else {
        Finding::note(WarningCode::Expiry, "expiry", expiry.problem())
    };

    let finding = match kind {
        ExpiryKind::Ca | ExpiryKind::Issuer => finding.object(kind),
        ExpiryKind::Node | ExpiryKind::Dns | ExpiryKind::Probe => finding.node(name).object(kind),
        _ => finding.object(format!("{kind}:{name}")),
    };
    match kind {
        // A user's certificate is renewed by a single command.
        ExpiryKind::User => finding.command("To renew it", renew),
        _ => finding.advice(format!("To renew it, {renew}")),
    }
}
