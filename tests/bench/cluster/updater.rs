//! A client that sends TSIG-signed DNS updates (RFC 2136) for the zone `large.example`.

use aws_lc_rs::hmac;
use gslb_data_path::wire::tsig::Tsig;
use gslb_model::DnsName;
use gslb_tests::cluster::Cluster;
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, SystemTime};
use tokio::net::UdpSocket;
use tokio::time::{sleep, timeout};

const ZONE: &str = "large.example";

/// The TSIG key in BIND syntax. Its secret is 30 zero bytes.
const KEY: &str = "key \"bench\" { algorithm hmac-sha256; secret \"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\"; };";

/// Timeout for the acknowledgement of an update, and again for the new record to be served.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Interval between queries while waiting for a record. Tokio's timers have no finer resolution.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

pub(crate) fn add_key(cluster: &Cluster) {
    let line = format!("key add bench --zone {ZONE} --import");
    cluster.operator.run(&line, &[&cluster.write("bench.key", KEY)]);
}

/// Adds an A record for each of `labels` to the zone, in one update over TCP.
pub(crate) fn add_many(server: SocketAddr, labels: &[String]) {
    let (update, mut stream) = (update(labels), TcpStream::connect(server).expect("a node"));
    let length =
        u16::try_from(update.len()).expect("the update fits into a DNS message").to_be_bytes();
    stream.write_all(&[&length, &update[..]].concat()).expect("the update is sent");
    let mut head = [0; 6];
    stream.read_exact(&mut head).expect("an answer");
    assert_eq!(head[5] & 0x0f, 0, "the update is accepted");
}

/// Adds an A record for one name over UDP, without retrying. Returns `None` if the update was not acknowledged.
pub(crate) async fn add(server: SocketAddr, label: &str) -> Option<()> {
    let answer = exchange(&socket(server).await, &update(&[label.to_owned()])).await?;
    (answer[3] & 0x0f == 0).then_some(())
}

/// Waits until a node returns the A record of a name. Returns `None` on timeout.
pub(crate) async fn wait_for_record(server: SocketAddr, label: &str) -> Option<()> {
    let head = [0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0];
    let query = [&head, &wire(&format!("{label}.{ZONE}"))[..], &[0, 1, 0, 1]].concat();
    let socket = socket(server).await;
    let answered = async {
        while exchange(&socket, &query).await.is_none_or(|answer| answer[7] == 0) {
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(TIMEOUT, answered).await.ok()
}

async fn socket(server: SocketAddr) -> UdpSocket {
    let socket = UdpSocket::bind((server.ip(), 0)).await.expect("a socket on loopback");
    socket.connect(server).await.expect("a node");
    socket
}

/// Sends a message and returns the header of the response, or `None` on timeout or error.
async fn exchange(socket: &UdpSocket, message: &[u8]) -> Option<[u8; 12]> {
    let mut header = [0; 12];
    socket.send(message).await.ok()?;
    timeout(TIMEOUT, socket.recv(&mut header)).await.ok()?.ok()?;
    Some(header)
}

fn wire(name: &str) -> Vec<u8> {
    name.parse::<DnsName>().expect("a name").wire().to_vec()
}

fn update(labels: &[String]) -> Vec<u8> {
    let [high, low] =
        u16::try_from(labels.len()).expect("the record count fits into 16 bits").to_be_bytes();
    let head = [0, 1, 0x28, 0, 0, 1, 0, 0, high, low, 0, 0];
    let mut message = [&head, &wire(ZONE)[..], &[0, 6, 0, 1]].concat();
    for label in labels {
        for part in label.split('.') {
            message.push(part.len() as u8);
            message.extend(part.as_bytes());
        }
        // A compression pointer to the zone name, followed by `300 IN A 192.0.2.1`.
        message.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 1, 44, 0, 4, 192, 0, 2, 1]);
    }
    let now_s = SystemTime::UNIX_EPOCH.elapsed().expect("a clock").as_secs();
    let mut tsig = Tsig::default();
    (tsig.key, tsig.algorithm, tsig.fudge_s) = (wire("bench"), wire("hmac-sha256"), 300);
    let key = hmac::Key::new(hmac::HMAC_SHA256, &[0; 30]);
    // Reuse the code that signs responses. A request is signed in the same way but has no request MAC prepended, so
    // skip the two bytes that hold the length of that MAC.
    let sign = |bytes: &[u8]| hmac::sign(&key, &bytes[2..]).as_ref().to_vec();
    tsig.answer(&mut message, 0, now_s, Some(&sign), usize::MAX).expect("the update is signed");
    message
}
