//! Queries a node over UDP for the addresses of a name, with an EDNS Client Subnet (ECS) option.

use gslb_dns_client::transport;
use hickory_proto::op::{Edns, Message, Query};
use hickory_proto::rr::rdata::opt::{ClientSubnet, EdnsOption};
use hickory_proto::rr::{Name, RecordType};
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;
use tokio::time::timeout;

/// The query timeout. A local node that takes longer is not serving yet.
const QUERY_TIMEOUT: Duration = Duration::from_millis(250);

/// Returns the A records of `name` for a client in `prefix`/24. The list is empty if the query times out.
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
    let Ok(answer) = timeout(QUERY_TIMEOUT, exchange).await else { return Ok(Vec::new()) };
    let answer = answer?.map_err(io::Error::other)?;
    Ok(answer.answers.iter().filter_map(|record| record.data.ip_addr()).collect())
}
