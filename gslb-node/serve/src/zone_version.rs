//! The ZONEVERSION option (RFC 9660), which reports the serial of the zone that an answer comes from. Few clients
//! request it, so such queries take the slow path.

use gslb_data_path::answer::{Disposition, Meta, Staleness, Worker, answer};
use gslb_data_path::compile::Published;
use gslb_data_path::wire::code::{class, option, rtype};
use gslb_data_path::wire::header::LENGTH;
use gslb_data_path::wire::name;
use gslb_data_path::wire::opt::PAYLOAD;
use hickory_proto::op::{Edns, Message};
use hickory_proto::rr::RData;
use hickory_proto::rr::rdata::opt::{EdnsCode, EdnsOption};
use parking_lot::Mutex;
use std::sync::Arc;

/// SOA-SERIAL, the only version type that RFC 9660 defines.
const SOA_SERIAL: u8 = 0;

/// Looks up zone serials. It has its own worker, so that its SOA lookups are not counted as queries.
pub(super) struct ZoneVersions(Mutex<Worker>);

/// Returns whether the ZONEVERSION option of a query is malformed. The option must be empty and appear at most once
/// (RFC 9660 3.2.1).
pub(super) fn is_malformed(edns: &Edns) -> bool {
    let options = edns.options().get_all(EdnsCode::from(option::ZONE_VERSION));
    options.len() > 1 || options.iter().any(|option| !option.is_empty())
}

/// Removes the ZONEVERSION option from a query, and returns whether it was present.
pub(super) fn take(edns: &mut Edns) -> bool {
    let code = EdnsCode::from(option::ZONE_VERSION);
    let is_present = edns.option(code).is_some();
    edns.options_mut().remove(code);
    is_present
}

impl ZoneVersions {
    pub(super) fn new() -> Self {
        Self(Mutex::new(Worker::new(Arc::default())))
    }

    /// Returns the ZONEVERSION option for the answer to a query with one question. Returns `None` if the name is
    /// outside the served zones.
    pub(super) fn option_for(
        &self,
        query: &[u8],
        published: &Published,
        meta: Meta,
    ) -> Option<EdnsOption> {
        let question = query.get(LENGTH..)?;
        let (name, rest) = question.split_at_checked(name::length_at_start(question)?.0)?;
        let [t0, t1, c0, c1] = *rest.first_chunk()?;
        if u16::from_be_bytes([c0, c1]) != class::IN {
            return None;
        }
        // A DS record belongs to the parent zone, if this node also serves the parent.
        let is_ds = u16::from_be_bytes([t0, t1]) == rtype::DS;
        let mut apexes = name::ancestry(name).skip(is_ds.into()).chain(is_ds.then_some(name));
        // Look up the serial as if the node's state were fresh. A stale node may answer with SERVFAIL, and that
        // response must also include the zone version.
        let meta = Meta { stale: Staleness::Fresh, tcp: true, ..meta };
        apexes.find_map(|apex| {
            let serial = self.serial(apex, published, &meta)?.to_be_bytes();
            let data = [&[name::labels(apex) as u8, SOA_SERIAL][..], &serial].concat();
            Some(EdnsOption::Unknown(option::ZONE_VERSION, data))
        })
    }

    /// Returns the SOA serial of the zone at `apex`, or `None` if that name is not a zone apex.
    fn serial(&self, apex: &[u8], published: &Published, meta: &Meta) -> Option<u32> {
        let header = [0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0];
        let mut buffer =
            [&header, apex, &rtype::SOA.to_be_bytes(), &class::IN.to_be_bytes()].concat();
        let length = buffer.len();
        buffer.resize(PAYLOAD.into(), 0);
        let mut worker = self.0.lock();
        let Disposition::Send(length) = answer(&mut worker, published, &mut buffer, length, meta)
        else {
            return None;
        };
        // Most names have no SOA record, so skip parsing if the answer section is empty.
        let with_answer = buffer.get(..length).filter(|bytes| bytes.get(6..8) != Some(&[0, 0]))?;
        match &Message::from_vec(with_answer).ok()?.answers.first()?.data {
            RData::SOA(soa) => Some(soa.serial),
            _ => None,
        }
    }
}
