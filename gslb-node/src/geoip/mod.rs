//! The GeoIP databases of this node: its own files, and those that are rolled out to all nodes.
//!
//! ```text
//! [place] in node.toml, or the feed of an observer -> files ----+
//! routes: upload -> Raft -> rollout: downloads, loads, builds --+-> tables -> serving -> lookup, rule_check
//!                              `-> node report -> leader: activates the rollout; warnings
//! ```

pub(crate) mod feed;
pub(crate) mod files;
pub(crate) mod leader;
pub(crate) mod lookup;
pub(crate) mod rollout;
pub(crate) mod routes;
pub(crate) mod rule_check;
pub(crate) mod startup;
pub(crate) mod tables;
pub(crate) mod warnings;
