//! What the authority hands out: the files of a node's or an operator's identity.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::IdentityError;
use crate::files::{PUBLIC, SECRET, make_folder, replace_pair, write, write_toml};
use crate::permissions::second_name;
use crate::tls::node_tls::{CERTIFICATE, KEY};

/// `identity.toml` of a node: who it is, in words that a person can read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NodeCard {
    pub(crate) cluster: String,
    /// The cluster's unique id, 32 hexadecimal digits.
    pub(crate) cluster_uuid: String,
    /// The node's number; never given to another node.
    pub(crate) node_id: u64,
    pub(crate) name: String,
    /// Whether this node starts the cluster; true for exactly one.
    pub(crate) founder: bool,
    /// Whether it is an observer: it follows the feed and has no part in Raft.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) observer: bool,
}

/// A freshly issued identity of a node, not yet on disk.
pub struct NodeFiles {
    pub(crate) card: NodeCard,
    pub(crate) ca_pem: String,
    pub(crate) cert_pem: String,
    pub(crate) key_pem: String,
}

impl NodeFiles {
    /// Writes `identity.toml`, `ca.pem`, `node.pem` and `node.key` (0600) into a folder.
    pub fn save(&self, dir: &Path) -> Result<(), IdentityError> {
        make_folder(dir)?;
        write(dir, "ca.pem", &self.ca_pem, PUBLIC)?;
        write(dir, CERTIFICATE, &self.cert_pem, PUBLIC)?;
        write(dir, KEY, &self.key_pem, SECRET)?;
        // Last: a folder with this file is complete.
        write_toml(dir, "identity.toml", "", &self.card)
    }

    /// Writes `ca.pem`, and replaces `node.pem` and `node.key` (0600) together, so that a node that
    /// runs with this folder takes them, and a crash leaves a pair that fits.
    pub fn replace(&self, dir: &Path) -> Result<(), IdentityError> {
        make_folder(dir)?;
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
    /// Writes `ca.pem`, `admin.key` (0600) and `admin.pem` into a folder; of a user `user.key` and `user.pem`, with the
    /// others as links to them, which released versions wrote and scripts may name.
    pub fn save(&self, dir: &Path) -> Result<(), IdentityError> {
        make_folder(dir)?;
        write(dir, "ca.pem", &self.ca_pem, PUBLIC)?;
        let [key, certificate] = if self.is_admin { ADMIN } else { USER };
        write(dir, key, &self.key_pem, SECRET)?;
        write(dir, certificate, &self.cert_pem, PUBLIC)?;
        if !self.is_admin {
            for (old, new) in ADMIN.into_iter().zip(USER) {
                second_name(new, &dir.join(old))
                    .map_err(|error| IdentityError::broken(dir, error))?;
            }
        }
        Ok(())
    }
}
