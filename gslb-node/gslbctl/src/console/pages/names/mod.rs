//! The pages of steered names, and of the pools and policies that they use.
//!
//! Every page reads `GET /v1/names`, like `gslbctl names`. `table` filters and formats the lines of the reply.

mod band;
pub(in crate::console) mod list;
pub(in crate::console) mod name;
pub(in crate::console) mod pool_and_policy;
pub(super) mod table;
