//! The `gslbctl secondary add` command.

use crate::change::SettingArgs;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, SecondaryRequest};

/// Allow a secondary server to transfer zones, or change its settings.
#[derive(Debug, Args)]
#[command(after_help = "\
For each steered name, a secondary receives the most likely answer of a client at --place. Signed zones are \
transferred with their signatures.

Examples:
  gslbctl key add ns2 > ns2.key
  gslbctl secondary add ns2 --key ns2 --notify 198.51.100.7 --place DE
  gslbctl secondary add provider --zone shop.example --from 203.0.113.0/28 \\
    --notify 203.0.113.1")]
pub struct Add {
    /// The secondary's name.
    name: String,
    /// A zone that the secondary may transfer; repeatable [default: all zones].
    #[arg(long = "zone", value_name = "ZONE", value_delimiter = ',')]
    zones: Vec<String>,
    /// The TSIG key with which the secondary must sign its requests.
    #[arg(long, required_unless_present = "from")]
    key: Option<String>,
    /// An address or prefix from which the secondary must connect; repeatable.
    #[arg(long, value_name = "PREFIX", value_delimiter = ',')]
    from: Vec<String>,
    /// An address to send NOTIFY messages to; repeatable.
    #[arg(long, value_name = "ADDRESS[:PORT]", value_delimiter = ',')]
    notify: Vec<String>,
    /// The country or address of the secondary's typical client [default: an unknown location].
    #[arg(long)]
    place: Option<String>,
    /// Transfer failovers, failbacks and drills [default: true with --notify].
    #[arg(long, value_name = "BOOL", hide_possible_values = true, requires_if("true", "notify"))]
    #[arg(num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    follow_health: Option<bool>,
    /// Omit steered names from transfers. The secondary then answers that these names do not exist.
    #[arg(long, conflicts_with = "place")]
    without_steered: bool,
    /// Refuse transfers to this secondary that do not use TLS.
    #[arg(long)]
    tls_only: bool,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Add {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self {
            name,
            zones,
            key,
            from,
            notify,
            place,
            without_steered,
            tls_only,
            follow_health,
            setting,
        } = self;
        if follow_health == Some(true) && without_steered {
            let message = "--follow-health cannot be used with --without-steered";
            return Err(CtlError::Usage(message.to_owned()));
        }

        let SettingArgs { reason, preview } = setting;
        let next = if notify.is_empty() {
            "Without --notify, it gets no failovers, and other changes only at the refresh of the SOA record."
        } else {
            "gslbctl secondary list shows its transfers."
        };
        let request = SecondaryRequest {
            name,
            zones,
            key,
            from,
            notify,
            place,
            without_steered,
            tls_only,
            follow_health,
            reason,
        };
        session.set(&ChangeRequest::Secondary(request), preview, next).await
    }
}
