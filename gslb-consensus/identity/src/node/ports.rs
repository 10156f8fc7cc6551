//! The default ports of a node.

pub const DNS_PORT: u16 = 53;
pub const API_PORT: u16 = 8053;
pub const RAFT_PORT: u16 = 8054;
