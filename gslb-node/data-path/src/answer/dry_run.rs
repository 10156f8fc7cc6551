//! Finds the response code of a query by running the query engine, without a socket and without counting the query.

use super::engine::{Disposition, Meta, answer};
use super::worker::Worker;
use crate::compile::Published;
use crate::wire::code::{option, rcode, rtype};
use crate::wire::header;
use crate::wire::opt::PAYLOAD;
use crate::wire::records::request;
use gslb_model::DnsName;
use std::sync::Arc;

/// An OPT record with the DO bit, which nearly all resolvers set, and a UDP payload size of 512 bytes.
const OPT_RECORD: [u8; 11] = [0, 0, rtype::OPT as u8, 2, 0, 0, 0, 0x80, 0, 0, 0];

/// The response code of a query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    pub rcode: u16,
    /// The text of the Extended DNS Error of a SERVFAIL response. Empty if there is none.
    pub reason: String,
}

/// Answers queries from one serving set, as the node would answer them.
#[derive(Debug)]
pub struct DryRun {
    worker: Worker,
    published: Arc<Published>,
    meta: Meta,
}

impl DryRun {
    /// Creates a dry run for queries from the source address in `meta`.
    pub fn new(published: Arc<Published>, meta: Meta) -> Self {
        Self { worker: Worker::new(Arc::default()), published, meta }
    }

    pub fn published(&self) -> &Arc<Published> {
        &self.published
    }

    /// Returns the response to a query, or `None` for a type that the engine does not answer, such as AXFR.
    pub fn response(&mut self, name: &DnsName, qtype: u16) -> Option<Response> {
        let mut message = request(0, 0, name, qtype);
        *message.get_mut(header::LENGTH - 1)? = 1;
        message.extend(OPT_RECORD);
        let query_length = message.len();
        message.resize(PAYLOAD.into(), 0);
        let disposition =
            answer(&mut self.worker, &self.published, &mut message, query_length, &self.meta);
        let Disposition::Send(length) = disposition else { return None };
        let rcode = u16::from(message.get(3)? & 0x0f);
        // The only record of a SERVFAIL response is the OPT record, so its options start where the query ended.
        let options = message.get(query_length..length).filter(|_| rcode == rcode::SERVFAIL);
        Some(Response { rcode, reason: options.and_then(error_text).unwrap_or_default() })
    }

    /// Returns the reason if a query gets SERVFAIL, and otherwise `None`. The reason may be empty.
    pub fn failure(&mut self, name: &DnsName, qtype: u16) -> Option<String> {
        let response = self.response(name, qtype)?;
        (response.rcode == rcode::SERVFAIL).then_some(response.reason)
    }

    /// Returns the reason if the whole zone gets SERVFAIL, and otherwise `None`.
    pub fn zone_failure(&mut self, apex: &DnsName) -> Option<String> {
        self.failure(apex, rtype::SOA)
    }
}

/// Returns the first text of an Extended DNS Error among EDNS options.
fn error_text(mut options: &[u8]) -> Option<String> {
    loop {
        let ([c0, c1, l0, l1], rest) = options.split_first_chunk::<4>()?;
        let (data, rest) = rest.split_at_checked(u16::from_be_bytes([*l0, *l1]).into())?;
        let text = data.get(2..).unwrap_or_default();
        if u16::from_be_bytes([*c0, *c1]) == option::EDE && !text.is_empty() {
            return Some(String::from_utf8_lossy(text).into_owned());
        }
        options = rest;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answer::Staleness;
    use crate::tests::{compiled, state, two_regions};
    use crate::wire::ede::Ede;

    fn dry_run(stale: Staleness) -> DryRun {
        let source = "192.0.2.9".parse().unwrap();
        let meta = Meta { source, tcp: false, now_s: 0, stale, signatures_expired: false };
        DryRun::new(Arc::new(compiled(&state(&two_regions()))), meta)
    }

    #[test]
    fn response_has_the_code_and_reason_of_the_engine() {
        let mut fresh = dry_run(Staleness::Fresh);
        for (name, code) in [
            ("near.g.example", rcode::NOERROR),
            ("missing.g.example", rcode::NXDOMAIN),
            ("other.example", rcode::REFUSED),
        ] {
            let response = fresh.response(&name.parse().unwrap(), rtype::A);
            assert_eq!(response, Some(Response { rcode: code, reason: String::new() }), "{name}");
        }
        let apex = "g.example".parse().unwrap();
        assert_eq!((fresh.response(&apex, rtype::AXFR), fresh.zone_failure(&apex)), (None, None));
        let reason = dry_run(Staleness::Refused).zone_failure(&apex);
        assert_eq!(reason.as_deref(), Some(Ede::CUT_OFF.text));
    }
}
