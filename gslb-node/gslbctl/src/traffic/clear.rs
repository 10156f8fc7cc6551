//! The `gslbctl clear` command.

use super::active_settings::{active_settings, clear_weight_command, with_hints};
use super::set_weight::SetWeight;
use super::target::{SteeringArgs, Target};
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, ClearRequest};

/// End a drain or forced state, so that health checks determine the state again.
#[derive(Debug, Args)]
#[command(aliases = ["undrain", "unforce"], after_help = "\
The command ends the overrides of all authors. With --expect, it ends only the one that was set at that revision. \
If you and another author both have one, the command needs --expect or --accept ends-drain.

If the region has a runtime weight but no drain or forced state, the command clears that weight, like `set-weight \
--clear`. Another author's weight stays if your own last change to the region was a drain, `force` or `clear`. If \
there is nothing to clear, the command succeeds and lists any other settings of the target. An accepted error rate \
stays until `relearn --clear`.

Examples:
  gslbctl clear fra --wait
  gslbctl clear fra --pool web
  gslbctl clear fra --app shop
  gslbctl clear web-fra-1 --reason \"done\"
  gslbctl clear 192.0.2.0/24
  gslbctl clear fra --reason \"INC-45\" --emergency  # without a quorum
  gslbctl clear fra --expect 1.57  # only the drain set at revision 1.57")]
pub struct Clear {
    #[command(flatten)]
    pub(super) target: Target,
    /// The reason, for the audit trail.
    #[arg(long, default_value = "", hide_default_value = true)]
    pub(super) reason: String,
    #[command(flatten)]
    pub(super) steering: SteeringArgs,
}

impl Clear {
    /// Clears an override. If the target has no override but only a runtime weight, clears that weight instead.
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { target: Target { target, pool, app }, reason, steering } = self;
        let change = ChangeRequest::Clear(ClearRequest {
            target: target.clone(),
            pool: pool.clone(),
            app: app.clone(),
            reason: reason.clone(),
            expect: steering.expect.expect.clone(),
            override_safety: steering.override_safety,
            emergency: steering.emergency,
        });
        let error = match session.change(&change, &steering.how).await {
            Err(error) if error.is_not_found() && app.is_none() => error,
            done => return done,
        };
        let settings = active_settings(&session.client()?, &target).await;
        let weight = clear_weight_command(&target, pool.as_ref().map(|pool| pool.as_str()));
        if !settings.iter().any(|setting| setting.clear_command == weight) || settings.len() > 1 {
            return Err(with_hints(error, &settings));
        }
        let set = SetWeight {
            words: vec![target],
            lasts: None,
            clear: true,
            pool,
            app,
            reason,
            steering,
        };
        set.run(session).await
    }
}
