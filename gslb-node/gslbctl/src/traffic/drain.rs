//! The `gslbctl drain` command.

use super::target::{OverrideArgs, Target};
use crate::{Result, Session};
use clap::Args;
use gslb_api::OverrideWord;

/// Remove a region, endpoint or address from DNS answers, for example for maintenance.
#[derive(Debug, Args)]
#[command(after_help = "\
New clients go to other regions or endpoints. Existing connections are not affected, and resolvers keep a cached \
answer until its TTL expires. The drain ends after the time given with --for, or when you run `gslbctl clear`. It \
replaces your own earlier drain, but not that of another author: the target stays out until the last one ends.

An address or prefix covers every endpoint that has it, in all pools and regions, as one change.

To prepare a DNS node for maintenance, use `gslbctl node drain` instead.

Examples:
  gslbctl drain fra --for 2h --reason \"CHG-1234\" --plan  # preview
  gslbctl drain fra --for 2h --reason \"CHG-1234\" --wait
  gslbctl drain fra --pool web --for 2h --reason \"web only\"
  gslbctl drain fra --app shop --for 1h --reason \"CHG-7\"
  gslbctl drain web-fra-1 --for 30m --reason \"kernel update\"
  gslbctl drain 192.0.2.0/24 --for 4h --reason \"rack move\" --plan
  gslbctl drain fra --for 4h --reason \"INC-45\" --emergency  # without a quorum
  gslbctl clear web-fra-1")]
pub struct Drain {
    #[command(flatten)]
    pub target: Target,
    #[command(flatten)]
    pub over: OverrideArgs,
}

impl Drain {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let kind = (!self.over.clear).then_some(OverrideWord::Drain);
        self.over.set(session, self.target, kind).await
    }
}
