//! Queries a server for its identity.

use crate::exchange::{QueryMode, exchange, query};
use hickory_proto::op::Message;
use hickory_proto::rr::rdata::opt::{EdnsCode, EdnsOption};
use hickory_proto::rr::{DNSClass, Name, RData, RecordType};
use std::net::SocketAddr;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerIdentity {
    /// The NSID (RFC 5001). A node returns its name.
    pub nsid: Vec<u8>,
    pub instance: Instance,
}

/// The answer to `instance.server. CH TXT`, for which a node returns the random ID of its process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Instance {
    Id(Vec<u8>),
    /// The server has answered without an ID.
    Absent,
    /// The query has not reached the server, for example because a firewall blocks class CH.
    Unknown,
}

/// Returns the identity of a server of `zone`, or `None` if the server sends no NSID.
pub async fn fetch(server: SocketAddr, zone: &Name) -> Option<ServerIdentity> {
    // Both parts come from one response, because the next query to an anycast address may reach another node.
    let name = Name::from_ascii("instance.server.").ok()?;
    if let Some(answer) = query_with_nsid(server, &name, DNSClass::CH, RecordType::TXT).await
        && let Some(nsid) = read_nsid(&answer)
    {
        return Some(ServerIdentity { nsid, instance: read_instance(&answer) });
    }

    let answer = query_with_nsid(server, zone, DNSClass::IN, RecordType::SOA).await?;
    Some(ServerIdentity { nsid: read_nsid(&answer)?, instance: Instance::Unknown })
}

async fn query_with_nsid(
    server: SocketAddr,
    name: &Name,
    class: DNSClass,
    rtype: RecordType,
) -> Option<Message> {
    let mut query = query(name, rtype, QueryMode::Authoritative);
    query.queries.first_mut()?.set_query_class(class);
    let request = EdnsOption::Unknown(EdnsCode::NSID.into(), Vec::new());
    query.edns.get_or_insert_default().options_mut().insert(request);

    exchange(server, &query).await.ok()
}

fn read_nsid(answer: &Message) -> Option<Vec<u8>> {
    match answer.edns.as_ref()?.options().get(EdnsCode::NSID)? {
        EdnsOption::NSID(id) => Some(id.as_ref().to_vec()),
        _ => None,
    }
}

fn read_instance(answer: &Message) -> Instance {
    match answer.answers.first().map(|record| &record.data) {
        Some(RData::TXT(text)) => Instance::Id(text.txt_data.concat()),
        _ => Instance::Absent,
    }
}
