//! The declared objects that steer traffic.
//!
//! A `steered` name refers to a `pool` and a `policy`. The policy chooses a `region` for a client, and the pool
//! supplies the endpoints of that region. `all_down` defines the answer when no region is up.

pub mod all_down;
pub mod endpoint;
pub(crate) mod geoip_patch;
pub mod host_name;
pub mod load_limits;
pub mod policy;
pub mod pool;
pub mod pool_entry;
pub mod region;
pub mod region_records;
pub mod share;
pub mod steered;
