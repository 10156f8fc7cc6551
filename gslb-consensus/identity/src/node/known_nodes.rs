//! The addresses by which a joining node and the members find each other.

use std::path::Path;

use serde::{Deserialize, Serialize};

use gslb_state::KnownNode;

use crate::IdentityError;
use crate::files::{make_folder, read_toml, write_toml};

/// The nodes that a cluster begins with, in the folder of the one that founds it.
pub(super) const FOUNDERS: &str = "founders.toml";

/// The nodes that there were when one was made, itself among them, in its folder.
pub(super) const MEMBERS: &str = "members.toml";

const FOUNDERS_HEAD: &str = "\
# The first nodes of the cluster: this one founds it, and contacts the others at these addresses. If a port
# changes in the node.toml of one of them, it need not be changed here: that node tells the others.
# This file is not used any more once the cluster exists.

";

const MEMBERS_HEAD: &str = "\
# Addresses of this node and of the others, used only until this node has joined the cluster.

";

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct KnownNodes {
    nodes: Vec<KnownNode>,
}

pub fn save_founders(all: &[KnownNode], dir: &Path) -> Result<(), IdentityError> {
    save(all, dir, FOUNDERS, FOUNDERS_HEAD)
}

pub fn save_members(all: &[KnownNode], dir: &Path) -> Result<(), IdentityError> {
    save(all, dir, MEMBERS, MEMBERS_HEAD)
}

fn save(all: &[KnownNode], dir: &Path, file: &str, head: &str) -> Result<(), IdentityError> {
    make_folder(dir)?;
    write_toml(dir, file, head, &KnownNodes { nodes: all.to_vec() })
}

/// Reads one of the two files; none if it is not there.
pub(crate) fn load(dir: &Path, file: &str) -> Result<Vec<KnownNode>, IdentityError> {
    if !dir.join(file).exists() {
        return Ok(Vec::new());
    }
    read_toml(dir, file).map(|known: KnownNodes| known.nodes)
}
