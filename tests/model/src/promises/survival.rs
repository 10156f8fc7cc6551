//! Compares a node without a quorum with a cluster that has one and sees the same failures.

use super::judge::{Exception, Promise};
use super::plan::{Event, Layout, Mode};
use super::run::{Answers, Run, Violation, require};
use super::servers::{Client, Server, Truth};
use super::world::World;
use gslb_model::DnsName;
use gslb_state::{OverrideKind, State};

impl Truth<'_> {
    /// Returns the safeguard of an isolated node that may change the answers from these `servers`.
    pub fn safeguard(&self, servers: &[Server<'_>]) -> Option<Exception> {
        let nodes = &self.world.nodes;
        if !nodes.is_alone() {
            return None;
        }
        let is_guarded = |it: &Server<'_>| {
            let is_silent = matches!(it.mode, Mode::Silent | Mode::Unreachable);
            it.any(|step| step.is_manual() || (is_silent && !step.fails_open()))
        };
        let safeguards = [
            (Exception::OwnNetwork, nodes.has_broken_network()),
            (
                Exception::LikelyMajority,
                nodes.layout != Layout::TwoSites && servers.iter().any(is_guarded),
            ),
        ];
        safeguards.into_iter().find_map(|(exception, applies)| applies.then_some(exception))
    }
}

impl Run {
    /// Starts an event, also in the cluster with a quorum. Checks previews, and that no transition brings back a failure.
    pub(super) fn start(&mut self, event: &Event) -> Result<(), Violation> {
        let was_alone = self.world.nodes.is_alone();
        let is_transition =
            was_alone && matches!(event, Event::Restart | Event::TakeOver | Event::RegainQuorum);
        let before = is_transition.then(|| self.world.served());
        if *event == Event::LoseQuorum && !was_alone && self.world.committed().takeovers.is_empty()
        {
            let mut twin = self.world.clone();
            twin.nodes.replace_others();
            self.twin = Some(twin);
        }
        let is_done = self.world.make(event);
        // The other events also send commands, but these come from nodes and have no preview.
        let is_change = !matches!(
            event,
            Event::Uplink(..)
                | Event::LoseQuorum
                | Event::KillNode
                | Event::RegainQuorum
                | Event::TakeOver
        );
        if let Some(preview) = self.world.nodes.rehearsed.take().filter(|_| is_change) {
            self.check_preview(&preview)?;
        }
        self.world.report();
        // The drains and shifts of a node without a quorum do not expire.
        let (state, now_ms) = (self.world.committed(), self.world.nodes.fixture.now_ms);
        let mut expiries = state
            .overrides
            .values()
            .filter(|entry| entry.kind != OverrideKind::ForceUp)
            .map(|it| it.expires_ms)
            .chain(state.splits.values().flatten().map(|split| split.expires_ms))
            .chain(state.shifts.values().flatten().map(|it| it.expires_ms));
        if !self.world.nodes.is_alone()
            || expiries.any(|it| it.is_some_and(|at_ms| at_ms <= now_ms))
        {
            self.twin = None;
        }
        if let Some(twin) = &mut self.twin {
            let needs_no_quorum = matches!(
                event,
                Event::Set(..) | Event::Override(..) | Event::Renumber(_) | Event::WaitHours
            );
            twin.start(if is_done && needs_no_quorum { event } else { &Event::Wait });
        }
        if let Some(states) = self.world.nodes.previewed.take() {
            let [preview, real] = states.map(|it| self.answers_in(&it));
            self.compare(&real, &preview, Promise::Truthful)?;
        }
        before.map_or(Ok(()), |before| self.check_transition(&before))
    }

    fn check_transition(&mut self, before: &State) -> Result<(), Violation> {
        // A takeover changes the random draws.
        let history = self.world.committed().draw_history();
        let before = self.answers_in(&State { history, ..before.clone() });
        let after = self.current_answers();
        for ((question, before), after) in before.iter().zip(after.values()) {
            // After an empty AAAA answer, clients use IPv4.
            let [failed, fails] = [before, after].map(|all| {
                all.keys()
                    .any(|it| it.map_or(question.2, |it| self.world.mode(it) >= Mode::Missing))
            });
            require(failed || !fails, Promise::Stable, || {
                format!("{question:?} got {before:?}, and now gets {after:?}")
            })?;
        }
        Ok(())
    }

    pub(super) fn compare_with_quorum(&mut self, answers: &Answers) -> Result<(), Violation> {
        let Some(state) = self.twin.as_ref().map(World::served) else { return Ok(()) };
        self.compared_names = self.names().count();
        self.compare(answers, &self.answers_in(&state), Promise::AsWithQuorum)
    }

    fn compare(
        &mut self,
        own: &Answers,
        other: &Answers,
        promise: Promise,
    ) -> Result<(), Violation> {
        for ((question, own), other) in own.iter().zip(other.values()).filter(|((_, a), b)| a != b)
        {
            let exception = self.safeguard_of(&question.0);
            require(exception.is_some(), promise, || {
                format!("{question:?} gets {own:?} instead of {other:?}")
            })?;
            self.exceptions.extend(exception);
        }
        Ok(())
    }

    fn safeguard_of(&self, name: &DnsName) -> Option<Exception> {
        let settings = &*self.world.served();
        Truth { world: &self.world, settings, client: Client::American }
            .safeguard(&self.servers(settings, name))
    }
}
