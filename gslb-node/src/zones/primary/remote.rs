//! Sends NOTIFY messages and SOA queries to one address of a secondary server, and classifies the responses.

use crate::context::Context;
use crate::tsig::keys::{Signer, now_s};
use crate::zones::exchange::Exchange;
use gslb_data_path::wire::code::{rcode, rtype};
use gslb_data_path::wire::header::{AA, NOTIFY};
use gslb_data_path::wire::opt::PAYLOAD;
use gslb_data_path::wire::records::{Reader, request};
use gslb_data_path::wire::tsig::{Tsig, error};
use gslb_model::zone::Soa;
use gslb_model::{DnsName, RecordRef};
use gslb_state::secondaries::Secondary;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::time::timeout;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum number of concurrent requests of one kind to one address.
pub(super) const CONCURRENT_REQUESTS: usize = 16;
/// Pause after each batch of requests. It limits their rate, and lets closely spaced changes share a NOTIFY.
pub(super) const PAUSE: Duration = Duration::from_millis(100);

/// The status of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Response {
    Accepted,
    Silent,
    BadKey,
    BadSignature,
    BadTime,
    Refused,
    NotAuth,
    /// Any other RCODE.
    Error(u16),
}

impl Response {
    fn of(message: &[u8]) -> Self {
        let code = message.get(3).map_or(0, |low| u16::from(low & 0x0f));
        match (code, Tsig::find(message).as_ref().map_or(error::NONE, Tsig::error)) {
            (_, error::BADKEY) => Self::BadKey,
            (_, error::BADSIG) => Self::BadSignature,
            (_, error::BADTIME) => Self::BadTime,
            (rcode::NOERROR, _) => Self::Accepted,
            (rcode::REFUSED, _) => Self::Refused,
            (rcode::NOTAUTH, _) => Self::NotAuth,
            _ => Self::Error(code),
        }
    }

    pub(super) fn rejects_key(self) -> bool {
        matches!(self, Self::BadKey | Self::BadSignature | Self::BadTime)
    }
}

/// The result of a query for the SOA record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SoaAnswer {
    /// The status of the response to the first query, which is signed if the secondary has a key.
    pub(super) response: Response,
    pub(super) serial: Option<u32>,
}

pub(super) struct Remote<'a> {
    context: &'a Context,
    signer: Option<Signer>,
    source: IpAddr,
    address: SocketAddr,
}

impl<'a> Remote<'a> {
    /// Prepares requests with the current secret of the secondary's key.
    pub(super) fn new(
        context: &'a Context,
        secondary: &Secondary,
        source: IpAddr,
        address: SocketAddr,
    ) -> Self {
        let signer = secondary.key.as_ref().and_then(|key| Signer::for_key(context, key).ok());
        Self { context, signer, source, address }
    }

    /// Sends one NOTIFY.
    ///
    /// # Errors
    /// Fails if no response arrives.
    pub(super) async fn notify(&self, apex: &DnsName) -> io::Result<Response> {
        let message = request(0, NOTIFY | AA, apex, rtype::SOA);
        let (answer, _) = self.send(message, self.signer.as_ref()).await?;
        Ok(Response::of(&answer))
    }

    /// Queries the serial of a zone. Repeats the query without a signature if the server does not accept the key.
    pub(super) async fn query_soa(&self, apex: &DnsName) -> SoaAnswer {
        let first = self.query_soa_once(apex, self.signer.as_ref()).await;
        if self.signer.is_none() || matches!(first.response, Response::Accepted | Response::Silent)
        {
            return first;
        }
        SoaAnswer { serial: self.query_soa_once(apex, None).await.serial, ..first }
    }

    async fn query_soa_once(&self, apex: &DnsName, signer: Option<&Signer>) -> SoaAnswer {
        match self.send(request(0, 0, apex, rtype::SOA), signer).await {
            Ok((answer, is_valid)) => {
                let serial = serial_in(&answer, apex).filter(|_| is_valid);
                SoaAnswer { response: Response::of(&answer), serial }
            }
            Err(_) => SoaAnswer { response: Response::Silent, serial: None },
        }
    }

    /// Sends a request. Returns the response, and whether it is a success with the required signature.
    async fn send(&self, message: Vec<u8>, signer: Option<&Signer>) -> io::Result<(Vec<u8>, bool)> {
        let mut exchange = Exchange::new(message, signer, now_s(self.context));
        let socket = UdpSocket::bind((self.source, 0)).await?;
        socket.connect(self.address).await?;
        socket.send(&exchange.request).await?;
        let mut buffer = [0; PAYLOAD as usize];
        let answered = async {
            loop {
                let length = socket.recv(&mut buffer).await?;
                let answer = buffer.get(..length).unwrap_or_default();
                if exchange.is_answer(answer) {
                    let is_valid = exchange.check(answer, now_s(self.context)).is_ok();
                    return io::Result::Ok((answer.to_vec(), is_valid));
                }
            }
        };
        timeout(RESPONSE_TIMEOUT, answered).await?
    }
}

/// Returns the serial in an authoritative answer to the SOA query for `apex`.
fn serial_in(message: &[u8], apex: &DnsName) -> Option<u32> {
    let is_authoritative = message.get(2)? & AA != 0;
    let mut reader = Reader::new(message).filter(|_| is_authoritative)?;
    let [1, answers, ..] = reader.counts else { return None };
    reader.question()?;
    let mut records = (0..answers).map_while(|_| reader.record());
    let soa = records.find(|record| record.rtype == rtype::SOA && record.name == *apex)?;
    let rdata = soa.data().ok()?;
    let record = RecordRef { owner: apex.wire(), rtype: rtype::SOA, ttl: soa.ttl, rdata: &rdata };
    Some(Soa::from_record(record)?.serial)
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_data_path::wire::header::write_answer;
    use gslb_data_path::wire::records::put;

    #[test]
    fn serial_comes_only_from_a_whole_authoritative_answer_for_the_zone() {
        let apex: DnsName = "a.example.".parse().unwrap();
        let rdata = [&[0, 0][..], &7_u32.to_be_bytes(), &[0; 16]].concat();
        let answer = |flags, counts| {
            let mut message = request(0, 0, &apex, rtype::SOA);
            let soa = RecordRef { owner: apex.wire(), rtype: rtype::SOA, ttl: 60, rdata: &rdata };
            put(&mut message, soa);
            write_answer(&mut message, flags, rcode::NOERROR, counts);
            message
        };
        let whole = answer(AA, [1, 1, 0, 0]);
        assert_eq!(serial_in(&whole, &apex), Some(7));
        assert_eq!(serial_in(&whole, &"b.a.example.".parse().unwrap()), None);
        assert_eq!(serial_in(&answer(0, [1, 1, 0, 0]), &apex), None, "a cached answer");
        assert_eq!(serial_in(&answer(AA, [1, 0, 1, 0]), &apex), None, "a negative answer");
        assert!((0..whole.len()).all(|length| serial_in(&whole[..length], &apex).is_none()));
    }
}
