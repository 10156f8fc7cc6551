//! What every request passes first: connection, authentication and limits.

pub(crate) mod authenticate;
pub(crate) mod consistency;
pub(crate) mod error;
pub(crate) mod extract;
pub(crate) mod lenient_json;
pub(crate) mod limits;
pub(crate) mod listener;
pub(crate) mod off_requests;
pub(crate) mod operator;
pub(crate) mod removed;
pub(crate) mod repeats;
pub(super) mod token;
