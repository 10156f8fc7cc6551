//! Extended DNS Errors (RFC 8914).

/// An extended error: its code in the registry, and text for people.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ede {
    pub code: u16,
    /// EXTRA-TEXT, UTF-8; empty: none.
    pub text: &'static str,
}

impl Ede {
    /// The node has been cut off for long: the answer is from the last agreed state.
    pub const STALE: Self = Self { code: 3, text: "" };
    /// The node has been cut off for long, and is told not to answer then: "not fully functional".
    pub const CUT_OFF: Self = Self { code: 14, text: "cut off from the cluster" };
    pub const NO_SIGNATURES: Self = Self { code: 10, text: "no key to sign with" };
    pub const NOT_TRANSFERRED: Self = Self { code: 14, text: "zone not transferred, or expired" };
    pub const SIGNING: Self = Self { code: 14, text: "signing anew" };
    /// The node serves no zone that holds this name.
    pub const NOT_AUTHORITATIVE: Self = Self { code: 20, text: "" };
    /// No region is up, and sick endpoints are given all the same. Code 0 as no other fits (RFC 8914 4.1).
    pub const SERVING_ALL: Self = Self { code: 0, text: "all endpoints down: serving all" };
    /// No region is up, and what was good last is given: a stale answer.
    pub const SERVING_LAST_GOOD: Self =
        Self { code: 3, text: "all endpoints down: serving the last that were up" };
    pub const SERVING_FALLBACK: Self =
        Self { code: 0, text: "all endpoints down: serving the fallback" };
    pub const SERVING_NODATA: Self = Self { code: 0, text: "all endpoints down: no data" };
    pub const SERVING_SERVFAIL: Self = Self { code: 0, text: "all endpoints down: no answer" };

    /// How many bytes its option takes.
    #[inline]
    pub fn length(&self) -> usize {
        6 + self.text.len()
    }
}
