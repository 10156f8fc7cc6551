//! Extended DNS Errors (RFC 8914).

/// An Extended DNS Error: its INFO-CODE and a human-readable text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ede {
    pub code: u16,
    /// The EXTRA-TEXT field, in UTF-8. May be empty.
    pub text: &'static str,
}

impl Ede {
    /// The node has been cut off from the cluster for a long time, and answers from the last committed state.
    pub const STALE: Self = Self { code: 3, text: "" };
    /// The node has been cut off from the cluster for a long time, and is configured not to answer in that case. Code
    /// 14 is "Not Ready".
    pub const CUT_OFF: Self = Self { code: 14, text: "cut off from the cluster" };
    pub const NO_SIGNATURES: Self = Self { code: 10, text: "no key to sign with" };
    pub const NOT_TRANSFERRED: Self = Self { code: 14, text: "zone not transferred, or expired" };
    pub const SIGNING: Self = Self { code: 14, text: "signing anew" };
    /// The name is in none of the zones that the node serves.
    pub const NOT_AUTHORITATIVE: Self = Self { code: 20, text: "" };
    /// No region is up, and endpoints that are down are served anyway. No specific code fits, so this uses code 0 (RFC
    /// 8914 4.1).
    pub const SERVING_ALL: Self = Self { code: 0, text: "all endpoints down: serving all" };
    /// No region is up, and the endpoints that were last up are served. Code 3 is "Stale Answer".
    pub const SERVING_LAST_GOOD: Self =
        Self { code: 3, text: "all endpoints down: serving the last that were up" };
    pub const SERVING_FALLBACK: Self =
        Self { code: 0, text: "all endpoints down: serving the fallback" };
    pub const SERVING_NODATA: Self = Self { code: 0, text: "all endpoints down: no data" };
    pub const SERVING_SERVFAIL: Self = Self { code: 0, text: "all endpoints down: no answer" };

    /// Returns the length of the encoded EDNS option, in bytes.
    #[inline]
    pub fn length(&self) -> usize {
        6 + self.text.len()
    }
}
