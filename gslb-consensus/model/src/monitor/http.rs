//! The `http` and `https` checks: send a request and validate the response.

use super::fields::{field, host, list, number, optional, port, text};
use super::table::{CheckInfo, Kind};
use super::tls::TlsOptions;
use crate::document::input::Fields;
use crate::limits;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HttpCheck {
    /// The TLS settings. `None` means cleartext HTTP.
    pub tls: Option<TlsOptions>,
    /// The port to probe, unless the endpoint has its own probe port.
    pub port: u16,
    pub method: HttpMethod,
    /// The path and query, starting with a slash.
    pub path: String,
    /// The `Host` header, which is also the default TLS server name. If `None`, the endpoint's address is used.
    pub host: Option<String>,
    /// Additional request headers, as name and value.
    pub headers: Vec<(String, String)>,
    /// The inclusive ranges of status codes that count as success.
    pub status: Vec<StatusRange>,
    /// The pattern that must occur in the first 64 KiB of the response body.
    pub body: Option<BodyMatch>,
    pub version: HttpVersion,
    /// Maximum number of redirects to follow. Only redirects to the same address and host are followed.
    pub redirects: u8,
    /// The body of a POST request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub send: Option<String>,
    /// Whether a redirect to HTTPS that [passes](Self::accepts_upgrade) is followed, to see that the site replies.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub follows_upgrade: bool,
}

impl HttpCheck {
    /// Returns whether a redirect to HTTPS on the same host can pass. Most healthy sites redirect in this way.
    pub fn accepts_upgrade(&self) -> bool {
        self.tls.is_none() && self.status == [StatusRange::SUCCESS] && self.body.is_none()
    }

    /// Writes the settings of the request and of the expected response.
    pub(super) fn write_request(&self, out: &mut String, path: Option<&String>) {
        number(out, "port", self.port);
        field(out, "method", &self.method.keyword());
        optional(out, "send", self.send.as_ref());
        optional(out, "path", path);
        optional(out, "host", self.host.as_ref());
        if !self.headers.is_empty() {
            list(
                out,
                "headers",
                self.headers.iter().map(|(name, value)| format!("{name}: {value}")),
            );
        }
        list(out, "status", self.status.iter());
        match &self.body {
            Some(BodyMatch::Text(text)) => field(out, "body", text),
            Some(BodyMatch::Regex(source)) => field(out, "body_regex", source),
            None => {}
        }
        if self.version == HttpVersion::Http2 {
            field(out, "http", &"2");
        }
        if self.redirects > 0 {
            number(out, "redirects", self.redirects);
        }
        if let Some(tls) = &self.tls {
            tls.write(out);
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HttpMethod {
    Get,
    Head,
    Post,
}

impl HttpMethod {
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Get => "GET",
            Self::Head => "HEAD",
            Self::Post => "POST",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HttpVersion {
    Http1,
    Http2,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BodyMatch {
    Text(String),
    /// A regular expression that must match part of the body.
    Regex(String),
}

/// A range of HTTP status codes, both ends included.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StatusRange {
    pub first: u16,
    pub last: u16,
}

impl StatusRange {
    const SUCCESS: Self = Self { first: 200, last: 299 };
}

impl BodyMatch {
    /// Compiles the pattern to a regular expression, whose size and matching time per byte are bounded.
    pub fn regex(&self) -> Result<regex::bytes::Regex, String> {
        let source = match self {
            Self::Text(text) => regex::escape(text),
            Self::Regex(source) => source.clone(),
        };
        let mut builder = regex::bytes::RegexBuilder::new(&source);
        builder.size_limit(limits::REGEX_BYTES_MAX).build().map_err(|error| error.to_string())
    }
}

impl fmt::Display for StatusRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.first == self.last {
            write!(f, "{}", self.first)
        } else {
            write!(f, "{}-{}", self.first, self.last)
        }
    }
}

impl FromStr for StatusRange {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let expected =
            "expected a status such as \"200\", or a range such as \"200-299\" or \"2xx\"";
        let text = text.trim().to_ascii_lowercase();
        let (first, last) = match text.strip_suffix("xx") {
            Some(class) => (format!("{class}00"), format!("{class}99")),
            None => {
                // Also accept the en dash that word processors substitute for a hyphen.
                let (first, last) = text.split_once(['-', '\u{2013}']).unwrap_or((&text, &text));
                (first.trim().to_owned(), last.trim().to_owned())
            }
        };
        let (first, last) =
            (first.parse().map_err(|_| expected)?, last.parse().map_err(|_| expected)?);
        if (100..=599).contains(&first) && (first..=599).contains(&last) {
            Ok(Self { first, last })
        } else {
            Err(expected)
        }
    }
}

pub(super) const FIELDS: &[&str] = &[
    "port",
    "path",
    "host",
    "method",
    "status",
    "headers",
    "body",
    "body_regex",
    "http",
    "redirects",
    "send",
];

pub(super) fn read(fields: &Fields<'_, '_>, tls: Option<TlsOptions>) -> Option<HttpCheck> {
    let port = port(fields, Some(if tls.is_some() { 443 } else { 80 }))?;
    let path = fields.text("path").unwrap_or("/").to_owned();
    if !path.starts_with('/') || path.contains(|c: char| c.is_control() || c == ' ') {
        fields.error("path", "expected a path that begins with a slash, such as \"/health\"");
    }
    let send = text(fields, "send");
    let methods = [HttpMethod::Get, HttpMethod::Head, HttpMethod::Post];
    let default_method = if send.is_some() { HttpMethod::Post } else { HttpMethod::Get };
    let method =
        fields.choice("method", &methods.map(|method| (method.keyword(), method)), default_method);
    if send.is_some() && method != HttpMethod::Post {
        fields.error("method", "only a POST request has a body to `send`");
    }
    let versions = [("1.1", HttpVersion::Http1), ("2", HttpVersion::Http2)];
    let version = fields.choice("http", &versions, HttpVersion::Http1);
    let mut status: Vec<StatusRange> = fields.list("status");
    if status.is_empty() {
        status.push(StatusRange::SUCCESS);
    }
    let body = body(fields);
    if body.is_some() && method == HttpMethod::Head {
        fields.error("method", "an answer to HEAD has no body to check");
    }
    let redirects = fields.number("redirects", 0, i64::from(limits::REDIRECTS_MAX), 0) as u8;
    let (host, headers) = (host(fields, "host"), headers(fields));
    Some(HttpCheck {
        tls,
        port,
        method,
        path,
        host,
        headers,
        status,
        body,
        version,
        redirects,
        send,
        follows_upgrade: false,
    })
}

/// Reads a check of the kind `http`.
pub(super) fn read_cleartext(fields: &Fields<'_, '_>) -> Option<HttpCheck> {
    let check = read(fields, None)?;
    let follows_upgrade = check.accepts_upgrade() && !fields.has("redirects");
    Some(HttpCheck { follows_upgrade, ..check })
}

/// Reads the request headers, each written as `"name: value"`.
fn headers(fields: &Fields<'_, '_>) -> Vec<(String, String)> {
    let lines: Vec<String> = fields.list("headers");
    if lines.len() > limits::HEADERS_MAX {
        fields
            .error("headers", format!("at most {} header fields are allowed", limits::HEADERS_MAX));
    }
    let mut headers = Vec::new();
    for line in lines {
        let token = |b: u8| b.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&b);
        match line.split_once(':').map(|(name, value)| (name, value.trim())) {
            Some((name, value))
                if !name.is_empty()
                    && name.bytes().all(token)
                    && line.len() <= limits::CHECK_TEXT_MAX
                    && !value.contains(|c: char| c.is_control()) =>
            {
                headers.push((name.to_ascii_lowercase(), value.to_owned()));
            }
            _ => fields.error("headers", format!("{line:?}: expected \"name: value\"")),
        }
    }
    headers
}

fn body(fields: &Fields<'_, '_>) -> Option<BodyMatch> {
    match (text(fields, "body"), text(fields, "body_regex")) {
        (Some(_), Some(_)) => {
            fields.error("body", "use either `body` or `body_regex`, not both");
            None
        }
        (Some(text), None) => Some(BodyMatch::Text(text)),
        (None, Some(source)) => {
            let regex = BodyMatch::Regex(source);
            if let Err(error) = regex.regex() {
                fields.error("body_regex", error);
            }
            Some(regex)
        }
        (None, None) => None,
    }
}

impl Kind for HttpCheck {
    fn info(&self) -> CheckInfo<'_> {
        let keyword = if self.tls.is_some() { "https" } else { "http" };
        CheckInfo { keyword, port: Some(self.port), tls: self.tls.as_ref(), sends_probes: true }
    }

    fn write(&self, out: &mut String) {
        self.write_request(out, Some(&self.path));
        if self.accepts_upgrade() && self.redirects == 0 && !self.follows_upgrade {
            number(out, "redirects", self.redirects);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_ranges_parse_in_common_forms() {
        for text in ["200-299", " 200 - 299", "2xx", "2XX", "200\u{2013}299"] {
            assert_eq!(text.parse(), Ok(StatusRange { first: 200, last: 299 }), "{text}");
        }
        assert_eq!("204".parse(), Ok(StatusRange { first: 204, last: 204 }));
        for bad in ["", "2x", "xx", "6xx", "200-", "99", "ok"] {
            assert!(bad.parse::<StatusRange>().is_err(), "{bad}");
        }
    }

    #[test]
    fn body_matches_literal_text_or_regex() {
        let text = BodyMatch::Text("a.c (ok)".to_owned()).regex().unwrap();
        assert!(text.is_match(b"\xff a.c (ok)") && !text.is_match(b"abc (ok)"));
        let regex = BodyMatch::Regex("\"status\":\\s*\"(ok|warn)\"".to_owned()).regex().unwrap();
        assert!(regex.is_match(b"{\"status\": \"warn\"}") && !regex.is_match(b"{\"status\": 1}"));
    }

    #[test]
    fn invalid_or_oversized_regex_is_rejected() {
        assert!(BodyMatch::Regex("(".to_owned()).regex().is_err());
        let large = BodyMatch::Regex("(a{1000}){1000}".to_owned()).regex().unwrap_err();
        assert!(large.contains("size limit"), "{large}");
    }
}
