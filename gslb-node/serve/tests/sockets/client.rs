//! Test helpers that start a data path, query it over each transport, and mock the node behind it.

use crate::ask::{Ask, Reply, ask};
use crate::world;
use gslb_data_path::answer::Identity;
use gslb_data_path::wire::code::rtype;
use gslb_serve::{Operations, Publication, ResponseFuture, Running, ServeConfig, SignAnswer, Tls};
use gslb_slowdown::scaled;
use parking_lot::Mutex;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, ClientConnection, StreamOwned, SupportedProtocolVersion};
use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream, UdpSocket};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{Semaphore, mpsc};

pub(crate) const TIMEOUT: Duration = Duration::from_secs(40);

/// Number of messages in each mock transfer. This is many times the capacity of any queue between the node and the
/// socket.
pub(crate) const TRANSFER_MESSAGES: usize = 500;

pub(crate) type TlsStream = StreamOwned<ClientConnection, TcpStream>;

/// Starts a data path on loopback. Connections do not time out unless `change` sets shorter timeouts.
pub(crate) fn start(change: impl FnOnce(&mut ServeConfig)) -> (Running, Arc<Publication>) {
    let publication = Publication::new(Arc::new(world::published()));
    let mut config = ServeConfig::new(vec!["127.0.0.1:0".parse().unwrap()]);
    config.identity = Identity::new(Some("loopback"), None);
    (config.tcp.idle_timeout, config.tcp.handshake_timeout) =
        (10 * scaled(TIMEOUT), 10 * scaled(TIMEOUT));
    change(&mut config);
    (Running::start(config, Arc::clone(&publication)).unwrap(), publication)
}

pub(crate) fn txt_query() -> Ask {
    ask("static.example.org", rtype::TXT)
}

pub(crate) fn update() -> Ask {
    ask("example.org", rtype::SOA).byte(2, 5 << 3)
}

pub(crate) fn udp(to: SocketAddr, query: &Ask) -> Reply {
    let local = if to.is_ipv4() { "127.0.0.1:0" } else { "[::1]:0" };
    let socket = udp_socket(local, to);
    socket.send(&query.bytes()).unwrap();
    receive_udp(&socket, query)
}

pub(crate) fn udp_socket(local: &str, to: SocketAddr) -> UdpSocket {
    let socket = UdpSocket::bind(local).unwrap();
    socket.connect(to).unwrap();
    socket.set_read_timeout(Some(scaled(TIMEOUT))).unwrap();
    socket
}

pub(crate) fn receive_udp(socket: &UdpSocket, query: &Ask) -> Reply {
    let mut buffer = [0; 2048];
    let length = socket.recv(&mut buffer).unwrap();
    Reply::read(&query.bytes(), &buffer[..length])
}

pub(crate) fn connect(to: SocketAddr) -> TcpStream {
    let stream = TcpStream::connect(to).unwrap();
    stream.set_read_timeout(Some(scaled(TIMEOUT))).unwrap();
    stream.set_nodelay(true).unwrap();
    stream
}

pub(crate) fn framed(queries: &[Ask]) -> Vec<u8> {
    let frame = |bytes: Vec<u8>| [&(bytes.len() as u16).to_be_bytes()[..], &bytes].concat();
    queries.iter().map(Ask::bytes).flat_map(frame).collect()
}

/// Sends all queries in one write.
pub(crate) fn send(stream: &mut impl Write, queries: &[Ask]) {
    stream.write_all(&framed(queries)).unwrap();
}

pub(crate) fn receive(stream: &mut impl Read, query: &Ask) -> Reply {
    let mut length = [0; 2];
    stream.read_exact(&mut length).unwrap();
    let mut bytes = vec![0; u16::from_be_bytes(length).into()];
    stream.read_exact(&mut bytes).unwrap();
    Reply::read(&query.bytes(), &bytes)
}

pub(crate) fn exchange(stream: &mut (impl Read + Write), query: &Ask) -> Reply {
    send(stream, std::slice::from_ref(query));
    receive(stream, query)
}

/// Waits until the server closes the stream. Returns `false` if the server sends data or the read times out.
pub(crate) fn is_closed(stream: &mut impl Read) -> bool {
    stream.read(&mut [0]).map_or_else(|error| error.kind() != ErrorKind::WouldBlock, |n| n == 0)
}

#[track_caller]
pub(crate) fn wait_until(description: &str, mut condition: impl FnMut() -> bool) {
    let start = Instant::now();
    while !condition() {
        assert!(start.elapsed() < scaled(TIMEOUT), "waited for {description}");
        std::thread::park_timeout(Duration::from_millis(10));
    }
}

fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::aws_lc_rs::default_provider())
}

/// Generates a self-signed certificate for `ns.example.org`.
pub(crate) fn certificate() -> (CertifiedKey, CertificateDer<'static>) {
    let generated = rcgen::generate_simple_self_signed(["ns.example.org".to_owned()]).unwrap();
    let key = PrivateKeyDer::try_from(generated.signing_key.serialize_der()).unwrap();
    let der = generated.cert.der().clone();
    (CertifiedKey::from_der(vec![der.clone()], key, &provider()).unwrap(), der)
}

/// A data path that also serves DNS over TLS.
pub(crate) struct TlsServer {
    pub running: Running,
    pub tls: Tls,
    /// The certificate that test clients trust.
    pub trusted: CertificateDer<'static>,
}

impl TlsServer {
    pub(crate) fn start(change: impl FnOnce(&mut ServeConfig)) -> Self {
        let (key, trusted) = certificate();
        let tls = Tls::new(vec!["127.0.0.1:0".parse().unwrap()], key, provider()).unwrap();
        let (running, _) = start(|config| {
            config.tls = Some(tls.clone());
            change(config);
        });
        Self { running, tls, trusted }
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.running.tls_addresses()[0]
    }

    pub(crate) fn connect(&self) -> TlsStream {
        self.handshake(connect(self.address()), &rustls::version::TLS13, &["dot"]).unwrap()
    }

    pub(crate) fn handshake(
        &self,
        mut stream: TcpStream,
        version: &'static SupportedProtocolVersion,
        protocols: &[&str],
    ) -> io::Result<TlsStream> {
        let mut roots = rustls::RootCertStore::empty();
        roots.add(self.trusted.clone()).unwrap();
        let builder = ClientConfig::builder_with_provider(provider());
        let builder = builder.with_protocol_versions(&[version]).unwrap();
        let mut settings = builder.with_root_certificates(roots).with_no_client_auth();
        settings.alpn_protocols = protocols.iter().map(|name| name.as_bytes().to_vec()).collect();
        let name = "ns.example.org".try_into().unwrap();
        let mut connection = ClientConnection::new(Arc::new(settings), name).unwrap();
        while connection.is_handshaking() {
            connection.complete_io(&mut stream)?;
        }
        Ok(StreamOwned::new(connection, stream))
    }
}

/// A mock node that answers an update only when the test permits it. Each of its zone transfers consists of
/// [`TRANSFER_MESSAGES`] messages without records.
#[derive(Debug)]
pub(crate) struct MockNode {
    /// Each permit lets one update complete.
    pub commits: Arc<Semaphore>,
    /// Source addresses of the update and transfer requests.
    pub sources: Mutex<Vec<SocketAddr>>,
    /// Source addresses of the requests that the listener refused.
    pub refused: Mutex<Vec<SocketAddr>>,
}

impl MockNode {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self {
            commits: Arc::new(Semaphore::new(0)),
            sources: Mutex::default(),
            refused: Mutex::default(),
        })
    }
}

impl Operations for MockNode {
    fn update(&self, mut message: Vec<u8>, source: SocketAddr) -> ResponseFuture {
        self.sources.lock().push(source);
        let commits = Arc::clone(&self.commits);
        Box::pin(async move {
            commits.acquire().await.unwrap().forget();
            message[2] |= 0x80;
            Some(message)
        })
    }

    fn notify(&self, message: Vec<u8>, source: SocketAddr) -> ResponseFuture {
        self.update(message, source)
    }

    fn note_refusal(&self, _: &[u8], source: SocketAddr, _: gslb_serve::ListenerRefusal) {
        self.refused.lock().push(source);
    }

    fn authenticate(&self, _: &[u8], _: SocketAddr) -> Result<SignAnswer, Vec<u8>> {
        Ok(Box::new(|_, _| {}))
    }

    fn transfer(
        &self,
        mut message: Vec<u8>,
        source: SocketAddr,
        _: gslb_serve::Protocol,
    ) -> mpsc::Receiver<Vec<u8>> {
        self.sources.lock().push(source);
        message[2] |= 0x80;
        let (sender, messages) = mpsc::channel(4);
        std::thread::spawn(move || {
            (0..TRANSFER_MESSAGES).try_for_each(|_| sender.blocking_send(message.clone()))
        });
        messages
    }
}
