//! The JSON requests and responses of the API. `gslbctl --json` prints the responses unchanged.
//!
//! Within /v1, fields are only ever added. Times are in ms since 1970, in cluster time. `served` and `revision` are
//! strings such as `1.42`.

/// The header that marks a response's data as outdated. A node that has been removed from the cluster adds it to every
/// response.
pub const REMOVED_HEADER: &str = "gslb-removed";

/// The header of `/livez` on a member that has a quorum and can serve every request.
pub const QUORUM_HEADER: &str = "gslb-quorum";

/// The start of the first line of an exported traffic file. The revision of the exported configuration follows.
pub const EXPORT_HEADER_PREFIX: &str = "# exported from configuration ";

/// The header in which a console forwards its user's address. If the user came through a proxy, it also has the proxy's
/// address.
pub const PERSON_HEADER: &str = "gslb-person";

/// The OpenAPI 3.1 document of the API, generated from [`operations`].
pub const OPENAPI: &str = include_str!("openapi.json");

#[macro_use]
mod string_enum;

pub mod operations;
pub mod shell;
pub mod version;

mod applied;
mod changes;
mod cluster;
mod config;
mod error;
mod findings;
mod health;
mod incidents;
mod read;
mod revision;
mod traffic;
mod wait;
mod zones;

use revision::RevisionText;

pub use applied::*;
pub use changes::*;
pub use cluster::*;
pub use config::*;
pub use error::*;
pub use findings::*;
pub use health::*;
pub use incidents::*;
pub use read::*;
pub use traffic::*;
pub use wait::*;
pub use zones::*;

// Types that the replicated state defines and the API reuses.
pub use gslb_state::nodes::{Budget, DiskPace, Shortage, Space, SpaceLevel};
pub use gslb_state::trail::{Broken, TrailVerification};
