//! A mock endpoint: a real HTTP or HTTPS server that can be made to fail for all nodes or for only one.

use crate::certificates::Certificates;
use crate::plan::FaultKind;
use crate::stage::NODES;
use parking_lot::Mutex;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use std::io::{Read, Write};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Interval at which a flapping endpoint changes its health. It is just long enough for a verdict to change.
const FLAP_INTERVAL: Duration = Duration::from_millis(1_200);

/// Response delay of an endpoint that is too slow for the probe timeout of 1 s. `SLOWER_DELAY` below is for an endpoint
/// that is slow but still meets that timeout.
const TOO_SLOW_DELAY: Duration = Duration::from_millis(2_500);
const SLOWER_DELAY: Duration = Duration::from_millis(250);

const READ_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct Server {
    shared: Arc<Shared>,
    listening: Mutex<Option<JoinHandle<()>>>,
}

struct Shared {
    address: SocketAddr,
    tls: Option<Certificates>,
    faults: Mutex<[Option<ActiveFault>; NODES]>,
    should_stop: AtomicBool,
}

#[derive(Clone, Copy)]
struct ActiveFault {
    kind: FaultKind,
    since: Instant,
}

impl Server {
    /// Starts a server on a free port of `address`. It uses TLS if `tls` has certificates.
    pub(crate) fn start(address: IpAddr, tls: Option<Certificates>) -> Self {
        let listener = TcpListener::bind((address, 0)).expect("a free port");
        let shared = Arc::new(Shared {
            address: listener.local_addr().expect("a bound socket has an address"),
            tls,
            faults: Mutex::default(),
            should_stop: AtomicBool::new(false),
        });
        let listening = Mutex::new(Some(listen(listener, &shared)));
        Self { shared, listening }
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.shared.address
    }

    /// Sets the fault that one node sees from now on, or that all nodes see if `seen_by` is `None`. A `kind` of `None`
    /// clears the fault.
    pub(crate) fn set_fault(&self, kind: Option<FaultKind>, seen_by: Option<usize>) {
        let fault = kind.map(|kind| ActiveFault { kind, since: Instant::now() });
        let mut faults = self.shared.faults.lock();
        for (node, slot) in faults.iter_mut().enumerate() {
            if seen_by.is_none_or(|only| only == node) {
                *slot = fault;
            }
        }
    }

    /// Stops listening, so that new connections are refused.
    pub(crate) fn stop_listening(&self) {
        let Some(listening) = self.listening.lock().take() else {
            return;
        };
        self.shared.should_stop.store(true, Ordering::SeqCst);
        // Connect once to wake the accept loop, which checks the stop flag only after accepting a connection.
        let _ = TcpStream::connect(self.shared.address);
        listening.join().expect("the accept thread does not panic");
        self.shared.should_stop.store(false, Ordering::SeqCst);
    }

    pub(crate) fn resume_listening(&self) {
        let mut listening = self.listening.lock();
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
            if shared.should_stop.load(Ordering::SeqCst) {
                return;
            }
            let shared = Arc::clone(&shared);
            std::thread::spawn(move || shared.serve(stream));
        }
    })
}

impl Shared {
    fn fault_for(&self, peer: IpAddr) -> Option<FaultKind> {
        let IpAddr::V4(v4) = peer else { return None };
        // The last byte of a node's address is its index plus one.
        let node = usize::from(v4.octets()[3]).checked_sub(1).filter(|node| *node < NODES)?;
        let fault = self.faults.lock()[node]?;
        match fault.kind {
            FaultKind::Flapping => {
                let turn = fault.since.elapsed().as_millis() / FLAP_INTERVAL.as_millis();
                turn.is_multiple_of(2).then_some(FaultKind::Broken)
            }
            kind => Some(kind),
        }
    }

    fn serve(&self, mut stream: TcpStream) {
        let Ok(peer) = stream.peer_addr() else { return };
        let (fault, _) = (self.fault_for(peer.ip()), stream.set_read_timeout(Some(READ_TIMEOUT)));
        if fault == Some(FaultKind::Hung) {
            // Read without responding until the client closes the connection.
            while stream.read(&mut [0; 512]).is_ok_and(|count| count > 0) {}
            return;
        }
        let config = self.tls.as_ref().map(|tls| match fault {
            Some(FaultKind::Expired) => Arc::clone(&tls.expired),
            _ => Arc::clone(&tls.valid),
        });
        match config {
            Some(config) => self.serve_tls(stream, config, fault),
            None => self.answer(&mut stream, fault),
        }
    }

    fn serve_tls(&self, stream: TcpStream, config: Arc<ServerConfig>, fault: Option<FaultKind>) {
        let connection = ServerConnection::new(config).expect("settings of a server");
        let mut stream = StreamOwned::new(connection, stream);
        self.answer(&mut stream, fault);
        stream.conn.send_close_notify();
        let _ = stream.flush();
    }

    fn answer(&self, stream: &mut (impl Read + Write), fault: Option<FaultKind>) {
        let mut request = Vec::new();
        let mut buffer = [0; 1_024];
        while !request.windows(4).any(|end| end == b"\r\n\r\n") {
            match stream.read(&mut buffer) {
                Ok(count) if count > 0 => request.extend_from_slice(&buffer[..count]),
                _ => return,
            }
        }
        match fault {
            Some(FaultKind::TooSlow) => std::thread::park_timeout(TOO_SLOW_DELAY),
            Some(FaultKind::Slower) => std::thread::park_timeout(SLOWER_DELAY),
            _ => {}
        }
        let status = if fault == Some(FaultKind::Broken) { 500 } else { 200 };
        let head =
            format!("HTTP/1.1 {status} Trial\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
        let _ = stream.write_all(head.as_bytes());
        let _ = stream.flush();
    }
}
