//! The TLS settings of a check.

use super::fields::{host, number, optional};
use crate::document::Sources;
use crate::document::input::Fields;
use crate::encoding::decode_text;
use crate::limits;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TlsOptions {
    /// The server name to send in SNI and to verify. If `None`, the check's host is used.
    pub server_name: Option<String>,
    pub verify: bool,
    /// CA certificates in PEM format, trusted for this check instead of the system's roots.
    pub ca: Option<String>,
    /// A certificate that expires within this many days causes a warning, but the check still passes.
    pub expiry_days: u16,
}

impl Default for TlsOptions {
    fn default() -> Self {
        Self { server_name: None, verify: true, ca: None, expiry_days: 14 }
    }
}

pub(super) const FIELDS: &[&str] = &["server_name", "verify", "ca", "ca_file", "expiry_days"];

pub(super) fn read(fields: &Fields<'_, '_>, sources: Sources<'_>) -> TlsOptions {
    let trust = TlsOptions::read_trust(fields, sources);
    let (days, max) = (trust.expiry_days.into(), limits::EXPIRY_DAYS_MAX.into());
    TlsOptions { expiry_days: fields.number("expiry_days", 0, max, days) as u16, ..trust }
}

impl TlsOptions {
    /// Reads the settings for certificate verification: `ca`, `ca_file`, `verify` and `server_name`.
    pub(crate) fn read_trust(fields: &Fields<'_, '_>, sources: Sources<'_>) -> Self {
        let ca = match (fields.text("ca"), fields.text("ca_file")) {
            (Some(_), Some(_)) => {
                fields.error("ca", "use either `ca` or `ca_file`, not both");
                None
            }
            (Some(pem), None) => Some(pem.to_owned()),
            (None, Some(file)) => match sources(file) {
                Ok(bytes) => Some(decode_text(&bytes)),
                Err(error) => {
                    fields.error("ca_file", format!("{file}: {error}"));
                    None
                }
            },
            (None, None) => None,
        };
        if ca.as_ref().is_some_and(|pem| !pem.contains("-----BEGIN CERTIFICATE-----")) {
            fields.error("ca", "expected certificates in PEM form");
        }
        let verify = fields.flag("verify", true);
        if ca.is_some() && !verify {
            fields.error("verify", "`ca` has no effect with verify = false: remove one of them");
        }
        Self { server_name: host(fields, "server_name"), verify, ca, ..Self::default() }
    }

    pub(super) fn write(&self, out: &mut String) {
        self.write_trust(out);
        number(out, "expiry_days", self.expiry_days);
    }

    pub(crate) fn write_trust(&self, out: &mut String) {
        optional(out, "server_name", self.server_name.as_ref());
        if !self.verify {
            out.push_str("verify = false\n");
        }
        optional(out, "ca", self.ca.as_ref());
    }
}
