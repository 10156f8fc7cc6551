//! Applies entries as the nodes of one generation would propose them, and records their results.

use super::log::{Entry, Log, hash_reply, hash_snapshot, hash_state};
use super::random_commands::{choose, event};
use super::scripts::Script;
use gslb_state::command::{FinishUpgrade, PassTime, SetGeneration};
use gslb_state::emergency::{CommitEmergency, EmergencyView, Submission};
use gslb_state::health::FirstProbes;
use gslb_state::{
    Caller, Command, Envelope, Generation, Proof, Proposal, Reply, State, decode_message,
    encode_message,
};
use gslb_tools::random::{Random, one_in, pick};

/// The outline of an entry and its result.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Effect {
    pub(super) generation: Generation,
    pub(super) kind: u16,
    /// The flags of the command, and the start of its refusal.
    words: String,
    changed_sections: Vec<&'static str>,
    has_limited_rights: bool,
    /// Whether the previous entry has the same command.
    is_repeated: bool,
}

#[derive(Clone)]
pub(super) struct Recorder {
    state: State,
    log: Log,
    /// The effects of the latest entries.
    pub(super) effects: Vec<Effect>,
    last: Option<Command>,
    /// Examines the state after each command.
    pub(super) check: fn(&State, &Command),
}

fn kind(command: &Command) -> u16 {
    decode_message(&encode_message(command)).unwrap()
}

impl Recorder {
    /// Starts a log in the generation `first`.
    pub(super) fn new(script: &Script, first: Generation) -> Self {
        let start = State { generation: first, ..script.start.clone() }.encode();
        let state = State::decode(&start).unwrap();
        let log = Log { name: script.name.clone(), start, entries: Vec::new(), end: [0; 4] };
        Self { state, log, effects: Vec::new(), last: None, check: |_, _| {} }
    }

    /// Finishes the upgrade, if the log started in the previous generation.
    pub(super) fn upgrade(&mut self) {
        if self.state.generation < Generation::NEWEST {
            let raise = SetGeneration { to: Generation::NEWEST };
            let finish = FinishUpgrade { raise, reason: String::new() };
            self.send(Command::FinishUpgrade(finish).into(), 0, None);
        }
    }

    pub(super) fn log(&self) -> Log {
        Log { end: hash_snapshot(&self.state), ..self.log.clone() }
    }

    /// Applies an entry of a script as a new request.
    pub(super) fn repeat(&mut self, earlier: &Envelope, delay_ms: u64) {
        let (seq, stamp_ms) =
            (self.state.index + 1, earlier.stamp_ms.max(self.state.time_ms + delay_ms));
        self.apply(seq, Envelope { client: 0, seq, stamp_ms, ..earlier.clone() });
    }

    /// Lets time pass until the next deadline, repeats a `related` entry, or draws an event.
    pub(super) fn draw(&mut self, random: &mut Random, related: &[&Envelope]) {
        let delay_ms = pick(random, &[0, 1_000, 5_000, 30_000]);
        if let Some(at_ms) = self.state.next_expiry().filter(|_| one_in(random, 8)) {
            self.send(
                Command::PassTime(PassTime {}).into(),
                at_ms.saturating_sub(self.state.time_ms),
                None,
            );
        } else if one_in(random, 12) {
            let mut envelope = pick(random, related).clone();
            if matches!(envelope.proposal.command, Command::PutConfig(_)) && one_in(random, 2) {
                envelope.proposal.details.probes = FirstProbes::Done(Vec::new());
            }
            self.repeat(&envelope, delay_ms);
        } else {
            let user = choose(random, self.state.access.users.keys())
                .filter(|_| one_in(random, 2))
                .cloned();
            for (at, command) in event(random, &self.state).into_iter().flatten().enumerate() {
                let overrides = user.is_none() && command.changes_overrides() && one_in(random, 2);
                let proposal = Proposal {
                    override_safety: overrides.then(|| "test".to_owned()),
                    ..command.into()
                };
                let emergency = one_in(random, 3).then(|| self.as_emergency(&proposal)).flatten();
                let delay_ms = if emergency.is_some() { 2 * delay_ms } else { delay_ms };
                self.send(
                    emergency.unwrap_or(proposal),
                    if at == 0 { delay_ms } else { 0 },
                    user.as_deref(),
                );
            }
        }
    }

    /// Returns the command that commits a change that was made without a quorum, or `None` if no node would accept it.
    fn as_emergency(&self, proposal: &Proposal) -> Option<Proposal> {
        let (stamp_ms, actor, proposal) =
            (self.state.time_ms, "admin".to_owned(), proposal.clone());
        let caller = Some(Caller { proof: Proof::AdminCertificate, ..Caller::default() });
        let envelope =
            &Envelope { client: 1, seq: self.state.index, actor, caller, stamp_ms, proposal };
        let submission = Submission {
            envelope,
            node: 1,
            node_name: "n1",
            own_verdicts: &[].into(),
            recent_requests: &[],
        };
        let change = EmergencyView::new(&self.state.clone().into(), &[], stamp_ms)
            .accept(submission)
            .ok()?;
        Some(Command::CommitEmergency(CommitEmergency { change: change.into() }).into())
    }

    /// Sends a report as a node, and any other command as `user` or as an admin.
    fn send(&mut self, proposal: Proposal, delay_ms: u64, user: Option<&str>) {
        let (seq, stamp_ms) = (self.state.index + 1, self.state.time_ms + delay_ms);
        let proof = match user {
            _ if !proposal.command.is_audited() => Proof::Node,
            Some(_) => Proof::UserCertificate,
            None => Proof::AdminCertificate,
        };
        let caller = Some(Caller { proof, ..Caller::default() });
        self.apply(
            seq,
            Envelope {
                client: 0,
                seq,
                actor: user.unwrap_or("admin").to_owned(),
                caller,
                stamp_ms,
                proposal,
            },
        );
    }

    /// Applies and records an entry. Returns `None` if no node could propose it in the current generation.
    pub(super) fn apply(&mut self, index: u64, envelope: Envelope) -> Option<()> {
        if !envelope.proposal.is_known_in(self.state.generation) {
            return None;
        }
        let bytes = envelope.encode();
        let (envelope, mut after) = (Envelope::decode(&bytes).unwrap(), self.state.clone());
        let reply = after.apply(index, &envelope);
        self.log.entries.push(Entry {
            index,
            envelope: bytes,
            reply: hash_reply(&reply),
            state: hash_state(&after),
        });
        let refusal = match reply {
            Reply::Done { .. } => String::new(),
            // Leave out most names and numbers.
            Reply::Refused { message, .. } => {
                let is_word = |word: &&str| word.len() > 4 && word.chars().all(char::is_alphabetic);
                message.split(' ').filter(is_word).take(4).collect()
            }
        };
        let mut changed = after.differing_sections(&self.state);
        changed.retain(|name| !["time_ms", "settling", "disputed"].contains(name));
        let Envelope { caller, proposal: Proposal { command, .. }, .. } = envelope;
        self.effects.push(Effect {
            generation: after.generation,
            kind: kind(&command),
            words: command
                .summary()
                .split(' ')
                .filter(|it| it.starts_with("--") || *it == "for")
                .chain([&*refusal])
                .collect(),
            changed_sections: changed,
            has_limited_rights: caller
                .is_some_and(|it| matches!(it.proof, Proof::UserCertificate | Proof::Token)),
            is_repeated: self.last.as_ref() == Some(&command),
        });
        (self.check)(&after, &command);
        (self.state, self.last) = (after, Some(command));
        Some(())
    }
}
