//! The `gslbctl audit retention` command.

use crate::change::SettingArgs;
use crate::read::print_staleness;
use crate::values::duration;
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::GetAuditRetention;
use gslb_api::{AuditRetentionReply, AuditRetentionRequest, ChangeRequest};
use gslb_state::audit_retention::Limits;

/// Show or set how long the nodes keep audit records.
#[derive(Debug, Args)]
#[command(after_help = "\
Without options, the command shows the current limits. Setting a limit needs the admin role, and replaces both \
limits.

Every node permanently deletes the records that exceed either limit, except for the newest 1,000. The remaining \
records can still be verified. A new cluster keeps 1,000,000 records, and an upgraded cluster keeps all records.

Examples:
  gslbctl audit retention
  gslbctl audit retention --max-age 400d --max-records 5000000 --reason CHG-7
  gslbctl audit retention --keep-all --reason \"legal hold\"")]
pub(super) struct Retention {
    /// Keep the newest N records; at least 1000.
    #[arg(long, value_name = "N")]
    max_records: Option<u64>,
    /// Keep records for this long, such as 400d; at least 1d.
    #[arg(long, value_name = "TIME", value_parser = duration)]
    max_age: Option<String>,
    /// Remove both limits.
    #[arg(long, conflicts_with_all = ["max_records", "max_age"])]
    keep_all: bool,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Retention {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { max_records, max_age, keep_all, setting } = self;
        if keep_all || max_records.is_some() || max_age.is_some() {
            let request = AuditRetentionRequest { max_records, max_age, reason: setting.reason };
            return session.set(&ChangeRequest::AuditRetention(request), setting.preview, "").await;
        }
        let reply: AuditRetentionReply = session.client()?.get(GetAuditRetention).await?;
        session.output.show(&reply, |o| {
            let limits = Limits { max_records: reply.max_records, max_age_ms: reply.max_age_ms };
            o.line(&format!("audit retention: {limits}"));
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}
