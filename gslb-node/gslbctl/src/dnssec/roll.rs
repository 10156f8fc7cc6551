//! The `gslbctl dnssec roll` command.

use super::signed_zone::{is_incoming, signed_zone};
use crate::change::Wait;
use crate::delegation::{parse_dnskey, server_address};
use crate::print::utc;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::{
    ChangeRequest, DS_TTL_S, RolloverRequest, RolloverStage, RolloverStep, ZoneKeyLine,
};
use gslb_dns_client::keys::Validation;
use gslb_dns_client::parent::{ParentDs, ds_at_parent};
use std::net::SocketAddr;

/// Start a KSK rollover, or continue it after the parent has published the new DS record.
#[derive(Debug, Args)]
#[command(after_help = "\
Steps:
  1. Run this command to publish a new KSK. The cluster signs with the new key
     as soon as caches have it.
  2. `dnssec ds ZONE` then prints the new DS record. Replace the old DS record
     in the parent zone with the new one.
  3. If `dnssec status` still shows \"replace key\" afterwards, run this command
     again. It queries the parent to confirm the new DS record.

`gslbctl dnssec status` shows what the rollover is waiting for.

Examples:
  gslbctl dnssec roll shop.example --reason \"yearly\"
  gslbctl dnssec roll shop.example --every 365d --reason \"policy\"
  gslbctl dnssec roll shop.example --abandon --reason \"CHG-1236\"")]
pub struct Roll {
    /// The zone.
    zone: String,
    /// A name server of the parent zone, as ADDRESS or ADDRESS:PORT; repeatable.
    #[arg(long, value_name = "ADDRESS", value_parser = server_address)]
    parent: Vec<SocketAddr>,
    /// The algorithm of the new key [default: the algorithm of the old key].
    #[arg(long, value_name = "NAME", conflicts_with = "abandon")]
    algorithm: Option<String>,
    /// Abandon the rollover and keep the old key. This is possible until the parent has the DS record of the new key.
    #[arg(long)]
    abandon: bool,
    /// Start a rollover automatically at this interval, such as 365d. The first rollover starts after one interval; 0
    /// turns automatic rollovers off.
    #[arg(long, value_name = "TIME", conflicts_with_all = ["abandon", "algorithm"])]
    every: Option<String>,
    /// The reason, for the audit trail.
    #[arg(long)]
    reason: String,
    /// Ignore the budget for large changes (admins only; needs --reason).
    #[arg(long, requires = "reason")]
    override_safety: bool,
    #[command(flatten)]
    wait: Wait,
}

impl Roll {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let zone = &self.zone;
        if let Some(every) = &self.every {
            let every = Some(every.clone());
            let plan = RolloverRequest { every, ..self.request(RolloverStep::Plan) };
            return self.send(session, plan).await;
        }
        let key = signed_zone(session, zone).await?;
        let Some(other) = &key.rollover else {
            if self.abandon {
                return Err(CtlError::Usage(format!("the key of {zone} is not being replaced")));
            }
            let algorithm = self.algorithm.clone();
            let start = RolloverRequest { algorithm, ..self.request(RolloverStep::Start) };
            return self.send(session, start).await;
        };
        if self.algorithm.is_some() {
            return Err(CtlError::Usage(format!(
                "the key of {zone} is being replaced: use --algorithm once that is done"
            )));
        }
        if other.stage == RolloverStage::Previous {
            return self.check_parent(session, &key, other.tag).await;
        }
        if self.abandon {
            return self.send(session, self.request(RolloverStep::Abandon)).await;
        }
        let until = utc(other.until_ms.unwrap_or(other.since_ms));
        Err(CtlError::Usage(format!(
            "wait: caches may need key {} until {until}, or longer if a node is down. The cluster continues \
             automatically",
            if is_incoming(other) { key.tag } else { other.tag }
        )))
    }

    /// Continues or abandons the rollover, if the DS records at the parent allow it.
    async fn check_parent(&self, session: &Session, key: &ZoneKeyLine, old: u16) -> Result<()> {
        let records = ds_at_parent(&self.zone, &self.parent).await.map_err(|reason| {
            CtlError::Usage(format!("cannot query the DS records at the parent: {reason}"))
        })?;
        let tags = records.tags();
        let (has_new, has_old) = (tags.contains(&key.tag), tags.contains(&old));
        // The maximum time for which caches may keep the DS record of the old key.
        let ds_ttl_s = Some(if tags.is_empty() { DS_TTL_S } else { records.ttl_s });
        let proceed = RolloverRequest { ds_ttl_s, ..self.request(RolloverStep::ParentHasDs) };
        match (self.abandon, has_new, has_old) {
            (true, false, _) => {
                self.send(session, self.request(RolloverStep::Abandon)).await?;
                // After a rollover is abandoned, the cluster waits for the parent's DS records to be checked. They were
                // just checked, so send the step that ends this wait. Ignore errors, because the rollover is
                // abandoned either way.
                let change = ChangeRequest::Rollover(proceed);
                let _ = session.client()?.change(&change).await;
                Ok(())
            }
            (true, true, _) => Err(CtlError::Usage(format!(
                "the parent has the DS record of the new key {}: first put back that of key {old} alone",
                key.tag
            ))),
            (false, _, false) if tags.is_empty() || self.validates(&records, key) => {
                self.send(session, proceed).await
            }
            (false, true, false) => Err(CtlError::Usage(format!(
                "the parent's DS records do not validate key {}: leave only this one there, and run this again\n{}",
                key.tag, key.ds
            ))),
            (false, ..) => Err(CtlError::Usage(format!(
                "the parent has DS records for {}: leave only this one there, and run this again\n{}",
                tags.iter().map(u16::to_string).collect::<Vec<_>>().join(" and "),
                key.ds
            ))),
        }
    }

    /// Returns whether resolvers can validate the active key with the parent's records.
    fn validates(&self, records: &ParentDs, key: &ZoneKeyLine) -> bool {
        let Ok(zone) = self.zone.parse() else { return false };
        let active = parse_dnskey(&key.dnskey);
        matches!(records.validate(&zone, active.as_slice()), Validation::Secure(_))
    }

    fn request(&self, step: RolloverStep) -> RolloverRequest {
        let (zone, reason) = (self.zone.clone(), self.reason.clone());
        RolloverRequest {
            zone,
            step,
            ds_ttl_s: None,
            algorithm: None,
            every: None,
            reason,
            override_safety: self.override_safety,
        }
    }

    async fn send(&self, session: &Session, roll: RolloverRequest) -> Result<()> {
        let change = ChangeRequest::Rollover(roll);
        session.apply_change(&change, &self.wait).await
    }
}
