//! The JSON of the API: what is sent, what comes back. `gslbctl --json` prints these as they are.
//!
//! Within /v1 fields are only ever added. Times are milliseconds since 1970 by agreed time; `served`
//! and `revision` are texts such as `1.42`.

/// The header of all answers of a node that was removed from the cluster: they are outdated.
pub const REMOVED_HEADER: &str = "gslb-removed";

/// How an exported file begins: behind it stands the configuration that it has.
pub const EXPORTED: &str = "# exported from configuration ";

/// The address of the person for whom a console asks, and of the proxy that it came through, if there is one.
pub const PERSON_HEADER: &str = "gslb-person";

/// The OpenAPI 3.1 document of the API, made from this crate and the routes.
pub const OPENAPI: &str = include_str!("openapi.json");

#[macro_use]
mod string_enum;

pub mod released_text;

mod applied;
mod changes;
mod cluster;
mod config;
mod error;
mod health;
mod read;
mod revision;
mod traffic;
mod wait;
mod zones;

pub use applied::*;
pub use changes::*;
pub use cluster::*;
pub use config::*;
pub use error::*;
pub use health::*;
pub use read::*;
pub use traffic::*;
pub use wait::*;
pub use zones::*;

// What the members themselves say, too.
pub use gslb_state::nodes::{DiskPace, Space, SpaceLevel};
pub use gslb_state::trail::{Broken, Verdict};
