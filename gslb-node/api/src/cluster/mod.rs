//! JSON types for nodes, membership, access control and anycast sites.
//!
//! Each node describes itself in a `node` report. The node that serves a request combines these reports with the
//! replicated state, for example into the `status` of the cluster.

mod access;
mod anycast;
mod audit;
mod expiry;
mod joining;
mod node;
mod node_state;
mod old_meaning;
mod sites;
mod sso;
mod status;
mod takeover;
mod upgrade;
mod verdict;
mod xdp;

pub use access::*;
pub use anycast::*;
pub use audit::*;
pub use expiry::*;
pub use joining::*;
pub use node::*;
pub use node_state::*;
pub use old_meaning::*;
pub use sites::*;
pub use sso::*;
pub use status::*;
pub use takeover::*;
pub use upgrade::*;
pub use verdict::*;
pub use xdp::*;
