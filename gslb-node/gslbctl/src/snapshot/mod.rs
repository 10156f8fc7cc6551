//! Saving the agreed state, looking at what was saved, and beginning again from it.

mod contents;
mod hand_over;
mod inspect;
mod restore;
mod save;

pub use contents::open;
pub use restore::{Restore, SnapshotRestore};

commands! {
    /// Back up the agreed state, inspect a backup, or restore one.
    pub enum SnapshotCommand {
        Save(save::Save),
        Inspect(inspect::Inspect),
        Restore(SnapshotRestore),
    }
}
