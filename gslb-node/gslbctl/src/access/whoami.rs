//! The `gslbctl whoami` command.

use super::grant::describe_grant;
use crate::{Result, Session};
use clap::Args;
use gslb_api::WhoReply;
use gslb_api::operations::GetIdentity;

/// Show your identity, role and permissions.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gslbctl whoami\n  gslbctl --context ci/ctl.toml whoami")]
pub struct Whoami;

impl Whoami {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let identity: WhoReply = session.client()?.get(GetIdentity).await?;
        session.output.show(&identity, |o| {
            let (grant, from) = (describe_grant(&identity.grant), &identity.from);
            o.line(&format!("{} is {grant}, by {}, from {from}", identity.name, identity.proof));
        })
    }
}
