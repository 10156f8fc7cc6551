//! The serial of the zone that an answer is from (RFC 9660). Few ask for it, so their queries take the slow path.

use gslb_data_path::answer::{Meta, Staleness, Verdict, Worker, answer};
use gslb_data_path::compile::Published;
use gslb_data_path::wire::code::{class, option, rtype};
use gslb_data_path::wire::header::LENGTH;
use gslb_data_path::wire::name;
use gslb_data_path::wire::opt::PAYLOAD;
use gslb_sync::IgnorePoison;
use hickory_proto::op::{Edns, Message};
use hickory_proto::rr::RData;
use hickory_proto::rr::rdata::opt::{EdnsCode, EdnsOption};
use std::sync::{Arc, Mutex};

/// The one type of version that there is.
const SOA_SERIAL: u8 = 0;

/// Has a worker of its own, so that what it asks is not counted as queries.
pub(super) struct ZoneVersions(Mutex<Worker>);

/// The option must be empty, and there once at most (RFC 9660 3.2.1).
pub(super) fn is_malformed(edns: &Edns) -> bool {
    let asked = edns.options().get_all(EdnsCode::from(option::ZONE_VERSION));
    asked.len() > 1 || asked.iter().any(|option| !option.is_empty())
}

/// Takes the option out of a query, and tells whether it was there.
pub(super) fn take(edns: &mut Edns) -> bool {
    let code = EdnsCode::from(option::ZONE_VERSION);
    let is_asked = edns.option(code).is_some();
    edns.options_mut().remove(code);
    is_asked
}

impl ZoneVersions {
    pub(super) fn new() -> Self {
        Self(Mutex::new(Worker::new(Arc::default())))
    }

    /// The option for the answer to a query with one question; none outside of the zones.
    pub(super) fn of(&self, query: &[u8], published: &Published, meta: Meta) -> Option<EdnsOption> {
        let question = query.get(LENGTH..)?;
        let (name, rest) = question.split_at_checked(name::length_at_start(question)?.0)?;
        let [t0, t1, c0, c1] = *rest.first_chunk()?;
        if u16::from_be_bytes([c0, c1]) != class::IN {
            return None;
        }
        // The DS record of a zone is its parent's, if that is here too.
        let is_ds = u16::from_be_bytes([t0, t1]) == rtype::DS;
        let mut apexes = name::ancestry(name).skip(is_ds.into()).chain(is_ds.then_some(name));
        // A SERVFAIL has the version, too.
        let meta = Meta { stale: Staleness::Fresh, tcp: true, ..meta };
        apexes.find_map(|apex| {
            let serial = self.serial(apex, published, &meta)?.to_be_bytes();
            let data = [&[name::labels(apex) as u8, SOA_SERIAL][..], &serial].concat();
            Some(EdnsOption::Unknown(option::ZONE_VERSION, data))
        })
    }

    /// None: no zone begins at this name.
    fn serial(&self, apex: &[u8], published: &Published, meta: &Meta) -> Option<u32> {
        let header = [0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0];
        let mut buffer =
            [&header, apex, &rtype::SOA.to_be_bytes(), &class::IN.to_be_bytes()].concat();
        let length = buffer.len();
        buffer.resize(PAYLOAD.into(), 0);
        let mut worker = self.0.lock().ignore_poison();
        let Verdict::Send(length) = answer(&mut worker, published, &mut buffer, length, meta)
        else {
            return None;
        };
        // Most names have no answer, and are not worth parsing.
        let with_answer = buffer.get(..length).filter(|bytes| bytes.get(6..8) != Some(&[0, 0]))?;
        match &Message::from_vec(with_answer).ok()?.answers.first()?.data {
            RData::SOA(soa) => Some(soa.serial),
            _ => None,
        }
    }
}
