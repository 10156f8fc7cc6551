//! Fetches the DNSSEC state of one zone from the cluster.

use crate::{CtlError, Result, Session};
use gslb_api::operations::GetDnssec;
use gslb_api::{DnssecReply, RolloverLine, RolloverStage, SignedZoneLine, ZoneKeyLine};

/// Returns the key of a signed zone. Fails if the zone is not signed.
pub(super) async fn signed_zone(session: &Session, zone: &str) -> Result<ZoneKeyLine> {
    let key = fetch_key(session, zone).await?;
    key.ok_or_else(|| {
        let zone = zone.trim().trim_end_matches('.');
        let enable = format!("gslbctl dnssec enable {zone} --reason \"...\"");
        CtlError::Usage(format!("{zone} is not signed: {enable}"))
    })
}

/// Returns the key of a zone, or `None` if the zone is unsigned.
pub(super) async fn fetch_key(session: &Session, zone: &str) -> Result<Option<ZoneKeyLine>> {
    let reply: DnssecReply = session.client()?.get(GetDnssec).await?;
    let name = zone.trim().trim_end_matches('.');
    let is_match =
        |line: &&SignedZoneLine| line.zone.trim_end_matches('.').eq_ignore_ascii_case(name);
    let names: Vec<&str> = reply.zones.iter().map(|line| line.zone.as_str()).collect();
    let line = reply.zones.iter().find(is_match).ok_or_else(|| {
        CtlError::Usage(format!("there is no zone {name}, only {}", names.join(", ")))
    })?;
    Ok(line.key.clone())
}

/// Returns whether `other`, the second key of a rollover, is the incoming key. The incoming key will replace the key in
/// the parent's DS record.
pub(crate) fn is_incoming(other: &RolloverLine) -> bool {
    matches!(other.stage, RolloverStage::Next | RolloverStage::Signing)
}
