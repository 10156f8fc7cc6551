//! JSON types for applying, previewing and undoing configuration changes.
//!
//! A client sends a traffic `file`. A `plan` previews the effect of a change, including the names that it removes
//! (`removal`) and the answers that it changes (`answer_changes`). Applied changes appear in the `history`.

mod answer_changes;
mod apps;
mod file;
mod history;
mod plan;
mod probes;
mod removal;
mod rollback;
mod rule;

pub use answer_changes::*;
pub use apps::*;
pub use file::*;
pub use history::*;
pub use plan::*;
pub use probes::*;
pub use removal::*;
pub use rollback::*;
pub use rule::*;
