//! The settings of DNS over TLS, and the thread that performs the TLS handshakes.

use arc_swap::ArcSwap;
use rustls::crypto::CryptoProvider;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{ProtocolVersion, ServerConfig, ServerConnection};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::TcpStream;
use tokio::runtime::{self, Handle, Runtime};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

/// The ALPN protocol identifier of DNS over TLS.
const DOT: &[u8] = b"dot";

/// The addresses and the certificate for DNS over TLS. Clones share the certificate.
#[derive(Clone, Debug)]
pub struct Tls {
    pub(crate) addresses: Vec<SocketAddr>,
    settings: Arc<ServerConfig>,
    certificate: Arc<Certificate>,
}

#[derive(Debug)]
struct Certificate(ArcSwap<CertifiedKey>);

impl ResolvesServerCert for Certificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.0.load_full())
    }
}

impl Tls {
    /// Creates settings for TLS 1.2 and 1.3. A client may omit ALPN, but a client that offers only other protocols is
    /// refused.
    ///
    /// # Errors
    /// Fails if the crypto provider supports neither TLS version.
    pub fn new(
        addresses: Vec<SocketAddr>,
        certificate: CertifiedKey,
        provider: Arc<CryptoProvider>,
    ) -> Result<Self, rustls::Error> {
        let certificate = Arc::new(Certificate(ArcSwap::from_pointee(certificate)));
        let mut settings = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_cert_resolver(Arc::<Certificate>::clone(&certificate));
        settings.alpn_protocols = vec![DOT.to_vec()];
        Ok(Self { addresses, settings: Arc::new(settings), certificate })
    }

    /// Replaces the certificate for new handshakes. Open connections are not affected.
    pub fn replace_certificate(&self, certificate: CertifiedKey) {
        self.certificate.0.store(Arc::new(certificate));
    }
}

/// Runs TLS handshakes on a separate thread. A handshake takes far more CPU time than an answer and would delay the
/// open connections.
pub(crate) struct Handshakes {
    acceptor: TlsAcceptor,
    thread: Handle,
}

impl Handshakes {
    /// Starts the handshake thread, which runs until the returned runtime is dropped.
    pub(crate) fn start(tls: &Tls) -> io::Result<(Runtime, Self)> {
        let mut builder = runtime::Builder::new_multi_thread();
        builder.on_thread_start(crate::sys::leave_real_time_class);
        let runtime = builder.worker_threads(1).thread_name("dns-tls").build()?;
        let (acceptor, thread) = (Arc::clone(&tls.settings).into(), runtime.handle().clone());
        Ok((runtime, Self { acceptor, thread }))
    }

    pub(super) async fn accept(&self, stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        // A `JoinSet` aborts its task when dropped, for example when the connection is evicted.
        let mut task = JoinSet::new();
        task.spawn_on(self.acceptor.accept(stream), &self.thread);
        task.join_next().await.ok_or(io::ErrorKind::Interrupted)??
    }
}

/// Returns whether a connection may carry zone transfers, which require TLS 1.3 and the `dot` ALPN protocol (RFC 9103
/// 7.1 and 7.2).
pub(super) fn is_fit_for_transfers(connection: &ServerConnection) -> bool {
    connection.protocol_version() == Some(ProtocolVersion::TLSv1_3)
        && connection.alpn_protocol() == Some(DOT)
}
