//! The task that examines each new state, stores the history and logs health changes.

use super::Incidents;
use super::history::flapping::Subject;
use super::history::record::{Fact, Record};
use super::history::recorder::{FirstFailures, Recorder};
use super::history::{DAY_MS, History, Span};
use crate::age_guard::AgeGuard;
use crate::context::consistency::QUORUM_AGE_MS_MAX;
use crate::context::now_ms;
use crate::probe::Measures;
use gslb_state::ServedState;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

/// The interval of examinations while the state does not change. Local probe results and time also matter.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after an examination is this multiple of its duration, but at most [`POLL_INTERVAL`].
const PAUSE_FACTOR: u32 = 20;
/// The longest time between two examinations that still counts as recorded, in ms.
const STALL_MS: u64 = 30_000;
/// The interval at which a period without changes is noted on disk, in ms. A crash makes at most this time unknown.
const CHECKPOINT_MS: u64 = 60_000;
/// How long a starting node waits for a quorum before it records without one.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of health changes that are logged per minute.
const LOGGED_PER_MINUTE: u64 = 60;

impl Incidents {
    /// Examines the states that this node serves, until the node stops.
    pub(crate) async fn watch(self: Arc<Self>, measures: Arc<Measures>) {
        let cluster = &self.context.cluster;
        let mut states = cluster.watch();
        let mut writer = Writer::new(Arc::clone(&self.history));
        let mut is_current = false;
        loop {
            // A node that has just reached a quorum may still be applying old entries, which are no news.
            let has_quorum =
                cluster.status().quorum_age_ms.is_some_and(|ms| ms <= QUORUM_AGE_MS_MAX);
            is_current = has_quorum && (is_current || cluster.linearizable().await.is_ok());
            let is_alone = !has_quorum
                && (writer.day.is_some() || self.context.started.elapsed() > STARTUP_TIMEOUT);

            states.mark_unchanged();
            let started = Instant::now();
            let view = cluster.emergency_view();
            let state = if is_alone {
                view.served.clone()
            } else {
                // With a quorum, all members record the same history, so local probe results must not count.
                ServedState::without_additions(Arc::clone(&view.state))
            };
            drop(view);
            if (is_current || is_alone) && !state.nodes.is_empty() {
                writer = self.examine(writer, state, Arc::clone(&measures), is_current).await;
            }

            sleep((started.elapsed() * PAUSE_FACTOR).min(POLL_INTERVAL)).await;
            if let Ok(Err(_)) = timeout(POLL_INTERVAL, states.changed()).await {
                return;
            }
        }
    }

    /// Records one state, and publishes its requests and incidents. Returns the writer for the next state.
    async fn examine(
        &self,
        mut writer: Writer,
        state: ServedState,
        measures: Arc<Measures>,
        is_current: bool,
    ) -> Writer {
        let revision = state.revision();
        writer.recorder.balancer_rates = Arc::clone(&self.balancer_rates.borrow());
        let work = spawn_blocking(move || {
            // Probes are timed by this node's clock, which cluster time can be ahead of.
            let now_ms = now_ms(&state);
            let ahead_ms = now_ms.saturating_sub(gslb_clock::unix_ms());
            let first_failures = || {
                measures.first_failures().into_iter().map(|(id, ms)| (id, ms + ahead_ms)).collect()
            };
            writer.step(&state, now_ms, is_current, &first_failures);
            writer
        });
        let writer = work.await.unwrap_or_else(|_| Writer::new(Arc::clone(&self.history)));

        self.requests.send_replace(Arc::clone(&writer.recorder.requests));
        if is_current {
            self.sightings.send_if_modified(|seen| {
                seen.watched_since_ms = writer.recorder.watched_since_ms;
                seen.note(revision, &writer.recorder.incidents)
            });
        }
        writer
    }
}

/// Writes the records of successive states, and keeps track of the recorded periods.
pub(super) struct Writer {
    history: Arc<History>,
    age_guard: AgeGuard,
    pub(super) recorder: Recorder,
    /// The end of the current period, which is not noted on disk yet. `None` without a quorum and after an error.
    unwritten: Option<Span>,
    was_alone: bool,
    /// The day of the last step.
    day: Option<u64>,
    /// The time of the last write, if it failed.
    failed_ms: Option<u64>,
    /// The current minute, and the number of health changes in it.
    logged: (u64, u64),
}

impl Writer {
    pub(super) fn new(history: Arc<History>) -> Self {
        let recorder = Recorder::default();
        Self {
            age_guard: history.age_guard(),
            history,
            recorder,
            unwritten: None,
            was_alone: false,
            day: None,
            failed_ms: None,
            logged: (0, 0),
        }
    }

    pub(super) fn step(
        &mut self,
        state: &ServedState,
        now_ms: u64,
        has_quorum: bool,
        first_failures: FirstFailures<'_>,
    ) {
        // The other members have recorded the changes that this node has missed without a quorum.
        if has_quorum && self.was_alone {
            self.recorder.regain_quorum();
        } else if !has_quorum && !self.was_alone {
            self.recorder.lose_quorum();
        }
        self.was_alone = !has_quorum;
        let mut records = self.recorder.examine(state, now_ms, first_failures);
        // The recorder works in cluster time, like the state. The records have the dates that people see.
        let now_ms = state.record_ms(now_ms);
        for (_, record) in &mut records {
            record.at_ms = now_ms;
            record.alone = !has_quorum;
            if let Fact::Incident { started_ms, .. } = &mut record.fact {
                *started_ms = state.record_ms(*started_ms);
            }
        }
        self.log(&records, now_ms);
        // Writing a baseline is expensive, so a failing disk is retried only once a minute.
        if self.failed_ms.is_some_and(|ms| now_ms.abs_diff(ms) < CHECKPOINT_MS) {
            return;
        }
        let error = self.write(records, now_ms, has_quorum).err();
        if let Some(error) = error.as_ref().filter(|_| self.failed_ms.is_none()) {
            tracing::warn!(%error, "cannot write the history of incidents");
        }
        self.failed_ms = error.map(|_| now_ms);
    }

    fn write(
        &mut self,
        records: Vec<(Option<Subject>, Record)>,
        now_ms: u64,
        has_quorum: bool,
    ) -> io::Result<()> {
        let history = &self.history;
        let today = now_ms / DAY_MS;
        let earlier = self.unwritten.take();
        let is_new_day = self.day != Some(today);
        let by_age = self.age_guard.permits(now_ms);
        if is_new_day {
            if self.day.is_none_or(|day| day + 1 != today) {
                history.load(now_ms)?;
            }
            history.expire(now_ms, by_age)?;
            self.day = Some(today);
        }

        let continued = earlier.filter(|span| has_quorum && now_ms.abs_diff(span.1) <= STALL_MS);
        let needs_baseline = has_quorum && (continued.is_none() || is_new_day);
        // A summary must not mix changes with and without a quorum, or reach across a baseline.
        let ends_summaries = needs_baseline || (earlier.is_some() && !has_quorum);
        let mut records = history.summarise(records, now_ms, ends_summaries);
        if needs_baseline {
            records.push(self.recorder.baseline(now_ms));
        }

        if continued.is_none() && earlier.is_some() {
            history.append(&[], earlier)?;
        }
        let span = has_quorum.then(|| Span(continued.map_or(now_ms, |span| span.0), now_ms + 1));
        let is_due =
            !records.is_empty() || span.is_some_and(|span| span.1 > span.0 + CHECKPOINT_MS);
        if is_due {
            history.append(&records, span)?;
        }
        if let Some(span) = span {
            history.extend(span);
        }
        self.unwritten = span.map(|span| if is_due { Span(span.1, span.1) } else { span });
        Ok(())
    }

    fn log(&mut self, records: &[(Option<Subject>, Record)], now_ms: u64) {
        if self.logged.0 != now_ms / 60_000 {
            let (_, count) = std::mem::replace(&mut self.logged, (now_ms / 60_000, 0));
            if count > LOGGED_PER_MINUTE {
                let omitted = count - LOGGED_PER_MINUTE;
                tracing::info!(
                    omitted,
                    "more health changes were not logged: see gslbctl events --since 1h"
                );
            }
        }
        for (_, Record { fact, .. }) in records {
            self.logged.1 +=
                u64::from(matches!(fact, Fact::Endpoint { .. } | Fact::Incident { .. }));
            match fact {
                _ if self.logged.1 > LOGGED_PER_MINUTE => {}
                Fact::Endpoint { id, pool, is_failing: true, error, .. } => {
                    tracing::info!(endpoint = %id, %pool, error, "an endpoint is down");
                }
                Fact::Endpoint { id, pool, .. } => {
                    tracing::info!(endpoint = %id, %pool, "an endpoint is up")
                }
                Fact::Incident { id, phase, text, .. } => {
                    tracing::info!(id, ?phase, text, "incident")
                }
                _ => {}
            }
        }
    }
}

/// Stores the end of the current period and the pending summaries when the node stops.
impl Drop for Writer {
    fn drop(&mut self) {
        let summaries = self.history.summarise(Vec::new(), 0, true);
        let _ = self.history.append(&summaries, self.unwritten);
    }
}
