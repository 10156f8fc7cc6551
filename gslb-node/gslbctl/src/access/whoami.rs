//! The `gslbctl whoami` command.

use super::grant::words;
use crate::{Result, Session};
use clap::Args;
use gslb_api::WhoReply;

/// Show your identity, role and permissions.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gslbctl whoami\n  gslbctl --context ci/ctl.toml whoami")]
pub struct Whoami;

impl Whoami {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let who: WhoReply = session.client()?.get("/v1/whoami", &()).await?;
        session.output.show(&who, |o| {
            let (grant, from) = (words(&who.grant), &who.from);
            o.line(&format!("{} is {grant}, by {}, from {from}", who.name, who.proof));
        })
    }
}
