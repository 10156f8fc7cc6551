//! Identities of nodes and operators: the cluster's certificate authority (CA) and the certificates that it issues.
//!
//! ```text
//!   gslbctl cluster init            gslbctl node add
//!        Authority::create  ----------> issue_node  --> NodeFiles --> node directory
//!              |             issue_admin, issue_user -> AdminFiles -> operator directory
//!              v                                            |
//!        ca.pem, ca.key (0600, stays here)                  v
//!            files replaced -> reload -> Identity::load -> server_config / client_config (TLS 1.3)
//!                                                            |
//!   a peer's certificate  --- peer_of ---> Peer::Node(3) | Peer::Admin("ann") | Peer::User("bo")
//!
//!  gslbctl cluster issuer                          gslb-node --join
//!        Authority --> IssuingKey, encrypted with ClusterKey --> replicated state --> sign <-- NodeKey
//! ```
//!
//! A certificate carries its role in a URI: `gslb://<cluster uuid>/node/<id>`, `.../admin/<name>`, `.../user/<name>` or
//! `.../observer/<id>`. An admin has all permissions unless the replicated state restricts them. A user has only the
//! permissions that the replicated state grants.
//!
//! A node's certificate also names `n<id>.<cluster>.gslb.internal`. Nodes use that name as the TLS server name when
//! they connect to each other. A connection to the wrong node therefore fails in the TLS handshake, before any Raft
//! data is sent.

pub mod crypto;

mod admin;
mod ca;
mod error;
mod files;
mod node;
mod permissions;
mod secrets;
mod tls;

pub use secrets::token;

pub use admin::AdminIdentity;
pub use ca::authority::{Authority, USER_LIFETIME};
pub use ca::issued::{AdminFiles, NodeFiles};
pub use ca::issuing_key::{IssuingKey, NodeName};
pub use ca::validity::Validity;
pub use error::IdentityError;
pub use node::address::{API_PORT, DNS_PORT, Dialable, RAFT_PORT, host_of, hosts_of, is_dialable};
pub use node::identity::Identity;
pub use node::known_nodes::{save_founders, save_members};
pub use node::node_key::{Admission, NodeKey, key_of_request};
pub use node::starter::{Starter, starter_file};
pub use node::token_file::TokenFile;
pub use permissions::{create_new, create_private_dir, make_private};
pub use secrets::cluster_key::ClusterKey;
pub use secrets::zone_key::{KeyParts, ZoneKey};
pub use tls::certificate_files::CertificateFiles;
pub use tls::handshake_errors::{TlsTrouble, classify_tls_error, with_causes};
pub use tls::peer::Peer;

pub use ca::authority::random_uuid;
pub use files::{PendingFile, recreate_file, write_atomic};
pub use tls::node_tls::NodeTls;
pub use tls::peer::node_of_host;
