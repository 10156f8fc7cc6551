//! Keeps a result for each group, so that work on a similar state is done only for the groups that differ.
//!
//! [`changed_pools`] decides which results still hold, as it does for the compiler.

use crate::compile::{Group, GroupKey, changed_pools};
use gslb_model::PoolId;
use gslb_state::{Memo, State};
use parking_lot::Mutex;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

/// The results that have been computed so far for the groups of one state.
pub(crate) struct KnownResults<T> {
    state: State,
    by_group: Mutex<HashMap<GroupKey, Arc<T>>>,
}

impl<T> KnownResults<T> {
    pub(crate) fn new(state: &State) -> Self {
        // The memo may own these results, and would then never be freed.
        let state = State { memo: Memo::default(), ..state.clone() };
        Self { state, by_group: Mutex::default() }
    }

    /// Copies the results that also hold in `state` to a new collection.
    pub(crate) fn carry_over(&self, state: &State) -> Self {
        let carried = Self::new(state);
        let Some(changed) = changed_pools(&self.state, state) else { return carried };

        let mut results = self.by_group.lock().clone();
        results.retain(|key, _| !key.group().uses_any(state, &changed));
        Self { by_group: Mutex::new(results), ..carried }
    }
}

/// The known results, with the pools for which they do not hold in one state.
pub(crate) struct Reuse<'s, T> {
    state: &'s State,
    known: Option<(Arc<KnownResults<T>>, BTreeSet<PoolId>)>,
}

impl<'s, T> Reuse<'s, T> {
    pub(crate) fn new(state: &'s State, known: Option<Arc<KnownResults<T>>>) -> Self {
        let known = known.and_then(|known| {
            let changed = changed_pools(&known.state, state)?;
            Some((known, changed))
        });
        Self { state, known }
    }

    /// Returns the known result of a group, or else computes it.
    pub(crate) fn get_or(
        &self,
        group: Group<'_>,
        compute: impl FnOnce() -> Option<T>,
    ) -> Option<Arc<T>> {
        let known = match &self.known {
            Some((known, changed)) if !group.uses_any(self.state, changed) => known,
            _ => return compute().map(Arc::new),
        };

        let key = GroupKey::from(group);
        if let Some(result) = known.by_group.lock().get(&key) {
            return Some(Arc::clone(result));
        }
        let result = Arc::new(compute()?);
        known.by_group.lock().insert(key, Arc::clone(&result));
        Some(result)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compile::names_by_group;
    use crate::tests::{state, with_override};
    use gslb_state::command::PutConfig;
    use gslb_state::{Command, Generation, OverrideKind};
    use gslb_test_traffic::TrafficFile;

    /// Returns four names. `outer` is an alias of `inner`, and `guarded` has the pool `spare` as its fallback.
    fn four_names() -> State {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.region("iad");
        for (number, pool) in ["plain", "inner", "guarded", "spare"].into_iter().enumerate() {
            file.pool(pool);
            file.endpoint(format!("{pool}-f"), "fra").address(format!("192.0.2.1{number}"));
            file.endpoint(format!("{pool}-i"), "iad").address(format!("192.0.2.2{number}"));
        }
        file.pool("outer");
        file.endpoint("outer-f", "fra").alias("inner.g.example");
        file.policy("guard").string("all_down", "fallback").string("fallback_pool", "spare");
        for name in ["plain", "inner", "outer"] {
            file.name(format!("{name}.g.example"), name);
        }
        file.name("guarded.g.example", "guarded").policy("guard");

        let config = state(&file.finish()).config;
        let empty = State { generation: Generation::NEWEST, ..State::default() };
        empty.dry_run(Command::PutConfig(PutConfig::new(config))).unwrap()
    }

    /// Requests the result of each group, and returns the pools for which it had to be computed.
    fn computed(known: &Arc<KnownResults<()>>, state: &State) -> String {
        let reuse = Reuse::new(state, Some(Arc::clone(known)));
        let mut pools = Vec::new();
        for group in names_by_group(&state.config).into_keys() {
            reuse.get_or(group, || {
                pools.push(group.pool.as_str());
                Some(())
            });
        }
        pools.join(" ")
    }

    #[test]
    fn only_the_groups_that_a_change_touches_are_computed_again() {
        let state = four_names();
        for (endpoint, touched) in
            [("plain-f", "plain"), ("inner-f", "inner outer"), ("spare-f", "guarded")]
        {
            let known = Arc::new(KnownResults::new(&state));
            assert_eq!(computed(&known, &state), "guarded inner outer plain");
            assert_eq!(computed(&known, &state), "");

            // A preview leaves the known results as they are.
            let drained = with_override(&state, endpoint, OverrideKind::Drain);
            assert_eq!(computed(&known, &drained), touched);
            assert_eq!(computed(&known, &drained), touched);
            assert_eq!(computed(&known, &state), "");

            let committed = Arc::new(known.carry_over(&drained));
            assert_eq!(computed(&committed, &drained), touched);
            assert_eq!(computed(&committed, &drained), "");
        }
    }
}
