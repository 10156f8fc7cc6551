//! Sends one encoded query and receives the response. The caller sets the timeout and validates the response.

use std::io;
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UdpSocket};

/// Sends `query` from a new socket, and receives datagrams until `accept` returns a value for one of them.
///
/// Datagrams are cut off after `size_max` bytes.
pub async fn over_udp<T>(
    server: SocketAddr,
    query: &[u8],
    size_max: usize,
    accept: impl Fn(&[u8]) -> Option<T>,
) -> io::Result<T> {
    let any = if server.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" };
    let socket = UdpSocket::bind(any).await?;
    socket.connect(server).await?;
    socket.send(query).await?;
    let mut datagram: Vec<u8> = Vec::with_capacity(size_max);
    loop {
        datagram.clear();
        socket.recv_buf(&mut datagram).await?;
        if let Some(response) = accept(&datagram) {
            return Ok(response);
        }
    }
}

/// Sends `query` on a new connection, and returns the first message that the server sends (RFC 1035 4.2.2).
pub async fn over_tcp(server: SocketAddr, query: &[u8]) -> io::Result<Vec<u8>> {
    let mut stream = TcpStream::connect(server).await?;
    let length = u16::try_from(query.len()).map_err(io::Error::other)?;
    stream.write_all(&[&length.to_be_bytes(), query].concat()).await?;
    let mut response = vec![0; usize::from(stream.read_u16().await?)];
    stream.read_exact(&mut response).await?;
    Ok(response)
}
