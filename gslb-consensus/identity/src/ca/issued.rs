//! The identity files that the CA issues to a node or an operator.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::IdentityError;
use crate::files::{PUBLIC, SECRET, make_dir, replace_pair, write, write_toml};
use crate::permissions::link_or_copy;
use crate::tls::node_tls::{CERTIFICATE, KEY};

/// Contents of a node's `identity.toml`: the node's identity in human-readable form.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NodeMetadata {
    pub(crate) cluster: String,
    /// The cluster's unique id, 32 hexadecimal digits.
    pub(crate) cluster_uuid: String,
    /// The node's ID. IDs are never reused.
    pub(crate) node_id: u64,
    pub(crate) name: String,
    /// Whether this node bootstraps the cluster. True for exactly one node.
    pub(crate) founder: bool,
    /// Whether the node is an observer, which follows the state feed and takes no part in Raft.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) observer: bool,
    /// Whether the node is a witness, a member that only votes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) witness: bool,
}

/// A newly issued node identity that has not been written to disk yet.
pub struct NodeFiles {
    pub(crate) metadata: NodeMetadata,
    pub(crate) ca_pem: String,
    pub(crate) cert_pem: String,
    pub(crate) key_pem: String,
}

impl NodeFiles {
    /// Sets whether `identity.toml` declares a witness. A witness has the same certificate as any other member.
    #[must_use]
    pub fn with_witness(mut self, is_witness: bool) -> Self {
        self.metadata.witness = is_witness;
        self
    }

    /// Writes `identity.toml`, `ca.pem`, `node.pem` and `node.key` (mode 0600) to a directory.
    pub fn save(&self, dir: &Path) -> Result<(), IdentityError> {
        make_dir(dir)?;
        write(dir, "ca.pem", &self.ca_pem, PUBLIC)?;
        write(dir, CERTIFICATE, &self.cert_pem, PUBLIC)?;
        write(dir, KEY, &self.key_pem, SECRET)?;
        // `identity.toml` is written last, because its presence marks the directory as complete.
        write_toml(dir, "identity.toml", "", &self.metadata)
    }

    /// Writes `ca.pem`, and atomically replaces `node.pem` and `node.key` (mode 0600). A node running with this
    /// directory picks up the new files, and a crash leaves a matching pair.
    pub fn replace(&self, dir: &Path) -> Result<(), IdentityError> {
        make_dir(dir)?;
        write(dir, "ca.pem", &self.ca_pem, PUBLIC)?;
        replace_pair(dir, CERTIFICATE, &self.cert_pem, KEY, &self.key_pem)
    }
}

const ADMIN: [&str; 2] = ["admin.key", "admin.pem"];
const USER: [&str; 2] = ["user.key", "user.pem"];

pub struct AdminFiles {
    pub(super) is_admin: bool,
    pub(crate) ca_pem: String,
    pub(crate) cert_pem: String,
    pub(crate) key_pem: String,
}

impl AdminFiles {
    /// Writes `ca.pem`, `admin.key` (mode 0600) and `admin.pem` to a directory.
    ///
    /// For a user who is not an admin, the files are named `user.key` and `user.pem`. In that case `admin.key` and
    /// `admin.pem` are created as links to them, because released versions wrote the `admin.*` names and scripts may
    /// use them.
    pub fn save(&self, dir: &Path) -> Result<(), IdentityError> {
        make_dir(dir)?;
        write(dir, "ca.pem", &self.ca_pem, PUBLIC)?;
        let [key, certificate] = if self.is_admin { ADMIN } else { USER };
        write(dir, key, &self.key_pem, SECRET)?;
        write(dir, certificate, &self.cert_pem, PUBLIC)?;
        if !self.is_admin {
            for (old, new) in ADMIN.into_iter().zip(USER) {
                link_or_copy(new, &dir.join(old))
                    .map_err(|error| IdentityError::broken(dir, error))?;
            }
        }
        Ok(())
    }
}
