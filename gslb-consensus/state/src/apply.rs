//! Applies one command to the replicated state.

use super::audit::AuditEntry;
use super::command::change::{Scope, Sender};
use super::{Command, Drill, Envelope, PreparedConfig, Proposal, RefusalCode, Reply, State};
use crate::OldFeature;
use crate::safety::{Risk, Violation};
use crate::schedule::{BeforeCommand, Stage};
use std::sync::Arc;

/// Decides whether a violation refuses the command.
type Judge<'j> = dyn FnMut(Violation) -> Result<(), Reply> + 'j;

impl State {
    /// Applies the command at `index` of the log. The same state and input produce the same state and reply on every
    /// node.
    ///
    /// A refused command changes only the cluster time and the reply that is cached for the sender's retries. If a
    /// drill or a safety rule refused the command, the refusal is also added to the reports of running drills.
    pub fn apply(&mut self, index: u64, envelope: &Envelope) -> Reply {
        self.apply_prepared(index, envelope, None)
    }

    /// Applies a command with the same result as [`State::apply`]. It is faster if `prepared` was computed for this
    /// command.
    pub fn apply_prepared(
        &mut self,
        index: u64,
        envelope: &Envelope,
        prepared: Option<&PreparedConfig>,
    ) -> Reply {
        self.index = index;
        self.time_ms = self.time_ms.max(envelope.stamp_ms);
        self.process_expiries(envelope.caller.is_some());
        if let Some(reply) = self.sessions.cached_reply(envelope.client, envelope.seq) {
            return reply.clone();
        }
        let prepared = prepared.and_then(|prepared| prepared.resolved(self, &envelope.proposal));
        let resolved_envelope = match prepared
            .map_or_else(|| self.resolved(&envelope.proposal), |ready| Ok(Some(ready)))
        {
            Ok(None) => None,
            Ok(Some(proposal)) => Some(Envelope { proposal, ..envelope.clone() }),
            // Do not cache a refusal for missing chunks, because a retry can succeed once they are staged again.
            Err(refused) if is_not_staged(&refused) => return refused,
            Err(refused) => return self.finish_command(index, envelope, refused),
        };
        let resolved = resolved_envelope.as_ref().unwrap_or(envelope);
        let reply = match self.role_for(resolved) {
            Ok(role) => {
                let generation = self.generation;
                let mut judge = |found: Violation| match resolved.proposal.accepts(found.risk) {
                    true => Ok(()),
                    false => Err(found.refusal(generation)),
                };
                self.apply_authorized(resolved, role, &envelope.proposal, &mut judge)
            }
            Err(refused) => refused,
        };
        self.finish_command(index, envelope, reply)
    }

    /// Converts a staged configuration, a rollback or one owner's objects into the equivalent direct change. Returns
    /// `None` for all other commands.
    pub fn resolved(&self, proposal: &Proposal) -> Result<Option<Proposal>, Reply> {
        let details = &proposal.details;
        let mut resolved = match &proposal.command {
            // Do not convert a proposal that has a precondition or a safety override. Staged configurations and
            // rollbacks support neither, so such a proposal is refused when it is applied.
            _ if proposal.expect.is_some() || proposal.override_safety.is_some() => None,
            Command::PutStaged(put) => Some(Command::PutConfig(self.resolve_staged(put)?).into()),
            Command::Revert(revert) => Some(self.resolve_revert(revert, details.app.as_ref())?),
            Command::PutConfig(put) if self.needs_merge(put, details) => Some(proposal.clone()),
            _ => None,
        };
        if let Some(Proposal { command: Command::PutConfig(put), .. }) = &mut resolved
            && self.needs_merge(put, details)
        {
            *put = self.merged(put, details)?;
        }
        Ok(resolved.map(|resolved| Proposal { details: details.clone(), ..resolved }))
    }

    /// Returns the state that a command would produce, without modifying this state.
    ///
    /// # Errors
    /// Returns the refusal. The caller's rights are not checked; see [`State::authorize`].
    pub fn dry_run(&self, proposal: impl Into<Proposal>) -> Result<Self, Reply> {
        self.dry_run_as("", proposal)
    }

    /// Returns the state that a command would produce, as `dry_run` does, but attributes the command to `actor`.
    pub fn dry_run_as(&self, actor: &str, proposal: impl Into<Proposal>) -> Result<Self, Reply> {
        let mut copy = self.clone();
        let envelope = Envelope {
            client: 0,
            // Use a new sequence number, so that a second dry run on the resulting state is not mistaken for a retry.
            seq: self.index + 1,
            actor: actor.to_owned(),
            caller: None,
            stamp_ms: self.time_ms,
            proposal: proposal.into().into_logged(),
        };
        match copy.apply(self.index + 1, &envelope) {
            Reply::Done { .. } => Ok(copy),
            refused @ Reply::Refused { .. } => Err(refused),
        }
    }

    /// Like a dry run, but returns all violations instead of refusing the first. `proposal` must be
    /// [resolved](Self::resolved). Nothing expires, because nothing does while there is no leader.
    pub fn rehearse(
        &self,
        by: Sender<'_>,
        proposal: &Proposal,
        now_ms: u64,
    ) -> Result<(Self, Vec<Violation>), Reply> {
        let mut found = Vec::from_iter(self.nothing_moves(&proposal.command)?);
        let mut copy = Self { index: self.index + 1, time_ms: now_ms, ..self.clone() };
        let (actor, proposal) = (by.name.to_owned(), proposal.clone().into_logged());
        let envelope = Envelope {
            client: 0,
            seq: 0,
            actor,
            caller: by.caller.cloned(),
            stamp_ms: now_ms,
            proposal,
        };
        let mut collect = |violation| {
            found.push(violation);
            Ok(())
        };
        match copy.apply_authorized(&envelope, String::new(), &envelope.proposal, &mut collect) {
            Reply::Done { .. } => Ok((copy, found)),
            refused @ Reply::Refused { .. } => Err(refused),
        }
    }

    /// Frees the staged chunks that the command used. Also caches the command's reply, so that a retry gets the same
    /// reply. Does neither for `StageChunk`.
    fn finish_command(&mut self, index: u64, envelope: &Envelope, reply: Reply) -> Reply {
        match &envelope.proposal.command {
            Command::StageChunk(_) => return reply,
            Command::PutStaged(put) => self.release_chunks(&put.chunks),
            Command::PutMeasured(put) => self.release_chunks(&put.chunks),
            Command::PutTransfer(put) => self.release_chunks(&put.chunks),
            Command::HoldTransfer(hold) => self.release_chunks(&hold.transfer.chunks),
            _ => {}
        }
        Arc::make_mut(&mut self.sessions).store(
            envelope.client,
            envelope.seq,
            index,
            reply.clone(),
        );
        reply
    }

    /// Applies an authorized command and adds it to the audit trail. `sent` is the original proposal, before a rollback
    /// or a staged configuration was converted into the actual change.
    fn apply_authorized(
        &mut self,
        envelope: &Envelope,
        role: String,
        sent: &Proposal,
        judge: &mut Judge<'_>,
    ) -> Reply {
        let (proposal, config) = (&envelope.proposal, Arc::clone(&self.config));
        let before = proposal.command.is_audited().then(|| self.clone());
        let result = self.check_drill_conflict(envelope, judge).and_then(|()| {
            self.check_rollover_pause(&proposal.command)?;
            let inputs = BeforeCommand::new(self, before.as_ref());
            let by = Sender::from_envelope(envelope);
            let unchanged = self.app_grant(by).map(|_| self.clone());
            let id = proposal.apply(self, by)?;
            self.settle_stage(Stage::Changed { command: &proposal.command, before: &inputs });
            if let Some(before) = &before {
                unchanged.map_or(Ok(()), |it| self.protect_settings(&it, proposal, by))?;
                self.violations(before, proposal).into_iter().try_for_each(judge)?;
            }
            Ok(id)
        });
        let reply = match result {
            Ok(id) => {
                if let Some(before) = before {
                    self.record_inverse(&before, proposal, &envelope.actor);
                    self.note_operator_change(&before, envelope);
                    self.audit_command(&before, envelope, role, sent);
                    self.note_change(envelope);
                    self.note_revocations(&before);
                }
                Reply::Done { revision: self.revision(), id }
            }
            Err(refused) => {
                // Roll back any partial changes.
                if let Some(before) = before {
                    *self = before;
                }
                self.note_refused(envelope, &refused);
                refused
            }
        };
        self.settle_stage(Stage::Decided { command: &proposal.command, config_before: &config });
        reply
    }

    /// Refuses a command that would interfere with a running drill, or aborts the drill if that is accepted.
    fn check_drill_conflict(
        &mut self,
        envelope: &Envelope,
        judge: &mut Judge<'_>,
    ) -> Result<(), Reply> {
        let command = &envelope.proposal.command;
        // The drill of an app must not block a change to its whole site.
        let is_in_app = |state: &Self, drill: &Drill| {
            drill.target().app_and_region(state).0.is_some()
                && matches!(command.scope(state), Scope::Traffic(_, None))
        };
        while self.conflicting_drill(command).is_some_and(|drill| is_in_app(self, drill)) {
            self.abort_conflicting_drill(command, &envelope.actor);
        }
        let Some(drill) = self.conflicting_drill(command) else { return Ok(()) };
        let (id, scope) = (drill.id, drill.scope());
        let problem = worded!(
            self.generation,
            "drill {id} is running on {scope} and gives its traffic back by itself: stop it first (gslbctl drill \
             stop {id})",
            "drill {id} runs on {scope} and reverts by itself: stop it first (gslbctl drill stop {id})"
        );
        let released_advice = worded!(
            self.generation,
            ". An admin can end it with --override-safety",
            ", or as an admin overrule and end it (--override-safety)"
        );
        judge(Violation { risk: Risk::RunningDrill, problem, released_advice })?;
        self.abort_conflicting_drill(command, &envelope.actor);
        Ok(())
    }

    /// Adds a refusal caused by a drill or a safety rule to the reports of the running drills.
    fn note_refused(&mut self, envelope: &Envelope, refused: &Reply) {
        if let Reply::Refused {
            code: RefusalCode::Drill | RefusalCode::SafetyRule, message, ..
        } = refused
        {
            self.note_refusal(&envelope.actor, &envelope.proposal, message);
        }
    }

    /// Adds an accepted command to the audit trail.
    fn audit_command(&mut self, before: &Self, envelope: &Envelope, role: String, sent: &Proposal) {
        let proposal = &envelope.proposal;
        let mut entry = AuditEntry {
            history: self.history,
            index: self.index,
            at_ms: self.record_ms(self.time_ms),
            actor: envelope.actor.clone(),
            role,
            change: match (&sent.command, &proposal.command) {
                (_, Command::PutConfig(put)) if self.has(OldFeature::ChangeSummaries) => {
                    proposal.with_flags(put.summary_of_changes(self), self.generation)
                }
                (Command::Revert(_), Command::PutConfig(_)) => proposal.summary_in(self.generation),
                (Command::Revert(_), _) => format!(
                    "{}: {}",
                    sent.summary_in(self.generation),
                    proposal.summary_in(self.generation)
                ),
                (_, Command::RollOutPlaces(roll_out)) => roll_out
                    .rollback_summary(before)
                    .unwrap_or_else(|| proposal.summary_in(self.generation)),
                _ => proposal.summary_in(self.generation),
            },
            reason: sent.reason().to_owned(),
            app: before.app_of(&proposal.command),
            ..AuditEntry::default()
        };
        let Some(caller) = &envelope.caller else {
            // A log entry of the old format has no caller, so add its audit record without linking it into the hash
            // chain. A node that applies the entry must end up with the same record as a node that loads the record
            // from a snapshot.
            Arc::make_mut(&mut self.audit).add_unchained(entry);
            return;
        };
        entry.caller = caller.clone();
        (entry.before, entry.after) = proposal.command.before_and_after(before, self);
        Arc::make_mut(&mut self.audit).add(entry);
    }
}

/// Returns whether a command was refused only because its chunks must be staged again.
fn is_not_staged(reply: &Reply) -> bool {
    matches!(reply, Reply::Refused { code: RefusalCode::NotStaged, .. })
}
