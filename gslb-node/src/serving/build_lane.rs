//! Builds serving sets on a background thread, one at a time. This is called the build lane. A build is needed when a
//! slow-to-compile part of the state changes: the configuration, records, keys, latency table or GeoIP data.
//!
//! Changes that arrive during a build are combined into the next build.

use bytes::Bytes;
use futures::future::OptionFuture;
use gslb_clock as clock;
use gslb_consensus::background::{Priority, on_thread};
use gslb_data_path::compile::{Compiler, SigningLimit, ZoneKeys};
use gslb_state::ServedState;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::compiled::Compiled;
use super::inputs::{Inputs, Sources};
use crate::compiling::SharedCompiler;
use crate::dns::sampler::Sampler;
use crate::dnssec::signatures::Signatures;
use crate::fallback::Attempt;

/// If a build takes longer than this, the background thread also applies the health changes that arrived during the
/// build.
const LONG_BUILD: Duration = Duration::from_millis(50);
/// Maximum number of times that the background thread applies new health changes after a long build. The publishing
/// loop applies any remaining changes when it activates the new serving set.
const CATCH_UP_ROUNDS: usize = 3;

pub(super) struct BuildLane {
    builder: Builder,
    running: JoinSet<Result<Candidate, BuildError>>,
    /// The inputs of the latest build, successful or not.
    started_with: Option<Inputs>,
    /// Whether a build is needed even though the inputs have not changed.
    is_due: bool,
    /// A compacted compiler, in which the recently changed names have been merged into the main name table. The next
    /// build reuses that table.
    compacted: Option<Compiler>,
}

/// The components of the node that a build uses.
#[derive(Clone)]
pub(super) struct Builder {
    pub(super) compiling: SharedCompiler,
    pub(super) signatures: Signatures,
    pub(super) sources: Sources,
    pub(super) demand: Sampler,
    /// How long to wait for the clock readings of the other nodes.
    pub(super) clock_timeout: Duration,
}

/// A serving set that is ready to be activated.
pub(super) struct Candidate {
    pub(super) compiler: Compiler,
    pub(super) compiled: Compiled,
    pub(super) began: Instant,
    /// The build's entry in the crash journal. It must live until the set is served, because the node can also crash
    /// during activation.
    pub(super) attempt: Option<Attempt>,
}

pub(super) enum BuildError {
    /// A permanent error: the same inputs would fail again.
    Unservable(String),
    Temporary(String),
}

/// The inputs of a build, and the active serving set when the build starts.
struct BuildRequest {
    inputs: Inputs,
    active: Compiled,
    compacted: Option<Compiler>,
    have_signatures_expired: bool,
}

impl BuildLane {
    pub(super) fn new(builder: Builder) -> Self {
        let running = JoinSet::new();
        Self { builder, running, started_with: None, is_due: false, compacted: None }
    }

    pub(super) fn is_running(&self) -> bool {
        !self.running.is_empty()
    }

    /// Requests a build even if no input changes.
    pub(super) fn request(&mut self) {
        self.is_due = true;
    }

    pub(super) fn request_with_names_of(&mut self, compacted: Compiler) {
        self.compacted = Some(compacted);
        self.request();
    }

    /// Returns whether the next build will start from a compacted name table, into which all recently changed names
    /// have been merged.
    pub(super) fn has_compacted_names(&self) -> bool {
        self.compacted.is_some()
    }

    /// Starts a build if one is needed and none is running.
    pub(super) fn start(
        &mut self,
        latest: &Inputs,
        active: &Compiled,
        have_signatures_expired: bool,
    ) {
        let is_known =
            self.started_with.as_ref().is_some_and(|last| last.has_same_structure(latest));
        if self.is_running() || (is_known && !self.is_due) {
            return;
        }
        (self.started_with, self.is_due) = (Some(latest.clone()), false);
        let (inputs, active, compacted) = (latest.clone(), active.clone(), self.compacted.take());
        let start = BuildRequest { inputs, active, compacted, have_signatures_expired };
        self.running.spawn(self.builder.clone().build(start));
    }

    /// Waits for the running build, or forever if there is none.
    pub(super) async fn finished(&mut self) -> Result<Candidate, BuildError> {
        let Some(joined) = self.running.join_next().await else {
            return std::future::pending().await;
        };
        let result = joined.unwrap_or_else(|error| Err(BuildError::Temporary(error.to_string())));
        if let Ok(candidate) = &result {
            // Record the inputs that were actually built, because an observer may have switched to a later state.
            self.started_with = Some(candidate.compiled.built_from.clone());
        }
        result
    }
}

impl Builder {
    async fn build(mut self, start: BuildRequest) -> Result<Candidate, BuildError> {
        let BuildRequest { mut inputs, active, compacted, have_signatures_expired } = start;
        let is_observer = self.signatures.feed.is_some();
        if have_signatures_expired && !is_observer {
            self.confirm_time().await;
        }
        let began = clock::now();
        // DNS is closed until the first build finishes, so that build need not yield CPU time to queries.
        let is_first = active.state.index == 0;
        let is_undo = !Arc::ptr_eq(&inputs.state.config, &active.state.config)
            && inputs.state.applied.iter().next_back().is_some_and(|it| it.past.is_some());
        let priority = if is_first || is_undo { Priority::Normal } else { Priority::Low };
        let attempt = self.sources.fallback.begin(Arc::clone(&inputs.state), priority).await;
        let attempt = attempt.map_err(BuildError::Temporary)?;
        let fetched = self.fetch_signatures(&mut inputs, &active.keys).await;
        // Sign everything before serving a new configuration, and always on an observer. For other changes, such as a
        // DNS update, sign only until no name serves its previous answers. Such a change then need not wait for the
        // signatures left over from an earlier failover.
        let is_same_config = Arc::ptr_eq(&inputs.state.config, &active.state.config);
        let limit =
            if is_same_config && !is_observer { SigningLimit::Outdated } else { SigningLimit::All };
        let (compiling, keyring) = (self.compiling.clone(), self.signatures.keys.clone());
        let built = on_thread(priority, move || {
            let mut compiler = compiling.for_next_build();
            compacted.into_iter().for_each(|copy| compiler.adopt_names(copy));
            if is_first {
                compiling.restore_maps(&mut compiler, &inputs.state, &inputs.table);
            }
            let keys = keyring.keys_for(&inputs.state, fetched);
            let build = AssertUnwindSafe(|| Compiled::build(&mut compiler, inputs, keys, limit));
            let compiled =
                catch_unwind(build).map_err(|_| "the compiler panicked".to_owned())??;
            Ok(Candidate { compiler, compiled, began, attempt })
        });
        let failed = if is_observer { BuildError::Temporary } else { BuildError::Unservable };
        let built = built.await.map_err(|error| BuildError::Temporary(error.to_string()))?;
        let mut candidate = built.map_err(failed)?;
        let mut round_began = began;
        for _ in 0..CATCH_UP_ROUNDS {
            let (latest, now) = (self.sources.read(), clock::now());
            let was_long = now.saturating_duration_since(round_began) > LONG_BUILD;
            if !was_long || !candidate.compiled.needs_update(&latest) {
                break;
            }
            round_began = now;
            let demand = self.demand.clone();
            let round = on_thread(priority, move || candidate.catch_up(latest, &demand)).await;
            candidate =
                round.map_err(|it| it.to_string()).flatten().map_err(BuildError::Temporary)?;
        }
        Ok(candidate)
    }

    /// Waits until the clock has been compared with the other voters. Called when the signatures have expired, which
    /// means that the machine was suspended or its clock was set.
    async fn confirm_time(&self) {
        tracing::warn!(
            "the signatures of signed zones expired while this machine slept: signing again"
        );
        // Clear the zone list, so that observers wait for the new signatures.
        self.signatures.store.set_zones(Bytes::new());
        let clock = self.signatures.keys.clock();
        let mut corrections = clock.corrections();
        if clock.invalidate_if_stepped() {
            let _ = timeout(self.clock_timeout, corrections.wait_for(Option::is_some)).await;
        }
    }

    /// On an observer, fetches the signatures that `inputs` need and returns the keys. May advance `inputs` to a newer
    /// state. Returns `None` on a member.
    async fn fetch_signatures(
        &mut self,
        inputs: &mut Inputs,
        served: &ZoneKeys,
    ) -> Option<ZoneKeys> {
        let feed = self.signatures.feed.as_ref()?;
        let sources @ Sources { emergencies, fallback, .. } = &self.sources;
        // The retry below leaves out the additions of this node, because no upstream node signs them.
        let committed = || ServedState::without_additions(fallback.filter(&sources.committed().0));
        let view = || {
            let held = Arc::clone(&emergencies.borrow());
            held.view(&sources.committed().0)
        };
        let newest = || fallback.filter_served(&view().served);
        let (Inputs { state, table, .. }, is_cut_off) = (inputs, !view().local.is_empty());
        let keys = feed.prepare(&self.compiling, state, &newest, table, is_cut_off, served).await;
        let is_local = is_cut_off || view().is_overlaid;
        let lacks_keys = is_local && keys.values().any(Option::is_none);
        // If signatures are missing, drop this observer's local probe results and emergency changes, and retry with the
        // committed state. No upstream node signs the answers that follow from those inputs, and the committed answers
        // are better than no answers.
        let retry = lacks_keys
            .then(|| feed.prepare(&self.compiling, state, &committed, table, false, served));
        Some(OptionFuture::from(retry).await.unwrap_or(keys))
    }
}

impl Candidate {
    /// Applies the traffic state (such as health, drains and weights) of `latest`. Blocks while it compiles and signs.
    pub(super) fn catch_up(mut self, latest: Inputs, demand: &Sampler) -> Result<Self, String> {
        self.compiled = self.compiled.catch_up(&mut self.compiler, latest, demand)?;
        Ok(self)
    }
}
