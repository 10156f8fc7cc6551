//! A TCP proxy that delays all data. It simulates a slow link without needing kernel support for traffic shaping.
//!
//! ```text
//!  client --- bytes ---> [ read | wait out the delay | write ] --- bytes ---> target
//!         <--- bytes --- [ write | wait out the delay | read ] <--- bytes ---
//! ```

use gslb_slowdown::scaled;
use parking_lot::Mutex;
use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};

/// The longest time that one packet takes on a limited link, in µs. A new limit applies from the next packet.
const PACKET_US_MAX: u64 = 100_000;

/// A proxy that forwards all connections to one address with a delay. Dropping this value stops the proxy.
#[derive(Debug)]
pub struct DelayProxy {
    address: SocketAddr,
    ended: Arc<AtomicBool>,
    streams: Arc<Mutex<Vec<TcpStream>>>,
    /// The time that a connection needs for each byte, in µs.
    byte_us: Arc<AtomicU64>,
}

impl DelayProxy {
    /// Listens on a free port of `listen`, and forwards connections to `target` with `delay` added in each direction.
    pub fn start(listen: std::net::IpAddr, target: SocketAddr, delay: Duration) -> Self {
        let listener = TcpListener::bind((listen, 0)).expect("an address of this host");
        let address = listener.local_addr().expect("a bound socket has an address");
        let (ended, streams, byte_us) = Default::default();
        let proxy = Self { address, ended, streams, byte_us };
        let byte_us = Arc::clone(&proxy.byte_us);
        let (ended, streams) = (Arc::clone(&proxy.ended), Arc::clone(&proxy.streams));
        std::thread::spawn(move || {
            for client in listener.incoming() {
                if ended.load(Ordering::Relaxed) {
                    return;
                }
                // If the target is unreachable, just close the client's connection.
                let _ =
                    client.and_then(|client| forward(client, target, delay, &byte_us, &streams));
            }
        });
        proxy
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Limits each direction of each connection to a number of bytes per second, or removes the limit.
    pub fn limit(&self, bytes_per_second: Option<u64>) {
        self.byte_us.store(bytes_per_second.map_or(0, |rate| 1_000_000 / rate), Ordering::Relaxed);
    }
}

impl Drop for DelayProxy {
    /// Stops the proxy and closes its connections, so that the clients reconnect directly.
    fn drop(&mut self) {
        self.ended.store(true, Ordering::Relaxed);
        let _ = TcpStream::connect(self.address);
        for stream in self.streams.lock().drain(..) {
            let _ = stream.shutdown(Shutdown::Both);
        }
    }
}

/// Connects to the target for a client, and spawns threads that copy bytes in both directions until one side closes.
fn forward(
    client: TcpStream,
    target: SocketAddr,
    delay: Duration,
    byte_us: &Arc<AtomicU64>,
    streams: &Mutex<Vec<TcpStream>>,
) -> io::Result<()> {
    let server = TcpStream::connect_timeout(&target, scaled(Duration::from_secs(2)))?;
    for (from, to) in [(&client, &server), (&server, &client)] {
        from.set_nodelay(true)?;
        let (from, to) = (from.try_clone()?, to.try_clone()?);
        let (sender, receiver) = channel();
        std::thread::spawn(move || read(from, &sender, delay));
        let byte_us = Arc::clone(byte_us);
        std::thread::spawn(move || write(to, &receiver, &byte_us));
    }
    streams.lock().extend([client, server]);
    Ok(())
}

/// Reads from a stream, and queues each chunk with the time at which it is due at the other end.
fn read(mut from: TcpStream, to: &Sender<(Instant, Vec<u8>)>, delay: Duration) {
    let mut buffer = vec![0; 64 << 10];
    loop {
        // An empty read marks the end of the stream, which is delayed too.
        let count = from.read(&mut buffer).unwrap_or(0);
        let bytes = buffer[..count].to_vec();
        if to.send((Instant::now() + delay, bytes)).is_err() || count == 0 {
            return;
        }
    }
}

/// Writes each queued chunk when it is due.
fn write(mut to: TcpStream, from: &Receiver<(Instant, Vec<u8>)>, byte_us: &AtomicU64) {
    for (due, bytes) in from {
        let mut left = due.saturating_duration_since(Instant::now());
        while !left.is_zero() {
            std::thread::park_timeout(left);
            left = due.saturating_duration_since(Instant::now());
        }
        let send = |packet: &[u8]| {
            let time_us = byte_us.load(Ordering::Relaxed) * packet.len() as u64;
            std::thread::park_timeout(Duration::from_micros(time_us));
            to.write_all(packet)
        };
        let size = match PACKET_US_MAX.checked_div(byte_us.load(Ordering::Relaxed)) {
            Some(bytes) => bytes.clamp(1, 1_500) as usize,
            None => usize::MAX,
        };
        if bytes.is_empty() || bytes.chunks(size).try_for_each(send).is_err() {
            break;
        }
    }
    let _ = to.shutdown(Shutdown::Both);
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{IpAddr, Ipv4Addr};

    #[test]
    fn proxy_delays_bytes_and_closes_on_drop() {
        let local = IpAddr::V4(Ipv4Addr::LOCALHOST);
        let echo = TcpListener::bind((local, 0)).unwrap();
        let target = echo.local_addr().unwrap();
        let echoed = std::thread::spawn(move || {
            let (mut stream, _) = echo.accept().unwrap();
            let mut copy = stream.try_clone().unwrap();
            io::copy(&mut stream, &mut copy).unwrap_or(0)
        });
        let delay = Duration::from_millis(60);
        let proxy = DelayProxy::start(local, target, delay);
        let mut client = TcpStream::connect(proxy.address()).unwrap();
        let sent: Vec<u8> = (0..100_000_u32).flat_map(u32::to_be_bytes).collect();
        let start = Instant::now();
        let mut writer = client.try_clone().unwrap();
        let bytes = sent.clone();
        let wrote = std::thread::spawn(move || writer.write_all(&bytes).unwrap());
        let mut back = vec![0; sent.len()];
        client.read_exact(&mut back).unwrap();
        assert!(start.elapsed() >= delay * 2, "{:?}", start.elapsed());
        assert_eq!(back, sent);
        wrote.join().unwrap();
        drop(proxy);
        assert_eq!(client.read(&mut back).unwrap_or(0), 0);
        assert_eq!(echoed.join().unwrap(), sent.len() as u64);
    }
}
