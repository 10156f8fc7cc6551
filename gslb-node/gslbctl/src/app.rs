//! The `gslbctl app` commands.

use crate::CtlError;
use crate::config::send::{SendArgs, Source};
use crate::print::{Table, utc};
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::AppsReply;
use gslb_api::operations::ListApps;
use gslb_api::{AppLine, Consistency, ReadParams};
use gslb_model::AppId;
use gslb_model::PoolId;

commands! {
    /// List and remove apps, the traffic files of single teams. `apply --app` creates one.
    pub enum AppCommand {
        List(List),
        Remove(Remove),
    }
}

/// The option `--app` of a command that names its object anyway.
#[derive(Debug, Args)]
#[group(skip)]
pub(crate) struct InApp {
    /// Fail unless the target belongs to this app.
    #[arg(long)]
    app: Option<AppId>,
}

impl InApp {
    /// Fails if an app is given and `has_it` is false for that app.
    pub(crate) async fn check(
        &self,
        session: &Session,
        object: &str,
        has_it: &dyn Fn(&AppLine) -> bool,
    ) -> Result<()> {
        let Some(app) = &self.app else { return Ok(()) };
        let client = session.client()?;
        // A lagging node may not have the newest apply. The first read needs no quorum.
        for consistency in [Consistency::Local, Consistency::Linearizable] {
            let reply: AppsReply = client.get_with(ListApps, &ReadParams { consistency }).await?;
            if reply.apps.iter().any(|line| line.app == app.as_str() && has_it(line)) {
                return Ok(());
            }
        }
        Err(CtlError::Usage(format!("app {app} has no {object}: see gslbctl app list")))
    }

    pub(crate) async fn check_pool(&self, session: &Session, pool: &PoolId) -> Result<()> {
        self.check(session, &format!("pool {pool}"), &|app| app.pools.contains(&pool.to_string()))
            .await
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
        let reply: AppsReply = session.client()?.get_with(ListApps, &self.read.params()).await?;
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
