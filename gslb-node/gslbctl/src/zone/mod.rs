//! The `gslbctl zone` commands.

mod list;
mod retransfer;

use crate::delegation::CheckDelegation;

commands! {
    /// List zones, check their delegation to the nodes, and transfer secondary zones again.
    pub enum ZoneCommand {
        List(list::List),
        CheckDelegation(CheckDelegation),
        Retransfer(retransfer::Retransfer),
    }
}
