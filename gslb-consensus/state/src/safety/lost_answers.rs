//! The answers in use that recent applies broke without confirmation.
//!
//! Query rates are not replicated, so the node that proposes an apply finds the losses and commits them with the
//! configuration. Every member can then report the apply, also after a restart.

use crate::history::RevertTarget;
use crate::{Revision, State};
use gslb_model::DnsName;
use gslb_model::limits::{LOSS_REPORTED_MS, LOSSES_MAX};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// An answer that clients used and no longer get.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostAnswer {
    pub name: DnsName,
    /// The lost record types that received queries. Empty if other servers answered for the name.
    pub types: Vec<u16>,
    pub cause: LossCause,
    /// A sentence that describes the loss.
    pub description: String,
}

/// The cause of a loss, which determines when the answer counts as restored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LossCause {
    /// The records or their target are missing, or the query fails.
    Unanswered,
    /// Other records or a delegation hide the records.
    Hidden,
    /// Clients get a private address.
    Private,
    /// The zone's NS records name no node. The list has the addresses and host names of the nodes that they named.
    NameServers(Vec<String>),
    /// Clients get a multicast, broadcast or reserved address.
    Reserved,
    /// The MX or SRV records declare that there is no service.
    NoService,
    /// A `fence` filter keeps some clients away from every region that is up.
    Fenced,
}

/// The lost answers of one apply.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostAnswers {
    /// The most queried answers, in that order.
    pub listed: Vec<LostAnswer>,
    /// The number of lost answers that are not listed.
    pub unlisted: u64,
}

/// An apply that broke answers in use without confirmation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnconfirmedLoss {
    pub revision: Revision,
    pub at_ms: u64,
    pub actor: String,
    pub answers: LostAnswers,
}

impl UnconfirmedLoss {
    pub fn is_recent(&self, now_ms: u64) -> bool {
        now_ms < self.at_ms.saturating_add(LOSS_REPORTED_MS)
    }

    /// Returns whether a revert removes the effect of this apply.
    fn is_reverted_by(&self, target: RevertTarget) -> bool {
        match target {
            RevertTarget::Undo(revision) => revision == self.revision,
            RevertTarget::At(revision) => revision < self.revision,
        }
    }
}

/// The result of the check for lost answers, which is committed with a configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LossDetails {
    /// Whether the caller passed `--confirm-losses`.
    pub is_confirmed: bool,
    pub unconfirmed: LostAnswers,
    /// The earlier applies whose answers have been restored. If this change removes those answers again, the earlier
    /// applies are not the cause.
    pub repaired: Vec<Revision>,
}

impl LossDetails {
    /// Records the losses of the configuration that was just applied, and drops the records that have ended.
    pub(crate) fn apply(&self, state: &mut State, actor: &str) {
        let (revision, at_ms) = (state.revision(), state.time_ms);
        let reverted = state.applied.at(revision).and_then(|applied| applied.past);
        let owner = |revision| state.applied.at(revision).and_then(|applied| applied.app.as_ref());
        let continues = |loss: &&Arc<UnconfirmedLoss>| {
            loss.is_recent(at_ms)
                && !self.repaired.contains(&loss.revision)
                && !reverted.is_some_and(|target| {
                    loss.is_reverted_by(target) && owner(loss.revision) == owner(revision)
                })
        };
        let mut losses: Vec<_> =
            state.unconfirmed_losses.iter().filter(continues).cloned().collect();
        // An apply that changes nothing has no history entry, and cannot be the cause of a loss.
        if !self.unconfirmed.listed.is_empty() && state.applied.at(revision).is_some() {
            let (actor, answers) = (actor.to_owned(), self.unconfirmed.clone());
            losses.push(Arc::new(UnconfirmedLoss { revision, at_ms, actor, answers }));
        }
        let excess = losses.len().saturating_sub(LOSSES_MAX);
        state.unconfirmed_losses = Arc::new(losses.split_off(excess));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::{Bench, read};
    use crate::command::PutConfig;
    use crate::history::Revert;
    use crate::{Command, Generation, Proposal};
    use gslb_test_traffic::TrafficFile;

    fn lost() -> LossDetails {
        let (name, description) = ("a.example".parse().unwrap(), "A is lost".to_owned());
        let answer = LostAnswer { name, types: vec![1], cause: LossCause::Unanswered, description };
        let unconfirmed = LostAnswers { listed: vec![answer], unlisted: 0 };
        LossDetails { unconfirmed, ..LossDetails::default() }
    }

    /// Applies a configuration that differs from every earlier one.
    fn apply(bench: &mut Bench, losses: LossDetails) -> Revision {
        let mut file = TrafficFile::default();
        file.region(format!("r{}", bench.state.index));
        let config = read(&file.finish());
        let mut proposal = Proposal::from(Command::PutConfig(PutConfig::new(config)));
        proposal.details.losses = losses;
        bench.done(proposal);
        bench.state.revision()
    }

    fn revert(bench: &mut Bench, to: RevertTarget) {
        bench.done(Command::Revert(Revert {
            to,
            expect: None,
            reason: String::new(),
            overrules: false,
        }));
    }

    fn recorded(bench: &Bench) -> Vec<Revision> {
        bench.state.unconfirmed_losses.iter().map(|loss| loss.revision).collect()
    }

    #[test]
    fn loss_is_kept_for_15_minutes_and_survives_a_snapshot() {
        let mut bench = Bench::empty(Generation::NEWEST);
        let revision = apply(&mut bench, lost());
        assert_eq!(State::decode(&bench.state.encode()).unwrap(), bench.state);
        bench.now_ms += 15 * 60_000 - 1;
        apply(&mut bench, LossDetails::default());
        assert_eq!(recorded(&bench), [revision]);
        bench.now_ms += 1;
        apply(&mut bench, LossDetails::default());
        assert!(recorded(&bench).is_empty());
    }

    #[test]
    fn loss_ends_when_it_is_reverted_or_repaired() {
        let mut bench = Bench::empty(Generation::NEWEST);
        let [first, second, third] = [(); 3].map(|()| apply(&mut bench, lost()));
        revert(&mut bench, RevertTarget::Undo(third));
        assert_eq!(recorded(&bench), [first, second]);
        revert(&mut bench, RevertTarget::At(first));
        assert_eq!(recorded(&bench), [first]);
        apply(&mut bench, LossDetails { repaired: vec![first], ..LossDetails::default() });
        assert!(recorded(&bench).is_empty());
    }

    #[test]
    fn newest_losses_are_kept_up_to_the_limit() {
        let mut bench = Bench::empty(Generation::NEWEST);
        let mut all: Vec<Revision> = (0..LOSSES_MAX).map(|_| apply(&mut bench, lost())).collect();
        assert_eq!(recorded(&bench), all);
        all.push(apply(&mut bench, lost()));
        assert_eq!(recorded(&bench), all[1..]);
    }

    #[test]
    fn confirmation_is_audited() {
        let mut bench = Bench::empty(Generation::NEWEST);
        let revision =
            apply(&mut bench, LossDetails { is_confirmed: true, ..LossDetails::default() });
        let change = &bench.state.audit.at(revision).unwrap().change;
        assert!(change.ends_with(", with --confirm-losses"), "{change}");
    }
}
