//! Completes the handshake of MySQL and MariaDB after a TCP check.
//!
//! These servers block an address after `max_connect_errors` aborted handshakes, together with all other clients behind
//! the same NAT or proxy. A refused login does not count as such an error.

use std::io;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

pub(super) const PORT: u16 = 3306;

/// The user name that appears in the server's log.
const USER: &[u8] = b"gslb-probe";

/// `CLIENT_LONG_PASSWORD`, `CLIENT_PROTOCOL_41`, `CLIENT_SECURE_CONNECTION` and `CLIENT_PLUGIN_AUTH`.
const CAPABILITIES: u32 = 0x1 | 0x200 | 0x8000 | 0x8_0000;
const PACKET_BYTES_MAX: u32 = 1 << 24;
const UTF8: u8 = 33;

/// The first byte of a greeting, which is the version of the protocol.
const GREETING: u8 = 10;
/// The first byte of a request to use another authentication plugin.
const AUTH_SWITCH: u8 = 0xfe;

/// Returns whether the data from a server starts with the greeting of this protocol.
pub(super) fn is_greeting(received: &[u8]) -> bool {
    matches!(received, [_, _, 0, 0, GREETING, ..])
}

/// Logs in without a password, and waits for the refusal. `received` is the data that the check has already read. Sends
/// nothing to a server that has another greeting.
pub(super) async fn finish_handshake(mut stream: TcpStream, received: Vec<u8>) -> io::Result<()> {
    let (reader, mut writer) = stream.split();
    let mut reader = received.as_slice().chain(reader);
    if read_packet_kind(&mut reader).await? != GREETING {
        return Ok(());
    }

    write_packet(&mut writer, 1, &login()).await?;
    if read_packet_kind(&mut reader).await? == AUTH_SWITCH {
        write_packet(&mut writer, 3, &[]).await?;
        read_packet_kind(&mut reader).await?;
    }
    Ok(())
}

/// Returns the payload of a `HandshakeResponse41` with an empty password.
fn login() -> Vec<u8> {
    let mut payload = Vec::new();
    payload.extend(CAPABILITIES.to_le_bytes());
    payload.extend(PACKET_BYTES_MAX.to_le_bytes());
    payload.push(UTF8);
    payload.extend([0; 23]);
    payload.extend(USER);
    // The end of the user name, and the length of the password.
    payload.extend([0, 0]);
    payload.extend(b"mysql_native_password\0");
    payload
}

/// Reads a packet of less than 64 KiB, and returns the first byte of its payload.
async fn read_packet_kind(reader: &mut (impl AsyncRead + Unpin)) -> io::Result<u8> {
    let mut header = [0; 4];
    reader.read_exact(&mut header).await?;
    let [low, high, 0, _] = header else { return Err(io::ErrorKind::InvalidData.into()) };

    let mut payload = vec![0; usize::from(u16::from_le_bytes([low, high]))];
    reader.read_exact(&mut payload).await?;
    payload.first().copied().ok_or_else(|| io::ErrorKind::InvalidData.into())
}

async fn write_packet(
    writer: &mut (impl AsyncWrite + Unpin),
    sequence: u8,
    payload: &[u8],
) -> io::Result<()> {
    let length = u8::try_from(payload.len()).map_err(io::Error::other)?;
    writer.write_all(&[&[length, 0, 0, sequence], payload].concat()).await
}
