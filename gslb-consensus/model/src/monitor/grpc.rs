//! The `grpc` and `grpcs` checks: call the gRPC health service, version 1.

use super::fields::{field, host, number, optional, port};
use super::table::{CheckInfo, Kind};
use super::tls::TlsOptions;
use crate::document::input::Fields;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GrpcCheck {
    /// The TLS settings. `None` means cleartext HTTP/2.
    pub tls: Option<TlsOptions>,
    /// The port to probe, unless the endpoint has its own probe port.
    pub port: u16,
    /// The HTTP/2 `:authority`, which is also the default TLS server name.
    pub host: Option<String>,
    /// The service to check. An empty string checks the server as a whole.
    pub service: String,
}

pub(super) const FIELDS: &[&str] = &["port", "host", "service"];

pub(super) fn read(fields: &Fields<'_, '_>, tls: Option<TlsOptions>) -> Option<GrpcCheck> {
    let port = port(fields, None)?;
    let service = fields.text("service").unwrap_or("").to_owned();
    if service.len() > 255 {
        fields.error("service", "expected a service name of at most 255 bytes");
    }
    Some(GrpcCheck { tls, port, host: host(fields, "host"), service })
}

impl Kind for GrpcCheck {
    fn info(&self) -> CheckInfo<'_> {
        let keyword = if self.tls.is_some() { "grpcs" } else { "grpc" };
        CheckInfo { keyword, port: Some(self.port), tls: self.tls.as_ref(), sends_probes: true }
    }

    fn write(&self, out: &mut String) {
        number(out, "port", self.port);
        optional(out, "host", self.host.as_ref());
        field(out, "service", &self.service);
        if let Some(tls) = &self.tls {
            tls.write(out);
        }
    }
}
