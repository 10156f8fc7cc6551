//! The `haproxy`, `nginx` and `envoy` checks: read the statistics of a load balancer and its servers.

use super::http::{self, HttpCheck};
use super::table::{CheckInfo, Kind};
use crate::document::input::Fields;
use crate::document::write::quoted;
use serde::{Deserialize, Serialize};
use std::fmt::Write as _;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BalancerCheck {
    pub program: BalancerKind,
    /// The HTTP request for the statistics page.
    pub http: HttpCheck,
    /// The backend, upstream or cluster whose servers are evaluated. `None` means all of them.
    pub backend: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BalancerKind {
    Haproxy,
    Nginx,
    Envoy,
}

impl BalancerKind {
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Haproxy => "haproxy",
            Self::Nginx => "nginx",
            Self::Envoy => "envoy",
        }
    }

    /// Returns the URL path at which the load balancer lists its backends, as a hint for messages. Returns `None` if
    /// the default statistics page already lists the backends.
    fn path_of_backends(self) -> Option<&'static str> {
        match self {
            Self::Haproxy => None,
            Self::Nginx => Some("\"/api/9/http/upstreams\" of NGINX Plus"),
            Self::Envoy => Some("\"/stats/prometheus\""),
        }
    }

    /// Returns the default port and path of the statistics page, as used in most sample configurations of the load
    /// balancer.
    fn default_location(self) -> (u16, &'static str) {
        match self {
            Self::Haproxy => (8404, "/stats;csv"),
            Self::Nginx => (80, "/nginx_status"),
            Self::Envoy => (9901, "/ready"),
        }
    }
}

pub(super) const FIELDS: &[&str] = &["port", "path", "host", "headers", "backend"];

pub(super) fn read(fields: &Fields<'_, '_>, program: BalancerKind) -> Option<BalancerCheck> {
    let backend = fields.text("backend").map(str::to_owned);
    if let Some(path) = program.path_of_backends()
        && backend.is_some()
        && !fields.has("path")
    {
        fields.error("backend", format!("needs a `path` that lists the backends: {path}"));
    }
    let mut http = http::read(fields, None)?;
    let (port, path) = program.default_location();
    if !fields.has("port") {
        http.port = port;
    }
    if !fields.has("path") {
        path.clone_into(&mut http.path);
    }
    Some(BalancerCheck { program, http, backend })
}

impl Kind for BalancerCheck {
    fn info(&self) -> CheckInfo<'_> {
        let word = self.program.keyword();
        CheckInfo { keyword: word, port: Some(self.http.port), tls: None, sends_probes: true }
    }

    fn write(&self, out: &mut String) {
        self.http.write(out);
        if let Some(backend) = &self.backend {
            let _ = writeln!(out, "backend = {}", quoted(backend));
        }
    }
}
