//! The registry of check kinds, and the trait that they implement.

use super::agent::{self, AgentCheck};
use super::balancer::{self, BalancerCheck, BalancerKind};
use super::calculated::{self, Calculated};
use super::dns::{self, DnsCheck};
use super::grpc::{self, GrpcCheck};
use super::handshake::{self, TlsCheck};
use super::http::{self, HttpCheck};
use super::icmp::Icmp;
use super::push::Push;
use super::tcp::{self, TcpCheck};
use super::tls::{self, TlsOptions};
use crate::document::Sources;
use crate::document::input::Fields;
use serde::{Deserialize, Serialize};

/// The kind of check that a monitor performs, with its settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Check {
    Http(HttpCheck),
    Tcp(TcpCheck),
    Tls(TlsCheck),
    Dns(DnsCheck),
    Grpc(GrpcCheck),
    Icmp,
    Push,
    Calculated(Calculated),
    Balancer(BalancerCheck),
    Agent(AgentCheck),
}

/// Parses a check from its fields. Returns `None` after recording an error.
type Reader = fn(&Fields<'_, '_>, Sources<'_>) -> Option<Check>;

/// For each check kind: its keyword, its fields, and its parser.
const READERS: [(&str, &[&str], Reader); 14] = [
    ("http", http::FIELDS, |fields, _| http::read_cleartext(fields).map(Check::Http)),
    ("https", tls::FIELDS, |fields, sources| {
        http::read(fields, Some(tls::read(fields, sources))).map(Check::Http)
    }),
    ("tcp", tcp::FIELDS, |fields, _| tcp::read(fields).map(Check::Tcp)),
    ("tls", handshake::FIELDS, |fields, sources| handshake::read(fields, sources).map(Check::Tls)),
    ("dns", dns::FIELDS, |fields, _| dns::read(fields).map(Check::Dns)),
    ("grpc", grpc::FIELDS, |fields, _| grpc::read(fields, None).map(Check::Grpc)),
    ("grpcs", tls::FIELDS, |fields, sources| {
        grpc::read(fields, Some(tls::read(fields, sources))).map(Check::Grpc)
    }),
    ("icmp", &[], |_, _| Some(Check::Icmp)),
    ("push", &[], |_, _| Some(Check::Push)),
    ("calculated", calculated::FIELDS, |fields, _| {
        Some(Check::Calculated(calculated::read(fields)))
    }),
    ("haproxy", balancer::FIELDS, |fields, sources| {
        balancer::read(fields, sources, BalancerKind::Haproxy).map(Check::Balancer)
    }),
    ("nginx", balancer::FIELDS, |fields, sources| {
        balancer::read(fields, sources, BalancerKind::Nginx).map(Check::Balancer)
    }),
    ("envoy", balancer::FIELDS, |fields, sources| {
        balancer::read(fields, sources, BalancerKind::Envoy).map(Check::Balancer)
    }),
    ("agent", agent::FIELDS, |fields, _| agent::read(fields).map(Check::Agent)),
];

/// Properties that every check has.
pub(super) struct CheckInfo<'c> {
    /// The keyword for the check's kind in traffic files.
    pub(super) keyword: &'static str,
    /// The port to probe unless the endpoint has its own. `None` if the check uses no port.
    pub(super) port: Option<u16>,
    pub(super) tls: Option<&'c TlsOptions>,
    /// Whether the check sends packets to the endpoint.
    pub(super) sends_probes: bool,
}

/// The interface of a check kind. No method has a default, so each kind must implement all of them.
pub(super) trait Kind {
    fn info(&self) -> CheckInfo<'_>;
    /// Writes the check's settings as TOML.
    fn write(&self, out: &mut String);
}

impl Check {
    fn kind(&self) -> &dyn Kind {
        match self {
            Self::Http(check) => check,
            Self::Tcp(check) => check,
            Self::Tls(check) => check,
            Self::Dns(check) => check,
            Self::Grpc(check) => check,
            Self::Icmp => &Icmp,
            Self::Push => &Push,
            Self::Calculated(check) => check,
            Self::Balancer(check) => check,
            Self::Agent(check) => check,
        }
    }

    /// Reads a check of the type given by the table's `kind` field.
    pub(crate) fn read(fields: &Fields<'_, '_>, sources: Sources<'_>) -> Option<Self> {
        let keyword = fields.kind(&READERS.map(|(keyword, ..)| keyword));
        let Some((.., read)) = READERS.iter().find(|(known, ..)| Some(*known) == keyword) else {
            // The `kind` is invalid. Mark the fields of all check kinds as known, so that they cause no further errors.
            READERS.iter().for_each(|(_, known, _)| fields.mark_known(known));
            return None;
        };
        read(fields, sources)
    }

    pub(crate) fn write(&self, out: &mut String) {
        self.kind().write(out);
    }

    pub fn port(&self) -> Option<u16> {
        self.kind().info().port
    }

    pub fn tls(&self) -> Option<&TlsOptions> {
        self.kind().info().tls
    }

    pub fn sends_probes(&self) -> bool {
        self.kind().info().sends_probes
    }

    pub fn keyword(&self) -> &'static str {
        self.kind().info().keyword
    }
}
