//! Background work that follows a new serving set: pre-signing, compacting names and freeing memory.

use gslb_clock as clock;
use gslb_data_path::compile::Compiler;
use gslb_serve::{Publication, release_free_memory};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use super::compiled::Compiled;
use crate::compiling::{SharedCompiler, run_low_priority};
use crate::dnssec::signatures::Signatures;

/// Time that readers get to switch to a new serving set before the previous set is freed.
const SWEEP_DELAY: Duration = Duration::from_millis(500);
/// Time without a change after which all names are recompiled into one table. Until then, recently changed names are in
/// a second lookup table (the overlay), which slightly slows every query.
const COMPACTION_DELAY: Duration = Duration::from_secs(60);

pub(super) struct Upkeep {
    compiling: SharedCompiler,
    signatures: Signatures,
    publication: Arc<Publication>,
    presigning: JoinSet<()>,
    /// True while the serving set has outstanding signatures. Pre-signing is cancelled while this flag is set.
    has_backlog: Arc<AtomicBool>,
    /// The serving set whose failover answers are pre-signed next.
    presign_for: Option<Compiled>,
    compacting: JoinSet<Option<Compiler>>,
    compact_at: Option<Instant>,
    sweep_at: Option<Instant>,
    /// Whether enough memory has been freed to be worth returning to the system.
    has_free_memory: bool,
}

impl Upkeep {
    pub(super) fn new(
        compiling: &SharedCompiler,
        signatures: &Signatures,
        publication: &Arc<Publication>,
    ) -> Self {
        Self {
            compiling: compiling.clone(),
            signatures: signatures.clone(),
            publication: Arc::clone(publication),
            presigning: JoinSet::new(),
            has_backlog: Arc::default(),
            presign_for: None,
            compacting: JoinSet::new(),
            compact_at: None,
            sweep_at: None,
            has_free_memory: false,
        }
    }

    /// Schedules the background work after a serving set has been published.
    pub(super) fn published(&mut self, compiled: &Compiled) {
        self.sweep_at = Some(Instant::now() + SWEEP_DELAY);
        // Do not pre-sign while the serving set has outstanding signatures, because pre-signing would create the same
        // signatures a second time.
        self.has_backlog.store(compiled.has_backlog(), Ordering::Relaxed);
        let is_wanted = !compiled.keys.is_empty() && !compiled.has_backlog();
        self.presign_for = is_wanted.then(|| compiled.clone());
        self.presign();
    }

    /// Returns memory to the system once the previous set has been freed.
    pub(super) fn release_memory(&mut self) {
        self.has_free_memory = true;
    }

    /// Schedules the recompilation of all names into one table, if the serving set has a separate table of recently
    /// changed names.
    pub(super) fn schedule_compaction(&mut self, compiled: &Compiled) {
        let names = &compiled.published.names;
        let delay = if names.overlay_size() > names.overlay_limit() {
            Duration::ZERO
        } else {
            COMPACTION_DELAY
        };
        self.compact_at = names.has_overlay().then(|| Instant::now() + delay);
    }

    /// Runs the scheduled work until a compaction finishes, and returns the compacted compiler. Cancel safe.
    pub(super) async fn run(&mut self) -> Compiler {
        loop {
            let may_compact = self.compacting.is_empty();
            tokio::select! {
                Some(_) = self.presigning.join_next() => self.presign(),
                () = until(self.sweep_at) => self.sweep(),
                () = until(self.compact_at), if may_compact => self.compact(),
                Some(compacted) = self.compacting.join_next() => {
                    if let Ok(Some(compiler)) = compacted {
                        (self.has_free_memory, self.compact_at) = (true, None);
                        return compiler;
                    }
                    self.compact_at = Some(Instant::now());
                }
            }
        }
    }

    fn presign(&mut self) {
        if let Some(compiled) = self.presign_for.take_if(|_| self.presigning.is_empty()) {
            let (signatures, compiling) = (self.signatures.clone(), self.compiling.clone());
            let (Compiled { keys, state, .. }, is_cancelled) =
                (compiled, Arc::clone(&self.has_backlog));
            self.presigning.spawn(signatures.sign_ahead(
                compiling,
                keys,
                state.into(),
                is_cancelled,
            ));
        }
    }

    fn compact(&mut self) {
        self.compact_at = None;
        let compiling = self.compiling.clone();
        self.compacting.spawn(async move {
            let began = clock::now();
            let compacted = run_low_priority(move || compiling.compile_all_names()).await.flatten();
            let ms = clock::now().saturating_duration_since(began).as_millis();
            match &compacted {
                Ok(_) => tracing::info!(ms, "compiled all names again after changes of records"),
                Err(error) => {
                    tracing::warn!(error, "cannot compile all names again; retrying");
                    sleep(COMPACTION_DELAY).await;
                }
            }
            compacted.ok()
        });
    }

    fn sweep(&mut self) {
        let is_held = self.publication.sweep() > 0;
        self.sweep_at = is_held.then(|| Instant::now() + SWEEP_DELAY);
        if !is_held && std::mem::take(&mut self.has_free_memory) {
            tokio::spawn(run_low_priority(release_free_memory));
        }
    }
}

/// Waits until `deadline`, or forever if there is none.
pub(super) async fn until(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => sleep_until(deadline).await,
        None => std::future::pending().await,
    }
}
