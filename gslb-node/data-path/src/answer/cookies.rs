//! DNS cookies (RFC 7873) in a worker. A valid server cookie proves that the client's source address is not spoofed.

use super::engine::Meta;
use super::worker::Worker;
use crate::wire::cookie::{CookieSecrets, LENGTH, Sender};

#[derive(Debug, Default)]
pub(super) struct Cookies {
    /// Secrets for creating and verifying server cookies. With `None`, cookies are ignored.
    secrets: Option<CookieSecrets>,
    /// Version of the secrets, which lets the caller detect that they need updating.
    version: u32,
    /// The cookie that the worker most recently sent in a response.
    last_sent: [u8; LENGTH],
    /// Whether the most recent query with a cookie had a valid server cookie.
    is_known: bool,
}

impl Worker {
    pub fn set_cookie_secrets(&mut self, secrets: Option<CookieSecrets>, version: u32) {
        (self.cookies.secrets, self.cookies.version) = (secrets, version);
    }

    /// Returns the version of the cookie secrets in use.
    #[inline]
    pub fn cookie_version(&self) -> u32 {
        self.cookies.version
    }

    /// Returns the most recently sent cookie, and whether the query for it had a valid server cookie.
    pub fn last_cookie(&self) -> (Option<&[u8; LENGTH]>, bool) {
        let Cookies { secrets, last_sent: given, is_known, .. } = &self.cookies;
        (secrets.as_ref().map(|_| given), *is_known)
    }

    /// Verifies the cookie whose data starts at offset `at` of the query. Returns the response cookie and the result of
    /// the verification, or `None` if the client gets no cookie.
    pub(super) fn check_cookie(
        &self,
        query: &[u8],
        at: usize,
        meta: &Meta,
    ) -> Option<([u8; LENGTH], Sender)> {
        let secrets = self.cookies.secrets.as_ref()?;
        let length = at.checked_sub(2).and_then(|from| query.get(from..)?.first_chunk());
        let length = length.map_or(0, |length| usize::from(u16::from_be_bytes(*length)));
        secrets.answer(query.get(at..at + length).unwrap_or_default(), meta.source, meta.now_s)
    }

    /// Verifies the cookie at offset `at` of the query and stores the response cookie. Returns `false` if the response
    /// has no cookie.
    #[inline(never)]
    pub(super) fn answer_cookie(&mut self, query: &[u8], at: usize, meta: &Meta) -> bool {
        self.cookies.is_known = false;
        let Some((cookie, sender)) = self.check_cookie(query, at, meta) else { return false };
        self.cookies.last_sent = cookie;
        self.cookies.is_known = sender == Sender::Known;
        self.counters.count_cookie(sender);
        true
    }
}
