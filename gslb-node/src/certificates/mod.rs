//! The certificates of this node: loading, renewal, and signing for other nodes. A renewed certificate is signed by a
//! member, saved in the identity directory and reloaded from there. The state of the loaded certificates appears in
//! warnings and metrics.
//!
//! ```text
//! renewal -> issuing, on a member -> identity directory -> files -> report -> expiries -> warnings, metrics, webhooks
//! files of [dns.tls] -> dns_over_tls -------------------------^                  ^
//! API requests -> used -> replicated state --------------------------------------'
//! ```

pub(crate) mod dns_over_tls;
pub(crate) mod expiries;
pub(crate) mod files;
pub(crate) mod issuing;
pub(crate) mod renewal;
mod used;
pub(crate) mod warnings;

use crate::telemetry::{Exposition, by};
use gslb_api::CertificateReport;
use gslb_clock as clock;
use std::fmt;

pub(crate) fn write_metrics(report: CertificateReport, out: &mut Exposition<'_>) -> fmt::Result {
    let left_s = |ends_s: i64| ends_s as f64 - (clock::unix_ms() / 1_000) as f64;
    let ends = [("node", left_s(report.ends_s)), ("authority", left_s(report.authority_ends_s))];
    let ends = ends.into_iter().chain(report.dns.as_ref().map(|dns| ("dns", left_s(dns.ends_s))));
    let help = "Time until the node certificate, the CA certificate and the certificate for DNS over TLS expire";
    out.gauges("certificate_left_seconds", help, by("of", ends))?;
    let help = "1 while new certificate files are rejected and the old ones are used";
    let refused = report.refused.or(report.dns.and_then(|dns| dns.refused));
    out.gauge("certificate_stuck", help, f64::from(refused.is_some()))
}
