//! The `gslbctl zone` commands.

mod accept;
pub(crate) mod export;
pub(crate) mod list;
mod retransfer;

use crate::delegation::CheckDelegation;

commands! {
    /// List zones, check their delegation, and manage the transfers of secondary zones.
    pub enum ZoneCommand {
        List(list::List),
        CheckDelegation(CheckDelegation),
        Retransfer(retransfer::Retransfer),
        Accept(accept::Accept),
        Export(export::Export),
    }
}
