//! The `gslbctl export` command.

use crate::read::Read;
use crate::{Result, Session};
use clap::Args;

/// Print the current configuration as a traffic file.
#[derive(Debug, Args)]
#[command(after_help = "\
Applying the exported file changes nothing. Runtime weights and dynamic records are not part of the traffic file, so \
they are listed as comments at the top.

Examples:
  gslbctl export > traffic.toml
  gslbctl export --consistency linearizable  # include every accepted change")]
pub struct Export {
    #[command(flatten)]
    read: Read,
}

impl Export {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let text = session.client()?.get_text("/v1/config", &self.read.params()).await?;
        session.output.show(&serde_json::json!({ "toml": text }), |o| o.file(&text))
    }
}
