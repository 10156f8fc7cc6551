//! The nodes themselves: who is one, who joins, and backups of what they agree on.

pub(crate) mod access;
pub(crate) mod joining;
pub(crate) mod nodes;
