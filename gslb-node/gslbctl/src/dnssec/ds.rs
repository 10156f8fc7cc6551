//! The `gslbctl dnssec ds` command.

use super::signed_zone::{is_incoming, signed_zone};
use crate::print::utc;
use crate::{CtlError, Result, Session};
use clap::Args;

/// Print the DS record of a signed zone, for publication in the parent zone.
#[derive(Debug, Args)]
#[command(after_help = "\
The command fails while caches may still hold unsigned answers, because resolvers would reject these answers once \
the DS record is published.

Examples:
  gslbctl dnssec ds shop.example
  gslbctl dnssec ds shop.example --dnskey  # the key itself, for trust anchors")]
pub struct Ds {
    /// The zone.
    zone: String,
    /// Print the DNSKEY record instead.
    #[arg(long)]
    dnskey: bool,
    /// Print the DS record even if it is too early to publish it at the parent.
    #[arg(long)]
    early: bool,
}

impl Ds {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let key = signed_zone(session, &self.zone).await?;
        if !(key.ds_allowed || self.dnskey || self.early) {
            let from = utc(key.ds_from_ms);
            return Err(CtlError::Usage(format!(
                "it is too early for the DS record: caches may have answers without signatures until {from}, or longer if a node \
                 was down or the clocks have jumped (gslbctl status)"
            )));
        }
        if key.disabling.is_some() && !self.dnskey && !self.early {
            let zone = &self.zone;
            return Err(CtlError::Usage(format!(
                "{zone} is being disabled: its parent should have no DS record. To keep it signed, run gslbctl dnssec enable \
                 {zone} first"
            )));
        }
        let next = key.rollover.as_ref().filter(|rollover| is_incoming(rollover));
        if let Some(next) = next.filter(|_| !self.dnskey && !self.early) {
            return Err(CtlError::Usage(format!(
                "key {} is about to replace key {}: leave the DS record as it is until gslbctl dnssec status says to replace \
                 it (--early prints that of key {})",
                next.tag, key.tag, key.tag
            )));
        }
        session.output.show(&key, |o| o.line(if self.dnskey { &key.dnskey } else { &key.ds }))
    }
}
