//! Checks that an observer's state equals the members' state at the same revision, in all parts that affect answers.
//!
//! The `feed` invariant checks that an observer's revision never decreases while it runs. After a restart, an observer
//! publishes its stored state, which may be a few seconds old.

use super::Invariant;
use crate::checker::Published;
use crate::lab::Lab;
use gslb_state::feed::Serving;
use gslb_state::{Revision, State};
use std::collections::BTreeMap;

/// Tracks the serving state at each revision, taken from the first member that published that revision.
#[derive(Default)]
pub(super) struct Observers {
    agreed: BTreeMap<Revision, State>,
    /// States that the observer published before the checker saw a member at the same revision. They wait here to be
    /// compared. Some never are, because the checker misses a member's state if the next one follows quickly.
    early: BTreeMap<Revision, State>,
}

impl Observers {
    fn compare(&mut self, state: &State) -> Result<(), String> {
        let at = state.revision();
        match self.agreed.get(&at) {
            Some(wanted) if wanted != state => {
                Err(format!("the observer's state at {at} differs from the members' state"))
            }
            Some(_) => Ok(()),
            None => {
                self.early.insert(at, state.clone());
                Ok(())
            }
        }
    }
}

impl Invariant for Observers {
    fn name(&self) -> &'static str {
        "observers"
    }

    fn check_published(&mut self, published: &Published) -> Result<(), String> {
        let state = published.state;
        if published.is_observer {
            return if state.index > 0 { self.compare(state) } else { Ok(()) };
        }
        let at = state.revision();
        self.agreed.entry(at).or_insert_with(|| Serving::from_state(state).state().clone());
        self.early.remove(&at).map_or(Ok(()), |early| self.compare(&early))
    }

    fn finish(&mut self, lab: &Lab) -> Result<(), String> {
        let Some((_, cluster)) = lab.observer.running() else {
            return Err("the observer is not running".to_owned());
        };
        let state = cluster.state();
        self.compare(&state)?;
        match self.agreed.last_key_value().map(|(newest, _)| *newest) {
            Some(newest) if newest == state.revision() => Ok(()),
            other => {
                Err(format!("the observer ends at {}, the members at {other:?}", state.revision()))
            }
        }
    }
}
