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

mod access;
mod anycast;
mod applied;
mod audit;
mod certificate;
mod changes;
mod clients;
mod config;
mod decision;
mod dnssec;
mod drill;
mod error;
mod explanation;
mod feed;
mod forecast;
mod health;
mod health_state;
mod history;
mod joining;
mod keys;
mod latency;
mod load;
mod node;
mod pending_change;
mod place_data;
mod plan;
mod probes;
mod queries;
mod read;
mod records;
mod removal;
mod revision;
mod rule;
mod schedule;
mod secondaries;
mod status;
mod staying;
mod traffic;
mod wait;
mod weights;
mod zones;

pub use access::*;
pub use anycast::*;
pub use applied::*;
pub use audit::*;
pub use certificate::*;
pub use changes::*;
pub use clients::*;
pub use config::*;
pub use decision::*;
pub use dnssec::*;
pub use drill::*;
pub use error::*;
pub use explanation::*;
pub use feed::*;
pub use forecast::*;
pub use health::*;
pub use health_state::*;
pub use history::*;
pub use joining::*;
pub use keys::*;
pub use latency::*;
pub use load::*;
pub use node::*;
pub use pending_change::*;
pub use place_data::*;
pub use plan::*;
pub use probes::*;
pub use queries::*;
pub use read::*;
pub use records::*;
pub use removal::*;
pub use rule::*;
pub use schedule::*;
pub use secondaries::*;
pub use status::*;
pub use staying::*;
pub use traffic::*;
pub use wait::*;
pub use weights::*;
pub use zones::*;

// What the members themselves say, too.
pub use gslb_state::nodes::{DiskPace, Space, SpaceLevel};
pub use gslb_state::trail::{Broken, Verdict};
