//! The files that identify a node and let it join a cluster.
//!
//! A new node reads a `token_file`, creates its `node_key` and requests a certificate. It saves the addresses of the
//! members (`known_nodes`) and its first configuration (`starter`). `identity` loads the certificate at every start.

pub(crate) mod address;
pub(crate) mod identity;
pub(crate) mod known_nodes;
pub(crate) mod node_key;
pub(crate) mod starter;
pub(crate) mod token_file;
