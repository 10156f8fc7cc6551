//! Draws broken paths, and checks that they move only the clients in Europe. For those, the judge treats an unreachable
//! server as a degraded one.

use super::judge::Promise;
use super::plan::{Event, Layout, Plan};
use super::run::{Answers, DRAWS, Run, Violation, query, require, resolve};
use super::servers::Client;
use gslb_data_path::answer::Worker;
use gslb_data_path::compile::{Compiler, Published};
use gslb_state::ServedState;
use gslb_tools::random::Random;
use std::sync::Arc;

impl Plan {
    /// Turns half of the failures into broken paths. Only three sites can outvote one, so few plans lose a node.
    pub(super) fn with_broken_paths(mut self, random: &mut Random) -> Self {
        self.events.retain(|it| match it {
            Event::LoseQuorum | Event::KillNode => random.below(5) == 0,
            _ => !matches!(it, Event::Blind(_)),
        });
        for event in &mut self.events {
            if let Event::Set(scope, _) = event
                && random.below(2) == 0
            {
                *event = Event::Cut(scope.clone(), random.below(8) > 0);
            }
        }
        Self { layout: Layout::ThreeSites, ..self }
    }
}

impl Run {
    pub(super) fn check_paths(
        &self,
        state: &ServedState,
        published: &Published,
        answers: &Answers,
    ) -> Result<(), Violation> {
        let (mut whole, worker) = (state.clone(), &mut Worker::new(Arc::default()));
        whole.edit(|state| {
            Arc::make_mut(&mut state.health).agreed.values_mut().for_each(|it| it.paths.clear());
        });
        let without = Compiler::new(1).compile(&whole, &self.geoip).unwrap();
        for question @ &(ref name, client, is_ipv4) in answers.keys() {
            // The draws of a worker depend on its earlier queries.
            let [got, usual] = [published, &without]
                .map(|it| resolve(question, DRAWS, &mut Worker::new(Arc::default()), it));
            let detail = || format!("{question:?} gets {got:?} instead of {usual:?}");
            if got == usual {
                continue;
            }
            let reaches_some = self.servers(state, name).iter().any(|it| {
                !it.is_dead() && (it.is_forced_up || !self.world.cut.contains(&it.address))
            });
            require(client == Client::European && reaches_some, Promise::Boundaries, detail)?;
            for client in [Client::European, Client::American] {
                let question = (name.clone(), client, is_ipv4);
                let response = query(&question, 0).send(worker, published);
                let is_valid = response.signature.is_none()
                    || response.addresses.is_empty()
                    || query(&question, 0).verifies(&response);
                // Each continent has a /8.
                let is_narrow = response.cached_scope().is_none_or(|it| it >= 8);
                require(is_valid && is_narrow, Promise::Boundaries, || {
                    format!("{question:?}: {response:?}")
                })?;
            }
        }
        Ok(())
    }
}
