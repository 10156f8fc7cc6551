//! The `haproxy`, `nginx` and `envoy` checks: read the statistics of a load balancer and its servers.

use super::http::{self, HttpCheck};
use super::table::{CheckInfo, Kind};
use super::tls::{self, TlsOptions};
use crate::document::Sources;
use crate::document::input::Fields;
use crate::document::write::quoted;
use crate::released::{ROUTE_SEPARATOR, StoredCheck};
use serde::{Deserialize, Serialize};
use std::fmt::Write as _;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredCheck", into = "StoredCheck")]
pub struct BalancerCheck {
    pub program: BalancerKind,
    /// The HTTP request for the statistics page.
    pub http: HttpCheck,
    /// The backend, upstream or cluster whose servers are evaluated. `None` means all of them.
    pub backend: Option<String>,
    /// The frontends of HAProxy that the monitor names.
    pub frontends: Vec<String>,
    /// Whether Envoy's `/stats` is read beside `/ready`, as it is if the file omits `path`.
    pub adds_stats: bool,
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
    pub(super) fn path_of_backends(self) -> Option<&'static str> {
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

impl BalancerCheck {
    pub(crate) fn reads_default_page(&self) -> bool {
        self.http.path == self.program.default_location().1
    }

    /// Returns whether the pages of this check may have error counters.
    pub(super) fn can_count_errors(&self) -> bool {
        self.program == BalancerKind::Haproxy || self.adds_stats || !self.reads_default_page()
    }
}

pub(super) const FIELDS: &[&str] =
    &["port", "path", "host", "headers", "backend", "frontend", "tls"];

pub(super) fn read(
    fields: &Fields<'_, '_>,
    sources: Sources<'_>,
    program: BalancerKind,
) -> Option<BalancerCheck> {
    let backend = fields.text("backend").map(str::to_owned);
    if let Some(path) = program.path_of_backends()
        && backend.is_some()
        && !fields.has("path")
    {
        fields.error("backend", format!("needs a `path` that lists the backends: {path}"));
    }
    let mut http = http::read(fields, read_tls(fields, sources))?;
    let (port, path) = program.default_location();
    // The page of nginx is on its web server, so with TLS the default port of HTTPS applies.
    if !fields.has("port") && program != BalancerKind::Nginx {
        http.port = port;
    }
    if !fields.has("path") {
        path.clone_into(&mut http.path);
    }
    let frontends = match program {
        BalancerKind::Haproxy => read_frontends(fields, backend.as_deref()),
        BalancerKind::Nginx | BalancerKind::Envoy => Vec::new(),
    };
    let backend = backend.filter(|name| frontends.is_empty() || !name.is_empty());
    let adds_stats = program == BalancerKind::Envoy && !fields.has("path");
    Some(BalancerCheck { program, http, backend, frontends, adds_stats })
}

fn read_frontends(fields: &Fields<'_, '_>, backend: Option<&str>) -> Vec<String> {
    let frontends: Vec<String> = fields.list("frontend");
    if frontends.iter().any(|name| name.is_empty() || name.contains([' ', ','])) {
        fields.error("frontend", "expected the name of a frontend, or an array of names");
    }
    if backend.is_some_and(|name| name.contains(ROUTE_SEPARATOR)) {
        fields.error("backend", "expected the name of a backend, which cannot contain spaces");
    }
    frontends
}

/// Reads the TLS settings. Any of them implies `tls = true`.
fn read_tls(fields: &Fields<'_, '_>, sources: Sources<'_>) -> Option<TlsOptions> {
    let options = tls::read(fields, sources);
    let setting = tls::FIELDS.iter().copied().find(|&key| fields.has(key));
    let is_used = fields.flag("tls", setting.is_some());
    if let Some(key) = setting.filter(|_| !is_used) {
        fields.error(key, format!("`{key}` has no effect with tls = false: remove one of them"));
    }
    is_used.then_some(options)
}

impl Kind for BalancerCheck {
    fn info(&self) -> CheckInfo<'_> {
        let (keyword, tls) = (self.program.keyword(), self.http.tls.as_ref());
        CheckInfo { keyword, port: Some(self.http.port), tls, sends_probes: true }
    }

    fn write(&self, out: &mut String) {
        self.http.write_request(out, (!self.adds_stats).then_some(&self.http.path));
        if self.http.tls.is_some() {
            out.push_str("tls = true\n");
        }
        let frontends: Vec<String> = self.frontends.iter().map(|name| quoted(&name)).collect();
        if !frontends.is_empty() {
            let _ = writeln!(out, "frontend = [{}]", frontends.join(", "));
        }
        if let Some(backend) = self.backend.as_deref() {
            let _ = writeln!(out, "backend = {}", quoted(&backend));
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::config::Config;
    use crate::document::{read, write};
    use crate::monitor::Check;

    fn parse(text: &str) -> Result<Config, String> {
        read(text, None, &|_| Err(String::new())).map_err(|errors| errors.to_string())
    }

    fn monitor(kind: &str, lines: &str) -> Result<Config, String> {
        parse(&format!("[[monitors]]\nid = \"m\"\nkind = \"{kind}\"\n{lines}\n"))
    }

    #[test]
    fn tls_is_optional_and_needs_generation_15() {
        for (kind, lines, port, verify) in [
            ("nginx", "", 80, None),
            ("nginx", "tls = false", 80, None),
            ("nginx", "tls = true", 443, Some(true)),
            ("haproxy", "verify = false", 8404, Some(false)),
            ("envoy", "server_name = \"lb.example\"", 9901, Some(true)),
        ] {
            let config = monitor(kind, lines).unwrap();
            let check = &config.monitors["m"].check;
            assert_eq!((check.port(), check.tls().map(|tls| tls.verify)), (Some(port), verify));
            assert_eq!(parse(&write(&config)).unwrap(), config);
        }
        let error = monitor("envoy", "tls = false\nverify = false").unwrap_err();
        assert!(error.contains("`verify` has no effect with tls = false"), "{error}");
    }

    #[test]
    fn frontends_are_kept_and_need_generation_15() {
        for (lines, frontends, backend) in [
            ("backend = 'web'", "", Some("web")),
            ("backend = 'web'\nfrontend = 'www'", "www", Some("web")),
            ("frontend = ['http', 'https']", "http https", None),
        ] {
            let config = monitor("haproxy", lines).unwrap();
            let Check::Balancer(check) = &config.monitors["m"].check else { panic!("{lines}") };
            assert_eq!(check.frontends.join(" "), frontends);
            assert_eq!(check.backend.as_deref(), backend);
            assert_eq!(parse(&write(&config)).unwrap(), config);
        }
        assert!(monitor("haproxy", "frontend = 'a,b'").is_err());
        assert!(monitor("haproxy", "backend = 'www -> web'").is_err());
        assert!(monitor("envoy", "frontend = 'www'").is_err());
    }
}
