//! Witnesses: members that only vote. A witness answers no queries and runs no probes.
//!
//! A node is a witness from the command that adds it until its removal. [`State::is_serving_member`] is the one
//! predicate for code that needs the members that answer queries and probe.

use crate::command::PutInvite;
use crate::command::change::{Change, Sender};
use crate::{Generation, NodeRecord, Reply, State};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Adds a witness with a new ID.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddWitness {
    pub record: NodeRecord,
}

impl Change for AddWitness {
    fn summary(&self, generation: Generation) -> String {
        format!("{} --witness", self.record.summary(generation))
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        self.record.before_and_after(before, after)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let id = state.add_node(&self.record)?;
        Arc::make_mut(&mut state.witnesses).insert(id);
        Ok(Some(id))
    }
}

/// Invites a node that joins as a witness.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InviteWitness {
    pub invite: PutInvite,
}

impl InviteWitness {
    pub(crate) fn reason(&self) -> &str {
        &self.invite.reason
    }
}

impl Change for InviteWitness {
    fn summary(&self, generation: Generation) -> String {
        format!("{} --witness", self.invite.summary(generation))
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        self.invite.before_and_after(before, after)
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        self.invite.apply(state, by)?;
        state.mark_witness_invite(&self.invite.record.name);
        Ok(None)
    }
}

impl State {
    pub fn is_witness(&self, id: u64) -> bool {
        self.witnesses.contains(&id)
    }

    /// Returns whether `id` is a member that answers queries and runs probes for this cluster. Witnesses do not,
    /// and neither do nodes that are lost since a takeover.
    pub fn is_serving_member(&self, id: u64) -> bool {
        self.nodes.contains_key(&id) && !self.is_witness(id) && !self.is_lost(id)
    }

    /// Iterates over the members for which [`Self::is_serving_member`] holds, in the order of their IDs.
    pub fn serving_members(&self) -> impl Iterator<Item = (u64, &NodeRecord)> {
        let members = self.nodes.iter().map(|(id, record)| (*id, record));
        members.filter(|(id, _)| self.is_serving_member(*id))
    }

    pub(crate) fn mark_witness_invite(&mut self, name: &str) {
        if let Some(invite) = Arc::make_mut(&mut self.joining).invites.get_mut(name) {
            invite.is_witness = true;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::{Bench, record};
    use crate::command::{RemoveNode, SealIssuer, SetDesiredRole, SpendInvite};
    use crate::feed::Serving;
    use crate::{Command, ProbingNodes, RefusalCode, Report, RestoreDetails};

    const WITNESS: u64 = 3;

    fn add_witness(name: &str) -> Command {
        Command::AddWitness(AddWitness { record: record(name) })
    }

    fn cluster() -> Bench {
        let mut bench = Bench::empty(Generation::FIFTEENTH);
        bench.done(Command::AddNode(record("a")));
        bench.done(Command::AddNode(record("b")));
        assert_eq!(bench.done(add_witness("w")), Some(WITNESS));
        bench
    }

    fn serving(state: &State) -> Vec<u64> {
        state.serving_members().map(|(id, _)| id).collect()
    }

    #[test]
    fn witness_is_a_member_that_does_not_serve() {
        let mut bench = cluster();
        let entry = bench.last_audit_entry();
        assert_eq!(entry.change, "node add w --witness");
        assert!(entry.after.starts_with("witness 3 w"), "{}", entry.after);
        assert_eq!((bench.state.nodes.len(), serving(&bench.state)), (3, vec![1, 2]));
        assert_eq!(bench.refused(add_witness("a")).0, RefusalCode::Conflict);
        bench.done(Command::RemoveNode(RemoveNode { id: WITNESS }));
        assert!(bench.state.witnesses.is_empty());
    }

    #[test]
    fn witness_has_no_health_vote() {
        let mut bench = cluster();
        let report = Report { node: WITNESS, incarnation: 1, seq: 1, changes: Vec::new() };
        assert_eq!(bench.refused(Command::ReportHealth(report)).0, RefusalCode::Invalid);
        assert_eq!(ProbingNodes::including(&bench.state, &[WITNESS]), ProbingNodes::default());
    }

    #[test]
    fn observers_receive_no_witness() {
        let feed = Serving::from_state(&cluster().state);
        assert_eq!(feed.state().nodes.keys().copied().collect::<Vec<_>>(), [1, 2]);
    }

    #[test]
    fn witness_replaces_only_a_witness() {
        let mut bench = cluster();
        let replace = |id, by| {
            let (replaced_by, reason) = (Some(by), String::new());
            let set = SetDesiredRole { id, learner: None, drained: None, replaced_by, reason };
            Command::SetDesiredRole(set)
        };
        let second = bench.done(add_witness("w2")).unwrap();
        let (_, reason) = bench.refused(replace(1, second));
        assert!(reason.contains("can replace only another witness"), "{reason}");
        bench.done(replace(WITNESS, second));
    }

    #[test]
    fn invite_decides_the_kind_and_survives_a_snapshot() {
        let mut bench = cluster();
        let seal = SealIssuer { sealed: vec![5], ends_s: 9, reason: String::new() };
        bench.done(Command::SealIssuer(seal));
        let invite = |name| PutInvite {
            record: record(name),
            sha256: [1; 32],
            for_ms: 9_000,
            reason: "x".into(),
        };
        for name in ["w2", "c"] {
            bench.done(Command::InviteWitness(InviteWitness { invite: invite(name) }));
        }
        // A new invite replaces the kind of the previous one.
        bench.done(Command::PutInvite(invite("c")));
        let decoded = State::decode(&bench.state.encode()).unwrap();
        assert_eq!(decoded, bench.state);
        for name in ["w2", "c"] {
            let spend = SpendInvite { name: name.to_owned(), sha256: [1; 32], key: [2; 32] };
            bench.done(Command::SpendInvite(spend));
        }
        assert_eq!((bench.state.nodes.len(), serving(&bench.state)), (5, vec![1, 2, 5]));
    }

    #[test]
    fn backup_keeps_witnesses_and_restore_drops_them() {
        let saved = cluster().state;
        assert!(State::decode(&saved.encode()).unwrap().is_witness(WITNESS));
        let restored = saved.restored(1, WITNESS, record("new"), RestoreDetails::default());
        assert_eq!(serving(&restored), [WITNESS]);
    }
}
