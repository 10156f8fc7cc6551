//! Health checks over HTTP and HTTPS.

use bytes::Bytes;
use futures::FutureExt;
use gslb_model::encoding::Encoding;
use gslb_model::monitor::{HttpCheck, HttpMethod, HttpVersion, StatusRange};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper::header::{ACCEPT, HOST, HeaderName, HeaderValue, LOCATION, USER_AGENT};
use hyper::http::uri::PathAndQuery;
use hyper::{Method, Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use regex::bytes::Regex;
use reqwest::Url;
use std::borrow::Cow;
use std::net::SocketAddr;
use std::pin::pin;

use super::line::{Alpn, Connector, Opened, authority};
use super::prober::READ_MAX;
use crate::probe::failure::Failure;
use crate::probe::observation::Passed;
use crate::probe::tls::TlsSettings;

const AGENT: HeaderValue =
    HeaderValue::from_static(concat!("gslb-node/", env!("CARGO_PKG_VERSION")));

const HEADERS_MAX: usize = 1_000;
/// Maximum size of a statistics page, in bytes. HAProxy writes about 500 bytes per server.
const PAGE_MAX: usize = 8 << 20;
/// Characters that users may type in a path but that must be percent-encoded in a request (RFC 3986 2.1).
const MUST_ENCODE: &AsciiSet =
    &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'`').add(b'^');

pub(super) struct HttpProbe {
    connector: Connector,
    check: HttpCheck,
    /// The value of the Host header, which is also used as the authority in URLs.
    host: String,
    port: u16,
    headers: Vec<(HeaderName, HeaderValue)>,
    body: Option<Regex>,
    /// Maximum number of body bytes that are read.
    read_max: usize,
}

/// An HTTP response, with as much of its body as was read.
struct Fetched {
    status: u16,
    location: Option<String>,
    body: Vec<u8>,
    warning: Option<String>,
}

impl HttpProbe {
    pub(super) fn new(
        check: &HttpCheck,
        address: SocketAddr,
        tls: &TlsSettings,
    ) -> Result<Self, String> {
        let alpn = match check.version {
            HttpVersion::Http1 => Alpn::Http1,
            HttpVersion::Http2 => Alpn::Http2,
        };
        let options = check.tls.as_ref().map(|options| (options, check.host.as_deref()));
        let connector = Connector::new(address, options, alpn, tls)?;
        let header = |(name, value): &(String, String)| {
            let bad = |reason: String| format!("header field {name}: {reason}");
            let name: HeaderName = name.parse().map_err(|_| bad("no name".to_owned()))?;
            let value = HeaderValue::from_str(value).map_err(|error| bad(error.to_string()))?;
            Ok::<_, String>((name, value))
        };
        let headers = check.headers.iter().map(header).collect::<Result<_, _>>()?;
        let body = check.body.as_ref().map(|body| body.regex()).transpose()?;
        let port = address.port();
        // Omit the default port from the Host header, as other clients do.
        let default_port = if check.tls.is_some() { ":443" } else { ":80" };
        let own = authority(address);
        let own = own.strip_suffix(default_port).map_or(own.clone(), str::to_owned);
        let host = check.host.clone().unwrap_or(own);
        Ok(Self { connector, check: check.clone(), host, port, headers, body, read_max: READ_MAX })
    }

    /// Returns this probe, changed to read whole response bodies up to the size limit of a statistics page.
    pub(super) fn with_full_body(self) -> Self {
        Self { body: Regex::new("").ok(), read_max: PAGE_MAX, ..self }
    }

    pub(super) async fn check(&self) -> Result<Passed, Failure> {
        Ok(self.evaluate(self.fetch().await?)?)
    }

    /// Fetches the page and returns its body. Fails unless the status is an accepted one.
    pub(super) async fn page(&self) -> Result<Vec<u8>, Failure> {
        Ok(self.fetch().await?.body)
    }

    async fn fetch(&self) -> Result<Fetched, Failure> {
        let mut path = self.check.path.clone();
        let mut redirects = self.check.redirects;
        loop {
            let fetched = self.send(&path).await?;
            let status = fetched.status;
            let fits = |range: &StatusRange| (range.first..=range.last).contains(&status);
            if self.check.status.iter().any(fits) {
                return Ok(fetched);
            }
            match fetched.location.clone() {
                Some(location) if redirects > 0 && (300..400).contains(&status) => {
                    path = self.redirect_path(&path, &location).ok_or_else(|| {
                        format!("HTTP {status}: the redirect to another server is not followed")
                    })?;
                    redirects -= 1;
                }
                Some(location) if self.is_https_upgrade(&path, &location) => return Ok(fetched),
                _ => return Err(Failure::status(status, format!("HTTP {status}"))),
            }
        }
    }

    /// Checks that a response with an accepted status has the required body content.
    fn evaluate(&self, fetched: Fetched) -> Result<Passed, String> {
        let reason = format!("HTTP {}", fetched.status);
        match &self.body {
            Some(body) if !body_matches(&fetched.body, body) => {
                Err(format!("{reason}, but the body does not match"))
            }
            _ => Ok(Passed { warning: fetched.warning, ..Passed::with_reason(reason) }),
        }
    }

    /// Resolves a redirect from `path`, and returns the new path. Returns `None` if the redirect changes the host,
    /// scheme or port, because the probed server must never choose the address that is probed.
    fn redirect_path(&self, path: &str, location: &str) -> Option<String> {
        let from = Url::parse(&format!("{}://{}{path}", self.scheme(), self.host)).ok()?;
        let to = from.join(location).ok()?;
        // A server behind a proxy may redirect to the default port or to the port that it listens on, so accept both.
        let default_port =
            Url::parse(&format!("{}://x", self.scheme())).ok()?.port_or_known_default();
        let ports = [from.port_or_known_default(), default_port, Some(self.port)];
        let is_same = to.scheme() == from.scheme()
            && to.host() == from.host()
            && ports.contains(&to.port_or_known_default());
        let query = to.query().map_or_else(String::new, |query| format!("?{query}"));
        is_same.then(|| format!("{}{query}", to.path()))
    }

    /// Returns whether a redirect from `path` counts as a pass because it upgrades the same host to HTTPS. Most healthy
    /// sites redirect in this way. This only applies to monitors that use the default status range and do not check the
    /// body.
    fn is_https_upgrade(&self, path: &str, location: &str) -> bool {
        let has_default_status = self.check.status == [StatusRange { first: 200, last: 299 }];
        let from = Url::parse(&format!("{}://{}{path}", self.scheme(), self.host)).ok();
        let to = from.as_ref().and_then(|from| from.join(location).ok());
        let is_same = from.zip(to).is_some_and(|(from, to)| {
            from.scheme() == "http" && to.scheme() == "https" && to.host() == from.host()
        });
        is_same && has_default_status && self.body.is_none()
    }

    fn scheme(&self) -> &'static str {
        if self.check.tls.is_some() { "https" } else { "http" }
    }

    fn request(&self, path: &str) -> Result<Request<Full<Bytes>>, String> {
        let is_sendable = path.parse::<PathAndQuery>().is_ok();
        let path = &if is_sendable {
            Cow::from(path)
        } else {
            utf8_percent_encode(path, MUST_ENCODE).into()
        };
        let is_http2 = self.check.version == HttpVersion::Http2;
        let uri = if is_http2 {
            format!("{}://{}{path}", self.scheme(), self.host)
        } else {
            path.to_string()
        };
        let method = match self.check.method {
            HttpMethod::Get => Method::GET,
            HttpMethod::Head => Method::HEAD,
            HttpMethod::Post => Method::POST,
        };
        let request = Request::builder().method(method).uri(uri).header(USER_AGENT, AGENT);
        // Web application firewalls treat a request without an Accept header as an attack.
        let mut request = request.header(ACCEPT, "*/*");
        if !is_http2 {
            request = request.header(HOST, self.host.as_str());
        }
        let mut request = request
            .body(Full::from(self.check.send.clone().unwrap_or_default()))
            .map_err(|error| error.to_string())?;
        for (name, value) in &self.headers {
            request.headers_mut().insert(name, value.clone());
        }
        Ok(request)
    }

    /// Sends one request over a new connection.
    async fn send(&self, path: &str) -> Result<Fetched, Failure> {
        let request = self.request(path)?;
        let Opened { stream, warning } = self.connector.open().await?;
        let io = TokioIo::new(stream);
        let failed = |error: hyper::Error| Failure::from_error(&error);
        match self.check.version {
            HttpVersion::Http1 => {
                let mut builder = http1::Builder::new();
                builder.max_buf_size(READ_MAX).max_headers(HEADERS_MAX);
                // Tolerate malformed headers, as browsers do. The status code decides the result.
                builder
                    .ignore_invalid_headers_in_responses(true)
                    .allow_spaces_after_header_name_in_responses(true)
                    .allow_obsolete_multiline_headers_in_responses(true);
                let (mut sender, connection) = builder.handshake(io).await.map_err(failed)?;
                drive(connection, self.read(sender.send_request(request), warning)).await
            }
            HttpVersion::Http2 => {
                let builder = http2::Builder::new(TokioExecutor::new());
                let (mut sender, connection) = builder.handshake(io).await.map_err(failed)?;
                drive(connection, self.read(sender.send_request(request), warning)).await
            }
        }
    }

    /// Reads a response. The body is only read, up to the size limit, if it has to be matched. Otherwise the status is
    /// enough, regardless of what the server sends next.
    async fn read(
        &self,
        response: impl Future<Output = hyper::Result<Response<Incoming>>>,
        warning: Option<String>,
    ) -> Result<Fetched, Failure> {
        let response = response.await.map_err(|error| Failure::from_error(&error))?;
        let status = response.status().as_u16();
        let location = response.headers().get(LOCATION);
        let location = location.and_then(|value| value.to_str().ok()).map(str::to_owned);
        let mut fetched = Fetched { status, location, body: Vec::new(), warning };
        let Some(wanted) = &self.body else { return Ok(fetched) };
        let (mut incoming, body) = (response.into_body(), &mut fetched.body);
        while body.len() < self.read_max
            && let Some(frame) = incoming.frame().await
        {
            match frame {
                Ok(frame) => body.extend_from_slice(frame.data_ref().map_or(&[], |data| data)),
                // Many servers end a body by closing the connection abruptly. Accept that if the body already matches.
                Err(_) if body_matches(body, wanted) => break,
                Err(error) => {
                    let Failure { reason, evidence } = Failure::from_error(&error);
                    let reason = format!("HTTP {status}, then {reason}");
                    return Err(Failure { reason, evidence });
                }
            }
        }
        body.truncate(self.read_max);
        Ok(fetched)
    }
}

/// Returns whether a body matches `wanted`, either as it is or decoded from Windows-1252.
fn body_matches(page: &[u8], wanted: &Regex) -> bool {
    wanted.is_match(page) || wanted.is_match(&Encoding::Windows1252.convert_to_utf8(page))
}

/// Polls an HTTP exchange together with its connection, until the exchange completes.
pub(super) async fn drive<T>(
    connection: impl Future<Output = hyper::Result<()>>,
    exchange: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    let (mut connection, mut exchange) = (pin!(connection), pin!(exchange));
    tokio::select! {
        biased;
        done = &mut exchange => done,
        closed = &mut connection => match closed {
            // The connection closed cleanly, but the response that it delivered must still be read.
            Ok(()) => exchange.await,
            // The connection failed, but the data received before the error may be enough to complete the exchange.
            Err(error) => {
                exchange.as_mut().now_or_never().unwrap_or_else(|| Err(Failure::from_error(&error)))
            }
        },
    }
}
