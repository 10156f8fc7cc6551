//! One hash table for the names of all zones, in which a query finds its answer with a single probe.
//!
//! ```text
//! hash -> slot -> record: zone, default, wildcard child, kind | name | (type, answer) ...
//! miss -> the same for each ancestor: the first that exists is the closest encloser
//!           cut -> referral; has a wildcard child -> the wildcard's answer; else NXDOMAIN
//! ```
//!
//! Each name has a *lookup record*, which maps query types to answers. If the query name has none, its ancestors are
//! looked up. Empty non-terminals have lookup records too, so the first ancestor found is the closest encloser (RFC
//! 4592 3.3.1). That ancestor gives a referral if it is a zone cut, the wildcard's answer if it has a wildcard child,
//! and otherwise NXDOMAIN.
//!
//! A lookup record is stored directly after the encoded answers of its name, so a query reads only one or two cache
//! lines. [`home`](Names::home) and [`warm`](Names::warm) prefetch those lines for a whole batch before its first query
//! is answered.
//!
//! This table is the *base*. Names that changed after it was built are in a small *overlay*, which lookups check first.

mod builder;
mod compiled;
mod denial_order;
mod lookup;
mod origin;
mod overlay;
mod proofs;
mod record;
mod slot;

#[cfg(test)]
mod tests;

pub use builder::NamesBuilder;
pub use denial_order::DenialOrder;
pub use lookup::{Names, Negative};
pub use origin::{Origin, Owner};
pub use overlay::Soa;
pub use proofs::{Proofs, RecordBytes};
pub use record::{Kind, NameDraft};
pub use slot::{Denied, Dname, Redirect, RedirectId, Slot, SteeredAlias, SteeredId, SteeredNodata};
