//! A DNS client over UDP and TCP.

use crate::wait;
use gslb_slowdown::scaled;
use hickory_proto::op::{Edns, Message, MessageType, OpCode, Query as Question, ResponseCode};
use hickory_proto::rr::rdata::opt::{ClientSubnet, EdnsCode, EdnsOption};
use hickory_proto::rr::{Name, RData, Record, RecordType};
use hickory_proto::serialize::binary::BinDecodable as _;
use std::io::{self, Read, Write};
use std::net::{IpAddr, SocketAddr, TcpStream, UdpSocket};
use std::str::FromStr as _;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone, Debug)]
pub struct Query {
    name: String,
    rtype: RecordType,
    tcp: bool,
    edns: Option<u16>,
    dnssec: bool,
    subnet: Option<ClientSubnet>,
    recursive: bool,
    source: Option<IpAddr>,
    timeout: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    /// The RCODE, such as `NOERROR`, `NXDOMAIN`, `SERVFAIL`, `REFUSED`, `FORMERR`, `NOTIMP` or `BADVERS`.
    pub rcode: String,
    pub authoritative: bool,
    pub truncated: bool,
    /// The records of the answer section, each formatted as `OWNER TTL TYPE RDATA`.
    pub answers: Vec<String>,
    pub authorities: Vec<String>,
    /// The records of the additional section, without the OPT record.
    pub additionals: Vec<String>,
    /// The UDP payload size in the server's OPT record, or `None` if the response has no OPT record.
    pub edns: Option<u16>,
    /// The ECS option of the response, formatted as `ADDRESS/SOURCE/SCOPE`.
    pub subnet: Option<String>,
    /// The extended DNS error code (RFC 8914), if any.
    pub extended_error: Option<u16>,
    pub extended_text: String,
    pub length: usize,
}

impl Query {
    /// Creates a query for `name` and a type such as `A`. By default it uses UDP and an EDNS size of 1232 bytes.
    pub fn new(name: &str, rtype: &str) -> Self {
        let rtype = RecordType::from_str(rtype).unwrap_or_else(|_| {
            let number = rtype.strip_prefix("TYPE").and_then(|n| n.parse::<u16>().ok());
            number.unwrap_or_else(|| panic!("{rtype:?} is not a record type")).into()
        });
        Self {
            name: name.to_owned(),
            rtype,
            tcp: false,
            edns: Some(1232),
            dnssec: false,
            subnet: None,
            recursive: false,
            source: None,
            timeout: TIMEOUT,
        }
    }

    pub fn tcp(mut self) -> Self {
        self.tcp = true;
        self
    }

    /// Sets the EDNS payload size. `None` disables EDNS.
    pub fn edns(mut self, size: Option<u16>) -> Self {
        self.edns = size;
        self
    }

    pub fn dnssec(mut self) -> Self {
        self.dnssec = true;
        self
    }

    /// Sets the RD bit, as a stub resolver does.
    pub fn recursive(mut self) -> Self {
        self.recursive = true;
        self
    }

    /// Adds an ECS option for a client prefix such as `10.1.0.0/16`.
    pub fn subnet(mut self, prefix: &str) -> Self {
        let (address, length) = prefix.split_once('/').expect("ADDRESS/LENGTH");
        let address = address.parse().expect("an address");
        self.subnet = Some(ClientSubnet::new(address, length.parse().expect("a length"), 0));
        self
    }

    pub fn source(mut self, address: IpAddr) -> Self {
        self.source = Some(address);
        self
    }

    /// Sets the response timeout. The default is five seconds.
    pub fn within(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    pub fn send(&self, server: SocketAddr) -> io::Result<Response> {
        static ID: AtomicU16 = AtomicU16::new(1);
        let id = ID.fetch_add(1, Ordering::Relaxed);
        let bytes = self.encode(id);
        let reply =
            if self.tcp { self.over_tcp(server, &bytes)? } else { self.over_udp(server, &bytes)? };
        let message = Message::from_vec(&reply).map_err(io::Error::other)?;
        if message.metadata.id != id || message.metadata.message_type != MessageType::Response {
            return Err(io::Error::other("the response does not match the query"));
        }
        Ok(Response::from_message(&message, reply.len()))
    }

    /// Sends the query, and retries once on failure. Panics if both attempts fail.
    pub fn ask(&self, server: SocketAddr) -> Response {
        self.send(server)
            .or_else(|_| self.send(server))
            .unwrap_or_else(|e| panic!("{server} did not answer {} {}: {e}", self.name, self.rtype))
    }

    /// Repeats the query until the response satisfies `predicate`, and returns that response.
    #[track_caller]
    pub fn until(&self, server: SocketAddr, predicate: impl Fn(&Response) -> bool) -> Response {
        wait::until(&format!("{server} to answer as expected: {self:?}"), || {
            let answer = self.send(server).map_err(|error| error.to_string())?;
            if predicate(&answer) { Ok(answer) } else { Err(format!("{answer:?}")) }
        })
    }

    pub fn encode(&self, id: u16) -> Vec<u8> {
        let mut message = Message::new(id, MessageType::Query, OpCode::Query);
        message.metadata.recursion_desired = self.recursive;
        let name = Name::from_ascii(&self.name).expect("a domain name");
        message.add_query(Question::query(name, self.rtype));
        if let Some(size) = self.edns {
            let mut edns = Edns::new();
            edns.set_max_payload(size).set_dnssec_ok(self.dnssec);
            if let Some(subnet) = self.subnet {
                edns.options_mut().insert(EdnsOption::Subnet(subnet));
            }
            message.set_edns(edns);
        }
        message.to_vec().expect("a query can be encoded")
    }

    fn over_udp(&self, server: SocketAddr, bytes: &[u8]) -> io::Result<Vec<u8>> {
        let any = if server.is_ipv4() { "0.0.0.0" } else { "::" };
        let source = self.source.unwrap_or_else(|| any.parse().expect("an address"));
        let socket = UdpSocket::bind((source, 0))?;
        socket.set_read_timeout(Some(scaled(self.timeout)))?;
        socket.connect(server)?;
        socket.send(bytes)?;
        let mut reply = vec![0; 65_535];
        let length = socket.recv(&mut reply)?;
        reply.truncate(length);
        Ok(reply)
    }

    fn over_tcp(&self, server: SocketAddr, bytes: &[u8]) -> io::Result<Vec<u8>> {
        let mut stream = TcpStream::connect_timeout(&server, scaled(self.timeout))?;
        stream.set_read_timeout(Some(scaled(self.timeout)))?;
        let mut framed =
            u16::try_from(bytes.len()).map_err(io::Error::other)?.to_be_bytes().to_vec();
        framed.extend(bytes);
        stream.write_all(&framed)?;
        let mut length = [0; 2];
        stream.read_exact(&mut length)?;
        let mut reply = vec![0; usize::from(u16::from_be_bytes(length))];
        stream.read_exact(&mut reply)?;
        Ok(reply)
    }
}

impl Response {
    fn from_message(message: &Message, length: usize) -> Self {
        let edns = message.edns.as_ref();
        let option = |code: EdnsCode| edns.and_then(|e| e.option(code));
        let subnet = match option(EdnsCode::Subnet) {
            Some(EdnsOption::Subnet(s)) => {
                Some(format!("{}/{}/{}", s.addr(), s.source_prefix(), s.scope_prefix()))
            }
            _ => None,
        };
        let extended = match option(EdnsCode::Unknown(15)) {
            Some(EdnsOption::Unknown(_, data)) => data.split_first_chunk::<2>(),
            _ => None,
        };
        Self {
            rcode: rcode(message.metadata.response_code),
            authoritative: message.metadata.authoritative,
            truncated: message.metadata.truncation,
            answers: message.answers.iter().map(text).collect(),
            authorities: message.authorities.iter().map(text).collect(),
            additionals: message.additionals.iter().map(text).collect(),
            edns: edns.map(Edns::max_payload),
            subnet,
            extended_error: extended.map(|(code, _)| u16::from_be_bytes(*code)),
            extended_text: extended
                .map_or_else(String::new, |(_, text)| String::from_utf8_lossy(text).into_owned()),
            length,
        }
    }

    /// Returns the RDATA of the records in the answer section, sorted.
    pub fn data(&self) -> Vec<String> {
        let mut data: Vec<String> = self
            .answers
            .iter()
            .map(|a| a.splitn(4, ' ').nth(3).unwrap_or_default().into())
            .collect();
        data.sort();
        data
    }
}

fn rcode(code: ResponseCode) -> String {
    match code {
        ResponseCode::NoError => "NOERROR".to_owned(),
        ResponseCode::FormErr => "FORMERR".to_owned(),
        ResponseCode::ServFail => "SERVFAIL".to_owned(),
        ResponseCode::NXDomain => "NXDOMAIN".to_owned(),
        ResponseCode::NotImp => "NOTIMP".to_owned(),
        ResponseCode::Refused => "REFUSED".to_owned(),
        ResponseCode::YXDomain => "YXDOMAIN".to_owned(),
        ResponseCode::BADVERS => "BADVERS".to_owned(),
        other => format!("RCODE{}", u16::from(other)),
    }
}

fn text(record: &Record) -> String {
    let (owner, ttl) = (record.name.to_string().to_ascii_lowercase(), record.ttl);
    // Hickory does not decode DNAME records, so decode the target name here.
    if let RData::Unknown { code, rdata } = &record.data
        && u16::from(*code) == 39
        && let Ok(target) = Name::from_bytes(&rdata.anything)
    {
        return format!("{owner} {ttl} DNAME {target}");
    }
    format!("{owner} {ttl} {} {}", record.record_type(), record.data)
}
