//! The `gslbctl apply` command.

use super::app_file::AppFile;
use super::probing::ProbeArgs;
use super::send::{SendArgs, Source};
use super::traffic_file::{TrafficFile, exported_revision, parse_apex};
use crate::client::Client;
use crate::values::duration;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::ExportParams;
use gslb_api::operations::ExportConfig;
use gslb_model::AppId;
use gslb_model::document::Extent;
use gslb_model::{Config, document};
use std::path::PathBuf;

/// Apply a traffic file to the cluster, as one atomic change.
#[derive(Debug, Args)]
#[command(after_help = "\
The file replaces the whole configuration, except for apps. The traffic file and its zone files are checked first, and every error \
shows the file, the line and the field.

On a terminal, the command prompts for confirmation before a risky change. Scripts confirm the change with an option \
instead:
  --accept removal=N     The file removes zones or names that receive queries,
                         or more than 10 names and over 30 % of all names.
  --accept lost-answers  The file breaks other answers that receive queries,
                         such as the AAAA or MX records of a name.
  --expect REV           The file is an export, and reverts later changes.
                         REV is the revision that it replaces.
A refusal lists all findings, and prints the command that accepts them.

Examples:
  gslbctl apply -f traffic.toml --dry-run         # list the changes
  gslbctl apply -f traffic.toml --plan --probe    # also preview the traffic
  gslbctl apply -f traffic.toml --wait
  gslbctl apply -f traffic.toml --expect 0.42     # only if unchanged since 0.42
  gslbctl apply -f traffic.toml --rollback-after 10m
  gslbctl apply --app shop -f shop.toml
  gslbctl apply --zone shop.example -f shop.toml
  gslbctl apply --from-revision 0.42 --plan       # preview a rollback to 0.42")]
pub struct Apply {
    /// The traffic file; `-` reads standard input.
    #[arg(short, long, required_unless_present = "from_revision")]
    file: Option<PathBuf>,
    /// Apply only this zone and its names, which are all that the file contains. The rest of the configuration stays
    /// unchanged.
    #[arg(long, requires = "file")]
    zone: Option<String>,
    /// Apply the file as this app, which has only monitors, pools, policies and names. The main file and other apps
    /// stay unchanged.
    #[arg(long, conflicts_with = "zone")]
    app: Option<AppId>,
    /// Move the file's objects here from the main file or other apps. They must be unchanged. With --app, the
    /// file's names also replace static records.
    #[arg(long, requires = "file", conflicts_with_all = ["zone", "rollback_after"])]
    adopt: bool,
    /// Apply the configuration of this revision instead of a file (see `gslbctl history`).
    #[arg(long, value_name = "REV", conflicts_with = "file")]
    from_revision: Option<String>,
    /// Fail unless the configuration was last changed at this revision (see `gslbctl status`).
    #[arg(long, value_name = "REV")]
    expect: Option<String>,
    /// Roll back the change after this time, unless you run `gslbctl confirm` first.
    #[arg(long, value_name = "TIME", value_parser = duration)]
    rollback_after: Option<String>,
    #[command(flatten)]
    probing: ProbeArgs,
    #[command(flatten)]
    sending: SendArgs,
}

impl Apply {
    /// Runs the command. Without `--zone` and `--app`, the file is read and validated before any node is contacted.
    pub(crate) async fn run(mut self, session: &Session) -> Result<()> {
        self.sending.rollback_after = self.rollback_after;
        self.sending.probing = self.probing;
        self.sending.adopt = self.adopt;
        let source = match (&self.file, &self.zone, self.from_revision) {
            (_, _, Some(revision)) => {
                self.sending.app = self.app;
                Source::At(revision)
            }
            (Some(file), None, None) => match self.app {
                Some(app) => Source::App(AppFile::read(&session.client()?, app, file).await?),
                None => Source::File(TrafficFile::read(file, None)?),
            },
            (Some(file), Some(zone), None) => {
                let (current, _) = fetch_main_file(&session.client()?).await?;
                let apex = parse_apex(zone)?;
                let mut file = TrafficFile::read(file, Some((&current, Extent::OneZone(&apex))))?;
                file.zone = Some(apex);
                Source::File(file)
            }
            (None, _, None) => {
                return Err(CtlError::Usage("no traffic file given: use -f FILE".to_owned()));
            }
        };
        self.sending.send(session, &source, self.expect).await
    }
}

/// Fetches the whole configuration with all apps, and the revision at which it last changed.
pub(crate) async fn fetch_config(client: &Client) -> Result<(Config, Option<String>)> {
    let params = ExportParams { all: true, ..ExportParams::default() };
    parse_export(&client.get_traffic_file(ExportConfig, &params).await?)
}

/// Fetches the main file, and the revision at which the configuration last changed.
pub(super) async fn fetch_main_file(client: &Client) -> Result<(Config, Option<String>)> {
    parse_export(&client.get_traffic_file(ExportConfig, &ExportParams::default()).await?)
}

fn parse_export(text: &str) -> Result<(Config, Option<String>)> {
    let no_files = |_: &str| Err("the node's configuration refers to a file".to_owned());
    let config = document::read(text, None, &no_files);
    Ok((config.map_err(|errors| CtlError::InvalidConfig(errors.0))?, exported_revision(text)))
}
