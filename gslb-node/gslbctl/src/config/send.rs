//! Sends a configuration to the cluster, from a traffic file or from the history.

use super::app_file::AppFile;
use super::probing::{ProbeArgs, with_progress};
use super::result::{describe_reverted, print_result};
use super::traffic_file::TrafficFile;
use crate::change::Wait;
use crate::client::Client;
use crate::confirm;
use crate::unsupported::{explain, new_flag};
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::{AnswerChanges, ConfigApplied, ConfigParams, ErrorCode};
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
        let reply = match self.request(client, params).await {
            // Older nodes reject `confirm_losses`, and refuse nothing that it confirms.
            Err(CtlError::Refused { body, .. })
                if body.code == ErrorCode::BadRequest && params.confirm_losses =>
            {
                let params = ConfigParams { confirm_losses: false, ..params.clone() };
                self.request(client, &params).await
            }
            reply => reply,
        };
        match reply {
            Err(error) => Err(explain(client, new_flag(params), error).await),
            reply => reply,
        }
    }

    async fn request(&self, client: &Client, params: &ConfigParams) -> Result<ConfigApplied> {
        let path = match self {
            Self::File(file) => return file.send(client, params).await,
            Self::App(file) => return file.send(client, params).await,
            Self::Removal(app) => {
                return client.delete_params(&format!("/v1/apps/{app}"), params).await;
            }
            Self::At(revision) => format!("/v1/history/{revision}/restore"),
            Self::Undo(revision) => {
                format!("/v1/history/{}/undo", revision.as_deref().unwrap_or("newest"))
            }
        };
        client.post_params(&path, params).await
    }

    /// Returns whether lost answers need confirmation. The way back to an earlier configuration needs none.
    fn is_guarded(&self) -> bool {
        matches!(self, Self::File(_) | Self::App(_) | Self::Removal(_))
    }

    /// Previews the change, and sets the confirmations in `params`. A removal of exactly `confirm_removal` names is
    /// confirmed. If `may_prompt` is set, prompts for all other losses.
    async fn confirm(
        &self,
        client: &mut Client,
        params: &mut ConfigParams,
        may_prompt: bool,
        confirm_removal: usize,
    ) -> Result<()> {
        let trial = ConfigParams { dry_run: true, plan: false, probe: false, ..params.clone() };
        let preview = self.send(client, &trial).await?;
        let accepted = client.accepted.get_or_insert_default();
        let removal =
            preview.removal.filter(|it| it.is_significant() && it.names != accepted.removed_names);
        let is_confirmed = removal.as_ref().is_some_and(|removal| removal.names == confirm_removal);
        let asks_for_losses = may_prompt
            && self.is_guarded()
            && !params.confirm_losses
            && !accepted.risks.contains(&Risk::LostAnswers);
        let losses = preview.answers.as_ref().map(AnswerChanges::losses_in_use);
        let losses = losses.filter(|losses| asks_for_losses && !losses.is_empty());
        params.confirmed |= is_confirmed || may_prompt && removal.is_some();
        // An older node reports no findings, and ignores `--accept`.
        params.confirm_losses |= losses.is_some() && preview.findings.is_empty();
        accepted.risks.extend(losses.as_ref().map(|_| Risk::LostAnswers));
        let mut others = Vec::new();
        let unlisted = losses.is_none().then_some(Risk::LostAnswers);
        for risk in [Risk::EndsDrain, Risk::SwitchesSite].into_iter().chain(unlisted) {
            if let Some(found) =
                preview.findings.iter().find(|it| may_prompt && it.code == risk.code())
            {
                others.push(found.message.clone());
                accepted.risks.insert(risk);
            }
        }
        let warnings: Vec<String> = describe_reverted(&preview.takes_back)
            .into_iter()
            .chain(removal.filter(|_| !is_confirmed).map(|removal| removal.to_string()))
            .chain(losses.as_ref().map(AnswerChanges::describe_losses))
            .chain(others)
            .collect();
        let must_prompt = may_prompt && !warnings.is_empty();
        if must_prompt {
            confirm::confirm(&warnings.join("\n"))?;
        }
        if must_prompt || is_confirmed {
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
    /// Confirm the removal of exactly this many names, as shown in the preview. This satisfies the rule `max-removal`.
    #[arg(long, value_name = "NAMES", default_value_t = 0, hide_default_value = true)]
    confirm_removal: usize,
    /// Confirm that the remaining names may lose answers that receive queries, as shown in the preview. This satisfies
    /// the rule `protect-answers`.
    #[arg(long)]
    confirm_losses: bool,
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
        let Self { dry_run, plan, yes, confirm_removal, override_safety, reason, wait, .. } = self;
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
        params.confirm_losses = source.is_guarded() && (self.confirm_losses || params.confirmed);
        let may_prompt = !(dry_run || yes || override_safety) && confirm::is_interactive();
        if may_prompt || confirm_removal > 0 {
            source.confirm(&mut client, &mut params, may_prompt, confirm_removal).await?;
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
