//! Sends a configuration to the cluster, from a traffic file or from the history.

use super::app_file::AppFile;
use super::probing::{ProbeArgs, with_progress};
use super::result::{describe_reverted, print_result};
use super::traffic_file::TrafficFile;
use crate::change::Wait;
use crate::client::Client;
use crate::confirm;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::operations::{Operation, RemoveApp, RestoreRevision, UndoRevision};
use gslb_api::{AnswerChanges, ConfigApplied, ConfigParams};
use gslb_model::AppId;
use gslb_state::safety::Risk;

pub(crate) enum Source {
    File(TrafficFile),
    App(AppFile),
    /// The removal of an app.
    Removal(AppId),
    /// The whole configuration as it was at the given revision.
    At(String),
    /// The current configuration with the effect of one `gslbctl apply` reverted. Holds the revision of that apply, or
    /// `None` for the newest apply.
    Undo(Option<String>),
}

impl Source {
    /// Sends the configuration, or previews it if `params` requests a dry run.
    async fn send(&self, client: &Client, params: &ConfigParams) -> Result<ConfigApplied> {
        match self {
            Self::File(file) => file.send(client, params).await,
            Self::App(file) => file.send(client, params).await,
            Self::Removal(app) => client.change_config(RemoveApp.at(app), params).await,
            Self::At(revision) => client.change_config(RestoreRevision.at(revision), params).await,
            Self::Undo(revision) => {
                let revision = revision.as_deref().unwrap_or("newest");
                client.change_config(UndoRevision.at(revision), params).await
            }
        }
    }

    /// Returns whether lost answers need confirmation. The way back to an earlier configuration needs none.
    fn is_guarded(&self) -> bool {
        matches!(self, Self::File(_) | Self::App(_) | Self::Removal(_))
    }

    /// Previews the change, prompts for its losses, and adds the confirmations to `params` and to the client.
    async fn confirm(&self, client: &mut Client, params: &mut ConfigParams) -> Result<()> {
        let trial = ConfigParams { dry_run: true, plan: false, probe: false, ..params.clone() };
        let preview = self.send(client, &trial).await?;
        let accepted = client.accepted.get_or_insert_default();
        let removal =
            preview.removal.filter(|it| it.is_significant() && it.names != accepted.removed_names);
        let asks_for_losses = self.is_guarded() && !accepted.risks.contains(&Risk::LostAnswers);
        let losses = preview.answers.as_ref().map(AnswerChanges::losses_in_use);
        let losses = losses.filter(|losses| asks_for_losses && !losses.is_empty());
        params.confirmed |= removal.is_some();
        accepted.risks.extend(losses.as_ref().map(|_| Risk::LostAnswers));

        let mut others = Vec::new();
        let unlisted = losses.is_none().then_some(Risk::LostAnswers);
        for risk in [Risk::EndsDrain, Risk::SwitchesSite].into_iter().chain(unlisted) {
            if let Some(found) = preview.findings.iter().find(|finding| finding.code == risk.code())
            {
                others.push(found.message.clone());
                accepted.risks.insert(risk);
            }
        }

        let stale_export = preview.findings.iter().find(|finding| finding.expect.is_some());
        let warnings: Vec<String> = describe_reverted(&preview.takes_back)
            .or_else(|| stale_export.map(|finding| finding.message.clone()))
            .into_iter()
            .chain(removal.map(|removal| removal.to_string()))
            .chain(losses.as_ref().map(AnswerChanges::describe_losses))
            .chain(others)
            .collect();
        if !warnings.is_empty() {
            confirm::confirm(&warnings.join("\n"))?;
            // Require the configuration to still be at the previewed revision, so that only the confirmed losses
            // happen.
            params.expect = params.expect.take().or(preview.compared);
        }
        Ok(())
    }
}

/// Options shared by all commands that send a configuration.
#[derive(Debug, Args)]
#[group(skip)]
pub(crate) struct SendArgs {
    /// List the configuration changes, without changing anything.
    #[arg(long)]
    dry_run: bool,
    /// Like --dry-run, but also preview the effect on current traffic.
    #[arg(long, conflicts_with = "wait")]
    plan: bool,
    /// Do not prompt for confirmation. The safety rules still apply.
    #[arg(long, short)]
    yes: bool,
    /// Ignore safety rules, capacity limits and the budget for large changes (admins only; needs --reason).
    #[arg(long, requires = "reason")]
    override_safety: bool,
    /// The reason, for the audit trail.
    #[arg(long, default_value = "", hide_default_value = true)]
    reason: String,
    #[command(flatten)]
    wait: Wait,
    /// The value of `apply --rollback-after`.
    #[arg(skip)]
    pub(super) rollback_after: Option<String>,
    /// The values of `apply --probe` and `apply --no-probe`.
    #[arg(skip)]
    pub(super) probing: ProbeArgs,
    /// The app whose history an undo or a restore refers to.
    #[arg(skip)]
    pub(super) app: Option<AppId>,
    /// The value of `apply --adopt`.
    #[arg(skip)]
    pub(super) adopt: bool,
}

impl SendArgs {
    /// Returns whether the command changes something, runs on a terminal, and lacks `--yes`.
    pub(super) fn is_attended(&self) -> bool {
        !(self.dry_run || self.plan || self.yes) && confirm::is_interactive()
    }

    /// Sends a configuration and prints the result. On a terminal, first prompts for confirmation if the configuration
    /// would remove many names, break answers in use or revert changes by other users.
    pub(crate) async fn send(
        self,
        session: &Session,
        source: &Source,
        expect: Option<String>,
    ) -> Result<()> {
        let (mut client, output) = (session.client()?, session.output);
        let Self { dry_run, plan, yes, override_safety, reason, wait, .. } = self;
        let dry_run = dry_run || plan;
        let mut params = ConfigParams {
            expect,
            dry_run,
            plan,
            reason,
            override_safety,
            rollback_after: self.rollback_after,
            app: self.app,
            adopt: self.adopt,
            probe: self.probing.probe && dry_run,
            no_probe: self.probing.no_probe,
            ..ConfigParams::default()
        };
        // On a terminal, treat a dry run as confirmed, because the real command would prompt for confirmation.
        params.confirmed = dry_run && confirm::is_interactive();
        params.confirm_losses = source.is_guarded() && params.confirmed;
        let may_prompt = !(dry_run || yes || override_safety) && confirm::is_interactive();
        if may_prompt {
            source.confirm(&mut client, &mut params).await?;
        }
        let applied = with_progress(&client, output, source.send(&client, &params)).await?;
        if !output.json {
            print_result(&applied, output);
        }
        let waited = if applied.dry_run {
            None
        } else {
            wait.until_served(&client, applied.revision).await?
        };
        session.finish_change(&applied, waited.as_ref())?;
        let by_plan = applied.plan.as_ref().and_then(|plan| plan.refused.as_ref());
        if applied.refused.as_ref().or(by_plan).is_some() {
            Err(CtlError::AlreadyReported)
        } else {
            Ok(())
        }
    }
}
