//! JSON types for nodes, membership, access control and anycast sites.
//!
//! Each node describes itself in a `node` report. The node that serves a request combines these reports with the
//! replicated state, for example into the `status` of the cluster.

mod access;
mod anycast;
mod audit;
mod certificate;
mod feed;
mod joining;
mod node;
mod pending_change;
mod status;

pub use access::*;
pub use anycast::*;
pub use audit::*;
pub use certificate::*;
pub use feed::*;
pub use joining::*;
pub use node::*;
pub use pending_change::*;
pub use status::*;
