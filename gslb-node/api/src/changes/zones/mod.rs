//! Requests that change dynamic records, TSIG keys and zone transfers.
//!
//! Each file validates the fields of a request and converts them into a command for the replicated state.

pub(super) mod accept_transfer;
pub(super) mod record;
pub(super) mod retransfer;
pub(super) mod secondary;
pub(super) mod tsig_key;
