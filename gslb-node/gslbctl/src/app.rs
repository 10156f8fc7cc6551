//! The `gslbctl app` commands.

use crate::config::send::{SendArgs, Source};
use crate::print::{Table, utc};
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::AppsReply;
use gslb_model::AppId;

commands! {
    /// List and remove apps, the traffic files of single teams. `apply --app` creates one.
    pub enum AppCommand {
        List(List),
        Remove(Remove),
    }
}

/// List the apps with their names and pools.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gslbctl app list")]
pub struct List {
    #[command(flatten)]
    read: Read,
}

impl List {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply: AppsReply = session.client()?.get("/v1/apps", &self.read.params()).await?;
        session.output.show(&reply, |o| {
            let headings = ["APP", "NAMES", "POOLS", "REVISION", "APPLIED", "BY", "ROLLBACK"];
            let mut table =
                Table::new(&headings).if_empty("no apps: gslbctl apply --app creates one");
            for app in &reply.apps {
                let applied = app
                    .applied
                    .as_ref()
                    .map(|it| [it.revision.to_string(), utc(it.at_ms), it.actor.clone()]);
                let [revision, at, by] = applied.unwrap_or_default();
                let rollback =
                    app.rollback.as_ref().map_or_else(String::new, |it| utc(it.deadline_ms));
                let [names, pools] = [&app.names, &app.pools].map(|list| list.len().to_string());
                table.row(&[&app.app, &names, &pools, &revision, &at, &by, &rollback]);
            }
            o.table(&table);
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}

/// Remove an app with its monitors, pools, policies and names.
#[derive(Debug, Args)]
#[command(after_help = "\
The same checks apply as for `gslbctl apply`, and `gslbctl undo --app APP` restores the app. To keep the objects, \
move them to another owner with `gslbctl apply --adopt` instead.

Examples:
  gslbctl app remove shop --plan
  gslbctl app remove shop --accept removal=2")]
pub struct Remove {
    /// The name of the app.
    app: AppId,
    #[command(flatten)]
    sending: SendArgs,
}

impl Remove {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        self.sending.send(session, &Source::Removal(self.app), None).await
    }
}
