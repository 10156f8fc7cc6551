//! The `gslbctl undo` command.

use super::send::{SendArgs, Source};
use crate::{Result, Session};
use clap::Args;

/// Undo the newest apply, or any change by its revision.
#[derive(Debug, Args)]
#[command(after_help = "\
Works for an apply, weight, override, safety rule, drill schedule, autopilot setting, record, DNS \
update or key, and the role of a user or node. Undoing an apply also restores the overrides and runtime weights that it ended.
Later changes are kept; if they touch the same objects, the undo is refused. To redo a change, undo \
its undo.

Examples:
  gslbctl undo --plan                             preview: what would change
  gslbctl undo --wait
  gslbctl undo 0.57                               the change made at 0.57
  gslbctl undo 0.42 --reason \"INC-7: wrong file\"  an older apply")]
pub struct Undo {
    /// Revision of the change (see `gslbctl history`) [default: the newest apply not yet undone].
    revision: Option<String>,
    /// Refuse unless the configuration last changed at this revision.
    #[arg(long, value_name = "REV")]
    expect: Option<String>,
    #[command(flatten)]
    sending: SendArgs,
}

impl Undo {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        self.sending.send(session, &Source::Undo(self.revision), self.expect, false).await
    }
}
