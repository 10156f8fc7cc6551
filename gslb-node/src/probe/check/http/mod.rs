//! Health checks over HTTP and HTTPS.

mod body;
mod redirect;

use bytes::Bytes;
use futures::FutureExt;
use gslb_model::monitor::{HttpCheck, HttpMethod, HttpVersion, TlsOptions};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper::header::{ACCEPT, HOST, HeaderName, HeaderValue, LOCATION, USER_AGENT};
use hyper::http::uri::PathAndQuery;
use hyper::{Method, Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use regex::bytes::Regex;
use std::borrow::Cow;
use std::net::SocketAddr;
use std::pin::pin;
use tokio::time::{Instant, timeout_at};

use super::line::{Alpn, Connector, Opened, authority};
use super::prober::READ_MAX;
use crate::probe::failure::{Evidence, Failure};
use crate::probe::observation::Passed;
use crate::probe::tls::TlsSettings;
use redirect::Redirect;

const AGENT: HeaderValue =
    HeaderValue::from_static(concat!("gslb-node/", env!("CARGO_PKG_VERSION")));

const HEADERS_MAX: usize = 1_000;
/// Characters that users may type in a path but that must be percent-encoded in a request (RFC 3986 2.1).
const MUST_ENCODE: &AsciiSet =
    &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'`').add(b'^');

pub(super) struct HttpProbe {
    origin: Origin,
    /// The connector for redirects from HTTP to HTTPS, if the monitor follows redirects.
    upgrade: Option<Connector>,
    check: HttpCheck,
    headers: Vec<(HeaderName, HeaderValue)>,
    body: Option<Regex>,
}

/// The server that a request is sent to.
#[derive(Clone)]
struct Origin {
    connector: Connector,
    /// The value of the Host header, which is also used as the authority in URLs.
    host: String,
}

/// The responses whose body is read, and how.
#[derive(Clone, Copy)]
enum Reading<'r> {
    /// The body of a response with an accepted status is searched for the monitor's pattern, if there is one. The
    /// search ends at the given deadline.
    Pattern(Instant),
    /// The whole body is read if the status is accepted, or one of these.
    Page(&'r [u16]),
}

/// An HTTP response, with as much of its body as was read.
pub(super) struct Fetched {
    pub(super) status: u16,
    /// The target of a redirect.
    location: Option<String>,
    /// The body, if it was read as a page.
    pub(super) page: Vec<u8>,
    /// The reason why `page` is incomplete.
    pub(super) cut: Option<body::Cut>,
    /// A warning about the server's certificate.
    pub(super) warning: Option<String>,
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
        // Omit the default port from the Host header, as other clients do.
        let default_port = if check.tls.is_some() { ":443" } else { ":80" };
        let own = authority(address);
        let own = own.strip_suffix(default_port).map_or(own.clone(), str::to_owned);
        // A Host header in `headers` replaces the default one, so redirects refer to that name.
        let in_headers =
            check.headers.iter().find(|(name, _)| name == "host" && alpn == Alpn::Http1);
        let host = in_headers.map(|(_, host)| host).or(check.host.as_ref()).cloned().unwrap_or(own);
        // An `http` monitor has no TLS settings, so it does not judge the certificate behind a redirect.
        let unverified = TlsOptions { verify: false, expiry_days: 0, ..TlsOptions::default() };
        let upgrade = (check.tls.is_none() && (check.redirects > 0 || check.follows_upgrade))
            .then(|| Connector::new(address, Some((&unverified, Some(host.as_str()))), alpn, tls))
            .and_then(Result::ok);
        let origin = Origin { connector, host };
        Ok(Self { origin, upgrade, check: check.clone(), headers, body })
    }

    pub(super) async fn check(&self, deadline: Instant) -> Result<Passed, Failure> {
        let Fetched { status, warning, .. } =
            self.fetch(&self.check.path, Reading::Pattern(deadline)).await?;
        Ok(Passed { warning, ..Passed::with_reason(format!("HTTP {status}")) })
    }

    /// Fetches a statistics page. Fails unless the status is an accepted one, or in `other_statuses`.
    pub(super) async fn page(
        &self,
        path: &str,
        other_statuses: &[u16],
    ) -> Result<Fetched, Failure> {
        self.fetch(path, Reading::Page(other_statuses)).await
    }

    pub(super) fn path(&self) -> &str {
        &self.check.path
    }

    /// Requests `path` and follows redirects, until a response has an accepted status.
    async fn fetch(&self, path: &str, reading: Reading<'_>) -> Result<Fetched, Failure> {
        let (mut origin, mut path) = (Cow::Borrowed(&self.origin), path.to_owned());
        let mut redirects = self.check.redirects;
        // The redirect to HTTPS, once it has been followed. Later failures name it, because they concern another port.
        let mut upgraded: Option<String> = None;
        let failure = loop {
            let fetched = match self.send(&origin, &path, reading).await {
                Ok(fetched) if self.accepts(fetched.status, reading) => return Ok(fetched),
                Ok(fetched) => fetched,
                Err(failure) => break failure,
            };
            let status = fetched.status;
            let from = format!("{}://{}{path}", origin.connector.scheme(), origin.host);
            let location = fetched.location.as_deref();
            match location.map(|to| redirect::resolve(&from, origin.connector.port(), to)) {
                Some(Ok(Redirect { path: next, upgrade })) if redirects > 0 => {
                    if let Some((port, host)) = upgrade {
                        origin = Cow::Owned(self.secure_origin(port, host)?);
                        upgraded = Some(upgrade_step(status, port));
                    }
                    (path, redirects) = (next, redirects - 1);
                }
                Some(Err(place)) if redirects > 0 => {
                    let reason = format!("HTTP {status}: the redirect to {place} is not followed");
                    break Failure::rejection(reason);
                }
                Some(Err(place)) if self.check.follows_upgrade => {
                    let reason =
                        format!("HTTP {status} to {place}: set `host` and `path` to the target");
                    break Failure::status(status, reason);
                }
                Some(Ok(Redirect { path, upgrade: Some((port, host)) }))
                    if self.check.accepts_upgrade() && matches!(reading, Reading::Pattern(_)) =>
                {
                    if self.check.follows_upgrade {
                        let secure = self.secure_origin(port, host)?;
                        // Few probes come here, so the others should not have the size of a second request.
                        let reply = self.expect_reply(&secure, &path, reading).boxed().await;
                        reply.map_err(|failure| failure.after(&upgrade_step(status, port)))?;
                    }
                    return Ok(fetched);
                }
                _ => break Failure::status(status, format!("HTTP {status}")),
            }
        };
        Err(match upgraded {
            Some(step) => failure.after(&step),
            None => failure,
        })
    }

    fn accepts(&self, status: u16, reading: Reading<'_>) -> bool {
        self.check.status.iter().any(|range| (range.first..=range.last).contains(&status))
            || matches!(reading, Reading::Page(others) if others.contains(&status))
    }

    /// Returns the HTTPS server at this probe's address, to which a redirect leads.
    fn secure_origin(&self, port: u16, host: String) -> Result<Origin, Failure> {
        let connector = self.upgrade.as_ref().ok_or("`host` is no TLS server name")?;
        Ok(Origin { connector: connector.at_port(port), host })
    }

    /// Fails if a request gets a server error or no reply. The monitor does not describe this server, so a login page
    /// passes, and so does a demand for a client certificate or another server name.
    async fn expect_reply(
        &self,
        origin: &Origin,
        path: &str,
        reading: Reading<'_>,
    ) -> Result<(), Failure> {
        match self.send(origin, path, reading).await {
            Ok(Fetched { status: status @ 500..600, .. }) => {
                Err(Failure::status(status, format!("HTTP {status}")))
            }
            Ok(_) | Err(Failure { evidence: Evidence::TlsAlert | Evidence::Unable, .. }) => Ok(()),
            Err(failure) => Err(failure),
        }
    }

    fn request(&self, origin: &Origin, path: &str) -> Result<Request<Full<Bytes>>, String> {
        let is_sendable = path.parse::<PathAndQuery>().is_ok();
        let path = &if is_sendable {
            Cow::from(path)
        } else {
            utf8_percent_encode(path, MUST_ENCODE).into()
        };
        let is_http2 = self.check.version == HttpVersion::Http2;
        let uri = if is_http2 {
            format!("{}://{}{path}", origin.connector.scheme(), origin.host)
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
            request = request.header(HOST, origin.host.as_str());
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
    async fn send(
        &self,
        origin: &Origin,
        path: &str,
        reading: Reading<'_>,
    ) -> Result<Fetched, Failure> {
        let request = self.request(origin, path)?;
        let Opened { stream, warning } = origin.connector.open().await?;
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
                drive(connection, self.read(sender.send_request(request), reading, warning)).await
            }
            HttpVersion::Http2 => {
                let builder = http2::Builder::new(TokioExecutor::new());
                let (mut sender, connection) = builder.handshake(io).await.map_err(failed)?;
                drive(connection, self.read(sender.send_request(request), reading, warning)).await
            }
        }
    }

    /// Reads a response, and fails if its body lacks the monitor's pattern. The body is only read if it is needed.
    /// Otherwise the status is enough, regardless of what the server sends next.
    async fn read(
        &self,
        response: impl Future<Output = hyper::Result<Response<Incoming>>>,
        reading: Reading<'_>,
        warning: Option<String>,
    ) -> Result<Fetched, Failure> {
        let response = response.await.map_err(|error| Failure::from_error(&error))?;
        let status = response.status().as_u16();
        let location = response.headers().get(LOCATION).filter(|_| (300..400).contains(&status));
        let location = location.and_then(|value| value.to_str().ok()).map(str::to_owned);
        let mut fetched = Fetched { status, location, page: Vec::new(), cut: None, warning };
        if !self.accepts(status, reading) {
            return Ok(fetched);
        }
        match (reading, &self.body) {
            (Reading::Page(_), _) => (fetched.page, fetched.cut) = body::read_page(response).await,
            (Reading::Pattern(deadline), Some(wanted)) => {
                let search = timeout_at(deadline, body::search(response.into_body(), wanted));
                let found = search.await.map_err(|_| Failure {
                    reason: format!("HTTP {status}, but the body did not match before the timeout"),
                    evidence: Evidence::Silence,
                })?;
                if !found.map_err(|failure| failure.after(&format!("HTTP {status}")))? {
                    let reason = format!("HTTP {status}, but the body does not match");
                    return Err(Failure::rejection(reason));
                }
            }
            (Reading::Pattern(_), None) => {}
        }
        Ok(fetched)
    }
}

/// Describes a followed redirect to HTTPS, for the reason of a later failure.
fn upgrade_step(status: u16, port: u16) -> String {
    format!("HTTP {status} to HTTPS at port {port}")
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
