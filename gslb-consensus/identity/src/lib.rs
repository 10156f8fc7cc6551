//! Who is who: the cluster's certificate authority and the certificates it gives out.
//!
//! ```text
//!   gslbctl cluster init            gslbctl node add
//!        Authority::create  ----------> issue_node  --> NodeFiles --> identity folder of a node
//!              |             issue_admin, issue_user -> AdminFiles -> folder of an operator
//!              v                                            |
//!        ca.pem, ca.key (0600, stays here)                  v
//!            files replaced -> reload -> Identity::load -> server_config / client_config (TLS 1.3)
//!                                                            |
//!   a peer's certificate  --- peer_of ---> Peer::Node(3) | Peer::Admin("ann") | Peer::User("bo")
//!
//!  gslbctl cluster issuer                          gslb-node --join
//!        Authority --> IssuingKey, sealed under ClusterKey --> agreed state --> sign <-- NodeKey
//! ```
//!
//! A certificate says what it is in a URI: `gslb://<cluster uuid>/node/<id>`, `.../admin/<name>` or
//! `.../user/<name>`, an observer's `.../observer/<id>`. An admin's has all rights, unless the agreed state says less; a user's has those
//! that the agreed state says.
//! A node's certificate also names `n<id>.<cluster>.gslb.internal`: nodes dial each other by that
//! name, so that reaching the wrong node fails in the handshake, before a byte of Raft is sent.

pub mod crypto;
pub mod token;

mod address;
mod admin;
mod authority;
mod certificate_files;
mod cluster_key;
mod error;
mod files;
mod issued;
mod issuing_key;
mod known_nodes;
mod node;
mod node_key;
mod node_tls;
mod peer;
mod permissions;
mod ports;
mod starter;
mod succession;
mod tls;
mod tls_trouble;
mod token_file;
mod validity;
mod zone_key;

pub use address::{Dialable, host_of, hosts_of, is_dialable};
pub use admin::AdminIdentity;
pub use authority::Authority;
pub use certificate_files::CertificateFiles;
pub use cluster_key::ClusterKey;
pub use error::IdentityError;
pub use issued::{AdminFiles, NodeFiles};
pub use issuing_key::{IssuingKey, NodeName};
pub use known_nodes::{save_founders, save_members};
pub use node::Identity;
pub use node_key::{Admission, NodeKey, key_of_request};
pub use peer::Peer;
pub use permissions::{create_new, create_private_folder, make_private};
pub use ports::{API_PORT, DNS_PORT, RAFT_PORT};
pub use starter::{Starter, starter_file};
pub use tls_trouble::{TlsTrouble, tls_trouble, with_causes};
pub use token_file::TokenFile;
pub use validity::Validity;
pub use zone_key::{KeyParts, ZoneKey};

pub use authority::random_uuid;
pub use files::{PendingFile, create_anew, write_atomic};
pub use node_tls::NodeTls;
pub use peer::node_of_host;

#[cfg(test)]
mod issuing_tests;
#[cfg(test)]
mod reload_tests;
