//! The `gslbctl node promote` and `demote` commands, which set whether a node votes.

use super::NodeAndReason;
use crate::{Result, Session};
use clap::Args;
use gslb_api::SeatRequest;

/// Make a learner a voter, as soon as it is caught up and stable.
#[derive(Debug, Args)]
#[command(after_help = "\
New nodes become voters automatically, up to seven voters. Use this command to reverse `node demote`.

Examples:
  gslbctl node promote fra-1")]
pub struct Promote {
    #[command(flatten)]
    of: NodeAndReason,
}

/// Make a voter a standby learner; the node keeps answering queries.
#[derive(Debug, Args)]
#[command(after_help = "\
The command is refused if the remaining voters would have no reachable majority. If autopilot is on, a standby \
learner replaces a voter that fails.

Examples:
  gslbctl node demote fra-1 --reason \"CHG-1234\"")]
pub struct Demote {
    #[command(flatten)]
    of: NodeAndReason,
}

impl Promote {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let next = "It becomes a voter once it has caught up and is stable: see gslbctl node list.";
        let role = SeatRequest { standby: Some(false), ..SeatRequest::default() };
        self.of.set_role(session, role, next).await
    }
}

impl Demote {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let next = "It keeps answering queries. To make it a voter again: gslbctl node promote.";
        let role = SeatRequest { standby: Some(true), ..SeatRequest::default() };
        self.of.set_role(session, role, next).await
    }
}
