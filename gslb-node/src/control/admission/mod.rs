//! Decides whether a change may be made. Previews, commits, undos, scheduled drills and emergency changes all pass
//! here.
//!
//! ```text
//! Case -> admit: each check in CHECKS -> findings that the caller has not accepted -> preview, refusal or commit
//! ```
//!
//! A check reports a finding and lets the next check run, so that one refusal lists all problems. `State::apply`
//! repeats the checks that need only the replicated state, because another change may be committed first.

pub(crate) mod alarm;
mod answers;
mod dead_ends;
pub(crate) mod delegations;
mod early_return;
mod fences;
mod findings;
mod geoip;
mod load;
mod probes;
mod regrouping;
mod removal;
mod switches;
mod tsig_keys;
mod writers;

use crate::capacity::loads::Demand;
use crate::capacity::projection::settled;
use crate::context::Principal;
use crate::context::budget::run_low_priority;
use crate::context::consistency::has_lost_quorum;
use crate::context::error::EMERGENCY_HINT;
use crate::context::finding::Finding;
use crate::context::reads::PreviewTurn;
use crate::context::{ApiError, Context, Operator, Result, now_ms};
use crate::control::changes::split_notes::check_split;
use crate::control::changes::{Changes, Turn, node_names};
use crate::trial::runner::{LargeChange, Purpose};
use findings::Objection;
use gslb_api::{ConfigApplied, ConfigParams, Consistency, ErrorCode};
use gslb_consensus::raft::Acceptance;
use gslb_data_path::outlook::with_own_lineups;
use gslb_model::Target;
use gslb_state::command::PutConfig;
use gslb_state::safety::Risk;
use gslb_state::safety::Violation;
use gslb_state::{Command, Proposal, RefusalCode, Revision, Role, ServedState, State};
use gslb_state::{Reply, Sender};
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::task::spawn_blocking;
use tokio::time::Instant;

#[derive(Clone, Copy)]
enum Check {
    Rights,
    Quorum,
    PendingRollback,
    Probes,
    Rules,
    /// The rights for the pools that an apply links to a name with `single_site`.
    Links,
    Switches,
    EarlyReturn,
    Split,
    /// Collects the demand by the prefixes and places of a new file.
    Regrouping,
    Answers,
    DeadEnds,
    Fences,
    Delegations,
    TsigKeys,
    /// The drains and failovers that a change would end, and the servers that writers would get.
    RuntimeSettings,
    Capacity,
    AbortCondition,
    Budget,
}

/// The checks in their order. `Rules` applies the change with the results of `Probes`, and later checks read that
/// state.
const CHECKS: [Check; 19] = [
    Check::Rights,
    Check::Quorum,
    Check::PendingRollback,
    Check::Probes,
    Check::Rules,
    Check::Links,
    Check::Switches,
    Check::EarlyReturn,
    Check::Split,
    Check::Regrouping,
    Check::Answers,
    Check::DeadEnds,
    Check::Fences,
    Check::Delegations,
    Check::TsigKeys,
    Check::RuntimeSettings,
    Check::Capacity,
    Check::AbortCondition,
    Check::Budget,
];

/// A proposed change, and the results of its checks.
pub(crate) struct Case {
    pub(crate) operator: Operator,
    pub(crate) before: ServedState,
    /// The proposal for the Raft log. The checks fill in its `details`.
    pub(crate) proposal: Proposal,
    /// The command of `proposal`. For an undo, this is the command that reverses the earlier change.
    pub(crate) command: Command,
    /// The options of the request. Changes other than configurations and undos set only `plan`.
    pub(crate) params: ConfigParams,
    pub(crate) is_emergency: bool,
    /// The caller's turn for a whole configuration. It ends before the first check that waits for the network or a
    /// trial.
    pub(crate) turn: Option<Turn>,
    /// The turn of a configuration's preview, which gives way while it waits for probes or host names.
    pub(crate) preview_turn: Option<PreviewTurn>,
    /// The resulting state, if the change can be applied.
    pub(crate) after: Option<ServedState>,
    /// The notes and reports of the checks.
    pub(crate) report: ConfigApplied,
    /// The rights that the caller of a preview lacks.
    pub(crate) forbidden: Option<String>,
    /// The warning about changed delegations. It leads the reply.
    pub(crate) warning: Option<Finding>,
    /// Whether the request has `--emergency`, even if a quorum commits it.
    pub(crate) is_urgent: bool,
    /// Whether the request states that its GeoIP files are no rollback, even if they are the previous ones.
    pub(crate) is_new_rollout: bool,
    /// The demand in groups that fit both files, if their prefixes or places differ.
    pub(crate) regrouped: Option<Demand>,
    /// The note on the part of a file's effect that the demand cannot show.
    pub(crate) unjudged: Option<String>,
    /// The targets of changed endpoints whose first probes are still to come.
    unprobed: BTreeSet<Target>,
    findings: Vec<Objection>,
    opened: Instant,
}

/// Checks and commits a command. Returns its revision and the ID that it assigned, if any.
pub(crate) async fn propose(
    changes: &Changes,
    proposal: impl Into<Proposal>,
    operator: Operator,
) -> Result<(Revision, Option<u64>)> {
    Case::new(changes.context.cluster.served_state(), proposal.into(), operator)
        .commit(changes)
        .await
}

impl Case {
    pub(crate) fn new(before: ServedState, mut proposal: Proposal, operator: Operator) -> Self {
        let command = proposal.command.clone();
        if let Some(accepted) = &operator.accepted {
            proposal.details.accepted.clone_from(&accepted.risks);
        }
        let (params, is_emergency, turn, after, report, findings) = Default::default();
        Self {
            operator,
            before,
            proposal,
            command,
            params,
            is_emergency,
            turn,
            preview_turn: None,
            after,
            report,
            forbidden: None,
            warning: None,
            is_urgent: false,
            is_new_rollout: false,
            regrouped: None,
            unjudged: None,
            unprobed: BTreeSet::new(),
            findings,
            opened: Instant::now(),
        }
    }

    /// Prepares a change of the configuration or the formats.
    pub(crate) fn for_log(before: Arc<State>, proposal: Proposal, operator: Operator) -> Self {
        // Only a quorum makes such a change, and it starts from the log.
        Self::new(ServedState::without_additions(before), proposal, operator)
    }

    /// Runs all checks. Fails only if the request itself is not allowed; other problems become findings.
    pub(crate) async fn admit(&mut self, changes: &Changes) -> Result<()> {
        for check in CHECKS {
            match check {
                Check::Rights => self.check_rights()?,
                // The cluster refuses an observer's proposal, and gives a repeated request its first reply.
                _ if !self.is_preview()
                    && (self.is_repeated() || changes.context.cluster.is_observer()) => {}
                Check::Quorum => self.check_quorum(&changes.context).await,
                Check::PendingRollback => self.check_pending_rollback()?,
                Check::Probes => probes::check(changes, self).await?,
                Check::Rules => self.check_rules(changes).await?,
                Check::Links => {
                    switches::forbidden_link(self).map_or(Ok(()), |it| self.forbid(it))?
                }
                Check::Switches => switches::check(self),
                Check::EarlyReturn => early_return::check(self),
                Check::Split => self.check_split().await?,
                Check::Regrouping => regrouping::collect(changes, self).await?,
                Check::Answers => answers::check(changes, self).await?,
                Check::DeadEnds => dead_ends::check(changes, self).await?,
                Check::Fences => fences::check(changes, self).await?,
                Check::Delegations => delegations::check(changes, self).await,
                Check::TsigKeys => tsig_keys::check(changes, self),
                Check::RuntimeSettings => {
                    let switching = answers::check_runtime_settings(self).await?;
                    writers::check(self, switching).await?
                }
                Check::Capacity => load::check_capacity(changes, self).await?,
                Check::AbortCondition => load::check_abort_condition(changes, self).await?,
                Check::Budget => self.check_budget(changes).await?,
            }
        }
        Ok(())
    }

    /// Runs all checks, and then commits the change. Returns its revision and the ID that it assigned, if any.
    pub(crate) async fn commit(&mut self, changes: &Changes) -> Result<(Revision, Option<u64>)> {
        let earlier_notes = self.report.notes.len();
        self.admit(changes).await?;
        let cluster = &changes.context.cluster;
        // A node that lags may not have seen the change that makes this one possible.
        if self.put().is_none()
            && !self.findings.is_empty()
            && !has_lost_quorum(&cluster.status())
            && let Ok((now, _)) = changes.context.read_served(Consistency::Linearizable).await
            && now.revision() > self.before.revision()
        {
            self.before = now;
            self.after = None;
            self.findings.clear();
            self.warning = None;
            self.report.notes.truncate(earlier_notes);
            self.admit(changes).await?;
        }
        // Leave the verdict to `State::apply` if it has one. Its state is the newest, and drills record refusals.
        self.refuse_if(|finding| !finding.is_replicated)?;
        let proposal = self.proposal.clone();
        let committed = changes.context.commit(proposal, self.operator.origin.clone()).await;
        let committed =
            committed.map_err(|error| node_names::refusal(&self.before, &self.command, error));
        if committed.is_ok() {
            delegations::check_committed(changes, self).await;
        }
        match committed.as_ref().map_err(|error| (&error.body.code, error)) {
            Err((ErrorCode::SafetyRule | ErrorCode::Drill, _)) => {}
            // The leader runs the trial of a configuration.
            Err((ErrorCode::Limit, error))
                if self.put().is_some() && !self.accepts(Risk::Budget) =>
            {
                self.flag(Risk::Budget, error.message().to_owned())
            }
            _ => return committed,
        }
        self.refuse_if(|_| true).and(committed)
    }

    pub(crate) fn is_preview(&self) -> bool {
        self.params.dry_run || self.params.plan
    }

    pub(crate) fn is_repeated(&self) -> bool {
        let origin = &self.operator.origin;
        self.before.sessions.cached_reply(origin.client, origin.seq).is_some()
    }

    pub(crate) fn put(&self) -> Option<&PutConfig> {
        if let Command::PutConfig(put) = &self.command { Some(put) } else { None }
    }

    fn finishes_upgrade(&self) -> bool {
        matches!(self.command, Command::FinishUpgrade(_))
    }

    /// Returns whether the change replaces the configuration, or the rules by which it is served.
    fn affects_all_names(&self) -> bool {
        self.put().is_some() || self.finishes_upgrade()
    }

    /// Returns whether the change is an undo, or a restore of an earlier revision.
    fn is_revert(&self) -> bool {
        matches!(self.proposal.command, Command::Revert(_))
    }

    /// Returns the states before and after the change has taken full effect.
    pub(crate) fn settled(&self) -> Option<[ServedState; 2]> {
        Some(settled(&self.before, self.after.as_ref()?, &self.command))
    }

    /// Returns the demand of all nodes, including the queries that they had answered when the request arrived.
    pub(crate) async fn demand(&self, changes: &Changes) -> Demand {
        match &self.regrouped {
            Some(demand) => demand.clone(),
            None => changes.features.capacity.demand_since(self.opened).await,
        }
    }

    /// Runs slow work on another thread. A preview gets a low priority.
    async fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T> {
        let failed = "cannot check the change, and nothing was changed: see the node's log";
        match self.is_preview() {
            true => run_low_priority(failed, work).await,
            false => spawn_blocking(work).await.map_err(|_| ApiError::internal(failed)),
        }
    }

    /// Refuses a change for which the caller lacks rights. A preview only gets a note, unless it sends probes.
    fn forbid(&mut self, refusal: Reply) -> Result<()> {
        let error = ApiError::from(refusal);
        if !self.is_preview() || self.params.probe {
            return Err(error);
        }
        let note = Finding::reply(format!("you cannot make this change: {}", error.message()));
        self.forbidden = Some(note.text());
        self.add_note(note);
        Ok(())
    }

    /// Keeps forbidden commands out of the log.
    fn check_rights(&mut self) -> Result<()> {
        let Principal { name, grant, .. } = &self.operator.principal;
        let proposal = Proposal { command: self.command.clone(), ..self.proposal.clone() };
        let resolved = if self.put().is_some() { &proposal } else { &self.proposal };
        self.before.authorize(name, grant, resolved).or_else(|refusal| self.forbid(refusal))?;
        let proposal = &self.proposal;
        match proposal.details.accepted.iter().find(|risk| risk.role() == Role::Admin) {
            Some(risk) if proposal.reason().trim().is_empty() => {
                let message = format!("--accept {} needs a reason: --reason \"...\"", risk.code());
                Err(ApiError::refused(RefusalCode::Invalid, message))
            }
            _ => Ok(()),
        }
    }

    /// Predicts the refusals that a commit gets from Raft.
    async fn check_quorum(&mut self, Context { cluster, heartbeats, .. }: &Context) {
        if cluster.acceptance() == Acceptance::Unconfirmed {
            let problem = "no majority of the initial members has joined this node";
            let advice = "If the cluster already existed, this node has lost its data, and the cluster will not get \
                          this change";
            self.add_note(Finding::reply(problem).advice(advice));
        }
        if !self.is_preview() || self.is_emergency {
            return;
        }
        if !cluster.is_observer() && has_lost_quorum(&cluster.status()) {
            let message = format!("there is no quorum: see gslbctl status\n{EMERGENCY_HINT}");
            self.block(ApiError::unavailable(ErrorCode::NoQuorum, message));
        } else if let Some(reason) = (cluster.readmission_refusal(&self.command).await)
            .or_else(|| cluster.majority_refusal(&self.command, |id| !heartbeats.is_silent(id)))
        {
            self.block(ApiError::conflict(reason));
        }
    }

    /// Refuses a conflict with an unconfirmed change. A preview continues as if that change were confirmed first.
    fn check_pending_rollback(&mut self) -> Result<()> {
        match self.before.check_rollback(&self.proposal) {
            Err(refusal) if self.is_preview() => self.block(refusal.into()),
            checked => return Ok(checked?),
        }
        self.before.edit(|state| {
            state.set_pending_rollback(self.proposal.app(), None);
        });
        self.proposal.details.rollback = None;
        Ok(())
    }

    /// Applies the change to a copy of the state, and collects everything that `State::apply` would refuse.
    async fn check_rules(&mut self, changes: &Changes) -> Result<()> {
        let changes_answers =
            self.command.moves_traffic() || self.finishes_upgrade() || self.edits_risky_records();
        if !(self.is_preview() || changes_answers) {
            return Ok(());
        }
        let (earlier, mut rehearsed) = (self.findings.len(), self.rehearse(changes).await?);
        // Released versions fail the preview of an override that the caller cannot end.
        if let Err(refusal @ Reply::Refused { code: RefusalCode::Forbidden, .. }) = &rehearsed
            && (self.is_preview() || self.put().is_some())
            && !self.command.changes_overrides()
        {
            self.forbid(refusal.clone())?;
            rehearsed = self.rehearse(changes).await?;
        }
        match rehearsed {
            Ok((after, mut violations)) => {
                violations.sort_by_key(|found| found.risk);
                if self.put().is_none() || after.config_index != self.before.config_index {
                    violations.into_iter().for_each(|found| self.flag(found.risk, found.problem));
                } else {
                    // A file that changes nothing passes its dry run even without a quorum.
                    self.findings.retain(|finding| finding.error.body.code != ErrorCode::NoQuorum);
                }
                self.after = Some(after);
            }
            Err(refusal) => {
                let error = node_names::refusal(&self.before, &self.command, refusal.into());
                self.block(error);
            }
        }
        self.findings.iter_mut().skip(earlier).for_each(|finding| finding.is_replicated = true);
        Ok(())
    }

    /// Rehearses the change as its caller, or without limits if the caller may only preview it.
    async fn rehearse(
        &self,
        changes: &Changes,
    ) -> Result<Result<(ServedState, Vec<Violation>), Reply>> {
        let (state, principal, may_change) =
            (self.before.clone(), self.operator.principal.clone(), self.forbidden.is_none());
        let proposal = Proposal { command: self.command.clone(), ..self.proposal.clone() };
        let probes = &changes.features.probes;
        let alone = self.is_emergency.then(|| {
            let survivor = probes.survivor.borrow().clone();
            (probes.board.verdicts(), survivor, changes.context.cluster.emergency_view())
        });

        let is_plan = self.params.plan;
        let work = move || {
            let by =
                Sender { name: &principal.name, caller: may_change.then_some(&principal.caller) };
            let now_ms = now_ms(&state);
            let Some((own_verdicts, survivor, view)) = alone else {
                let (after, violations) = state.rehearse(by, &proposal, now_ms)?;
                let after = if is_plan { with_own_lineups(&after) } else { after };
                return Ok((state.derive(|_| after), violations));
            };

            let (after, violations) =
                state.rehearse_emergency(by, &proposal, now_ms, &own_verdicts)?;
            let preview = view.preview(&survivor, by, &proposal, now_ms);
            Ok((preview.unwrap_or_else(|| state.derive(|_| after)), violations))
        };
        self.compute(work).await
    }

    async fn check_split(&self) -> Result<()> {
        let (Command::SplitPool(_), Some(after)) = (&self.command, self.after.clone()) else {
            return Ok(());
        };
        let before = self.before.clone();
        let command = self.command.clone();
        self.compute(move || check_split(&before, &after, &command)).await?
    }

    fn edits_risky_records(&self) -> bool {
        matches!(&self.command, Command::UpdateRecords(update) if self.before.may_break_answers(update))
    }

    /// Runs the trial build of a large change. It is skipped for a change that is refused anyway.
    async fn check_budget(&mut self, changes: &Changes) -> Result<()> {
        self.turn = None;
        let purpose = if self.is_preview() { Purpose::Preview } else { Purpose::Commit };
        let next = self.after.clone().filter(|_| self.is_preview());
        let tried = match next.and_then(|next| {
            LargeChange::from_config_change(
                &self.before,
                State::clone(&next),
                &self.proposal,
                purpose,
            )
        }) {
            _ if self.refused().is_some() || geoip::is_rollback(self) => Ok(None),
            Some(change) => changes.features.trial_runner.try_change(change).await,
            None => changes.features.trial_runner.try_command(&self.proposal, purpose).await,
        };
        match tried {
            Err(error) if error.body.code == ErrorCode::Limit => {
                self.flag(Risk::Budget, error.body.message)
            }
            Err(error) => self.block(error),
            Ok(Some(table)) => geoip::check(changes, self, table).await?,
            Ok(None) => {}
        }
        Ok(())
    }
}
