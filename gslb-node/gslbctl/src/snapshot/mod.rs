//! Commands that save, inspect and restore backups of the replicated state.

mod contents;
mod fetch;
mod hand_over;
mod inspect;
mod restore;
mod save;

pub use contents::open;
pub use restore::{Restore, SnapshotRestore};

commands! {
    /// Save, inspect and restore backups of the cluster's state.
    pub enum SnapshotCommand {
        Save(save::Save),
        #[command(visible_alias = "show")]
        Inspect(inspect::Inspect),
        List(fetch::List),
        Cat(fetch::Cat),
        Restore(SnapshotRestore),
    }
}
