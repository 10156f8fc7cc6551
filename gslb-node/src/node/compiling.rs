//! The compiler of a node: what is served is built with it, and what may come next is tried with a copy.

use geo::PlaceTable;
use gslb_state::State;
use std::num::NonZero;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;

use super::zone_keys::Keyring;
use gslb_data_path::compile::subtract::{Subtracted, subtracted, without};
use gslb_data_path::compile::{Compiler, Map, MissingMap, OwnVerdicts, Published, ZoneKeys};

/// The compiler of a node; copies are the same one.
#[derive(Clone)]
pub(super) struct Compiling {
    compiler: Arc<Mutex<Compiler>>,
    pub(super) keys: Keyring,
}

/// What one build gives: the set with its place data and what was left out, or why there is none.
pub(super) type Built = Result<(Published, Arc<PlaceTable>, Subtracted), String>;

impl Compiling {
    /// With nothing built yet; `seed` guards the hash of names.
    pub(super) fn new(seed: u64, keys: Keyring) -> Self {
        Self { compiler: Arc::new(Mutex::new(Compiler::new(seed))), keys }
    }

    /// Builds what is served by a state and by the node's own probes; an observer was `fed` the keys of signed zones.
    pub(super) fn build(
        &self,
        state: &Arc<State>,
        (own, table): (&OwnVerdicts, &Arc<PlaceTable>),
        fed: Option<ZoneKeys>,
    ) -> Built {
        let keys = self.keys.of(state, fed);
        let mut compiler = self.lock();
        compiler.set_keys(keys);
        let built = catch_unwind(AssertUnwindSafe(|| {
            let subtracted = subtracted(state, own);
            let state = without(state, &subtracted);
            let published = compile(&mut compiler, &state, table)?;
            let laid = compiler.places(&state, table).map_err(|fault| fault.to_string())?;
            Ok((published, laid, subtracted))
        }));
        built.unwrap_or_else(|_| Err("the compiler panicked".to_owned()))
    }

    /// Whether a state that may come next can be served. What is built for that is there when it comes.
    pub(super) fn try_next(&self, state: &State, table: &Arc<PlaceTable>) -> Result<(), String> {
        let mut copy = self.lock().clone();
        compile(&mut copy, state, table)?;
        self.lock().take_over(copy);
        Ok(())
    }

    /// Returns a copy of the compiler, which shares all that is built.
    pub(super) fn copy(&self) -> Compiler {
        self.lock().clone()
    }

    /// Compiles all names together while builds go on, and has the next build go on from them.
    pub(super) fn compile_all_names(&self) -> Result<(), String> {
        let mut copy = self.lock().clone();
        copy.compile_all_names().map_err(|fault| fault.to_string())?;
        let later = self.lock().clone();
        copy.catch_up(&later);
        self.lock().take_over_names(copy);
        Ok(())
    }

    /// Builds what a state would be answered by, and gives the keys of that; nothing is kept of it.
    pub(super) fn aside(
        &self,
        state: &State,
        table: &Arc<PlaceTable>,
    ) -> Result<(Published, Arc<ZoneKeys>), String> {
        let (mut copy, keys) = (self.lock().clone(), Arc::new(self.keys.own(state)));
        copy.set_keys(Arc::clone(&keys));
        Ok((compile(&mut copy, state, table)?, keys))
    }

    /// Signs what would be answered if regions failed.
    pub(super) fn sign_ahead(&self, keys: Arc<ZoneKeys>, state: &State) {
        let mut copy = self.lock().clone();
        copy.set_keys(keys);
        copy.sign_ahead(state);
    }

    /// Signs what a state needs with other keys; nothing is kept of it.
    pub(super) fn try_keys(
        &self,
        keys: Arc<ZoneKeys>,
        state: &Arc<State>,
        (own, table): (&OwnVerdicts, &Arc<PlaceTable>),
    ) {
        let mut copy = self.lock().clone();
        copy.set_keys(keys);
        let state = without(state, &subtracted(state, own));
        // What cannot be compiled is told when it is to be served.
        let _ = catch_unwind(AssertUnwindSafe(|| compile(&mut copy, &state, table)));
    }

    /// A compiler that panicked is sound: it replaces what it keeps only once all of it is there.
    fn lock(&self) -> MutexGuard<'_, Compiler> {
        self.compiler.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn compile(
    compiler: &mut Compiler,
    state: &State,
    table: &Arc<PlaceTable>,
) -> Result<Published, String> {
    let missing = compiler.missing_maps(state, table).map_err(|fault| fault.to_string())?;
    compiler.add_maps(side_by_side(missing));
    compiler.compile(state, table).map_err(|fault| fault.to_string())
}

/// Builds maps on all cores: with many regions they are most of what a node does until its first answer.
fn side_by_side(missing: Vec<MissingMap>) -> Vec<Map> {
    let cores = thread::available_parallelism().map_or(1, NonZero::get).min(missing.len());
    // A trial measures only its own thread.
    let cores = if gslb_budget::is_measuring() { 1 } else { cores };
    let (due, built) = (Mutex::new(missing.into_iter()), Mutex::new(Vec::new()));
    let work = || {
        let next = || due.lock().unwrap_or_else(PoisonError::into_inner).next();
        while let Some(missing) = next() {
            let map = missing.build();
            built.lock().unwrap_or_else(PoisonError::into_inner).push(map);
        }
    };
    // This thread works too, and the others stand back as it does.
    thread::scope(|scope| {
        (1..cores).for_each(|_| drop(scope.spawn(work)));
        work();
    });
    built.into_inner().unwrap_or_else(PoisonError::into_inner)
}
