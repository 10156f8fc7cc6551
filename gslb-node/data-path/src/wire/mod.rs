//! The DNS wire format: parsing queries and writing responses.
//!
//! ```text
//! packet -> header -> question (lower-cased + hashed) -> edns (subnet) -> ... -> opt
//!                                             body (compile time only: compression)
//! ```
//!
//! All functions in this module are pure and work on slices. Parsing a query never allocates. [`body`] does allocate,
//! but it runs only when a zone or decision table is compiled.

pub mod body;
pub mod canonical;
pub mod code;
pub mod cookie;
pub mod ede;
pub mod edns;
pub mod header;
pub mod last_opt;
pub mod name;
pub mod opt;
pub mod question;
pub mod records;
pub mod subnet;
pub mod tsig;
