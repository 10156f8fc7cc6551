//! Clients that resolve a name through Unbound, honour the TTL, and send HTTP requests.
//!
//! Each client queries its own name below the service's wildcard. It thereby has its own cache entry, as if it used
//! its own resolver.

use crate::incident::{Incident, TTL_S};
use crate::network::{Network, Site};
use crate::peers;
use crate::plan::{COUNTED, Demand, Server, Service};
use crate::report::{Count, Lateness, Scores};
use futures::future::join_all;
use gslb_tests::client::Query;
use gslb_tests::load::random::Random;
use hickory_proto::op::Message;
use hickory_proto::rr::{RData, Record};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, UdpSocket};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

/// A request that starts this long after its time is late.
const LATE: Duration = Duration::from_millis(250);
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

/// A client's traffic manager, and the addresses of its current answer. A failed lookup leaves no addresses.
type Client = (Server, watch::Receiver<Vec<Ipv4Addr>>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reply {
    Success,
    Refused,
    Failure,
}

/// Runs the clients of a service until the end of its incident, and returns their counts.
pub(crate) async fn run(
    network: Arc<Network>,
    service: Arc<Service>,
    lateness: Arc<Lateness>,
    mut random: Random,
) -> Scores {
    let mut fraction = || random.below(1_000) as f64 / 1_000.0;
    let (demand, phase) = (service.demand, fraction());
    let (mut background, mut clients) = (JoinSet::new(), Vec::new());
    for &server in &service.servers {
        for number in 0..demand.clients() {
            // The cache entries expire at evenly spread times, which are the same for all servers.
            let share = (f64::from(number) + phase) / f64::from(demand.clients());
            let delay = Duration::from_secs((TTL_S + 1).into()).mul_f64(share);
            let name = format!("c{number}.{}.{}.", service.label, server.zone());
            let (sender, receiver) = watch::channel(Vec::new());
            background.spawn(resolve(Arc::clone(&network), service.home, name, delay, sender));
            clients.push((server, receiver));
        }
    }
    if service.incident == Incident::Hidden && service.has_haproxy() {
        let standby = service.tiers[1][0];
        background.spawn(visit(Arc::clone(&network), standby.site, standby.address));
    }
    let groups = clients.chunks(if demand == Demand::Load { 1 } else { clients.len() });
    let step = demand.interval() / groups.len() as u32;
    let (mut due, mut requests) = (Instant::now() + step.mul_f64(fraction()), Vec::new());
    for group in groups.cycle() {
        sleep_until(due).await;
        lateness.note(due.elapsed() > LATE);
        let sent =
            tokio::spawn(request(Arc::clone(&network), Arc::clone(&service), group.to_vec()));
        if due >= service.start {
            requests.push(sent);
        }
        due += step;
        if due >= service.start + COUNTED {
            break;
        }
    }
    let mut scores = Scores::default();
    for sent in requests {
        scores.merge(&sent.await.expect("a request does not panic"));
    }
    scores
}

/// Keeps the answer of one client current.
async fn resolve(
    network: Arc<Network>,
    site: Site,
    name: String,
    delay: Duration,
    answer: watch::Sender<Vec<Ipv4Addr>>,
) {
    let query = Query::new(&name, "A").recursive().encode(1);
    sleep(delay).await;
    loop {
        let records = timeout(LOOKUP_TIMEOUT, look_up(&network, site, &query)).await;
        let records = records.ok().and_then(Result::ok).unwrap_or_default();
        let address = |record: &Record| match record.data {
            RData::A(address) => Some(address.0),
            _ => None,
        };
        answer.send_replace(records.iter().filter_map(address).collect());
        // Unbound also serves an entry during its last second, with TTL 0.
        let pause_ms = match records.first().map(|record| u64::from(record.ttl)) {
            None | Some(0) => 300,
            Some(ttl) => ttl * 1_000 + 900,
        };
        sleep(Duration::from_millis(pause_ms)).await;
    }
}

async fn look_up(network: &Network, site: Site, query: &[u8]) -> io::Result<Vec<Record>> {
    network.enter(site);
    let socket = std::net::UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
    socket.connect(peers::resolver(site))?;
    socket.set_nonblocking(true)?;
    let (socket, mut reply) = (UdpSocket::from_std(socket)?, [0; 1_500]);
    socket.send(query).await?;
    let length = socket.recv(&mut reply).await?;
    Ok(Message::from_vec(&reply[..length]).map_err(io::Error::other)?.answers)
}

/// Sends one request to each address that a group of clients has, and counts the result for each client.
async fn request(network: Arc<Network>, service: Arc<Service>, group: Vec<Client>) -> Scores {
    let answers: Vec<_> =
        group.iter().map(|(server, answer)| (*server, answer.borrow().clone())).collect();
    let addresses: BTreeSet<Ipv4Addr> =
        answers.iter().flat_map(|(_, answer)| answer).copied().collect();
    let deadline = service.incident.deadline();
    let sent = addresses.iter().map(|address| get(&network, service.home, *address, deadline));
    let replies: BTreeMap<_, _> = addresses.iter().zip(join_all(sent).await).collect();
    let is_preferred =
        |address| service.tiers[0].iter().any(|endpoint| endpoint.address == address);
    let mut scores = Scores::default();
    for (server, answer) in &answers {
        // Like a browser, a client tries the next address only after a refusal.
        let reply =
            answer.iter().map(|address| replies[address]).find(|reply| *reply != Reply::Refused);
        let failed = (reply != Some(Reply::Success)).into();
        let diverted = (!answer.iter().copied().all(is_preferred)).into();
        scores.add(service.incident, *server, Count { sent: 1, failed, diverted });
    }
    scores
}

/// Gives a standby load balancer some traffic of its own.
async fn visit(network: Arc<Network>, site: Site, address: Ipv4Addr) {
    loop {
        get(&network, site, address, Duration::from_secs(5)).await;
        sleep(Duration::from_millis(300)).await;
    }
}

async fn get(network: &Network, site: Site, address: Ipv4Addr, deadline: Duration) -> Reply {
    network.enter(site);
    let socket = TcpSocket::new_v4().expect("a socket can be opened");
    let exchange = async {
        let mut stream = socket.connect((address, 80).into()).await?;
        stream.write_all(b"GET / HTTP/1.0\r\n\r\n").await?;
        // The response fits in one segment.
        let mut response = [0; 1_500];
        let length = stream.read(&mut response).await?;
        io::Result::Ok(response[..length].get(9..12) == Some(b"200"))
    };
    match timeout(deadline, exchange).await {
        Ok(Ok(true)) => Reply::Success,
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => Reply::Refused,
        _ => Reply::Failure,
    }
}
