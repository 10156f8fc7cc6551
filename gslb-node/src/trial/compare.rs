//! Decides whether a change that exceeds the budget is still acceptable because it costs no more than the active state.
//!
//! An incremental build shares most of its memory with the active serving set, so it does not show what the change
//! would free. Both states are therefore built from scratch, one after the other.

use geo::PlaceTable;
use gslb_budget::{Cost, Limits, Stop, run};
use gslb_data_path::compile::{CompileError, Compiler, Published, ZoneKeys};
use gslb_model::Config;
use gslb_state::{ServedState, State};
use postcard::serialized_size;
use std::sync::Arc;
use std::time::Duration;

use super::placeholder_keys::placeholder_keys;
use super::refusal::Overrun;
use super::runner::Subject;
use super::{Trial, spare_signatures};

/// Size difference between two serving sets that still counts as equal, in bytes. It allows for small growth, such as
/// the additional DNSKEY record of a rollover or a longer name.
const TOLERANCE_BYTES: u64 = 8 << 10;

/// CPU time above which a trial build counts as slow. If a slow build is already clearly costlier than the active
/// state, it is not repeated just to report a more accurate cost.
const SLOW_BUILD: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(super) struct Comparison {
    pub(super) is_no_costlier: bool,
    /// The builds of the active state and of the next state, if both were built.
    pub(super) builds: Option<(FullBuild, FullBuild)>,
}

/// The result of building a state from scratch.
pub(super) struct FullBuild {
    pub(super) cost: Cost,
    /// Memory used by the serving set and the GeoIP and latency data, in bytes. It is a lower bound if the build was
    /// stopped.
    pub(super) served_bytes: u64,
    pub(super) stop: Option<Stop>,
}

impl Trial<'_> {
    pub(super) fn compare(&self, overrun: &Overrun) -> Comparison {
        let Some(table) = &self.table else { return Comparison::default() };
        let (before, exploring) = (&self.change.before, self.budget.exploring_limits());
        let limits = Limits { memory_bytes: u64::MAX, cpu: exploring.cpu * 2 };
        let active = self.build_fully(before, &self.trials.table_of(before), limits);
        // Allow twice the cost of the active state, because peak memory and CPU time vary more than the size of the
        // result.
        let as_active = Limits {
            memory_bytes: (active.cost.peak_bytes + active.served_bytes) * 2,
            cpu: active.cost.cpu * 2,
        };
        let is_costlier = match (&self.change.subject, overrun.stop) {
            // Never judge a GeoIP change as costlier based on its first trial build. The cost of that build includes
            // loading the new files, whereas the cost of the active state does not include loading.
            (Subject::GeoIp(_), _) => false,
            (_, Stop::CpuLimit) => overrun.cost.cpu > as_active.cpu,
            _ => overrun.cost.peak_bytes > as_active.memory_bytes,
        };
        if active.stop.is_none() && is_costlier && overrun.cost.cpu > SLOW_BUILD {
            return Comparison::default();
        }
        let limits = Limits {
            memory_bytes: exploring.memory_bytes.max(as_active.memory_bytes),
            cpu: exploring.cpu.max(as_active.cpu),
        };
        let next = self.build_fully(&self.change.next, table, limits);
        let is_no_costlier = match (active.stop, next.stop) {
            (Some(_), Some(_)) => self.fits_without_growing(table),
            (Some(_), None) => true,
            (None, Some(_)) => false,
            (None, None) => {
                next.served_bytes <= active.served_bytes + TOLERANCE_BYTES
                    && next.cost.cpu <= self.budget.cpu.max(as_active.cpu)
            }
        };
        Comparison { is_no_costlier, builds: Some((active, next)) }
    }

    fn build_fully(&self, state: &State, table: &Arc<PlaceTable>, limits: Limits) -> FullBuild {
        let keys = placeholder_keys(&self.trials.keys, state, None);
        let built = run(limits, || build_from_scratch(state, table, Arc::clone(&keys)));
        let (stop, bytes) = match built.result {
            Ok(Ok(_)) => (None, built.cost.retained_bytes),
            // A state that cannot be built never counts as the cheaper state.
            Ok(Err(_)) => (Some(Stop::MemoryLimit), built.cost.peak_bytes),
            Err(stop) => (Some(stop), built.cost.peak_bytes),
        };
        let spare = spare_signatures::growth(&State::default(), state);
        let latency_bytes = serialized_size(&state.latency.measured).unwrap_or(0);
        let served_bytes =
            bytes + spare.retained_bytes + (table.memory_bytes() + latency_bytes) as u64;
        FullBuild { served_bytes, cost: built.cost.then(spare), stop }
    }

    /// Returns whether the change is a configuration that builds successfully and is no larger than the active one.
    /// Used when the node lacks the memory to build either state from scratch.
    fn fits_without_growing(&self, table: &Arc<PlaceTable>) -> bool {
        let (before, next) = (&self.change.before, &self.change.next);
        let size = |config: &Config| serialized_size(config).ok();
        let is_no_larger = self.change.subject == Subject::Configuration
            && size(&next.config) <= size(&before.config)
            && spare_signatures::growth(before, next).retained_bytes == 0;
        let limits = Limits { memory_bytes: u64::MAX, cpu: self.budget.cpu };
        is_no_larger && run(limits, || self.build(table)).result == Ok(Ok(()))
    }
}

/// Builds a state with a new compiler, and returns everything that a node would keep in memory for that state.
pub(super) fn build_from_scratch(
    state: &State,
    table: &Arc<PlaceTable>,
    keys: Arc<ZoneKeys>,
) -> Result<(Compiler, Published), CompileError> {
    let mut compiler = Compiler::new(0);
    compiler.set_keys(keys);
    // A trial measures the cost of the committed state, which every node has to build.
    let state = ServedState::without_additions(state.clone());
    let published = compiler.compile(&state, table)?;
    Ok((compiler, published))
}
