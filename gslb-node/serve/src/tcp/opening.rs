//! The steps before the first query on a connection: the PROXY header and the TLS handshake.

use super::Streams;
use super::lazy_stream::LazyStream;
use crate::protocol::Protocol;
use crate::proxy::ProxyHeader;
use std::io;
use std::net::SocketAddr;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// The first byte of a TLS handshake (RFC 8446 5.1).
const HANDSHAKE: u8 = 22;

pub(super) trait Duplex: AsyncRead + AsyncWrite + Unpin {}

impl<T: AsyncRead + AsyncWrite + Unpin> Duplex for T {}

pub(super) type Stream = Box<dyn Duplex>;

#[derive(Clone, Copy, Debug)]
pub(super) struct Client {
    /// Address of the client. Behind a proxy, this is the address from the PROXY header.
    pub(super) address: SocketAddr,
    pub(super) protocol: Protocol,
    /// The transport that is used to decide whether a zone transfer is allowed. It is TLS only if the connection uses
    /// TLS 1.3 with ALPN (RFC 9103 7.1, 7.2) and is encrypted all the way to the client.
    pub(super) transfer_protocol: Protocol,
    /// Whether the client connected to an anycast address.
    pub(super) is_anycast: bool,
}

impl Streams {
    pub(super) async fn open(
        &self,
        stream: std::net::TcpStream,
        peer: SocketAddr,
    ) -> io::Result<(Stream, Client)> {
        let anycast = &self.shared.anycast;
        let client = Client {
            address: peer,
            protocol: Protocol::Tcp,
            transfer_protocol: Protocol::Tcp,
            is_anycast: !anycast.is_empty() && anycast.contains(&stream.local_addr()?.ip()),
        };
        let is_proxy = self.shared.proxies.contains(peer.ip());
        if !is_proxy && self.handshakes.is_none() {
            return Ok((Box::new(LazyStream::Accepted(stream)), client));
        }
        // The box keeps the large state of a handshake out of the task of every connection.
        let handshake = Box::pin(self.handshake(TcpStream::from_std(stream)?, client, is_proxy));
        let opened = timeout(self.shared.limits.handshake_timeout, handshake).await;
        opened.inspect_err(|_| self.shared.counters.timed_out.add())?
    }

    async fn handshake(
        &self,
        mut stream: TcpStream,
        mut client: Client,
        is_proxy: bool,
    ) -> io::Result<(Stream, Client)> {
        let peer = client.address;
        // A proxy that passes TLS through sends its header before the handshake. A proxy that opens its own TLS
        // connection may send the header inside the TLS stream.
        let mut first = [0];
        if is_proxy && stream.peek(&mut first).await? == 0 {
            // The proxy closed the connection without sending data, so this was only a port check.
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let is_header_inside_tls = is_proxy && self.handshakes.is_some() && first == [HANDSHAKE];
        if is_proxy && !is_header_inside_tls {
            client.address = self.read_proxied_client(&mut stream).await?.unwrap_or(peer);
        }
        let Some(handshakes) = &self.handshakes else { return Ok((Box::new(stream), client)) };
        let accepted = handshakes.accept(stream).await;
        let mut stream = accepted.inspect_err(|_| self.shared.counters.handshake_failed.add())?;
        client.protocol = Protocol::Tls;
        if is_header_inside_tls {
            client.address = self.read_proxied_client(&mut stream).await?.unwrap_or(peer);
        } else if super::tls::is_fit_for_transfers(stream.get_ref().1) {
            client.transfer_protocol = Protocol::Tls;
        }
        Ok((Box::new(stream), client))
    }

    async fn read_proxied_client(
        &self,
        stream: &mut impl Duplex,
    ) -> io::Result<Option<SocketAddr>> {
        let header = ProxyHeader::receive(stream).await;
        let count = |_: &io::Error| self.engine.borrow().worker.counters().bad_proxy_header.add();
        Ok(header.inspect_err(count)?.client)
    }
}
