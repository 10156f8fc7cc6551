//! Files with the addresses through which a joining node and the members find each other.

use std::path::Path;

use serde::{Deserialize, Serialize};

use gslb_state::KnownNode;

use crate::IdentityError;
use crate::files::{make_dir, read_toml, write_toml};

/// File in the founder's identity directory that lists the initial nodes of the cluster.
pub(super) const FOUNDERS: &str = "founders.toml";

/// File in a node's identity directory that lists the members at the time the node was added, including itself.
pub(super) const MEMBERS: &str = "members.toml";

const FOUNDERS_HEADER: &str = "\
# The first nodes of the cluster: this one founds it, and contacts the others at these addresses. If a port
# changes in the node.toml of one of them, it need not be changed here: that node tells the others.
# This file is not used any more once the cluster exists.

";

const MEMBERS_HEADER: &str = "\
# Addresses of this node and of the others, used only until this node has joined the cluster.

";

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct KnownNodes {
    nodes: Vec<KnownNode>,
}

pub fn save_founders(nodes: &[KnownNode], dir: &Path) -> Result<(), IdentityError> {
    save(nodes, dir, FOUNDERS, FOUNDERS_HEADER)
}

pub fn save_members(nodes: &[KnownNode], dir: &Path) -> Result<(), IdentityError> {
    save(nodes, dir, MEMBERS, MEMBERS_HEADER)
}

fn save(nodes: &[KnownNode], dir: &Path, file: &str, header: &str) -> Result<(), IdentityError> {
    make_dir(dir)?;
    write_toml(dir, file, header, &KnownNodes { nodes: nodes.to_vec() })
}

/// Reads `founders.toml` or `members.toml`. Returns an empty list if the file does not exist.
pub(crate) fn load(dir: &Path, file: &str) -> Result<Vec<KnownNode>, IdentityError> {
    if !dir.join(file).exists() {
        return Ok(Vec::new());
    }
    read_toml(dir, file).map(|known: KnownNodes| known.nodes)
}
