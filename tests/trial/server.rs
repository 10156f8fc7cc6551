//! A mock endpoint: a real HTTP or HTTPS server that can be made to fail for all nodes or for only one.

use crate::certificates::Certificates;
use crate::plan::Kind;
use crate::stage::NODES;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use std::io::{Read, Write};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Interval at which a flapping endpoint changes its health. It is just long enough for a verdict to change.
const FLAP: Duration = Duration::from_millis(1_200);

/// Response delay of an endpoint that exceeds the probe timeout of 1 s. The next constant is a delay within the
/// timeout.
const LATE: Duration = Duration::from_millis(2_500);
const LATER: Duration = Duration::from_millis(250);

const LONGEST: Duration = Duration::from_secs(10);

pub(crate) struct Server {
    shared: Arc<Shared>,
    listening: Mutex<Option<JoinHandle<()>>>,
}

struct Shared {
    address: SocketAddr,
    tls: Option<Certificates>,
    ills: Mutex<[Option<Ill>; NODES]>,
    ends: AtomicBool,
}

#[derive(Clone, Copy)]
struct Ill {
    kind: Kind,
    since: Instant,
}

impl Server {
    /// Starts a server on a free port of `address`. It uses TLS if `tls` has certificates.
    pub(crate) fn start(address: IpAddr, tls: Option<Certificates>) -> Self {
        let listener = TcpListener::bind((address, 0)).expect("a free port");
        let shared = Arc::new(Shared {
            address: listener.local_addr().expect("a bound socket has an address"),
            tls,
            ills: Mutex::default(),
            ends: AtomicBool::new(false),
        });
        let listening = Mutex::new(Some(listen(listener, &shared)));
        Self { shared, listening }
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.shared.address
    }

    /// Sets the fault that one node sees from now on, or that all nodes see if `seen_by` is `None`. A `kind` of `None`
    /// clears the fault.
    pub(crate) fn be(&self, kind: Option<Kind>, seen_by: Option<usize>) {
        let ill = kind.map(|kind| Ill { kind, since: Instant::now() });
        let mut ills = self.shared.ills.lock().expect("the lock is not poisoned");
        for (node, of_node) in ills.iter_mut().enumerate() {
            if seen_by.is_none_or(|only| only == node) {
                *of_node = ill;
            }
        }
    }

    /// Stops listening, so that new connections are refused.
    pub(crate) fn go(&self) {
        let Some(listening) = self.listening.lock().expect("the lock is not poisoned").take() else {
            return;
        };
        self.shared.ends.store(true, Ordering::SeqCst);
        // Connect once to wake the accept loop, which checks the stop flag only after accepting a connection.
        let _ = TcpStream::connect(self.shared.address);
        listening.join().expect("the accept thread does not panic");
        self.shared.ends.store(false, Ordering::SeqCst);
    }

    pub(crate) fn come_back(&self) {
        let mut listening = self.listening.lock().expect("the lock is not poisoned");
        if listening.is_none() {
            let listener = TcpListener::bind(self.shared.address).expect("its port is free");
            *listening = Some(listen(listener, &self.shared));
        }
    }
}

fn listen(listener: TcpListener, shared: &Arc<Shared>) -> JoinHandle<()> {
    let shared = Arc::clone(shared);
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            if shared.ends.load(Ordering::SeqCst) {
                return;
            }
            let shared = Arc::clone(&shared);
            std::thread::spawn(move || shared.serve(stream));
        }
    })
}

impl Shared {
    fn ill(&self, peer: IpAddr) -> Option<Kind> {
        let IpAddr::V4(v4) = peer else { return None };
        // The last byte of a node's address is its index plus one.
        let node = usize::from(v4.octets()[3]).checked_sub(1).filter(|node| *node < NODES)?;
        let ill = self.ills.lock().expect("the lock is not poisoned")[node]?;
        match ill.kind {
            Kind::Flapping => {
                let turn = ill.since.elapsed().as_millis() / FLAP.as_millis();
                turn.is_multiple_of(2).then_some(Kind::Broken)
            }
            kind => Some(kind),
        }
    }

    fn serve(&self, mut stream: TcpStream) {
        let Ok(peer) = stream.peer_addr() else { return };
        let (ill, _) = (self.ill(peer.ip()), stream.set_read_timeout(Some(LONGEST)));
        if ill == Some(Kind::Hung) {
            // Read without responding until the client closes the connection.
            while stream.read(&mut [0; 512]).is_ok_and(|count| count > 0) {}
            return;
        }
        let config = self.tls.as_ref().map(|tls| match ill {
            Some(Kind::Expired) => Arc::clone(&tls.ended),
            _ => Arc::clone(&tls.valid),
        });
        match config {
            Some(config) => self.serve_tls(stream, config, ill),
            None => self.answer(&mut stream, ill),
        }
    }

    fn serve_tls(&self, stream: TcpStream, config: Arc<ServerConfig>, ill: Option<Kind>) {
        let connection = ServerConnection::new(config).expect("settings of a server");
        let mut stream = StreamOwned::new(connection, stream);
        self.answer(&mut stream, ill);
        stream.conn.send_close_notify();
        let _ = stream.flush();
    }

    fn answer(&self, stream: &mut (impl Read + Write), ill: Option<Kind>) {
        let mut request = Vec::new();
        let mut buffer = [0; 1_024];
        while !request.windows(4).any(|end| end == b"\r\n\r\n") {
            match stream.read(&mut buffer) {
                Ok(count) if count > 0 => request.extend_from_slice(&buffer[..count]),
                _ => return,
            }
        }
        match ill {
            Some(Kind::TooSlow) => std::thread::park_timeout(LATE),
            Some(Kind::Slower) => std::thread::park_timeout(LATER),
            _ => {}
        }
        let status = if ill == Some(Kind::Broken) { 500 } else { 200 };
        let head =
            format!("HTTP/1.1 {status} Trial\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
        let _ = stream.write_all(head.as_bytes());
        let _ = stream.flush();
    }
}
