//! Truncated responses for rate-limited clients. A real client retries over TCP, which a spoofed source cannot do.

use super::parsed_query::ParsedQuery;
use super::worker::Worker;
use crate::wire::code::rcode;
use crate::wire::header;
use crate::wire::opt::{OptReply, Options};

impl ParsedQuery {
    /// Returns a key that identifies the response for rate limiting, independent of the client. All nonexistent names
    /// of a zone share one key, and so do all refused names.
    #[inline]
    pub fn answer_key(&self) -> u32 {
        self.found.map_or(0, |slot| slot.number())
    }

    pub fn has_cookie(&self) -> bool {
        self.edns.ok().flatten().is_some_and(|edns| edns.cookie.is_some())
    }
}

/// Truncates the worker's most recent response, in `buffer`, to its question and sets TC. Returns the new length, or
/// `None` if there is no question.
#[cold]
pub fn truncate_response(
    worker: &Worker,
    buffer: &mut [u8],
    parsed_query: &ParsedQuery,
) -> Option<usize> {
    let end = parsed_query.question?.end();
    let edns = parsed_query.edns.ok().flatten();
    // Keep the cookie, because a client that returns it is exempt from rate limiting.
    let cookie = if parsed_query.has_cookie() { worker.last_cookie().0 } else { None };
    let opt = edns.map(|edns| OptReply {
        dnssec_ok: edns.dnssec_ok,
        options: cookie.map(|cookie| Options { cookie: Some(cookie), ..Options::default() }),
        ..OptReply::bare(rcode::NOERROR)
    });
    let written = match &opt {
        Some(opt) => opt.write(buffer.get_mut(end..)?)?,
        None => 0,
    };
    header::write_answer(buffer, header::TC, rcode::NOERROR, [1, 0, 0, u16::from(opt.is_some())]);
    Some(end + written)
}
