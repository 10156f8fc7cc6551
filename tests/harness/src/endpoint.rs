//! A mock endpoint for health probes: a small HTTP server whose response status can be changed.

use gslb_slowdown::scaled;
use parking_lot::Mutex;
use std::io::{BufRead, BufReader, Write};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// An HTTP server that answers every request with the same configurable status.
#[derive(Debug)]
pub struct Endpoint {
    address: SocketAddr,
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    status: AtomicU16,
    /// Whether every second response has status 500.
    alternates: AtomicBool,
    /// The only path that exists. `None` if every path exists.
    path: Mutex<Option<&'static str>>,
    body: Mutex<&'static str>,
    delay: Mutex<Duration>,
    requests: AtomicU64,
    failed: Mutex<Vec<Instant>>,
    ended: AtomicBool,
}

impl Endpoint {
    /// Starts a server on a free port of `address`. It initially answers with status 200.
    pub fn start(address: IpAddr) -> Self {
        Self::start_at(SocketAddr::new(address, 0))
    }

    pub fn start_at(address: SocketAddr) -> Self {
        let listener = TcpListener::bind(address).expect("a loopback address can be bound");
        let address = listener.local_addr().expect("a bound socket has an address");
        let shared = Arc::new(Shared {
            status: AtomicU16::new(200),
            alternates: AtomicBool::new(false),
            path: Mutex::default(),
            body: Mutex::default(),
            delay: Mutex::default(),
            requests: AtomicU64::new(0),
            failed: Mutex::default(),
            ended: AtomicBool::new(false),
        });
        let serving = shared.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                if serving.ended.load(Ordering::Relaxed) {
                    return;
                }
                let serving = serving.clone();
                std::thread::spawn(move || serving.answer(&stream));
            }
        });
        Self { address, shared }
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Sets the status of all later responses. With 0, the server closes connections without responding.
    pub fn answer_with(&self, status: u16) {
        self.shared.status.store(status, Ordering::Relaxed);
    }

    /// Sets the body of all later responses to that of Patroni's REST API, with the state of PostgreSQL.
    pub fn answer_as_patroni(&self, is_running: bool) {
        let body = if is_running { r#"{"state": "running"}"# } else { r#"{"state": "crashed"}"# };
        *self.shared.body.lock() = body;
    }

    pub fn answer_after(&self, delay: Duration) {
        *self.shared.delay.lock() = delay;
    }

    /// Starts or stops answering every second request with status 500.
    pub fn fail_every_second_request(&self, fails: bool) {
        self.shared.alternates.store(fails, Ordering::Relaxed);
    }

    /// Makes the server respond with status 404 to requests for any other path.
    pub fn serve_only(&self, path: &'static str) {
        *self.shared.path.lock() = Some(path);
    }

    /// Returns the times at which the server closed a connection without responding.
    pub fn failed_at(&self) -> Vec<Instant> {
        self.shared.failed.lock().clone()
    }

    pub fn requests(&self) -> u64 {
        self.shared.requests.load(Ordering::Relaxed)
    }
}

impl Shared {
    fn answer(&self, stream: &TcpStream) {
        let _ = stream.set_read_timeout(Some(scaled(Duration::from_secs(5))));
        let mut lines = BufReader::new(stream).lines().map_while(Result::ok);
        let Some(request) = lines.next() else { return };
        if !(request.is_empty() || lines.any(|line| line.is_empty())) {
            return;
        }
        if request.starts_with("GET /moved ") {
            let moved = "HTTP/1.1 302 Found\r\nlocation: /health\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";
            return drop((&mut &*stream).write_all(moved.as_bytes()));
        }
        let is_odd = self.requests.fetch_add(1, Ordering::Relaxed) % 2 == 1;
        let only = *self.path.lock();
        let exists = only.is_none() || request.split(' ').nth(1) == only;
        let status = if exists { self.status.load(Ordering::Relaxed) } else { 404 };
        let status = if is_odd && self.alternates.load(Ordering::Relaxed) { 500 } else { status };
        let delay = *self.delay.lock();
        crate::wait::let_time_pass(delay);
        if status != 0 {
            let body = *self.body.lock();
            let head = format!("HTTP/1.1 {status} Test\r\ncontent-length: {}\r\n", body.len());
            let _ = (&mut &*stream)
                .write_all(format!("{head}connection: close\r\n\r\n{body}").as_bytes());
        } else {
            self.failed.lock().push(Instant::now());
        }
    }
}

impl Drop for Endpoint {
    fn drop(&mut self) {
        self.shared.ended.store(true, Ordering::Relaxed);
        // Connect once to wake the accept loop, which checks the stop flag only after accepting a connection.
        let _ = TcpStream::connect(self.address);
    }
}
