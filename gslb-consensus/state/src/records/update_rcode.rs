//! The RCODEs that refusals of dynamic updates carry (RFC 2136 2.2).
//!
//! A refusal is part of the replicated state and has no field for an RCODE, so the mnemonic precedes its message.
//! Only this module writes and reads that prefix.

use crate::{RefusalCode, Reply};
use std::fmt;

/// The RCODE of an update whose prerequisite failed or whose name is outside the zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpdateRcode {
    /// A name that must exist does not.
    NxDomain,
    /// A name that must not exist does.
    YxDomain,
    /// An RRset that must not exist does.
    YxRrset,
    /// An RRset that must exist does not, or has other data.
    NxRrset,
    /// A name is outside the zone.
    NotZone,
}

impl UpdateRcode {
    const ALL: [Self; 5] =
        [Self::NxDomain, Self::YxDomain, Self::YxRrset, Self::NxRrset, Self::NotZone];

    /// Reads the RCODE from the message of a refusal. Returns `None` if the refusal has none.
    pub fn from_refusal(message: &str) -> Option<Self> {
        let (prefix, _) = message.split_once(':')?;
        Self::ALL.into_iter().find(|rcode| rcode.mnemonic() == prefix)
    }

    /// Builds a refusal that carries this RCODE.
    pub(super) fn refusal(self, reason: impl fmt::Display) -> Reply {
        let code = match self {
            Self::NxDomain | Self::NxRrset => RefusalCode::NotFound,
            Self::YxDomain | Self::YxRrset => RefusalCode::Conflict,
            Self::NotZone => RefusalCode::Invalid,
        };
        Reply::refused(code, format!("{}: {reason}", self.mnemonic()))
    }

    fn mnemonic(self) -> &'static str {
        match self {
            Self::NxDomain => "NXDOMAIN",
            Self::YxDomain => "YXDOMAIN",
            Self::YxRrset => "YXRRSET",
            Self::NxRrset => "NXRRSET",
            Self::NotZone => "NOTZONE",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_keep_released_bytes() {
        for (rcode, code, message) in [
            (UpdateRcode::NxDomain, RefusalCode::NotFound, "NXDOMAIN: reason"),
            (UpdateRcode::YxDomain, RefusalCode::Conflict, "YXDOMAIN: reason"),
            (UpdateRcode::YxRrset, RefusalCode::Conflict, "YXRRSET: reason"),
            (UpdateRcode::NxRrset, RefusalCode::NotFound, "NXRRSET: reason"),
            (UpdateRcode::NotZone, RefusalCode::Invalid, "NOTZONE: reason"),
        ] {
            assert_eq!(rcode.refusal("reason"), Reply::refused(code, message));
            assert_eq!(UpdateRcode::from_refusal(message), Some(rcode));
        }
        assert_eq!(UpdateRcode::from_refusal("a.example.: too many records"), None);
    }
}
