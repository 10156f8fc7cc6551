//! What every request passes first: connection, authentication and limits.

pub(crate) mod authenticate;
pub(crate) mod limits;
pub(crate) mod listener;
pub(crate) mod removed;
pub(crate) mod repeats;
pub(crate) mod token;
