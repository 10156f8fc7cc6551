//! The `gslbctl notify` commands, which manage the webhooks that announce incidents.

use crate::change::SettingArgs;
use crate::client::LARGE_CHANGE_TIMEOUT;
use crate::input::read_text;
use crate::print::{Cell, Table, Tone, utc};
use crate::read::{Read, print_staleness};
use crate::{CtlError, Result, Session};
use clap::Args;
use data_encoding::BASE64;
use gslb_api::operations::{ListWebhooks, Operation, TestWebhook};
use gslb_api::{
    Applied, ChangeRequest, RemoveWebhookRequest, WEBHOOK_SECRET_PREFIX, WebhookRequest,
    WebhookTest, WebhooksReply,
};
use gslb_identity::crypto::random;
use gslb_model::AppId;

use std::path::PathBuf;

commands! {
    /// Announce incidents to Slack, Mattermost or any other webhook.
    pub enum NotifyCommand {
        Add(Add),
        List(List),
        Test(Test),
        Remove(Remove),
    }
}

/// Add or replace a webhook, and print its signing secret.
#[derive(Debug, Args)]
#[command(after_help = "\
The cluster stores the URL and the secret encrypted, and cannot show them again. Only admins can add webhooks.

Examples:
  gslbctl notify add ops --url-file slack-url.txt
  gslbctl notify add shop-team --app shop --url https://chat.example/hooks/x1")]
pub struct Add {
    /// The webhook's name.
    name: String,
    /// The HTTP or HTTPS URL. Other users of this machine can see it; prefer --url-file.
    #[arg(long, required_unless_present = "url_file", conflicts_with = "url_file")]
    url: Option<String>,
    /// A file with the URL, or `-` for standard input.
    #[arg(long, value_name = "FILE")]
    url_file: Option<PathBuf>,
    /// A file with the `whsec_` secret that the receiver expects [default: a new secret].
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// Announce only the incidents that affect this app.
    #[arg(long)]
    app: Option<AppId>,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Add {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self {
            name,
            url,
            url_file,
            secret_file,
            app,
            setting: SettingArgs { reason, preview },
        } = self;
        let url = url_file.as_deref().map(read_text).transpose()?.or(url).unwrap_or_default();
        let secret = secret_file.as_deref().map_or_else(new_secret, read_text)?;
        let shown = secret_file.is_none().then(|| secret.clone());
        let next = format!("Try it: gslbctl notify test {name}");
        let change = ChangeRequest::Webhook(WebhookRequest { name, url, secret, app, reason });
        if preview.plan {
            return session.plan(&change).await;
        }
        let applied: Applied = session.client()?.change(&change).await?;
        if shown.is_some() {
            session.output.protect_secret();
        }
        session.output.show(&serde_json::json!({ "applied": applied, "secret": shown }), |o| {
            o.line(&format!("{}: committed at revision {}", applied.change, applied.revision));
            shown
                .iter()
                .for_each(|secret| o.line(&format!("Signing secret, shown only now: {secret}")));
            o.line(&next);
        })
    }
}

fn new_secret() -> Result<String> {
    let mut key = [0; 32];
    random(&mut key).map_err(|error| CtlError::File(error.to_string()))?;
    Ok(format!("{WEBHOOK_SECRET_PREFIX}{}", BASE64.encode(&key)))
}

/// List the webhooks and their undelivered messages.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gslbctl notify list")]
pub struct List {
    #[command(flatten)]
    read: Read,
}

impl List {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply: WebhooksReply =
            session.client()?.get_with(ListWebhooks, &self.read.params()).await?;
        session.output.show(&reply, |o| {
            let headings =
                ["WEBHOOK", "HOST", "FOR", "WAITING", "DROPPED", "FAILURE", "ADDED", "BY"];
            let mut table =
                Table::new(&headings).optional(&["ADDED", "BY"]).if_empty("no webhooks");
            for line in &reply.webhooks {
                let scope = line
                    .app
                    .as_ref()
                    .map_or_else(|| "cluster".to_owned(), |app| format!("app {app}"));
                let failure =
                    line.failure.as_ref().map_or_else(|| "-".into(), |it| Cell::new(Tone::Bad, it));
                let added = utc(line.at_ms);
                table.row(&[
                    &line.name,
                    &line.host,
                    &scope,
                    &line.waiting,
                    &line.dropped,
                    &failure,
                    &added,
                    &line.by,
                ]);
            }
            o.table(&table);
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}

/// Send a test message to a webhook.
#[derive(Debug, Args)]
#[command(after_help = "\
The contacted node sends the message. Any member can become the leader and send incidents, so all need a route to the \
receiver. The exit code is 1 unless the receiver accepts the message.

Examples:
  gslbctl notify test ops")]
pub struct Test {
    /// The webhook's name.
    name: String,
}

impl Test {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let name = self
            .name
            .parse::<AppId>()
            .map_err(|error| CtlError::Usage(format!("{}: {error}", self.name)))?;
        let reply: WebhookTest =
            session.client()?.call_within(TestWebhook.at(&name), &(), LARGE_CHANGE_TIMEOUT).await?;
        session.output.show(&reply, |o| {
            let (tone, verb) = if reply.accepted {
                (Tone::Good, "accepted")
            } else {
                (Tone::Bad, "did not accept")
            };
            o.paragraph(
                tone,
                &format!("{name} {verb} the message from node {}: {}", reply.node, reply.result),
            );
        })?;
        if reply.accepted { Ok(()) } else { Err(CtlError::ChildExited(1)) }
    }
}

/// Remove a webhook, with its undelivered messages.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gslbctl notify remove ops --reason CHG-1")]
pub struct Remove {
    /// The webhook's name.
    name: String,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Remove {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { name, setting: SettingArgs { reason, preview } } = self;
        session
            .set(&ChangeRequest::RemoveWebhook(RemoveWebhookRequest { name, reason }), preview, "")
            .await
    }
}
