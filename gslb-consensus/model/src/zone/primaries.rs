//! The declaration of a secondary zone, which lists primary servers instead of records.

use super::{Records, Zone};
use crate::DnsName;
use crate::dns::server_address::{DNS_PORT, ServerAddress, TLS_PORT};
use crate::document::Sources;
use crate::document::input::Fields;
use crate::limits::PRIMARIES_MAX;
use crate::monitor::TlsOptions;
use crate::monitor::fields::{field, list};
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;

/// The primary servers of a secondary zone, and the settings for zone transfers from them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Primaries {
    pub addresses: Vec<SocketAddr>,
    /// The name of the TSIG key that signs requests.
    pub key: Option<DnsName>,
    /// The settings for zone transfers over TLS (RFC 9103). `None` means cleartext.
    pub tls: Option<TlsOptions>,
    /// Whether this is a catalog zone, which lists further zones of the same primaries (RFC 9432).
    pub is_catalog: bool,
}

impl Primaries {
    /// Reads the transfer settings of a zone. Returns `None` if the zone has no `primaries` field.
    pub(crate) fn read(fields: &Fields<'_, '_>, sources: Sources<'_>) -> Option<Self> {
        if !fields.has("primaries") {
            for field in ["key", "catalog", "tls"].into_iter().filter(|field| fields.has(field)) {
                fields.error(field, "only a zone with `primaries` has this");
            }
            return None;
        }
        let tls = fields.flag("tls", false).then(|| TlsOptions::read_trust(fields, sources));
        let port = if tls.is_some() { TLS_PORT } else { DNS_PORT };
        let addresses: Vec<ServerAddress> = fields.list("primaries");
        if !(1..=PRIMARIES_MAX).contains(&addresses.len()) && !fields.has_errors() {
            fields.error("primaries", format!("expected 1 to {PRIMARIES_MAX} addresses"));
        }
        let addresses = addresses.into_iter().map(|at| at.or_port(port)).collect();
        let (key, is_catalog) = (fields.parsed("key"), fields.flag("catalog", false));
        Some(Self { addresses, key, tls, is_catalog })
    }

    /// Writes the transfer settings as lines of a traffic file.
    pub fn write(&self, out: &mut String) {
        list(out, "primaries", self.addresses.iter());
        if let Some(key) = &self.key {
            field(out, "key", key);
        }
        if self.is_catalog {
            out.push_str("catalog = true\n");
        }
        if let Some(tls) = &self.tls {
            out.push_str("tls = true\n");
            tls.write_trust(out);
        }
    }
}

impl Zone {
    /// Creates a secondary zone. Returns `None` if the settings exceed 64 KiB.
    pub fn secondary(name: DnsName, primaries: Primaries) -> Option<Self> {
        let zone =
            Self { primaries: Some(Box::new(primaries)), ..Self::new(name, Records::default()) };
        (!zone.stored_records().is_empty()).then_some(zone)
    }

    pub fn is_secondary(&self) -> bool {
        self.primaries.is_some()
    }

    pub fn is_catalog(&self) -> bool {
        self.primaries.as_ref().is_some_and(|primaries| primaries.is_catalog)
    }
}

#[cfg(test)]
mod tests {
    use crate::document::{read, write};
    use crate::{Config, Faults};

    fn zone(lines: &str) -> Result<Config, Faults> {
        let pem = |_: &str| Ok(b"-----BEGIN CERTIFICATE-----\nAA==\n".to_vec());
        read(&format!("[[zones]]\nname = \"a.example\"\n{lines}\n"), None, &pem)
    }

    #[test]
    fn secondary_zone_round_trips() {
        let lines = "primaries = [\"192.0.2.1\", \"2001:db8::1@5353\"]\nkey = \"Hidden\"\ncatalog = true\n\
                     tls = true\nserver_name = \"primary.example\"\nca_file = \"ca.pem\"";
        let config = zone(lines).unwrap();
        let text = write(&config);
        assert!(text.contains("primaries = [\"192.0.2.1:853\", \"[2001:db8::1]:5353\"]"), "{text}");
        assert_eq!(read(&text, None, &|_| Err(String::new())).unwrap(), config);
    }

    #[test]
    fn invalid_secondary_settings_are_rejected() {
        for (lines, reason) in [
            ("records = \"\"\ncatalog = true", "only a zone with `primaries`"),
            ("primaries = []", "expected 1 to 16 addresses"),
            ("primaries = [\"ns1.example.net\"]", "expected an IP address"),
            (
                "primaries = \"192.0.2.1\"\nrecords = \"\"",
                "one of `file`, `records` and `primaries`",
            ),
            ("primaries = \"192.0.2.1\"\nca_file = \"ca.pem\"", "ca_file"),
        ] {
            let error = zone(lines).unwrap_err().to_string();
            assert!(error.contains(reason), "{lines}: {error}");
        }
    }
}
