//! A worker's DNS cookies: a client that sends one back did not forge its address.

use super::engine::Meta;
use super::worker::Worker;
use crate::wire::cookie::{CookieSecrets, LENGTH, Sender};

#[derive(Debug, Default)]
pub(super) struct Cookies {
    /// None: cookies are passed over.
    secrets: Option<CookieSecrets>,
    /// Numbers the secrets, for who hands them out.
    version: u32,
    /// What the last client that sent a cookie got.
    given: [u8; LENGTH],
    /// Whether it had got its own here.
    is_known: bool,
}

impl Worker {
    pub fn set_cookie_secrets(&mut self, secrets: Option<CookieSecrets>, version: u32) {
        (self.cookies.secrets, self.cookies.version) = (secrets, version);
    }

    /// Numbers the secrets that are in use.
    #[inline]
    pub fn cookie_version(&self) -> u32 {
        self.cookies.version
    }

    /// What the last client that sent a cookie got, and whether its address is its own.
    pub fn last_cookie(&self) -> (Option<&[u8; LENGTH]>, bool) {
        let Cookies { secrets, given, is_known, .. } = &self.cookies;
        (secrets.as_ref().map(|_| given), *is_known)
    }

    /// What the client gets whose cookie's data begins `at` in a query, and what that says of it; none: it gets none.
    pub(super) fn look_at_cookie(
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

    /// Looks at the cookie whose data begins `at` in a query, and makes that of the answer; false: there is none.
    #[inline(never)]
    pub(super) fn answer_cookie(&mut self, query: &[u8], at: usize, meta: &Meta) -> bool {
        self.cookies.is_known = false;
        let Some((given, sender)) = self.look_at_cookie(query, at, meta) else { return false };
        self.cookies.given = given;
        self.cookies.is_known = sender == Sender::Known;
        self.counters.count_cookie(sender);
        true
    }
}
