//! The truncated answer for a rate-limited client: it retries over TCP, which a forged source cannot.

use super::parsed_query::ParsedQuery;
use super::worker::Worker;
use crate::wire::code::rcode;
use crate::wire::header;
use crate::wire::opt::{OptReply, Options};

impl ParsedQuery {
    /// Names the answer, whoever asks: equal for all names that do not exist in a zone, or that are refused.
    #[inline]
    pub fn answer_key(&self) -> u32 {
        self.found.map_or(0, |slot| slot.number())
    }

    pub fn has_cookie(&self) -> bool {
        self.edns.ok().flatten().is_some_and(|edns| edns.cookie.is_some())
    }
}

/// Cuts the answer in a buffer, the last of this worker, down to its question, with TC; gives its length, or none if
/// there is no question.
#[cold]
pub fn cut_short(worker: &Worker, buffer: &mut [u8], parsed_query: &ParsedQuery) -> Option<usize> {
    let end = parsed_query.question?.end();
    let edns = parsed_query.edns.ok().flatten();
    // Who sends it back next time is not limited.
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
