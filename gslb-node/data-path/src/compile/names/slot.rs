//! The answer for a name and query type, packed into 32 bits.

use crate::compile::bodies::BodyId;

/// The index of a steered name in [`Published::steered`](crate::compile::Published::steered).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct SteeredId(pub u32);

/// The answer for a name and query type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Slot {
    /// A static body: see [`Names::body`](super::Names::body).
    Body(BodyId),
    /// A steered answer, which is chosen for each client.
    Steered(SteeredId),
    /// A redirect that is resolved at query time: see [`Names::redirect`](super::Names::redirect).
    Redirect(RedirectId),
}

/// The index of a [`Redirect`] among the redirects of all zones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RedirectId(pub(super) u32);

/// A redirection to another name whose answer is known only at query time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Redirect {
    Below(Dname),
    Alias(SteeredAlias),
}

/// A CNAME chain that ends at a steered name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SteeredAlias {
    pub aliases: BodyId,
    /// The NODATA answers, which start with the CNAME records.
    pub nodata: SteeredNodata,
    pub to: SteeredId,
}

/// The record types that a NODATA answer of a steered name denies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Denied {
    /// All steered types.
    Steered,
    /// Only AAAA. Resolvers derive further answers from a signed denial (RFC 8198), so it must still list A.
    Aaaa,
}

/// The NODATA answers of a steered name, for the times when it has no records to serve.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SteeredNodata {
    pub steered: Option<BodyId>,
    pub aaaa: Option<BodyId>,
}

impl SteeredNodata {
    pub fn get(self, denied: Denied) -> Option<BodyId> {
        match denied {
            Denied::Steered => self.steered,
            Denied::Aaaa => self.aaaa,
        }
    }
}

/// A DNAME record, which redirects the names below its owner (RFC 6672).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dname {
    /// Length of the owner name in wire format.
    pub owner_length: u8,
    pub ttl: u32,
    /// The name that replaces the owner, in wire format.
    pub target: Box<[u8]>,
    /// The RDATA of the record's RRSIGs. Empty in an unsigned zone.
    pub signatures: Box<[Box<[u8]>]>,
}

const STEERED: u32 = BodyId::LIMIT;
/// Tag bit that, together with [`STEERED`], marks a [`Redirect`] instead of a steered name.
const REDIRECT: u32 = 1 << 30;

impl Slot {
    /// The answer for every name in a signed zone whose key is unavailable. No real [`Redirect`] has this ID.
    pub(in crate::compile) const NO_KEY: Self = Self::Redirect(RedirectId(REDIRECT - 2));
    /// The answer for every name in a secondary zone that has no records.
    pub(crate) const NO_RECORDS: Self = Self::Redirect(RedirectId(REDIRECT - 3));

    pub(crate) fn number(self) -> u32 {
        match self {
            Self::Body(id) => id.0,
            Self::Steered(SteeredId(id)) => STEERED | id,
            Self::Redirect(RedirectId(id)) => STEERED | REDIRECT | id,
        }
    }

    #[inline]
    pub(super) fn from_number(number: u32) -> Self {
        if number & STEERED == 0 {
            Self::Body(BodyId(number))
        } else if number & REDIRECT != 0 {
            Self::Redirect(RedirectId(number & !(STEERED | REDIRECT)))
        } else {
            Self::Steered(SteeredId(number & !STEERED))
        }
    }
}
