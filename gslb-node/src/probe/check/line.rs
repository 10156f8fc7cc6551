//! Opens connections to a target, with or without TLS.

use gslb_model::monitor::{StartTls, TlsOptions};
use rustls::ClientConfig;
use rustls_pki_types::{CertificateDer, ServerName};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use x509_parser::prelude::{FromDer, X509Certificate};

use crate::probe::failure::Failure;
use crate::probe::tls::TlsSettings;
use gslb_clock as clock;

/// Maximum length of a server's line during STARTTLS negotiation, in bytes.
const LINE_MAX: u64 = 4 << 10;

const DAY_MS: u64 = 86_400_000;

/// The application protocol that is offered in the TLS handshake (ALPN).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(in crate::probe) enum Alpn {
    /// No application protocol is offered.
    Unspecified,
    Http1,
    Http2,
    Dns,
}

#[derive(Clone)]
pub(super) struct Connector {
    address: SocketAddr,
    tls: Option<TlsParams>,
    starttls: Option<StartTls>,
}

#[derive(Clone)]
struct TlsParams {
    settings: Arc<ClientConfig>,
    name: ServerName<'static>,
    expiry_days: u16,
}

pub(super) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

pub(super) struct Opened {
    pub(super) stream: Box<dyn Duplex>,
    /// A warning about a certificate that is valid but expires soon.
    pub(super) warning: Option<String>,
}

impl Connector {
    /// Creates a connector for `address`. With TLS, the server name defaults to the check's host.
    pub(super) fn new(
        address: SocketAddr,
        tls: Option<(&TlsOptions, Option<&str>)>,
        alpn: Alpn,
        settings: &TlsSettings,
    ) -> Result<Self, String> {
        let Some((options, host)) = tls else {
            return Ok(Self { address, tls: None, starttls: None });
        };
        let host = options.server_name.as_deref().or(host).map(host_name);
        let name = match host {
            Some(host) => ServerName::try_from(host.to_owned())
                .map_err(|error| format!("server name {host}: {error}"))?,
            None => ServerName::from(address.ip()),
        };
        let settings = settings.client_config(options, alpn)?;
        let expiry_days = options.expiry_days;
        let tls = Some(TlsParams { settings, name, expiry_days });
        Ok(Self { address, tls, starttls: None })
    }

    /// Returns this connector, changed to negotiate STARTTLS before the handshake if `starttls` is set.
    pub(super) fn with_starttls(self, starttls: Option<StartTls>) -> Self {
        Self { starttls, ..self }
    }

    /// Returns a connector for another port of the same address.
    pub(super) fn at_port(&self, port: u16) -> Self {
        let mut connector = self.clone();
        connector.address.set_port(port);
        connector
    }

    pub(super) fn port(&self) -> u16 {
        self.address.port()
    }

    /// Returns the scheme of the URLs that are requested through this connector.
    pub(super) fn scheme(&self) -> &'static str {
        if self.tls.is_some() { "https" } else { "http" }
    }

    pub(super) async fn open(&self) -> Result<Opened, Failure> {
        let mut stream = TcpStream::connect(self.address).await?;
        // Disable Nagle's algorithm. A probe is one small message, so waiting for more data would only delay it.
        let _ = stream.set_nodelay(true);
        let Some(tls) = &self.tls else {
            return Ok(Opened { stream: Box::new(stream), warning: None });
        };
        if let Some(protocol) = self.starttls {
            negotiate_starttls(&mut stream, protocol).await?;
        }
        let connector = TlsConnector::from(Arc::clone(&tls.settings));
        let stream =
            connector.connect(tls.name.clone(), stream).await.map_err(handshake_failure)?;
        let leaf = stream.get_ref().1.peer_certificates().and_then(|chain| chain.first());
        let warning = leaf
            .and_then(|leaf| expiry_warning(leaf, clock::unix_ms(), u64::from(tls.expiry_days)));
        Ok(Opened { stream: Box::new(stream), warning })
    }
}

fn handshake_failure(error: io::Error) -> Failure {
    if error.kind() != io::ErrorKind::UnexpectedEof {
        return error.into();
    }
    "the server closed the connection during the TLS handshake: it may be overloaded, or its key type may be \
     unsupported"
        .into()
}

/// Negotiates STARTTLS for SMTP, IMAP, POP3 or FTP (RFC 3207, RFC 2595, RFC 4217).
async fn negotiate_starttls(stream: &mut TcpStream, protocol: StartTls) -> Result<(), Failure> {
    // Each step is the expected prefix of the server's reply, and the command to send next.
    let steps: &[(&str, &str)] = match protocol {
        StartTls::Smtp => &[("220 ", "EHLO gslb\r\n"), ("250 ", "STARTTLS\r\n"), ("220 ", "")],
        StartTls::Imap => &[("* OK", "a STARTTLS\r\n"), ("a OK", "")],
        StartTls::Pop3 => &[("+OK", "STLS\r\n"), ("+OK", "")],
        StartTls::Ftp => &[("220 ", "AUTH TLS\r\n"), ("234 ", "")],
    };
    let mut reader = BufReader::new(stream);
    for ((wanted, command), number) in steps.iter().zip(0..) {
        let mut line = String::new();
        // A reply can have several lines. Its last line starts with the expected prefix.
        while !line.starts_with(wanted) {
            line.clear();
            let length = (&mut reader).take(LINE_MAX).read_line(&mut line).await?;
            let is_refused = line.starts_with(['4', '5']) || line.starts_with("-ERR");
            // A greeting with an unexpected first character means that the server speaks another protocol.
            let is_other = number == 0 && line.get(..1) != wanted.get(..1);
            if length == 0 || is_refused || is_other {
                return Err(format!("no TLS: {}", line.trim_end()).into());
            }
        }
        reader.get_mut().write_all(command.as_bytes()).await?;
    }
    Ok(())
}

/// Returns a warning if the certificate expires within `days` days. Short-lived certificates are renewed when a third of
/// their lifetime is left. The default, and a period that exceeds the lifetime, are therefore limited to a quarter.
fn expiry_warning(leaf: &CertificateDer<'_>, now_ms: u64, days: u64) -> Option<String> {
    let (_, certificate) = X509Certificate::from_der(leaf).ok()?;
    let ends_ms = u64::try_from(certificate.validity().not_after.timestamp()).ok()? * 1_000;
    let left = ends_ms.checked_sub(now_ms)?;
    let start_ms =
        u64::try_from(certificate.validity().not_before.timestamp()).unwrap_or(0) * 1_000;
    let (mut period_ms, lifetime_ms) = (days * DAY_MS, ends_ms.saturating_sub(start_ms));
    if days == u64::from(TlsOptions::default().expiry_days) || period_ms >= lifetime_ms {
        period_ms = period_ms.min(lifetime_ms / 4);
    }
    (left < period_ms).then(|| match left / DAY_MS {
        0 => "its certificate expires within a day".to_owned(),
        days => format!("its certificate expires in {days} days"),
    })
}

/// Extracts the host from `name`, `name:port`, `[v6]` or `[v6]:port`.
pub(super) fn host_name(host: &str) -> &str {
    if let Some((inner, _)) = host.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        return inner;
    }
    match host.rsplit_once(':') {
        Some((name, _)) if !name.contains(':') => name,
        _ => host,
    }
}

/// Formats a socket address for a URL or a Host header.
pub(super) fn authority(address: SocketAddr) -> String {
    match address.ip() {
        IpAddr::V4(ip) => format!("{ip}:{}", address.port()),
        IpAddr::V6(ip) => format!("[{ip}]:{}", address.port()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_name_strips_port() {
        for (host, name) in [
            ("www.example", "www.example"),
            ("www.example:81", "www.example"),
            ("[2001:db8::1]:81", "2001:db8::1"),
            ("2001:db8::1", "2001:db8::1"),
        ] {
            assert_eq!(host_name(host), name);
        }
    }

    #[test]
    fn short_lived_certificate_warns_only_after_a_missed_renewal() {
        let mut params = rcgen::CertificateParams::new(["x.example".to_owned()]).unwrap();
        params.not_before = rcgen::date_time_ymd(2030, 1, 5);
        params.not_after = rcgen::date_time_ymd(2030, 1, 11);
        let leaf = params.self_signed(&rcgen::KeyPair::generate().unwrap()).unwrap();
        for (days, first_hour) in [(14, 35), (30, 35), (3, 71)] {
            let warns = |hours: u64| {
                expiry_warning(leaf.der(), 1_894_320_000_000 - hours * 3_600_000, days).is_some()
            };
            assert_eq!(
                [144, first_hour + 1, first_hour].map(warns),
                [false, false, true],
                "{days}"
            );
        }
    }

    #[test]
    fn warns_about_expiring_certificate() {
        let key = rcgen::KeyPair::generate().unwrap();
        let mut params = rcgen::CertificateParams::new(["x.example".to_owned()]).unwrap();
        params.not_after = rcgen::date_time_ymd(2030, 1, 11);
        let leaf = params.self_signed(&key).unwrap();
        let ends_ms = 1_894_320_000_000;
        let warning = |before_ms: u64| expiry_warning(leaf.der(), ends_ms - before_ms, 14);
        assert_eq!(warning(15 * DAY_MS), None);
        assert_eq!(warning(13 * DAY_MS).unwrap(), "its certificate expires in 13 days");
        assert_eq!(warning(DAY_MS / 2).unwrap(), "its certificate expires within a day");
        assert_eq!(expiry_warning(leaf.der(), ends_ms - 1, 0), None);
        // An expired certificate causes no warning, because the handshake rejects it.
        assert_eq!(expiry_warning(leaf.der(), ends_ms + 1, 14), None);
    }

    #[test]
    fn closed_handshake_is_described() {
        let failure = handshake_failure(io::ErrorKind::UnexpectedEof.into());
        assert!(failure.reason.starts_with("the server closed the connection during the TLS"));
    }
}
