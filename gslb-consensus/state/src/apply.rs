//! One command, applied.

use super::audit::AuditEntry;
use super::command::change::Sender;
use super::{Command, Envelope, PreparedConfig, Proposal, RefusalCode, Reply, State};
use std::sync::Arc;

impl State {
    /// Applies the command at `index` of the log. The same state and input give the same state and reply, everywhere.
    ///
    /// A refused command changes nothing but the agreed time, the sender's session and, if a drill or a
    /// safety rule refused it, the reports of the drills that run.
    pub fn apply(&mut self, index: u64, envelope: &Envelope) -> Reply {
        self.apply_prepared(index, envelope, None)
    }

    /// Like [`State::apply`], and with the same result, but faster if `prepared` belongs to this command.
    pub fn apply_prepared(
        &mut self,
        index: u64,
        envelope: &Envelope,
        prepared: Option<&PreparedConfig>,
    ) -> Reply {
        self.index = index;
        self.time_ms = self.time_ms.max(envelope.stamp_ms);
        self.end_what_has_expired(envelope.caller.is_some());
        if let Some(reply) = self.sessions.seen(envelope.client, envelope.seq) {
            return reply.clone();
        }
        let prepared = prepared.and_then(|prepared| prepared.resolved(self, &envelope.proposal));
        let whole = match prepared
            .map_or_else(|| self.resolved(&envelope.proposal), |ready| Ok(Some(ready)))
        {
            Ok(None) => None,
            Ok(Some(proposal)) => Some(Envelope { proposal, ..envelope.clone() }),
            // What can be tried again is not remembered as the answer.
            Err(refused) if is_not_staged(&refused) => return refused,
            Err(refused) => return self.settle(index, envelope, refused),
        };
        let resolved = whole.as_ref().unwrap_or(envelope);
        let reply = match self.role_for(resolved) {
            Ok(role) => {
                let reply = self.apply_allowed(resolved, role, &envelope.proposal);
                self.advance_drills();
                self.judge_drills();
                reply
            }
            Err(refused) => refused,
        };
        self.settle(index, envelope, reply)
    }

    /// What a command comes to that names a configuration by its chunks, or a change by its revision; none: it
    /// stands for itself.
    pub fn resolved(&self, proposal: &Proposal) -> Result<Option<Proposal>, Reply> {
        Ok(match &proposal.command {
            // Such conditions are refused when it applies.
            _ if proposal.expect.is_some() || proposal.override_safety.is_some() => None,
            Command::PutStaged(put) => Some(Command::PutConfig(self.put_together(put)?).into()),
            Command::Revert(revert) => Some(self.reverted(revert)?),
            _ => None,
        })
    }

    /// The state that a command would make of this one; changes nothing.
    ///
    /// # Errors
    /// The refusal. Who may give the command is not asked: see [`State::may`].
    pub fn tried(&self, proposal: impl Into<Proposal>) -> Result<Self, Reply> {
        self.tried_by("", proposal)
    }

    /// The same with the name of whom it is to be of.
    pub fn tried_by(&self, actor: &str, proposal: impl Into<Proposal>) -> Result<Self, Reply> {
        let mut copy = self.clone();
        let envelope = Envelope {
            client: 0,
            // A try of what was tried must not be taken for a repetition.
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

    /// Remembers what became of a command, so that a retry is answered the same.
    fn settle(&mut self, index: u64, envelope: &Envelope, reply: Reply) -> Reply {
        match &envelope.proposal.command {
            Command::StageChunk(_) => return reply,
            Command::PutStaged(put) => self.let_go(&put.chunks),
            Command::PutMeasured(put) => self.let_go(&put.chunks),
            Command::PutTransfer(put) => self.let_go(&put.chunks),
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

    /// Applies a command that its sender may give, and takes it down; `sent` is what it follows from.
    fn apply_allowed(&mut self, envelope: &Envelope, role: String, sent: &Proposal) -> Reply {
        let proposal = &envelope.proposal;
        let before = proposal.command.is_audited().then(|| self.clone());
        let done = self.respect_drills(envelope).and_then(|()| {
            let id = proposal.apply(self, Sender::of(envelope))?;
            if let Some(before) = &before {
                self.follow_command(before, &proposal.command);
                self.judge_rules(before, proposal)?;
                self.judge_what_is_left(before, proposal)?;
                self.check_others_are_in(proposal)?;
                self.check_other_sites(proposal)?;
            }
            Ok(id)
        });
        match done {
            Ok(id) => {
                if let Some(before) = before {
                    self.keep_inverse(&before, proposal, &envelope.actor);
                    self.take_down(&before, envelope, role, sent);
                }
                Reply::Done { revision: self.revision(), id }
            }
            Err(refused) => {
                // Nothing half done stays.
                if let Some(before) = before {
                    *self = before;
                }
                self.note_refused(envelope, &refused);
                refused
            }
        }
    }

    /// Refuses what would disturb a running drill; who may overrule it ends it by that.
    fn respect_drills(&mut self, envelope: &Envelope) -> Result<(), Reply> {
        let Proposal { command, override_safety, .. } = &envelope.proposal;
        let Some(drill) = self.disturbed_drill(command) else { return Ok(()) };
        if override_safety.is_some() {
            self.overrule_drill(command, &envelope.actor);
            return Ok(());
        }
        let (id, scope) = (drill.id, drill.scope());
        refuse!(
            Drill,
            self.generation,
            "drill {id} is running on {scope} and gives its traffic back by itself: stop it first (gslbctl drill \
             stop {id}). An admin can end it with --override-safety",
            "drill {id} runs on {scope} and reverts by itself: stop it first (gslbctl drill stop {id}), \
             or as an admin overrule and end it (--override-safety)"
        )
    }

    /// Has the reports of running drills tell what was refused on account of a drill or a rule.
    fn note_refused(&mut self, envelope: &Envelope, refused: &Reply) {
        if let Reply::Refused {
            code: RefusalCode::Drill | RefusalCode::SafetyRule, message, ..
        } = refused
        {
            self.note_refusal(&envelope.actor, &envelope.proposal, message);
        }
    }

    /// Adds an accepted command to the audit trail.
    fn take_down(&mut self, before: &Self, envelope: &Envelope, role: String, sent: &Proposal) {
        let proposal = &envelope.proposal;
        let mut entry = AuditEntry {
            history: self.history,
            index: self.index,
            at_ms: self.time_ms,
            actor: envelope.actor.clone(),
            role,
            change: match (&sent.command, &proposal.command) {
                (Command::Revert(_), Command::PutConfig(_)) => proposal.summary_in(self.generation),
                (Command::Revert(_), _) => format!(
                    "{}: {}",
                    sent.summary_in(self.generation),
                    proposal.summary_in(self.generation)
                ),
                _ => proposal.summary_in(self.generation),
            },
            reason: sent.reason().to_owned(),
            ..AuditEntry::default()
        };
        let Some(caller) = &envelope.caller else {
            // Every node must get the same record of it, whether it applied it or had it in a snapshot.
            Arc::make_mut(&mut self.audit).add_unchained(entry);
            return;
        };
        entry.caller = caller.clone();
        (entry.before, entry.after) = proposal.command.before_and_after(before, self);
        Arc::make_mut(&mut self.audit).add(entry);
    }
}

/// Whether a refusal says no more than that chunks must be staged again.
fn is_not_staged(reply: &Reply) -> bool {
    matches!(reply, Reply::Refused { code: RefusalCode::NotStaged, .. })
}
