//! Signs answers at compile time, so that no query waits for a signature.
//!
//! `signing` signs RRsets, and `denials` builds the NSEC or NSEC3 chain. `signed_names` signs the answers of steered
//! names in batches. Until an answer is signed, `stand_ins` selects a signed answer to serve instead.

pub(super) mod denials;
pub(super) mod name_hash;
pub(super) mod signed_answers;
pub(super) mod signed_names;
pub mod signing;
mod stand_ins;
