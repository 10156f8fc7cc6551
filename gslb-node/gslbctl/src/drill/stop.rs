//! The `gslbctl drill stop` command.

use crate::change::PlanOrWait;
use crate::traffic::active_settings;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::SettingsParams;
use gslb_api::operations::ListDrills;
use gslb_api::{ChangeRequest, DrillReport, DrillsReply, StopRequest};
use gslb_model::AppId;

/// Stop a running drill.
#[derive(Debug, Args)]
#[command(visible_alias = "clear", aliases = ["end", "abort", "cancel"], after_help = "\
Traffic returns to the region immediately. With --ramp, it returns in steps during the drill's ramp time.

Examples:
  gslbctl drill stop  # if only one drill is running
  gslbctl drill stop fra --reason \"INC-7\"
  gslbctl drill stop 3 --ramp --wait")]
pub struct Stop {
    /// The drill's number or region; optional if only one drill is running.
    drill: Option<String>,
    /// Choose only among the drills of this app and its pools.
    #[arg(long)]
    app: Option<AppId>,
    /// Return the traffic in steps instead of immediately.
    #[arg(long)]
    ramp: bool,
    /// The reason, for the drill report.
    #[arg(long, default_value = "", hide_default_value = true)]
    reason: String,
    #[command(flatten)]
    how: PlanOrWait,
}

impl Stop {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let id = find_drill(session, self.drill.as_deref(), self.app).await?;
        let stop = StopRequest { id, ramp: self.ramp, reason: self.reason };
        session.change(&ChangeRequest::StopDrill(stop), &self.how).await
    }
}

/// Finds the ID of the drill to stop. `selector` is a drill number, a region or a site. If it is `None`, exactly one
/// drill must be running.
async fn find_drill(session: &Session, selector: Option<&str>, app: Option<AppId>) -> Result<u64> {
    let selector = selector.map(|text| text.trim().to_ascii_lowercase());
    if let Some(id) = selector.as_ref().and_then(|text| text.parse().ok()).filter(|_| app.is_none())
    {
        return Ok(id);
    }
    let client = session.client()?;
    let params = SettingsParams { app, ..SettingsParams::default() };
    let mut reply: DrillsReply = client.get_with(ListDrills, &params).await?;
    reply
        .running
        .retain(|drill| params.app.is_none() || drill.app.is_some() || drill.pool.is_some());
    let target = |drill: &DrillReport| drill.site.as_ref().unwrap_or(&drill.region).clone();
    let is_selected = |drill: &&DrillReport| {
        selector.as_ref().is_none_or(|name| {
            target(drill).eq_ignore_ascii_case(name) || drill.id.to_string() == *name
        })
    };
    let selected: Vec<&DrillReport> = reply.running.iter().filter(is_selected).collect();
    match (&selected[..], selector) {
        ([drill], _) => Ok(drill.id),
        ([], None) => Err(CtlError::Usage("no drill is running".to_owned())),
        ([], Some(region)) => {
            let settings = active_settings(&client, &region).await;
            let hints: String = settings.iter().map(|setting| setting.hint()).collect();
            Err(CtlError::Usage(format!("no drill is running on {region}{hints}")))
        }
        (several, _) => {
            let named = several.iter().map(|drill| format!("{} on {}", drill.id, target(drill)));
            let named = named.collect::<Vec<_>>().join(", ");
            Err(CtlError::Usage(format!("several drills are running, name one of them: {named}")))
        }
    }
}
