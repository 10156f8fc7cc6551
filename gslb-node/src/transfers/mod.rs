//! What the nodes ask other DNS servers for zone transfers.
//!
//! ```text
//! notify    a new serial is served here -> NOTIFY to each secondary, until it answers
//! refresh   SOA of each primary -> a later serial? -> IXFR, or else AXFR -> received -> the zone
//!             both by exchange: a request, signed, and its answers, checked
//! ```

mod connection;
mod exchange;
mod notify;
mod received;
mod refresh;
mod schedule;

pub(crate) use notify::notify_secondaries;
pub(crate) use refresh::refresh;
pub(crate) use schedule::Schedule;
