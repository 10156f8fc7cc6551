//! Asks a node over UDP for the addresses of a name, as a client in some prefix.

use gslb_dns_client::transport;
use hickory_proto::op::{Edns, Message, Query};
use hickory_proto::rr::rdata::opt::{ClientSubnet, EdnsOption};
use hickory_proto::rr::{Name, RecordType};
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;
use tokio::time::timeout;

/// A node on this machine that has not answered by then does not answer yet.
const WITHIN: Duration = Duration::from_millis(250);

/// The A records of `name` for a client of `prefix`/24; none if there is no answer.
pub(super) async fn addresses(
    node: SocketAddr,
    name: &Name,
    prefix: Ipv4Addr,
) -> io::Result<Vec<IpAddr>> {
    let mut edns = Edns::new();
    edns.set_max_payload(1_232).options_mut().insert(EdnsOption::Subnet(ClientSubnet::new(
        prefix.into(),
        24,
        0,
    )));
    let mut query = Message::query();
    query.add_query(Query::query(name.clone(), RecordType::A)).set_edns(edns);
    let query = query.to_vec().map_err(io::Error::other)?;
    let parse = |answer: &[u8]| Some(Message::from_vec(answer));
    let exchange = transport::over_udp(node, &query, 1_232, parse);
    let Ok(answer) = timeout(WITHIN, exchange).await else { return Ok(Vec::new()) };
    let answer = answer?.map_err(io::Error::other)?;
    Ok(answer.answers.iter().filter_map(|record| record.data.ip_addr()).collect())
}
