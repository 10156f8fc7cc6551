//! Builds TSIG-signed updates and queries byte by byte, including malformed messages that no real client would send.

use aws_lc_rs::hmac;
use data_encoding::BASE64;
use gslb_model::DnsName;
use gslb_model::zone::{parse_rdata, type_number};
use gslb_slowdown::scaled;
use gslb_tests::cluster::Cluster;
use gslb_tests::wait::DEFAULT_TIMEOUT;
use hickory_proto::rr::Record;
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream, UdpSocket};
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};

/// The names of the RCODEs, indexed by value (RFC 2136 2.2).
const CODES: [&str; 11] = [
    "NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED", "YXDOMAIN", "YXRRSET",
    "NXRRSET", "NOTAUTH", "NOTZONE",
];
/// Type, class and TTL of a TSIG record.
const TSIG: [u8; 8] = [0, 250, 0, 255, 0, 0, 0, 0];

#[derive(Clone, Debug)]
pub(crate) struct Key {
    pub(crate) name: String,
    pub(crate) algorithm: String,
    /// The shared secret, in Base64.
    pub(crate) secret: String,
}

/// An unsigned DNS message, without name compression.
#[derive(Clone, Debug)]
pub(crate) struct Message {
    pub(crate) bytes: Vec<u8>,
    /// The origin for relative names.
    origin: String,
}

/// The parameters with which a message is signed.
#[derive(Clone, Copy)]
pub(crate) struct Signing {
    pub(crate) time_s: u64,
    /// The length to which the MAC is truncated or padded. `None` keeps its full length.
    pub(crate) length: Option<usize>,
}

#[derive(Clone, Debug)]
pub(crate) struct Signed {
    pub(crate) bytes: Vec<u8>,
    key: Key,
    mac: Vec<u8>,
}

#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) code: &'static str,
    /// The response without its TSIG record.
    pub(crate) bytes: Vec<u8>,
    pub(crate) signature: Option<Signature>,
}

#[derive(Debug)]
pub(crate) struct Signature {
    pub(crate) time_s: u64,
    pub(crate) error: u16,
    pub(crate) other: Vec<u8>,
    pub(crate) mac: Vec<u8>,
    pub(crate) is_valid: bool,
}

pub(crate) fn now_s() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs()
}

/// Encodes a name in wire format, preserving its case.
fn wire(name: &str) -> Vec<u8> {
    let labels = name.split('.').filter(|label| !label.is_empty()).chain([""]);
    labels.flat_map(|label| [&[label.len() as u8], label.as_bytes()].concat()).collect()
}

fn with_length(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u16).to_be_bytes()[..], bytes].concat()
}

fn type_code(rtype: &str) -> u16 {
    match rtype {
        "AXFR" => 252,
        "ANY" => 255,
        _ => type_number(rtype).unwrap_or_else(|| panic!("unknown record type {rtype}")),
    }
}

impl Key {
    /// Creates a key in the cluster with `gslbctl key add NAME OPTIONS`.
    pub(crate) fn add(cluster: &Cluster, name: &str, options: &str) -> Self {
        Self::parse(name, &cluster.operator.run(&format!("key add {name} {options}"), &[]).out)
    }

    /// Parses the BIND key statement that `gslbctl key add` prints.
    pub(crate) fn parse(name: &str, text: &str) -> Self {
        let value_after = |keyword: &str| {
            let rest = text.split_once(keyword).unwrap().1;
            rest.split_once(';').unwrap().0.trim_matches('"').to_owned()
        };
        Self {
            name: name.to_owned(),
            algorithm: value_after("algorithm "),
            secret: value_after("secret "),
        }
    }

    fn mac(&self, parts: &[&[u8]]) -> Vec<u8> {
        let algorithm = match &*self.algorithm.to_ascii_lowercase() {
            "hmac-sha1" => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
            "hmac-sha384" => hmac::HMAC_SHA384,
            "hmac-sha512" => hmac::HMAC_SHA512,
            _ => hmac::HMAC_SHA256,
        };
        let key = hmac::Key::new(algorithm, &BASE64.decode(self.secret.as_bytes()).unwrap());
        hmac::sign(&key, &parts.concat()).as_ref().to_vec()
    }

    /// Returns the TSIG variables that the MAC covers before the time fields (RFC 8945 4.3.3).
    fn variables(&self) -> Vec<u8> {
        let lower = |name: &str| name.parse::<DnsName>().unwrap().wire().to_vec();
        [lower(&self.name), TSIG[2..].to_vec(), lower(&self.algorithm)].concat()
    }

    /// Sends a signed update with the given records over TCP, and returns the RCODE of the verified response.
    pub(crate) fn update(&self, server: SocketAddr, zone: &str, edits: &[&str]) -> &'static str {
        Message::update(zone, &[], edits).sign(self).over_tcp(server).valid().code
    }

    /// Transfers a zone, and returns its sorted records with the SOA record only once.
    pub(crate) fn transfer(&self, server: SocketAddr, zone: &str) -> Vec<String> {
        let signed = Message::query(zone, "AXFR").sign(self);
        let (mut stream, mut records) = (signed.connect(server), Vec::new());
        let mut last = None;
        while records.len() < 2 || records.first() != records.last() {
            let answer = signed.read(read_frame(&mut stream), last.as_deref()).valid();
            assert_eq!(answer.code, "NOERROR");
            records.extend(answer.message().answers.iter().map(text));
            last = answer.signature.map(|signature| signature.mac);
        }
        records.pop();
        records.sort();
        records
    }
}

impl Message {
    fn new(flags: u8, name: &str, rtype: &str) -> Self {
        static ID: AtomicU16 = AtomicU16::new(1);
        let id = ID.fetch_add(1, Ordering::Relaxed).to_be_bytes();
        let (counts, rtype) = ([0, 1, 0, 0, 0, 0, 0, 0], type_code(rtype).to_be_bytes());
        let bytes = [&id[..], &[flags, 0], &counts, &wire(name), &rtype, &[0, 1]].concat();
        Self { bytes, origin: name.to_owned() }
    }

    pub(crate) fn query(name: &str, rtype: &str) -> Self {
        Self::new(0, name, rtype)
    }

    /// Builds an update. Each record is `NAME TTL CLASS TYPE [DATA]`, and a name without a final dot is relative to the
    /// zone.
    pub(crate) fn update(zone: &str, prerequisites: &[&str], edits: &[&str]) -> Self {
        let mut message = Self::new(5 << 3, zone, "SOA");
        prerequisites.iter().for_each(|record| message.push(7, record));
        edits.iter().for_each(|record| message.push(9, record));
        message
    }

    pub(crate) fn with_edns(mut self, version: u8) -> Self {
        self.bytes.extend([0, 0, 41, 4, 208, 0, version, 0, 0, 0, 0]);
        self.bytes[11] += 1;
        self
    }

    /// Appends a record, and increments the header's record count for its section. `count` is the offset of that
    /// counter's low byte.
    fn push(&mut self, count: usize, record: &str) {
        let fields: Vec<&str> = record.splitn(5, ' ').collect();
        let [name, ttl, class, rtype, data @ ..] = &fields[..] else { panic!("{record}") };
        self.bytes.extend(wire(&match *name {
            "@" => self.origin.clone(),
            name if name.ends_with('.') => name.to_owned(),
            name => format!("{name}.{}", self.origin),
        }));
        let classes = [("IN", 1_u16), ("CH", 3), ("NONE", 254), ("ANY", 255)];
        let (_, class) = classes.into_iter().find(|(word, _)| word == class).unwrap();
        let data = data.first().map_or_else(Vec::new, |data| match data.strip_prefix("raw:") {
            Some(octets) => octets.as_bytes().to_vec(),
            None => parse_rdata(type_code(rtype), data).unwrap(),
        });
        self.bytes.extend([type_code(rtype), class].map(u16::to_be_bytes).concat());
        self.bytes.extend(ttl.parse::<u32>().unwrap().to_be_bytes());
        self.bytes.extend(with_length(&data));
        self.bytes[count] += 1;
    }

    pub(crate) fn sign(&self, key: &Key) -> Signed {
        self.sign_with(key, Signing { time_s: now_s(), length: None })
    }

    pub(crate) fn sign_with(&self, key: &Key, signing: Signing) -> Signed {
        let times = [&signing.time_s.to_be_bytes()[2..], &300_u16.to_be_bytes()].concat();
        let mut mac = key.mac(&[&self.bytes, &key.variables(), &times, &[0; 4]]);
        mac.resize(signing.length.unwrap_or(mac.len()), 0);
        let id = &self.bytes[..2];
        let data = [&wire(&key.algorithm), &times, &with_length(&mac), id, &[0; 4]].concat();
        let mut bytes = [&self.bytes, &wire(&key.name), &TSIG[..], &with_length(&data)].concat();
        bytes[11] += 1;
        Signed { bytes, key: key.clone(), mac }
    }
}

fn read_frame(stream: &mut TcpStream) -> Vec<u8> {
    let mut length = [0; 2];
    stream.read_exact(&mut length).unwrap();
    let mut bytes = vec![0; u16::from_be_bytes(length).into()];
    stream.read_exact(&mut bytes).unwrap();
    bytes
}

impl Signed {
    fn connect(&self, server: SocketAddr) -> TcpStream {
        let mut stream = TcpStream::connect(server).unwrap();
        stream.set_read_timeout(Some(scaled(DEFAULT_TIMEOUT))).unwrap();
        stream.write_all(&with_length(&self.bytes)).unwrap();
        stream
    }

    pub(crate) fn over_tcp(&self, server: SocketAddr) -> Answer {
        self.read(read_frame(&mut self.connect(server)), None)
    }

    pub(crate) fn over_udp(&self, server: SocketAddr) -> Answer {
        let (socket, mut bytes) = (UdpSocket::bind("127.0.0.1:0").unwrap(), vec![0; 4_096]);
        socket.set_read_timeout(Some(scaled(DEFAULT_TIMEOUT))).unwrap();
        socket.send_to(&self.bytes, server).unwrap();
        let length = socket.recv(&mut bytes).unwrap();
        self.read(bytes[..length].to_vec(), None)
    }

    /// Parses a response and verifies its signature. In a multi-message response, `last` is the MAC of the previous
    /// message (RFC 8945 5.3.1).
    fn read(&self, mut bytes: Vec<u8>, last: Option<&[u8]>) -> Answer {
        assert_eq!((&bytes[..2], bytes[2] & 0xf8), (&self.bytes[..2], 0x80 | self.bytes[2] & 0x78));
        let code = CODES[usize::from(bytes[3] & 0x0f)];
        let head = [&wire(&self.key.name)[..], &TSIG].concat();
        let start = bytes.windows(head.len()).rposition(|part| part.eq_ignore_ascii_case(&head));
        let Some(start) = start else { return Answer { code, bytes, signature: None } };
        let record = bytes.split_off(start);
        bytes[11] -= 1;
        let (times, rest) = record[head.len() + 2 + wire(&self.key.algorithm).len()..].split_at(8);
        let (mac, rest) = rest[2..].split_at(rest[1].into());
        let (id, end) = rest.split_at(2);
        let (before, variables) = (with_length(last.unwrap_or(&self.mac)), self.key.variables());
        let own = match last {
            None => self.key.mac(&[&before, id, &bytes[2..], &variables, times, end]),
            Some(_) => self.key.mac(&[&before, id, &bytes[2..], times]),
        };
        let signature = Signature {
            time_s: seconds(&times[..6]),
            error: u16::from_be_bytes([end[0], end[1]]),
            other: end[4..].to_vec(),
            mac: mac.to_vec(),
            is_valid: own == mac,
        };
        Answer { code, bytes, signature: Some(signature) }
    }
}

pub(crate) fn seconds(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |time, byte| time << 8 | u64::from(*byte))
}

impl Answer {
    /// Asserts that the response has a valid signature and reports no TSIG error.
    #[track_caller]
    pub(crate) fn valid(self) -> Self {
        assert!(
            self.signature
                .as_ref()
                .is_some_and(|signature| signature.is_valid && signature.error == 0),
            "{self:?}"
        );
        self
    }

    pub(crate) fn message(&self) -> hickory_proto::op::Message {
        hickory_proto::op::Message::from_vec(&self.bytes).unwrap()
    }

    pub(crate) fn contains_text(&self, text: &str) -> bool {
        String::from_utf8_lossy(&self.bytes).contains(text)
    }
}

/// Formats a record as `OWNER TTL TYPE DATA`.
pub(crate) fn text(record: &Record) -> String {
    format!("{} {} {} {}", record.name, record.ttl, record.record_type(), record.data)
}
