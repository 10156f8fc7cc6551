//! An HTTP server that records the POST requests of webhooks.

use crate::loopback;
use parking_lot::Mutex;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Instant;

#[derive(Clone, Debug)]
pub struct Request {
    pub at: Instant,
    pub path: String,
    /// The headers, by their names in lower case.
    pub headers: BTreeMap<String, String>,
    pub body: String,
    /// The status of the response.
    pub status: u16,
}

impl Request {
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).expect("the body is JSON")
    }
}

/// The body of every response, which the product must never show.
pub const RESPONSE_BODY: &str = "a private response";

#[derive(Debug)]
pub struct Receiver {
    address: SocketAddr,
    shared: Arc<(AtomicU16, Mutex<Vec<Request>>)>,
}

impl Receiver {
    /// Starts a server that initially answers with status 200. It runs until the process ends.
    pub fn start() -> Self {
        Self::start_at(loopback::fresh())
    }

    pub fn start_at(address: IpAddr) -> Self {
        let listener = TcpListener::bind((address, 0)).expect("a local address can be bound");
        let address = listener.local_addr().expect("a bound socket has an address");
        let shared = Arc::new((AtomicU16::new(200), Mutex::default()));
        let receiver = Self { address, shared: Arc::clone(&shared) };
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let shared = Arc::clone(&shared);
                std::thread::spawn(move || {
                    let Some(request) = read(&stream, shared.0.load(Ordering::Relaxed)) else {
                        return;
                    };
                    let head = format!("HTTP/1.1 {} Test\r\nconnection: close\r\n", request.status);
                    shared.1.lock().push(request);
                    let _ = write!(
                        &stream,
                        "{head}content-length: {}\r\n\r\n{RESPONSE_BODY}",
                        RESPONSE_BODY.len()
                    );
                });
            }
        });
        receiver
    }

    pub fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.address)
    }

    pub fn answer_with(&self, status: u16) {
        self.shared.0.store(status, Ordering::Relaxed);
    }

    /// Returns the requests for a path, oldest first.
    pub fn requests(&self, path: &str) -> Vec<Request> {
        self.shared.1.lock().iter().filter(|it| it.path == path).cloned().collect()
    }
}

fn read(stream: &TcpStream, status: u16) -> Option<Request> {
    let mut reader = BufReader::new(stream);
    let mut head =
        reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty());
    let path = head.next()?.split(' ').nth(1)?.to_owned();
    let header = |line: String| {
        line.split_once(": ").map(|(name, value)| (name.to_lowercase(), value.to_owned()))
    };
    let headers = BTreeMap::from_iter(head.filter_map(header));
    let mut body = vec![0; headers.get("content-length")?.parse().ok()?];
    reader.read_exact(&mut body).ok()?;
    Some(Request { at: Instant::now(), path, headers, body: String::from_utf8(body).ok()?, status })
}
