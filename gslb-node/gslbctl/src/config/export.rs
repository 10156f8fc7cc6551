//! The `gslbctl export` command.

use crate::read::Read;
use crate::{Result, Session};
use clap::Args;
use gslb_api::ExportParams;
use gslb_api::operations::ExportConfig;
use gslb_model::AppId;
use gslb_model::document::shows_request;

/// Print the current configuration as a traffic file.
#[derive(Debug, Args)]
#[command(after_help = "\
Applying the exported file changes nothing. Runtime weights and dynamic records are not part of the traffic file, so \
they are listed as comments at the top.

Examples:
  gslbctl export > traffic.toml
  gslbctl export --app shop > shop.toml
  gslbctl export --consistency linearizable  # include every accepted change")]
pub struct Export {
    /// Print the file of this app instead of the main file.
    #[arg(long)]
    app: Option<AppId>,
    /// Print the main file together with the objects of all apps.
    #[arg(long, conflicts_with = "app")]
    all: bool,
    #[command(flatten)]
    read: Read,
}

impl Export {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let params = ExportParams {
            consistency: self.read.params().consistency,
            app: self.app,
            all: self.all,
        };
        let text = session.client()?.get_traffic_file(ExportConfig, &params).await?;
        if shows_request(&text) {
            session.output.protect_secret();
        }
        session.output.show(&serde_json::json!({ "toml": text }), |o| o.file(&text))
    }
}
