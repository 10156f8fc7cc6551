//! The status of a node's certificate.

use serde::{Deserialize, Serialize};

/// Until when a node's certificates are valid, and what became of their files; zeros: not known.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateReport {
    /// When its own ends, s since 1970.
    pub ends_s: i64,
    /// When the last of the authorities that it trusts ends, s since 1970.
    pub authority_ends_s: i64,
    /// Why what the files hold now was refused, while what was before is used.
    pub refused: Option<String>,
    /// That for DNS over TLS; none: the node has none.
    #[serde(default)]
    pub dns: Option<DnsCertificateReport>,
}

/// The same of the certificate for DNS over TLS.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DnsCertificateReport {
    /// When it ends, s since 1970.
    pub ends_s: i64,
    /// Why what the files hold now was refused, while what was before is used.
    pub refused: Option<String>,
}
