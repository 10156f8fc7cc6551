//! The `gslbctl dnssec disable` command.

use super::signed_zone::fetch_key;
use crate::change::Wait;
use crate::confirm;
use crate::delegation::server_address;
use crate::print::utc;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, DisableZoneRequest, DisablingLine};
use gslb_dns_client::parent::ds_at_parent;
use std::net::SocketAddr;

/// Stop signing a zone, after its DS record has expired from caches.
#[derive(Debug, Args)]
#[command(after_help = "\
Steps:
  1. Run this command. The zone publishes a CDS record that requests the removal
     of the DS record. If the parent ignores CDS, remove the DS record yourself.
  2. If `dnssec status` still shows \"remove\" afterwards, run this command again.
     It queries the parent to confirm that the DS record is gone.
  3. The cluster stops signing when the DS record and the keys have expired from
     caches. `dnssec status` shows that time.

Until the last step, `dnssec enable` keeps the zone signed. It creates a new key if the DS record was already seen \
to be gone, and otherwise keeps the same key.

Examples:
  gslbctl dnssec disable shop.example --reason \"CHG-1235\"
  gslbctl dnssec disable shop.example --parent 192.0.2.53 --reason \"CHG-1235\"
  gslbctl dnssec disable shop.example --force --reason \"keys lost\"")]
pub struct Disable {
    /// The zone.
    zone: String,
    /// A name server of the parent zone, as ADDRESS or ADDRESS:PORT; repeatable.
    #[arg(long, value_name = "ADDRESS", value_parser = server_address)]
    parent: Vec<SocketAddr>,
    /// Stop signing immediately. Validating resolvers then reject the whole zone until its DS record and keys expire
    /// from their caches.
    #[arg(long)]
    force: bool,
    /// The reason, for the audit trail.
    #[arg(long)]
    reason: String,
    #[command(flatten)]
    wait: Wait,
}

impl Disable {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { zone, parent, force, reason, wait } = self;
        let key = fetch_key(session, &zone).await?;
        // For an unsigned zone, send the normal request: the node replies that there is nothing to do.
        let force = force && key.is_some();
        if force {
            if confirm::is_interactive() {
                confirm::confirm(&format!(
                    "This removes the signatures and the key of {zone} immediately. If its parent has or recently \
                     had a DS record, validating resolvers reject every answer until that record and the keys \
                     expire from their caches."
                ))?;
            }
            let request = DisableZoneRequest { zone, force, ds_removed: false, reason };
            let change = ChangeRequest::DisableZone(request);
            return session.apply_change(&change, &wait).await;
        }
        let is_first_step = key.as_ref().is_some_and(|key| key.disabling.is_none());
        let ds_removed = match key.and_then(|key| key.disabling) {
            None => false,
            Some(DisablingLine { until_ms: Some(until_ms), .. }) => {
                return Err(CtlError::Usage(format!(
                    "wait: {zone} stays signed until {}, when its DS record and keys have expired from caches. The \
                     cluster continues automatically",
                    utc(until_ms)
                )));
            }
            Some(_) => {
                let records = ds_at_parent(&zone, &parent).await.map_err(|reason| {
                    CtlError::Usage(format!("cannot query the DS records at the parent: {reason}"))
                })?;
                if let Some(tag) = records.tags().first() {
                    return Err(CtlError::Usage(format!(
                        "the parent of {zone} still has a DS record for key {tag}: have it removed, then run this again"
                    )));
                }
                true
            }
        };
        let disable = DisableZoneRequest { zone, force, ds_removed, reason };
        session.apply_change(&ChangeRequest::DisableZone(disable.clone()), &wait).await?;
        if is_first_step {
            report_missing_ds(session, disable, &parent).await;
        }
        Ok(())
    }
}

/// Queries the parent for DS records. If there are none, reports their removal to the cluster at once. This report is
/// the second step of disabling DNSSEC, after which `dnssec enable` would create a new key.
///
/// Errors are ignored, because either the leader has already taken this step, or `dnssec status` shows the step as
/// pending.
async fn report_missing_ds(session: &Session, request: DisableZoneRequest, parent: &[SocketAddr]) {
    let is_missing =
        ds_at_parent(&request.zone, parent).await.is_ok_and(|records| records.tags().is_empty());
    if let (true, Ok(client)) = (is_missing, session.client()) {
        let change = ChangeRequest::DisableZone(DisableZoneRequest { ds_removed: true, ..request });
        let _ = client.change(&change).await;
    }
}
