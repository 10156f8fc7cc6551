//! The `gslbctl emergency` commands, which list emergency changes and acknowledge the dropped ones.
//!
//! The commands of `traffic` make these changes, through `change::emergency`.

mod acknowledge;
mod list;

commands! {
    /// List the changes that were made without a quorum, and acknowledge those that were dropped.
    pub enum EmergencyCommand {
        List(list::List),
        Acknowledge(acknowledge::Acknowledge),
    }
}
