//! Tests of HTTPS probes against a real TLS server: certificate verification and server names.

use super::http_live::{get, prober, target};
use super::prober::Prober;
use crate::probe::observation::Observation;
use crate::probe::tls::TlsSettings;
use gslb_identity::CertificateFiles;
use gslb_model::Check;
use gslb_model::monitor::{HttpCheck, StartTls, TlsCheck, TlsOptions};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::server::WebPkiClientVerifier;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{RootCertStore, ServerConfig};
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

const NAME: &str = "www.gslb.example";

/// Creates a CA and a server certificate for [`NAME`] that it signs. Returns the CA as PEM, and the server's TLS
/// configuration. `ends_s` is the certificate's optional expiry time, in seconds since the Unix epoch.
fn ca_and_server(ends_s: Option<u64>) -> (String, Arc<ServerConfig>) {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    let key = KeyPair::generate().unwrap();
    let mut params = CertificateParams::new([NAME.to_owned()]).unwrap();
    if let Some(ends_s) = ends_s {
        params.not_after = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(ends_s);
    }
    let leaf = params.signed_by(&key, &issuer).unwrap();
    (issuer.pem(), server(leaf.der().clone(), &key))
}

/// Builds the TLS configuration of a server that presents `certificate`.
fn server(certificate: CertificateDer<'static>, key: &KeyPair) -> Arc<ServerConfig> {
    let private = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
    let server = ServerConfig::builder_with_provider(default_provider().into())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![certificate], private)
        .unwrap();
    Arc::new(server)
}

/// Probes a TLS server that responds with HTTP 200 once the handshake succeeds.
async fn probe(server: Arc<ServerConfig>, host: &str, tls: TlsOptions) -> Observation {
    let check = HttpCheck { tls: Some(tls), ..get(Some(host)) };
    probe_by(server, Check::Http(check)).await
}

async fn probe_by(server: Arc<ServerConfig>, check: Check) -> Observation {
    served(server, |address| prober(address, check)).await
}

async fn served(
    server: Arc<ServerConfig>,
    prober: impl FnOnce(SocketAddr) -> Prober,
) -> Observation {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let prober = prober(listener.local_addr().unwrap());
    let serve = async {
        let (stream, _) = listener.accept().await.unwrap();
        // A prober that does not trust the server aborts the handshake.
        let Ok(mut stream) = TlsAcceptor::from(server).accept(stream).await else { return };
        let mut request = [0; 1024];
        let _ = stream.read(&mut request).await;
        let _ = stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await;
        let _ = stream.shutdown().await;
    };
    tokio::join!(prober.probe(), serve).0
}

/// Returns TLS options that trust the given CA, or the system's CAs if `ca` is `None`.
fn trusting(ca: Option<String>) -> TlsOptions {
    TlsOptions { ca, ..TlsOptions::default() }
}

#[tokio::test]
async fn monitor_ca_verifies_server() {
    let (pem, server) = ca_and_server(None);
    let observation = probe(server, NAME, trusting(Some(pem))).await;
    assert_eq!((observation.ok, observation.reason.as_str()), (true, "HTTP 200"));
}

#[tokio::test]
async fn client_certificate_is_sent_on_request() {
    let dir = tempfile::tempdir().unwrap();
    let [certificate, key] = ["probes.pem", "probes.key"].map(|name| dir.path().join(name));
    let own = KeyPair::generate().unwrap();
    let shown = CertificateParams::new(["node".to_owned()]).unwrap().self_signed(&own).unwrap();
    std::fs::write(&certificate, shown.pem()).unwrap();
    std::fs::write(&key, own.serialize_pem()).unwrap();
    let client = CertificateFiles { certificate, key };
    assert!(client.load().is_ok());

    let mut trusted = RootCertStore::empty();
    trusted.add(shown.der().clone()).unwrap();
    let provider = Arc::new(default_provider());
    let verifier = WebPkiClientVerifier::builder_with_provider(trusted.into(), provider.clone());
    let server_key = KeyPair::generate().unwrap();
    let leaf = CertificateParams::new([NAME.to_owned()]).unwrap().self_signed(&server_key).unwrap();
    let private = PrivateKeyDer::try_from(server_key.serialize_der()).unwrap();
    // Use TLS 1.2, because with TLS 1.3 the client only learns after the handshake that its certificate was rejected.
    let server = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS12])
        .unwrap()
        .with_client_cert_verifier(verifier.build().unwrap())
        .with_single_cert(vec![leaf.der().clone()], private)
        .unwrap();
    let server = Arc::new(server);
    for (own, expected) in [(Some(client), true), (None, false)] {
        let check =
            Check::Http(HttpCheck { tls: Some(trusting(Some(leaf.pem()))), ..get(Some(NAME)) });
        let settings = TlsSettings::new(own);
        let make_prober = |address| Prober::new(&target(address, check), &settings);
        let observation = served(Arc::clone(&server), make_prober).await;
        assert_eq!(observation.ok, expected, "{observation:?}");
    }
}

#[tokio::test]
async fn wrong_name_or_untrusted_ca_fails() {
    let ((pem, server), (foreign, _)) = (ca_and_server(None), ca_and_server(None));
    for (host, ca) in [("api.gslb.example", Some(pem)), (NAME, Some(foreign)), (NAME, None)] {
        let observation = probe(server.clone(), host, trusting(ca)).await;
        assert!(!observation.ok, "{host}: {}", observation.reason);
        assert!(observation.reason.contains("certificate"), "{host}: {}", observation.reason);
    }
}

#[tokio::test]
async fn pinned_certificate_is_trusted_until_expiry() {
    // Mimic `openssl req -x509 -subj /CN=...`, which creates a CA certificate without a subject alternative name.
    let own = |ends_s: u64| {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.not_after = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(ends_s);
        let key = KeyPair::generate().unwrap();
        let leaf = params.self_signed(&key).unwrap();
        (leaf.pem(), server(leaf.der().clone(), &key))
    };
    let now_s = gslb_clock::unix_ms() / 1_000;
    let (pem, server) = own(now_s + 86_400);
    let observation = probe(server.clone(), NAME, trusting(Some(pem))).await;
    assert!(observation.ok, "{observation:?}");
    let (other, _) = own(now_s + 86_400);
    assert!(!probe(server, NAME, trusting(Some(other))).await.ok);
    let (pem, server) = own(now_s - 10);
    let observation = probe(server, NAME, trusting(Some(pem))).await;
    assert!(!observation.ok && observation.reason.contains("expired"), "{observation:?}");
}

#[tokio::test]
async fn server_name_can_differ_from_host() {
    let (pem, server) = ca_and_server(None);
    let tls = TlsOptions { server_name: Some(NAME.to_owned()), ..trusting(Some(pem)) };
    assert!(probe(server, "10.0.0.1:8443", tls).await.ok);
}

#[tokio::test]
async fn verify_false_accepts_any_certificate() {
    let (_, server) = ca_and_server(None);
    let tls = TlsOptions { verify: false, ..TlsOptions::default() };
    let observation = probe(server, "other.example", tls).await;
    assert_eq!((observation.ok, observation.reason.as_str()), (true, "HTTP 200"));
}

#[tokio::test]
async fn redirect_to_https_is_followed_on_the_same_address() {
    let (_, server) = ca_and_server(None);
    let plain = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let secure = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = secure.local_addr().unwrap().port();
    let check = HttpCheck { redirects: 1, ..get(Some(NAME)) };
    let prober = prober(plain.local_addr().unwrap(), Check::Http(check));
    let busy = format!("HTTP 301 to HTTPS at port {port}, then HTTP 503");
    for (status, expected) in [(200, "HTTP 200"), (503, busy.as_str())] {
        let serve = async {
            let mut request = [0; 1024];
            let (mut stream, _) = plain.accept().await.unwrap();
            assert!(stream.read(&mut request).await.unwrap() > 0);
            let moved = format!("HTTP/1.1 301 Moved\r\nlocation: https://{NAME}:{port}/b\r\n\r\n");
            stream.write_all(moved.as_bytes()).await.unwrap();
            let (stream, _) = secure.accept().await.unwrap();
            let mut stream = TlsAcceptor::from(Arc::clone(&server)).accept(stream).await.unwrap();
            assert_eq!(stream.get_ref().1.server_name(), Some(NAME));
            let length = stream.read(&mut request).await.unwrap();
            stream.write_all(format!("HTTP/1.1 {status} X\r\n\r\n").as_bytes()).await.unwrap();
            let _ = stream.shutdown().await;
            String::from_utf8_lossy(&request[..length]).into_owned()
        };
        let (observation, request) = tokio::join!(prober.probe(), serve);
        assert_eq!((observation.ok, observation.reason.as_str()), (status == 200, expected));
        assert!(request.starts_with("GET /b ") && request.contains(&format!("{NAME}:{port}\r\n")));
    }
}

/// The behaviour of the HTTPS server behind a redirect.
#[derive(Clone, Copy, Debug)]
enum Secure {
    Status(u16),
    /// Rejects the server name with a fatal alert (RFC 6066 3).
    Alert,
    Close,
}

#[tokio::test]
async fn accepted_redirect_to_https_fails_only_on_a_server_error_or_no_reply() {
    let (_, server) = ca_and_server(None);
    let plain = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let secure = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = secure.local_addr().unwrap().port();
    let check = HttpCheck { follows_upgrade: true, ..get(Some(NAME)) };
    let prober = prober(plain.local_addr().unwrap(), Check::Http(check));
    for (behaviour, passes) in [
        (Secure::Status(200), true),
        (Secure::Status(302), true),
        (Secure::Status(404), true),
        (Secure::Alert, true),
        (Secure::Status(502), false),
        (Secure::Close, false),
    ] {
        let serve = async {
            let mut request = [0; 4096];
            let (mut stream, _) = plain.accept().await.unwrap();
            assert!(stream.read(&mut request).await.unwrap() > 0);
            let moved = format!("HTTP/1.1 301 Moved\r\nlocation: https://{NAME}:{port}/b\r\n\r\n");
            stream.write_all(moved.as_bytes()).await.unwrap();

            let (mut stream, _) = secure.accept().await.unwrap();
            if let Secure::Status(status) = behaviour {
                let acceptor = TlsAcceptor::from(Arc::clone(&server));
                let mut stream = acceptor.accept(stream).await.unwrap();
                assert!(stream.read(&mut request).await.unwrap() > 0);
                stream.write_all(format!("HTTP/1.1 {status} X\r\n\r\n").as_bytes()).await.unwrap();
                let _ = stream.shutdown().await;
                return;
            }
            assert!(stream.read(&mut request).await.unwrap() > 0);
            if let Secure::Alert = behaviour {
                stream.write_all(&[21, 3, 3, 0, 2, 2, 112]).await.unwrap();
            }
        };
        let (observation, ()) = tokio::join!(prober.probe(), serve);
        assert_eq!(observation.ok, passes, "{behaviour:?}: {}", observation.reason);
        assert!(passes || observation.reason.starts_with("HTTP 301 to HTTPS at port"));
    }
}

#[tokio::test]
async fn pinned_certificate_needs_its_private_key() {
    let key = KeyPair::generate().unwrap();
    let leaf = CertificateParams::new([NAME.to_owned()]).unwrap().self_signed(&key).unwrap();
    for version in [&rustls::version::TLS12, &rustls::version::TLS13] {
        for (key, is_own) in [(&key, true), (&KeyPair::generate().unwrap(), false)] {
            let provider = Arc::new(default_provider());
            let private = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
            let signer = provider.key_provider.load_private_key(private).unwrap();
            let shown = SingleCertAndKey::from(CertifiedKey::new(vec![leaf.der().clone()], signer));
            let server = ServerConfig::builder_with_provider(provider)
                .with_protocol_versions(&[version])
                .unwrap()
                .with_no_client_auth()
                .with_cert_resolver(Arc::new(shown));
            let observation = probe(Arc::new(server), NAME, trusting(Some(leaf.pem()))).await;
            assert_eq!(observation.ok, is_own, "{version:?}: {observation:?}");
        }
    }
}

#[tokio::test]
async fn expired_certificate_fails_and_expiring_one_warns() {
    let now_s = gslb_clock::unix_ms() / 1_000;
    let (pem, server) = ca_and_server(Some(now_s - 10));
    let observation = probe(server, NAME, trusting(Some(pem))).await;
    assert!(!observation.ok && observation.reason.contains("expired"), "{observation:?}");
    let (pem, server) = ca_and_server(Some(now_s + 3 * 86_400 + 60));
    let check = Check::Tls(TlsCheck {
        port: 443,
        tls: TlsOptions { server_name: Some(NAME.to_owned()), ..trusting(Some(pem)) },
        starttls: None,
    });
    let observation = probe_by(server, check).await;
    assert_eq!((observation.ok, observation.reason.as_str()), (true, "TLS handshake"));
    assert_eq!(observation.warning.as_deref(), Some("its certificate expires in 3 days"));
}

#[tokio::test]
async fn smtp_starttls_is_negotiated() {
    let (pem, server) = ca_and_server(None);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let check = |pem: &str| {
        let tls =
            TlsOptions { server_name: Some(NAME.to_owned()), ..trusting(Some(pem.to_owned())) };
        Check::Tls(TlsCheck { port: 25, tls, starttls: Some(StartTls::Smtp) })
    };
    let prober = prober(listener.local_addr().unwrap(), check(&pem));
    for (answer, is_well) in [("220 go ahead\r\n", true), ("454 not now\r\n", false)] {
        let serve = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut commands = String::new();
            for line in
                ["220-mx.example\r\n220 ESMTP\r\n", "250-mx.example\r\n250 STARTTLS\r\n", answer]
            {
                stream.write_all(line.as_bytes()).await.unwrap();
                if line != answer {
                    let mut part = [0; 64];
                    let length = stream.read(&mut part).await.unwrap();
                    commands.push_str(std::str::from_utf8(&part[..length]).unwrap());
                }
            }
            let _ = TlsAcceptor::from(Arc::clone(&server)).accept(stream).await;
            commands
        };
        let (observation, commands) = tokio::join!(prober.probe(), serve);
        assert_eq!(commands, "EHLO gslb\r\nSTARTTLS\r\n");
        assert_eq!(observation.ok, is_well, "{observation:?}");
        assert!(is_well || observation.reason == "no TLS: 454 not now", "{observation:?}");
    }
}
