//! A connection to a primary server over TCP or TLS (RFC 9103).

use crate::probe::TlsSettings;
use gslb_model::monitor::TlsOptions;
use gslb_serve::set_option;
use rustls::ProtocolVersion;
use rustls_pki_types::ServerName;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsFd;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

pub(crate) struct Connection {
    stream: Box<dyn Stream>,
    /// Timeout for sending or receiving one message.
    idle_timeout: Duration,
}

impl Connection {
    pub(crate) async fn open(
        source: IpAddr,
        address: SocketAddr,
        tls: Option<&TlsOptions>,
        settings: &TlsSettings,
        idle_timeout: Duration,
    ) -> Result<Self, String> {
        let open = async {
            let tcp = connect(source, address).await;
            let tcp = tcp.map_err(|error| format!("cannot connect: {error}"))?;
            let Some(options) = tls else {
                return Ok(Self { stream: Box::new(tcp), idle_timeout });
            };
            let name = match options.server_name.clone() {
                Some(name) => {
                    ServerName::try_from(name).map_err(|reason| format!("server_name: {reason}"))?
                }
                None => address.ip().into(),
            };
            let tls = TlsConnector::from(settings.for_transfers(options)?).connect(name, tcp).await;
            let tls = tls.map_err(|error| format!("TLS: {error}"))?;
            let (_, session) = tls.get_ref();
            if session.protocol_version() != Some(ProtocolVersion::TLSv1_3)
                || session.alpn_protocol().is_none()
            {
                return Err(
                    "transfers need TLS 1.3 and the ALPN \"dot\" (RFC 9103 7.1, 7.2)".to_owned()
                );
            }
            Ok(Self { stream: Box::new(tls), idle_timeout })
        };
        timeout(CONNECT_TIMEOUT, open).await.map_err(|_| "cannot connect: timed out".to_owned())?
    }

    pub(crate) async fn send(&mut self, message: &[u8]) -> Result<(), String> {
        let framed = [&(message.len() as u16).to_be_bytes(), message].concat();
        within(self.idle_timeout, async {
            self.stream.write_all(&framed).await?;
            self.stream.flush().await
        })
        .await
    }

    pub(crate) async fn receive(&mut self) -> Result<Vec<u8>, String> {
        within(self.idle_timeout, async {
            let mut message = vec![0; self.stream.read_u16().await?.into()];
            self.stream.read_exact(&mut message).await?;
            Ok(message)
        })
        .await
    }
}

async fn connect(source: IpAddr, address: SocketAddr) -> io::Result<TcpStream> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    // Choose the port in `connect`, which can reuse it for other primaries and after TIME_WAIT. Thousands of zones would
    // otherwise exhaust the ports. The request works without this option.
    let _ = set_option(socket.as_fd(), libc::IPPROTO_IP, libc::IP_BIND_ADDRESS_NO_PORT, &1_i32);
    socket.bind((source, 0).into())?;
    socket.connect(address).await
}

async fn within<T>(
    limit: Duration,
    work: impl Future<Output = io::Result<T>>,
) -> Result<T, String> {
    match timeout(limit, work).await {
        Ok(done) => done.map_err(|_| "the connection broke before its answer was whole".to_owned()),
        Err(_) => Err(format!("it sent nothing for {} s", limit.as_secs())),
    }
}
