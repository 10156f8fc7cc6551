//! The `gslbctl node drain` and `clear` commands.

use super::NodeAndReason;
use crate::{Result, Session};
use clap::Args;
use gslb_api::SeatRequest;

/// Prepare a node for maintenance.
#[derive(Debug, Args)]
#[command(after_help = "\
A drained node gives up leadership and drains its anycast routes. Its /readyz returns 503, so that queries go to \
other nodes. The node still votes, runs health checks and answers queries. `gslbctl node clear` ends the drain.

This command does not change any DNS answer. To move clients away from a region, use `gslbctl drain`.

Examples:
  gslbctl node drain fra-1 --reason \"kernel update\"
  gslbctl node clear fra-1")]
pub struct Drain {
    /// End the drain.
    #[arg(long)]
    clear: bool,
    #[command(flatten)]
    of: NodeAndReason,
}

/// End the drain of a node; the same as `node drain --clear`.
#[derive(Debug, Args)]
#[command(alias = "undrain", after_help = "Examples:\n  gslbctl node clear fra-1")]
pub struct Clear {
    #[command(flatten)]
    of: NodeAndReason,
}

impl Drain {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let role = SeatRequest { drained: Some(!self.clear), ..SeatRequest::default() };
        let next = if self.clear {
            "It can become leader again, and /readyz reports it as ready."
        } else {
            "It gives up leadership and drains its anycast routes; /readyz answers 503. It still answers queries."
        };
        self.of.set_role(session, role, next).await
    }
}

impl Clear {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        Drain { clear: true, of: self.of }.run(session).await
    }
}
