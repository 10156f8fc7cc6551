//! Sends queries in wire format to the query engine, parses the responses, and signs and verifies with a real key.

use aws_lc_rs::signature::{ED25519, Ed25519KeyPair, KeyPair, UnparsedPublicKey};
use geo::Prefix;
use gslb_data_path::answer::{Disposition, Meta, Staleness, Worker, answer};
use gslb_data_path::compile::signing::Cds;
use gslb_data_path::compile::{Published, Sign, ZoneKey};
use gslb_model::{DnsName, SigningAlgorithm};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, LazyLock};

pub const NOERROR: u8 = 0;
pub const SERVFAIL: u8 = 2;

const A: u16 = 1;
const CNAME: u16 = 5;
const AAAA: u16 = 28;
const OPT: u16 = 41;
const RRSIG: u16 = 46;
const ECS: [u8; 2] = [0, 8];

/// The length of the fields of an RRSIG record that precede the signer's name (RFC 4034 3.1).
const RRSIG_FIELDS: usize = 18;

/// The address of the resolver that sends ECS. Its location is unknown.
pub const RESOLVER: IpAddr = IpAddr::V4(Ipv4Addr::new(24, 0, 0, 53));

static KEY: LazyLock<Ed25519KeyPair> =
    LazyLock::new(|| Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap());

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    V4,
    V6,
}

impl Family {
    pub fn of(address: IpAddr) -> Self {
        if address.is_ipv4() { Self::V4 } else { Self::V6 }
    }
}

#[derive(Debug)]
struct Signer;

impl Sign for Signer {
    fn sign(&self, data: &[u8]) -> Option<Arc<[u8]>> {
        Some(KEY.sign(data).as_ref().into())
    }
}

pub fn zone_key() -> ZoneKey {
    ZoneKey {
        dnskey: SigningAlgorithm::dnskey(KEY.public_key().as_ref()).into(),
        inception: 1,
        expiration: 2_000_000,
        cds: Cds::None,
        uses_nsec3: false,
        signer: Arc::new(Signer),
        second: None,
        zsk: None,
        published_zsk: None,
        kept: Vec::new(),
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Query<'a> {
    pub name: &'a DnsName,
    pub family: Family,
    pub client: IpAddr,
    /// Whether the client's subnet is sent as ECS. Otherwise the client is the source of the query.
    pub has_ecs: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Response {
    pub rcode: u8,
    /// The sorted addresses of the answer section.
    pub addresses: Vec<IpAddr>,
    pub cname: Option<DnsName>,
    pub ttl: u32,
    /// The RDATA of the answer section's RRSIG record.
    pub signature: Option<Vec<u8>>,
    pub scope: Option<u8>,
}

impl Response {
    /// Returns the ECS scope for which a resolver caches the response. The scope of an error has no meaning.
    pub fn cached_scope(&self) -> Option<u8> {
        self.scope.filter(|_| self.rcode == NOERROR)
    }
}

impl Query<'_> {
    fn rtype(self) -> u16 {
        if self.family == Family::V4 { A } else { AAAA }
    }

    /// Returns the length of the subnet that a resolver sends (RFC 7871 11.1).
    pub fn source_length(self) -> u8 {
        if self.client.is_ipv4() { 24 } else { 56 }
    }

    pub fn send(self, worker: &mut Worker, published: &Published) -> Response {
        let mut message = vec![0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 1];
        message.extend_from_slice(self.name.wire());
        message.extend_from_slice(&[0, self.rtype() as u8, 0, 1]);
        let records_at = message.len();
        let options = if self.has_ecs { self.ecs_option() } else { Vec::new() };
        // An OPT record with a payload size of 1,232 bytes and the DO bit.
        message.extend_from_slice(&[
            0,
            0,
            OPT as u8,
            4,
            208,
            0,
            0,
            0x80,
            0,
            0,
            options.len() as u8,
        ]);
        message.extend_from_slice(&options);
        let mut buffer = [0; 2048];
        buffer[..message.len()].copy_from_slice(&message);
        let meta = Meta {
            source: if self.has_ecs { RESOLVER } else { self.client },
            tcp: false,
            now_s: 1_000_000,
            stale: Staleness::Fresh,
            signatures_expired: false,
        };
        match answer(worker, published, &mut buffer, message.len(), &meta) {
            Disposition::Send(length) => self.parse(&buffer[..length], records_at),
            other => panic!("{other:?} for {self:?}"),
        }
    }

    fn ecs_option(self) -> Vec<u8> {
        let (length, family) = (self.source_length(), if self.client.is_ipv4() { 1 } else { 2 });
        let address = &octets(self.client)[..usize::from(length / 8)];
        [&ECS[..], &[0, 4 + length / 8, 0, family, length, 0], address].concat()
    }

    fn parse(self, message: &[u8], mut at: usize) -> Response {
        let number = |at: usize| u16::from_be_bytes([message[at], message[at + 1]]);
        let mut response = Response { rcode: message[3] & 0xf, ..Response::default() };
        for index in 0..number(6) + number(8) + number(10) {
            at += name_length(&message[at..]);
            let rdata = &message[at + 10..][..usize::from(number(at + 8))];
            match (index < number(6), number(at)) {
                (true, RRSIG) => response.signature = Some(rdata.to_vec()),
                (true, CNAME) => response.cname = DnsName::from_wire(rdata).ok(),
                (true, rtype) => {
                    assert_eq!(rtype, self.rtype(), "{self:?}");
                    response.ttl = u32::from(number(at + 4)) << 16 | u32::from(number(at + 6));
                    response.addresses.push(address(rdata));
                }
                (false, OPT) => response.scope = scope(rdata),
                (false, _) => {}
            }
            at += 10 + rdata.len();
        }
        response.addresses.sort_unstable();
        response
    }

    /// Returns whether the response has a valid signature of its addresses (RFC 4034 3.1.8.1).
    pub fn verifies(self, response: &Response) -> bool {
        let Some(rrsig) = &response.signature else { return false };
        let (fields, signature) =
            rrsig.split_at(RRSIG_FIELDS + name_length(&rrsig[RRSIG_FIELDS..]));
        let mut data = fields.to_vec();
        for rdata in response.addresses.iter().copied().map(octets) {
            data.extend(self.name.wire());
            data.extend([0, self.rtype() as u8, 0, 1]);
            data.extend(response.ttl.to_be_bytes());
            data.extend([0, rdata.len() as u8]);
            data.extend(rdata);
        }
        UnparsedPublicKey::new(&ED25519, KEY.public_key().as_ref()).verify(&data, signature).is_ok()
    }
}

/// Returns the length of the possibly compressed name at the start of `bytes`.
fn name_length(bytes: &[u8]) -> usize {
    match usize::from(bytes[0]) {
        0 => 1,
        0xc0.. => 2,
        label => 1 + label + name_length(&bytes[1 + label..]),
    }
}

/// Returns the scope of the ECS option among EDNS options.
fn scope(options: &[u8]) -> Option<u8> {
    let (head, rest) = options.split_first_chunk::<4>()?;
    let (data, rest) = rest.split_at(head[3].into());
    if head[..2] == ECS { Some(data[3]) } else { scope(rest) }
}

fn octets(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(v4) => v4.octets().to_vec(),
        IpAddr::V6(v6) => v6.octets().to_vec(),
    }
}

fn address(octets: &[u8]) -> IpAddr {
    match <[u8; 4]>::try_from(octets) {
        Ok(v4) => v4.into(),
        Err(_) => <[u8; 16]>::try_from(octets).unwrap().into(),
    }
}

/// Returns the address in a prefix whose host bits are the low bits of `bits`.
pub fn address_in(prefix: Prefix, bits: u128) -> IpAddr {
    let mask = u128::MAX.checked_shr(prefix.length().into()).unwrap_or(0);
    match prefix.address() {
        IpAddr::V4(v4) => IpAddr::V4((v4.to_bits() | (bits & (mask >> 96)) as u32).into()),
        IpAddr::V6(v6) => IpAddr::V6((v6.to_bits() | (bits & mask)).into()),
    }
}
