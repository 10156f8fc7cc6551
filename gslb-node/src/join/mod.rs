//! `gslb-node --join`: joins a node to a cluster with a token.
//!
//! ```text
//!  token file (cluster, CA, secret) ---------+
//!  node.key (created here, never sent) ------+--> POST /join --> node ID, certificate, cluster key
//!                                                                                        |
//!  identity directory: cluster.key, node.toml, ca.pem, node.pem, identity.toml (last) <--+
//! ```
//!
//! `gslbctl node invite` writes a [`TokenFile`](gslb_identity::TokenFile), and [`join`] does the rest. The token is
//! only sent to a server whose certificate the cluster's CA signed. An interrupted join can safely be repeated: the
//! same key gets the same node ID, and a complete identity directory is left unchanged.

mod admit;
mod error;
mod request_join;

pub use admit::{Place, join};
pub use error::JoinError;
