//! JSON types that show where clients are routed, and why.
//!
//! The inputs of routing are `weights`, `geoip` and `latency`. `explanation` and `decision` trace the answer for one
//! client. `clients`, `countries`, `load`, `last_hour`, `names`, `outcome` and `queries` report the resulting traffic.
//! `region_loss` forecasts the traffic after a failure.

pub(crate) mod basis;
mod clients;
mod countries;
mod decision;
mod emergency;
mod explanation;
mod geoip;
mod last_hour;
mod latency;
mod load;
mod names;
mod outcome;
mod queries;
mod region_loss;
mod settings;
mod stuck_names;
mod weights;

pub use basis::{Basis, TrafficShares};
pub use clients::*;
pub use countries::*;
pub use decision::*;
pub use emergency::*;
pub use explanation::*;
pub use geoip::*;
pub use last_hour::*;
pub use latency::*;
pub use load::*;
pub use names::*;
pub use outcome::*;
pub use queries::*;
pub use region_loss::*;
pub use settings::*;
pub use stuck_names::*;
pub use weights::*;
