//! The `gslbctl zone` commands.

mod accept;
mod list;
mod retransfer;

use crate::delegation::CheckDelegation;

commands! {
    /// List zones, check their delegation to the nodes, transfer secondary zones again, and accept held transfers.
    pub enum ZoneCommand {
        List(list::List),
        CheckDelegation(CheckDelegation),
        Retransfer(retransfer::Retransfer),
        Accept(accept::Accept),
    }
}
