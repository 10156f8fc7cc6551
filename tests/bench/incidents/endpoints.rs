//! HTTP servers that fail according to the plan. Packet loss is applied in `run`, by the firewall.

use crate::incident::Incident;
use crate::network::Network;
use crate::plan::{CAPACITY, COUNTED, Endpoint, Role};
use gslb_tests::load::random::Random;
use parking_lot::Mutex;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

/// The port of an endpoint whose port 80 belongs to HAProxy.
pub(crate) const BACKEND_PORT: u16 = 8000;
/// The response time of a healthy endpoint.
const WORK: Duration = Duration::from_millis(150);
/// An endpoint with limited capacity rejects requests while it has more than this much work queued.
const BACKLOG: Duration = Duration::from_secs(2);

struct State {
    random: Random,
    busy_until: Instant,
}

/// Serves requests, except during the endpoint's outages. Runs until the runtime is dropped.
pub(crate) async fn serve(network: Arc<Network>, endpoint: Endpoint, random: Random) {
    let state = Arc::new(Mutex::new(State { random, busy_until: Instant::now() }));
    let at = |seconds| endpoint.start + Duration::from_secs(seconds);
    for outage in outages_s(endpoint.role) {
        let open = accept(listen(&network, endpoint), endpoint, &state);
        let _ = timeout_at(at(outage.start), open).await;
        sleep_until(at(outage.end)).await;
    }
    accept(listen(&network, endpoint), endpoint, &state).await;
}

/// Returns the periods in which an endpoint refuses connections, in seconds from the start of the incident.
fn outages_s(role: Role) -> Vec<Range<u64>> {
    let end = COUNTED.as_secs();
    let outage = match role {
        Role::Failing(Incident::Flap) => {
            return (0..end).step_by(40).map(|at| at..at + 20).collect();
        }
        Role::Failing(Incident::Refuse | Incident::Overload) => Some(0..2 * end),
        Role::Failing(Incident::Restart) => Some(0..15),
        Role::RestartsSecond => Some(25..40),
        _ => None,
    };
    outage.into_iter().collect()
}

fn listen(network: &Network, endpoint: Endpoint) -> TcpListener {
    network.enter(endpoint.site);
    let socket = TcpSocket::new_v4().expect("a socket can be opened");
    let port = if endpoint.has_haproxy { BACKEND_PORT } else { 80 };
    socket.set_reuseaddr(true).expect("the socket is new");
    socket.bind((endpoint.address, port).into()).expect("the address is free");
    socket.listen(1_024).expect("the socket is bound")
}

async fn accept(listener: TcpListener, endpoint: Endpoint, state: &Arc<Mutex<State>>) {
    loop {
        if let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(respond(stream, endpoint, Arc::clone(state)));
        }
    }
}

async fn respond(mut stream: TcpStream, endpoint: Endpoint, state: Arc<Mutex<State>>) {
    let mut request = [0; 1_500];
    let Ok(Ok(1..)) = timeout(Duration::from_secs(30), stream.read(&mut request)).await else {
        return;
    };
    let is_health = request.starts_with(b"GET /health");
    let role = match endpoint.role {
        Role::Failing(_) if Instant::now() < endpoint.start => Role::Healthy,
        role => role,
    };
    let status = if state.lock().fails(role, is_health) { 500 } else { 200 };
    sleep(if role == Role::Failing(Incident::Slow) { WORK * 10 } else { WORK }).await;
    let response =
        format!("HTTP/1.1 {status} Test\r\ncontent-length: 2\r\nconnection: close\r\n\r\nok");
    let _ = stream.write_all(response.as_bytes()).await;
}

impl State {
    /// Returns whether a request gets status 500, and adds an accepted request to the backlog.
    fn fails(&mut self, role: Role, is_health: bool) -> bool {
        match role {
            Role::Failing(Incident::Errors30) => self.random.below(100) < 30,
            Role::Failing(Incident::Errors50) => self.random.below(100) < 50,
            Role::Failing(Incident::Hidden) => !is_health,
            Role::Limited if !is_health => {
                let now = Instant::now();
                let is_full = self.busy_until > now + BACKLOG;
                if !is_full {
                    self.busy_until = self.busy_until.max(now) + Duration::from_secs(1) / CAPACITY;
                }
                is_full
            }
            _ => false,
        }
    }
}
