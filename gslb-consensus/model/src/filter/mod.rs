//! The filters of a policy. Each is one file: its fields, how it is read and written, how it ranks regions and the
//! reason that `explain` gives. [`Filter`] lists them: a new one is a file and its rows there.

mod all;
mod asn;
mod by_cost;
mod client;
mod failover;
mod fence;
mod geo;
mod latency;
mod proximity;
pub(crate) mod subnet;
mod table;
mod weighted;

pub use asn::{Asn, AsnRule};
pub use client::Client;
pub(crate) use client::as_ipv4;
pub use failover::{Failover, FailoverTier, Return, Spill};
pub use fence::{FENCED_OFF, Fence, FenceRule};
pub use geo::{Geo, GeoRule};
pub use latency::Latency;
pub use subnet::Subnet;
pub use table::Filter;
pub use weighted::OWN_WEIGHT;

use table::{About, Kind};
