//! Warnings about rejected or expiring certificates, with the recommended action.

use gslb_api::released_text::HAS_EXPIRED;
use gslb_api::{DnsCertificateReport, NodeStatus};
use gslb_state::State;

/// Time before a certificate's expiry at which the warning starts, in seconds (30 days).
const WARN_BEFORE_S: i64 = 30 * 86_400;

/// Time before the expiry of the certificate for DNS over TLS at which the warning starts, in seconds. It is short
/// because such certificates are commonly renewed only in their last 30 days.
const DNS_WARN_BEFORE_S: i64 = 2 * 86_400;

pub(crate) fn certificate_warnings(
    nodes: &[NodeStatus],
    state: &State,
    now_ms: u64,
) -> Vec<String> {
    let now_s = i64::try_from(now_ms / 1_000).unwrap_or(i64::MAX);
    let mut warnings = Vec::new();
    for status in nodes.iter().filter(|node| node.heard) {
        let Some(report) = &status.report else { continue };
        let (node, certificate) = (&status.node.name, &report.certificate);
        if let Some(reason) = &certificate.refused {
            warnings.push(format!(
                "node {node} rejected its new certificate files and keeps the old ones: {reason}"
            ));
        }
        let subject = format!("the certificate of node {node}");
        let action = "create a new node.pem and node.key (gslbctl node renew) and copy them to its identity directory; no \
             restart is needed";
        warnings.extend(expiry_warning(&subject, certificate.ends_s, now_s, action));
        let subject = format!("the certificate authority that node {node} trusts");
        let action = "start a new one: gslbctl cluster rotate-ca --help has the steps";
        warnings.extend(expiry_warning(&subject, certificate.authority_ends_s, now_s, action));
        warnings.extend(
            certificate.dns.as_ref().and_then(|dns| dns_over_tls_warning(node, dns, now_s)),
        );
    }
    if let Some(issuer) = &state.joining.issuer {
        let ends_s = i64::try_from(issuer.ends_s).unwrap_or(i64::MAX);
        let action = "create a new one with gslbctl cluster issuer";
        warnings.extend(expiry_warning(
            "the key with which the nodes sign certificates",
            ends_s,
            now_s,
            action,
        ));
    }
    warnings
}

fn dns_over_tls_warning(node: &str, report: &DnsCertificateReport, now_s: i64) -> Option<String> {
    if let Some(reason) = &report.refused {
        return Some(format!(
            "node {node} rejected its new files for DNS over TLS and keeps the old ones: {reason}"
        ));
    }
    let subject = format!("the certificate of node {node} for DNS over TLS");
    let action = "replace the files of [dns.tls]; no restart is needed";
    expiry_warning(&subject, report.ends_s, now_s, action)
        .filter(|_| report.ends_s - now_s < DNS_WARN_BEFORE_S)
}

fn expiry_warning(subject: &str, ends_s: i64, now_s: i64, action: &str) -> Option<String> {
    let left_s = ends_s.saturating_sub(now_s);
    match left_s {
        // The node did not report an expiry time.
        _ if ends_s == 0 => None,
        ..=0 => Some(format!("{subject} {HAS_EXPIRED}: {action}")),
        1..WARN_BEFORE_S => {
            Some(format!("{subject} expires in {} days: {action}", left_s / 86_400))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::expiry_warning;

    #[test]
    fn warns_thirty_days_before_expiry() {
        let day = 86_400;
        assert_eq!(expiry_warning("x", 30 * day, 0, "act"), None);
        assert_eq!(
            expiry_warning("x", 30 * day - 1, 0, "act").unwrap(),
            "x expires in 29 days: act"
        );
        assert_eq!(expiry_warning("x", 5, 4, "act").unwrap(), "x expires in 0 days: act");
        assert!(expiry_warning("x", 5, 5, "act").unwrap().starts_with("x has expired"));
    }
}
