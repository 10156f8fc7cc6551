//! Compares a node without a quorum with a cluster that has one and sees the same failures.

use super::judge::{Exception, Promise};
use super::plan::{Event, Mode};
use super::run::{Answers, Run, Violation, require};
use super::world::World;
use gslb_state::{OverrideKind, State};

impl World {
    /// Returns the exception that applies to all answers while the node's own network is broken.
    pub fn own_network(&self) -> Option<Exception> {
        self.nodes.has_broken_network().then_some(Exception::OwnNetwork)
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
        let mut expected = self.answers_in(&state);
        for (question @ (name, client, _), counts) in &mut expected {
            let is_different = *counts != answers[question];
            if is_different && self.is_held(&self.world.config.names[name], *client, &state) {
                counts.clone_from(&answers[question]);
            }
        }
        self.compare(answers, &expected, Promise::AsWithQuorum)
    }

    fn compare(
        &mut self,
        own: &Answers,
        other: &Answers,
        promise: Promise,
    ) -> Result<(), Violation> {
        for ((question, own), other) in own.iter().zip(other.values()).filter(|((_, a), b)| a != b)
        {
            let exception = self.world.own_network();
            require(exception.is_some(), promise, || {
                format!("{question:?} gets {own:?} instead of {other:?}")
            })?;
            self.exceptions.extend(exception);
        }
        Ok(())
    }
}
