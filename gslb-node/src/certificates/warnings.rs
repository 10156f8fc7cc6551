//! Warnings and notes about rejected certificates and near expiries.

use super::expiries::certificate_reports;
use crate::context::finding::Finding;
use gslb_api::{Expiry, ExpiryKind, NodeStatus};

/// The expiries that are warnings. The others are notes, which change no exit code.
const WARNINGS: [ExpiryKind; 4] =
    [ExpiryKind::Ca, ExpiryKind::Issuer, ExpiryKind::Node, ExpiryKind::Dns];

pub(crate) fn certificate_warnings(nodes: &[NodeStatus], expiries: &[Expiry]) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for (node, report) in certificate_reports(nodes) {
        let dns = report.dns.as_ref().and_then(|dns| dns.refused.as_ref());
        for (files, reason) in
            [("certificate files", report.refused.as_ref()), ("files for DNS over TLS", dns)]
        {
            warnings.extend(reason.map(|reason| {
                Finding::of_node(
                    node,
                    format!(
                        "node {node} rejected its new {files} and keeps the old ones: {reason}"
                    ),
                )
            }));
        }
    }
    let due = expiries.iter().filter(|it| it.is_due() && WARNINGS.contains(&it.kind));
    warnings.extend(due.map(|it| it.to_string().into()));
    warnings
}

pub(crate) fn expiry_notes(expiries: &[Expiry]) -> Vec<String> {
    let due = expiries.iter().filter(|it| it.is_due() && !WARNINGS.contains(&it.kind));
    due.map(Expiry::to_string).collect()
}
