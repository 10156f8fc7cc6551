//! Takes a NOTIFY of the primary of a secondary zone (RFC 1996).

use crate::control::Api;
use crate::zones::requests::reply;
use crate::zones::signature::Authenticated;
use gslb_data_path::wire::code::{class, rcode, rtype};
use gslb_data_path::wire::header::{AA, LENGTH, write_answer};
use gslb_data_path::wire::records::Reader;
use gslb_data_path::wire::tsig::Tsig;
use gslb_model::DnsName;
use std::net::IpAddr;

/// None: the leader cannot be told. Without an answer the primary sends it again (RFC 1996 3.6).
pub(crate) async fn answer(api: &Api, message: &[u8], source: IpAddr) -> Option<Vec<u8>> {
    let signed = match Tsig::of(message).map(|_| Authenticated::new(api, message)).transpose() {
        Ok(signed) => signed,
        Err(refused) => return Some(refused),
    };
    let (flags, code) = match zone_of(api, message, signed.as_ref().map(|of| &of.name), source) {
        Ok(apex) => api.tell_leader_of_notify(&apex).await.then_some((AA, rcode::NOERROR))?,
        Err(code) => (0, code),
    };
    let mut answer = reply(message, code);
    let questions = u16::from(answer.len() > LENGTH);
    write_answer(&mut answer, flags, code, [questions, 0, 0, 0]);
    if let Some(signed) = signed {
        signed.sign(&mut answer);
    }
    Some(answer)
}

/// The zone that is to be refreshed, or the code of the refusal. The serial that the message may have is no more than a
/// hint (RFC 1996 3.7).
fn zone_of(
    api: &Api,
    message: &[u8],
    key: Option<&DnsName>,
    source: IpAddr,
) -> Result<DnsName, u16> {
    let reader = Reader::new(message).filter(|reader| matches!(reader.counts, [1, ..]));
    let question = reader.and_then(|mut reader| reader.question()).ok_or(rcode::FORMERR)?;
    if question.rtype != rtype::SOA || question.class != class::IN {
        return Err(rcode::NOTIMP);
    }
    let primaries = api.parts.cluster.state().primaries(&question.name).ok_or(rcode::NOTAUTH)?;
    let is_known = primaries.addresses.iter().any(|at| at.ip() == source)
        || key.is_some_and(|key| primaries.key.as_ref() == Some(key));
    if !is_known || api.parts.cluster.is_observer() {
        tracing::debug!(zone = %question.name, %source, "NOTIFY refused: it is not of a primary, or this is an observer");
        return Err(rcode::REFUSED);
    }
    Ok(question.name)
}
