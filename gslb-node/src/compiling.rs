//! The compiler that turns the replicated state into a node's serving set.
//!
//! Changes of health, drains and weights are published through the fast lane, which uses the compiler directly.
//! Background builds and trial builds each use a copy of the compiler. A trial build checks a proposed state before it
//! is committed.

use geo::PlaceTable;
use gslb_consensus::background::{Priority, on_thread};
use gslb_state::{ServedState, State};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeSet, HashSet};
use std::num::NonZero;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::thread;
use std::time::Duration;

use crate::table_cache::TableCache;
use gslb_data_path::compile::{Compiler, Map, MissingMap, Published, ZoneKeys};

/// Interval at which new class tables are stored for the next start.
const CACHE_INTERVAL: Duration = Duration::from_secs(2);

/// A handle to the node's compiler. Clones share the compiler.
#[derive(Clone)]
pub(crate) struct SharedCompiler {
    /// The compiler of the active serving set.
    compiler: Arc<Mutex<Compiler>>,
    /// The compiler of the last trial build of a proposed state. The next real build reuses its results.
    last_trial: Arc<Mutex<Option<Compiler>>>,
    cache: TableCache,
}

impl SharedCompiler {
    /// Creates an empty compiler. `seed` randomizes the hash table of names against collision attacks.
    pub(crate) fn new(seed: u64) -> Self {
        let compiler = Arc::new(Mutex::new(Compiler::new(seed)));
        Self { compiler, last_trial: Arc::default(), cache: TableCache::default() }
    }

    pub(crate) fn with_cache(self, cache: TableCache) -> Self {
        Self { cache, ..self }
    }

    /// Adds the class tables of the node's previous run to `compiler`, if they fit the GeoIP data.
    pub(crate) fn restore_maps(
        &self,
        compiler: &mut Compiler,
        state: &State,
        table: &Arc<PlaceTable>,
    ) {
        if let Ok(geoip) = compiler.patched_geoip(state, table) {
            compiler.add_maps(self.cache.load_maps(&geoip));
        }
    }

    /// Returns the class tables of the active serving set, if they were built from `geoip`.
    pub(crate) fn maps_of(&self, geoip: &PlaceTable) -> Vec<Map> {
        let active = self.lock().active_maps();
        let fitting = active.filter(|(used, _)| used.edition().id == geoip.edition().id);
        fitting.map(|(_, maps)| maps).unwrap_or_default()
    }

    /// Stores the class tables of the active serving set whenever they have changed, until the node stops.
    pub(crate) async fn cache_maps(self) {
        let (mut ticks, mut stored) = (gslb_clock::ticks(CACHE_INTERVAL), None);
        loop {
            ticks.tick().await;
            let active = self.lock().active_maps();
            let Some((geoip, maps)) = active.filter(|(_, maps)| !maps.is_empty()) else { continue };
            let content = Some((
                geoip.edition().id,
                HashSet::<_>::from_iter(maps.iter().filter_map(Map::built_key)),
            ));
            if content != stored {
                let cache = self.cache.clone();
                let _ = run_low_priority(move || cache.store_maps(&geoip, &maps)).await;
                stored = content;
            }
        }
    }

    /// Runs `work` on the compiler of the active serving set. Only the fast lane, which publishes changes of health,
    /// drains and weights, may call this method. `work` must be brief.
    pub(crate) fn with_active<T>(&self, work: impl FnOnce(&mut Compiler) -> T) -> T {
        work(&mut self.lock())
    }

    /// Returns a copy of the compiler that includes the results of the last trial build of a proposed state.
    pub(crate) fn for_next_build(&self) -> Compiler {
        let mut copy = self.copy();
        let tried = self.last_trial.lock().take();
        tried.into_iter().for_each(|tried| copy.adopt_trial(tried));
        copy
    }

    /// Checks that a proposed state can be compiled. Keeps the result, so that the build of that state can reuse it.
    pub(crate) fn try_next(&self, state: &State, table: &Arc<PlaceTable>) -> Result<(), String> {
        let mut copy = self.copy();
        // Reuse the results of the last trial build, so that the leader does not build a pending latency table twice.
        // Do not reuse them while this build's resource use is being measured, because the measurement must cover the
        // whole cost.
        if !gslb_budget::is_measuring() {
            let tried = self.last_trial.lock().clone();
            tried.into_iter().for_each(|tried| copy.adopt_trial(tried));
        }
        // A proposed state is tried as it would be committed, so that the result is the same on every node.
        let proposed = ServedState::without_additions(state.clone());
        compile(&mut copy, &proposed, table)?;
        let _previous = self.last_trial.lock().replace(copy);
        Ok(())
    }

    /// Returns a copy of the compiler. The copy shares the compiled data with the original.
    ///
    /// The copy closes no fence for lack of GeoIP data, because transfers and trials must be the same on every node.
    pub(crate) fn copy(&self) -> Compiler {
        let mut copy = self.lock().clone();
        copy.set_missing_fields(&BTreeSet::new());
        copy
    }

    /// Recompiles all names on a copy of the compiler, so that other builds can continue. Returns the copy, so that a
    /// later build can reuse the compiled names.
    pub(crate) fn compile_all_names(&self) -> Result<Compiler, String> {
        let mut copy = self.copy();
        copy.compile_all_names().map_err(|error| error.to_string())?;
        let later = self.copy();
        copy.catch_up(&later);
        Ok(copy)
    }

    /// Compiles a serving set for `state` with the given zone keys, without changing the node's compiler.
    pub(crate) fn compile_detached(
        &self,
        state: &ServedState,
        table: &Arc<PlaceTable>,
        keys: &Arc<ZoneKeys>,
    ) -> Result<Published, String> {
        let mut copy = self.copy();
        copy.set_keys(Arc::clone(keys));
        compile(&mut copy, state, table)
    }

    /// Pre-signs the answers that would be served if regions failed.
    pub(crate) fn sign_ahead(&self, keys: Arc<ZoneKeys>, state: &State, is_cancelled: &AtomicBool) {
        let mut copy = self.copy();
        copy.set_keys(keys);
        copy.sign_ahead(state, is_cancelled);
    }

    /// Compiles `state` with the zone keys in `keys`, and discards the result. As a side effect, every signature that
    /// the state needs is requested from the signers of those keys.
    pub(crate) fn try_keys(
        &self,
        keys: Arc<ZoneKeys>,
        state: &ServedState,
        table: &Arc<PlaceTable>,
    ) {
        let mut copy = self.copy();
        copy.set_keys(keys);
        // A compile error is reported later, when the state is compiled for serving.
        let _ = catch_unwind(AssertUnwindSafe(|| compile(&mut copy, state, table)));
    }

    /// Locks the compiler. A panic leaves it consistent, because it only stores complete results.
    fn lock(&self) -> MutexGuard<'_, Compiler> {
        self.compiler.lock()
    }
}

fn compile(
    compiler: &mut Compiler,
    state: &ServedState,
    table: &Arc<PlaceTable>,
) -> Result<Published, String> {
    build_maps(compiler, state, table)?;
    compiler.compile(state, table).map_err(|error| error.to_string())
}

/// Builds the class tables that `state` needs and the compiler lacks. A class table maps client addresses to groups of
/// clients that are steered alike.
pub(crate) fn build_maps(
    compiler: &mut Compiler,
    state: &State,
    table: &Arc<PlaceTable>,
) -> Result<(), String> {
    loop {
        let missing = compiler.missing_maps(state, table).map_err(|error| error.to_string())?;
        if missing.is_empty() {
            return Ok(());
        }
        compiler.add_maps(build_in_parallel(missing));
    }
}

/// Builds the missing class tables (`Map`) on all cores. With many regions, these tables take most of the time between
/// a node's start and its first answer.
fn build_in_parallel(missing: Vec<MissingMap>) -> Vec<Map> {
    let cores = thread::available_parallelism().map_or(1, NonZero::get).min(missing.len());
    // Use a single thread while a trial build is being measured, because the measurement covers only the calling
    // thread.
    let cores = if gslb_budget::is_measuring() { 1 } else { cores };
    let (queue, built) = (Mutex::new(missing.into_iter()), Mutex::new(Vec::new()));
    let work = || {
        let next = || queue.lock().next();
        while let Some(missing) = next() {
            let map = missing.build();
            built.lock().push(map);
        }
    };
    // The calling thread builds tables too, and the spawned threads inherit its priority.
    thread::scope(|scope| {
        (1..cores).for_each(|_| drop(scope.spawn(work)));
        work();
    });
    built.into_inner()
}

/// Runs `work` on a separate low-priority thread.
pub(crate) async fn run_low_priority<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, String> {
    on_thread(Priority::Low, work).await.map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::parse_config;
    use gslb_budget::Limits;
    use gslb_model::latency::{ByClients, Clients, ExtraRtt, Measured, Row};
    use gslb_test_traffic::TrafficFile;
    use std::assert_matches;

    fn traffic_file() -> String {
        let mut file = TrafficFile::default();
        file.zone("g.example")
            .records("@ 60 SOA ns1 host 1 3600 600 86400 60\n@ 60 NS ns1\nns1 60 A 192.0.2.53");
        file.region("fra").location(50.11, 8.68);
        file.region("iad").location(39.04, -77.49);
        file.pool("web");
        file.endpoint("f1", "fra").address("192.0.2.1");
        file.endpoint("i1", "iad").address("192.0.2.2");
        file.policy("fast");
        file.filter("latency");
        file.name("www.g.example", "web").policy("fast");
        file.finish()
    }

    fn latency_table() -> Measured {
        let row = Row {
            clients: Clients::Prefix("198.51.100.0/24".parse().unwrap()),
            region: 0,
            value: ExtraRtt { tenths: 200, connections: 100, hour: 1 },
        };
        let extra = ByClients::new(vec!["fra".parse().unwrap()], vec![row]);
        Measured { extra, ..Measured::default() }
    }

    #[test]
    fn builds_reuse_the_trial_of_a_latency_table_but_another_trial_does_not() {
        let compiling = SharedCompiler::new(0);
        let places = Arc::new(PlaceTable::empty());
        let state = State { config: parse_config(&traffic_file()), ..State::default() };
        let mut state = ServedState::without_additions(state);
        let active = compiling.with_active(|active| compile(active, &state, &places)).unwrap();
        let map_of = |mut compiler: Compiler, state: &ServedState| {
            Arc::clone(&compile(&mut compiler, state, &places).unwrap().maps[0])
        };
        let tried_map = |state: &ServedState| {
            let tried = compiling.last_trial.lock().clone();
            map_of(tried.unwrap(), state)
        };
        let run_trial = |state: &ServedState| {
            let trial = gslb_budget::run(Limits::NONE, || compiling.try_next(state, &places));
            assert_matches!(trial.result, Ok(Ok(())));
            tried_map(state)
        };

        state.edit(|state| Arc::make_mut(&mut state.latency).measured = Arc::new(latency_table()));
        let (first, second) = (run_trial(&state), run_trial(&state));
        assert!(!Arc::ptr_eq(&first, &active.maps[0]), "the new table needs a new map");
        assert!(!Arc::ptr_eq(&first, &second), "a trial must measure the whole cost");

        // Replace the latency table with an equal copy, as happens when a pending table is decoded from the Raft log.
        // The result of the earlier trial build must still be reused.
        state.edit(|state| Arc::make_mut(&mut state.latency).measured = Arc::new(latency_table()));
        compiling.try_next(&state, &places).unwrap();
        assert!(Arc::ptr_eq(&tried_map(&state), &second), "the pending table was built again");
        let activated = map_of(compiling.for_next_build(), &state);
        assert!(Arc::ptr_eq(&activated, &second), "the activated table was built again");
    }
}
