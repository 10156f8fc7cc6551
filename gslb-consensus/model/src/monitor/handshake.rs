//! The `tls` check: performs a TLS handshake.

use super::fields::{field, number, port};
use super::table::{CheckInfo, Kind};
use super::tls::{self, TlsOptions};
use crate::document::Sources;
use crate::document::input::Fields;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TlsCheck {
    /// The port to probe, unless the endpoint has its own probe port.
    pub port: u16,
    pub tls: TlsOptions,
    /// The protocol in which STARTTLS is negotiated before the handshake, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub starttls: Option<StartTls>,
}

/// A protocol that starts in cleartext and upgrades with STARTTLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StartTls {
    Smtp,
    Imap,
    Pop3,
    Ftp,
}

impl StartTls {
    const ALL: [(&str, Self); 4] =
        [("smtp", Self::Smtp), ("imap", Self::Imap), ("pop3", Self::Pop3), ("ftp", Self::Ftp)];

    fn keyword(self) -> &'static str {
        Self::ALL.iter().find(|(_, protocol)| *protocol == self).map_or("", |(keyword, _)| keyword)
    }

    fn port(self) -> u16 {
        match self {
            Self::Smtp => 25,
            Self::Imap => 143,
            Self::Pop3 => 110,
            Self::Ftp => 21,
        }
    }
}

/// The fields of a `tls` check, in addition to the common TLS settings.
pub(super) const FIELDS: &[&str] = &["port", "starttls"];

pub(super) fn read(fields: &Fields<'_, '_>, sources: Sources<'_>) -> Option<TlsCheck> {
    let tls = tls::read(fields, sources);
    let known = StartTls::ALL.map(|(keyword, protocol)| (keyword, Some(protocol)));
    let starttls = fields.choice("starttls", &known, None);
    let default_port = starttls.map_or(443, StartTls::port);
    port(fields, Some(default_port)).map(|port| TlsCheck { port, tls, starttls })
}

impl Kind for TlsCheck {
    fn info(&self) -> CheckInfo<'_> {
        CheckInfo {
            keyword: "tls",
            port: Some(self.port),
            tls: Some(&self.tls),
            sends_probes: true,
        }
    }

    fn write(&self, out: &mut String) {
        number(out, "port", self.port);
        if let Some(protocol) = self.starttls {
            field(out, "starttls", &protocol.keyword());
        }
        self.tls.write(out);
    }
}
