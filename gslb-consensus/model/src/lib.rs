//! The configuration: what an operator declares and the nodes agree on.
//!
//! ```text
//! zone ----- static records              monitor ---- how an endpoint is probed
//!  |                                        |
//! name --- pool --- endpoint --- region    pool
//!  |                                        |
//! policy --- filters                      endpoints over regions
//! ```
//!
//! Everything here is pure: no clock, file, thread or socket. [`document`] reads and writes the TOML
//! form; [`check`] holds the rules that a whole [`Config`] must keep; [`limits`] has every bound.

#![allow(
    clippy::cast_possible_truncation,
    reason = "numbers are read within their declared bounds"
)]

pub mod all_down;
pub mod check;
pub mod config;
pub mod differing;
pub mod digest;
pub mod document;
pub mod encoding;
pub mod endpoint;
pub mod fault;
pub mod filter;
pub mod id;
pub mod indexed;
pub mod latency;
pub mod limits;
pub mod load_limits;
pub mod looked_up;
pub mod moment;
pub mod monitor;
pub mod name;
pub mod place_patch;
pub mod policy;
pub mod pool;
pub mod record;
pub mod region;
pub mod region_records;
pub mod server_address;
pub mod share;
pub mod signing;
pub mod steered;
#[doc(hidden)]
pub mod stored;
mod wire_name;
pub mod zone;

pub use all_down::{AllDown, Fallback};
pub use config::Config;
pub use differing::differing;
pub use endpoint::{Endpoint, Target};
pub use fault::{Fault, Faults};
pub use filter::{
    Client, FENCED_OFF, Failover, FailoverTier, Fence, FenceRule, Filter, Geo, GeoRule, Latency,
    OWN_WEIGHT, Return, Spill, Subnet,
};
pub use id::{EndpointId, MonitorId, PolicyId, PoolId, RegionId};
pub use load_limits::LoadLimits;
pub use monitor::{Check, Monitor};
pub use name::DnsName;
pub use place_patch::PlacePatch;
pub use policy::Policy;
pub use pool::Pool;
pub use record::{Record, RecordRef};
pub use region::{PerRegion, Region};
pub use share::Share;
pub use signing::SigningAlgorithm;
pub use steered::SteeredName;
pub use zone::Zone;
