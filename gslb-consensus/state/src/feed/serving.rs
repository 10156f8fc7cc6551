//! The serving state: the part of the replicated state that DNS answers depend on.

use super::difference::Difference;
use super::frame::{Frame, Mark};
use super::object::{Key, Object};
use super::sum::Sum;
use crate::State;

/// The part of the replicated state that DNS answers depend on, with its checksum.
///
/// It wraps a [`State`] whose other parts are empty. Compiling it produces the same answers as compiling a member's
/// full state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Serving {
    state: State,
    sum: Sum,
}

impl Serving {
    /// Extracts the serving part of a member's state.
    pub fn from_state(state: &State) -> Self {
        let mut serving = Self::default();
        for frame in full_transfer(state, Mark::default()) {
            if let Frame::Objects { put, .. } = frame {
                put.into_iter().for_each(|object| serving.put(object));
            }
        }
        serving.set_mark(&serving.mark_at(state));
        serving
    }

    pub(super) fn empty(is_partial: bool) -> Self {
        Self { state: State { is_partial, ..State::default() }, sum: Sum::default() }
    }

    pub fn frames(&self) -> Vec<Frame> {
        full_transfer(&self.state, self.mark())
    }

    pub fn state(&self) -> &State {
        &self.state
    }

    pub fn mark(&self) -> Mark {
        self.mark_at(&self.state)
    }

    fn mark_at(&self, state: &State) -> Mark {
        Mark {
            revision: state.revision(),
            config_index: state.config_index,
            time_ms: state.time_ms,
            sum: self.sum,
        }
    }

    pub(super) fn put(&mut self, object: Object) {
        if self.state.is_partial && object.is_large() {
            return;
        }
        if let Some(before) = Object::find(&self.state, &object.key()) {
            self.sum.remove(&before);
        }
        self.sum.add(&object);
        object.put(&mut self.state);
    }

    pub(super) fn remove(&mut self, key: &Key) {
        if let Some(before) = Object::find(&self.state, key) {
            self.sum.remove(&before);
            Object::remove(&mut self.state, key);
        }
    }

    /// Adopts the revision and time that the sender reported for the received objects.
    pub(super) fn set_mark(&mut self, mark: &Mark) {
        self.state.history = mark.revision.history;
        self.state.index = mark.revision.index;
        self.state.config_index = mark.config_index;
        self.state.time_ms = mark.time_ms;
        // If large objects were skipped, adopt the sender's checksum, because it cannot be verified without all
        // objects.
        if self.state.is_partial {
            self.sum = mark.sum;
        }
    }
}

fn full_transfer(state: &State, mark: Mark) -> Vec<Frame> {
    let all = Difference::between(&State::default(), state, &mut Sum::default());
    all.frames(Frame::Begin { from: None }, mark)
}
