//! The `gslbctl confirm` command, and the output for a pending automatic rollback.

use crate::app::InApp;
use crate::change::SettingArgs;
use crate::print::{Output, Tone, span, utc};
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, ConfirmRequest, RollbackLine};

/// Confirm a change that was applied with --rollback-after, and cancel its automatic rollback.
#[derive(Debug, Args)]
#[command(after_help = "\
The command needs the same permissions as the apply, and it works during a change freeze. It fails if the change has \
already been rolled back. `gslbctl status` shows the revision and the deadline.

Examples:
  gslbctl apply -f traffic.toml --rollback-after 10m
  gslbctl confirm 0.57")]
pub struct Confirm {
    /// The revision of the apply.
    revision: String,
    #[command(flatten)]
    app: InApp,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Confirm {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        self.app
            .check(session, &format!("apply {} to confirm", self.revision), &|app| {
                let mut newest = app
                    .rollback
                    .iter()
                    .map(|it| it.revision)
                    .chain(app.applied.iter().map(|it| it.revision));
                newest.any(|it| [it.to_string(), it.index.to_string()].contains(&self.revision))
            })
            .await?;
        let SettingArgs { reason, preview } = self.setting;
        let change = ChangeRequest::Confirm(ConfirmRequest { revision: self.revision, reason });
        session.set(&change, preview, "").await
    }
}

/// Describes the time until a rollback, such as `in 9m 58s`.
pub(crate) fn time_left(rollback: &RollbackLine, now_ms: u64) -> String {
    match rollback.deadline_ms.saturating_sub(now_ms) {
        0 => "as soon as possible".to_owned(),
        ms => format!("in {}", span(ms)),
    }
}

/// Prints the deadline of a pending rollback, and the commands that end the wait.
pub(crate) fn print_pending(rollback: &RollbackLine, now_ms: u64, output: Output) {
    let RollbackLine { revision, actor, .. } = rollback;
    let (left, deadline) = (time_left(rollback, now_ms), utc(rollback.deadline_ms));
    let app = rollback.app.as_ref().map_or_else(String::new, |app| format!(" to app {app}"));
    let text =
        format!("the apply of {revision}{app} (by {actor}) is rolled back {left} ({deadline})");
    output.paragraph(Tone::Warn, &text);
    output.line(&format!("  to keep it:      gslbctl confirm {revision}"));
    output.line(&format!("  to go back now:  gslbctl undo {revision}"));
}

/// Prints a pending rollback that can be neither committed nor cancelled, because there is no quorum.
pub(crate) fn print_blocked(rollback: &RollbackLine, output: Output) {
    let RollbackLine { revision, actor, .. } = rollback;
    let text = format!(
        "the apply of {revision} (by {actor}) is due to be rolled back at {}. The rollback needs a quorum, and so \
         do confirm and undo: restore the quorum first",
        utc(rollback.deadline_ms)
    );
    output.paragraph(Tone::Warn, &text);
}
