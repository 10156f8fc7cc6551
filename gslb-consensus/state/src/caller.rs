//! The identity and authentication method of the caller that requested a change.

use crate::sso::SignIn;
use serde::{Deserialize, Serialize};
use std::fmt;

/// How a caller authenticated. The order of the variants is part of the stored format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Proof {
    /// A node, or the leader acting on its own. Nodes are trusted because each holds the whole state.
    #[default]
    Node,
    /// An admin certificate, as issued by `cluster init` and `cluster add-admin`.
    AdminCertificate,
    /// A user certificate. Its rights are defined only by the replicated state.
    UserCertificate,
    Token,
    /// A sign-in or an ID token of an OpenID Connect provider. Requires format generation 16.
    Provider(SignIn),
}

/// A caller's authentication method and source address.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Caller {
    pub proof: Proof,
    /// The first 16 hexadecimal digits of the certificate's SHA-256 hash. Empty if no certificate was used.
    pub certificate: String,
    /// The source address as seen by the node, without a port. Empty for nodes.
    pub from: String,
}

impl Caller {
    /// Returns whether the caller is an API client rather than a node.
    pub fn is_operator(&self) -> bool {
        self.proof != Proof::Node
    }
}

impl fmt::Display for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.proof {
            Proof::Node => f.write_str("node"),
            Proof::AdminCertificate | Proof::UserCertificate => {
                write!(f, "certificate {}", self.certificate)
            }
            Proof::Token => f.write_str("token"),
            Proof::Provider(_) => f.write_str("provider"),
        }
    }
}
