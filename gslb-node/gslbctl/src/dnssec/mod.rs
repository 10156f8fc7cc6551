//! Commands for signed zones, their keys and the DS records for their parents.

mod disable;
mod ds;
mod enable;
mod hide_names;
mod key_files;
pub(crate) mod next_step;
mod roll;
pub(crate) mod signed_zone;
pub(crate) mod status;
mod zone_key;

use crate::change::PlanOrWait;

commands! {
    /// Sign zones with DNSSEC, roll over their keys, and print their DS records.
    pub enum DnssecCommand {
        #[command(visible_alias = "show")]
        Status(status::Status),
        Enable(enable::Enable),
        Ds(ds::Ds),
        Roll(roll::Roll),
        ZoneKey(zone_key::ZoneKey),
        HideNames(hide_names::HideNames),
        Disable(disable::Disable),
    }
}

/// The options of a change after which the nodes sign a whole zone.
#[derive(Debug, clap::Args)]
#[group(skip)]
struct SigningArgs {
    /// The reason, for the audit trail.
    #[arg(long)]
    reason: String,
    /// Ignore the budget for large changes (admins only; needs --reason).
    #[arg(long, requires = "reason")]
    override_safety: bool,
    #[command(flatten)]
    how: PlanOrWait,
}
