//! The leader task that builds the cluster's latency table from the RTTs that load balancers have reported to any node.

use super::LatencyTables;
use super::rtt::hour;
use crate::context;
use crate::context::Context;
use crate::context::activation::Pending;
use crate::context::reports::Reports;
use crate::trial::runner::{Subject, TrialRunner};
use gslb_api::NodeReport;
use gslb_model::latency::{Measured, Sample, Samples};
use gslb_state::command::StageChunk;
use gslb_state::latency::{Latency, PutMeasured, UseMeasured};
use gslb_state::{Command, Revision, State};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

/// Minimum interval between latency tables, in ms.
const TABLE_INTERVAL_MS: u64 = 600_000;
/// Minimum interval between estimates while the active table is based on no usable sample.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// Interval between checks of whether a table is due.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Maximum number of polls for which the first table, or the first after a rollback, waits for more samples.
const GATHER_POLLS_MAX: u32 = 30;

/// A table that is replicated but not active yet.
pub(crate) struct PendingTable {
    pub(crate) table: Arc<Measured>,
    /// A revision at which this table was already pending. A node report from an earlier revision may refer to another
    /// table.
    pub(crate) seen_at: Revision,
}

impl Pending for PendingTable {
    const NAME: &'static str = "latency table";

    fn is_pending(&self, state: &State) -> bool {
        state.latency.next.as_ref().is_some_and(|next| Arc::ptr_eq(next, &self.table))
    }

    fn is_built(&self, report: &NodeReport) -> bool {
        // A witness builds nothing.
        let Some(building) = report.building else { return true };
        report.revision >= self.seen_at && building.latency_ms.is_none()
    }

    fn is_usable_unbuilt(&self) -> bool {
        true
    }
}

/// The table that was pending or active at the last poll.
struct NewestTable(Arc<Measured>);

impl NewestTable {
    /// Records the newest latency table, and returns whether a rollback has replaced the previous table.
    ///
    /// A rollback also sets `Latency::held`, but checking that field is not enough. An operator can roll back and
    /// resume updates between two polls.
    fn was_rolled_back(&mut self, latency: &Latency) -> bool {
        let newest = latency.next.as_ref().unwrap_or(&latency.measured);
        let previous = std::mem::replace(&mut self.0, Arc::clone(newest));
        latency.next.is_none() && !Arc::ptr_eq(&previous, newest)
    }
}

/// Delays a table while samples are still arriving. A table of the first report alone would last for ten minutes.
#[derive(Default)]
struct Gathering {
    samples: usize,
    /// Number of polls that have seen samples.
    polls: u32,
}

impl Gathering {
    /// Records the number of samples at a poll, and returns whether to make the table now.
    fn is_complete(&mut self, samples: usize) -> bool {
        let is_complete =
            samples > 0 && (samples <= self.samples || self.polls >= GATHER_POLLS_MAX);
        *self = match is_complete || samples == 0 {
            true => Self::default(),
            false => Self { samples, polls: self.polls + 1 },
        };
        is_complete
    }
}

pub(crate) async fn run(tables: &LatencyTables, reports: &Reports, trial_runner: &TrialRunner) {
    let first = Arc::clone(&tables.context.cluster.state().latency);
    let mut newest = NewestTable(Arc::clone(&first.measured));
    // The previous leader may have made no table since the last rollback.
    let mut is_due = first.rolled_back_ms > first.at_ms;
    drop(first);
    let (mut last_estimate, mut gathering) = (None::<Instant>, Gathering::default());
    loop {
        sleep(POLL_INTERVAL).await;
        let state = tables.context.cluster.state();
        let latency = &state.latency;
        is_due |= newest.was_rolled_back(latency);
        if latency.held.is_some() {
            // Build a new table as soon as updates are allowed again.
            is_due = true;
            continue;
        }
        if latency.next.is_some() {
            activate_pending_table(&tables.context, reports).await;
            continue;
        }
        let interval = Duration::from_millis(TABLE_INTERVAL_MS);
        let is_new =
            tables.context.cluster.time_ms().saturating_sub(latency.at_ms) < TABLE_INTERVAL_MS;
        let is_early = is_new || last_estimate.is_some_and(|at| at.elapsed() < interval);
        let is_refused = trial_runner.refusals.is_recent(&Subject::Latency);
        let is_awaited = is_due
            || (lacks_samples(&latency.measured, last_estimate.map(|at| at.elapsed()))
                && !is_refused);
        // Leave the override in place while an awaited table has no samples.
        let take_override = || trial_runner.trials.latency_override.take();
        let is_forced = !is_awaited && take_override();
        if (is_refused || is_early) && !(is_awaited || is_forced) {
            continue;
        }
        let samples = tables.cluster_samples(&state).await;
        // Without samples, the regular estimate still expires old rows.
        let is_expiry = samples.is_empty() && !is_early;
        if is_awaited && !gathering.is_complete(samples.len()) && !is_expiry {
            continue;
        }
        let is_forced = is_forced || (!samples.is_empty() && take_override());
        (last_estimate, is_due) = (Some(Instant::now()), is_due && samples.is_empty());
        if let Some(measured) = estimate(tables, &state, samples).await
            && trial_runner.try_latency(&measured, is_forced).await
            && tables.context.cluster.state().latency.rolled_back_ms == latency.rolled_back_ms
        {
            propose_table(&tables.context, &measured).await;
            is_due |= newest.was_rolled_back(&tables.context.cluster.state().latency);
            activate_pending_table(&tables.context, reports).await;
        }
    }
}

/// Returns whether `active` is based on no usable sample, so that the next table need not wait for the regular interval.
fn lacks_samples(active: &Measured, since_estimate: Option<Duration>) -> bool {
    active.is_empty()
        || (active.networks == 0 && since_estimate.is_none_or(|time| time >= RETRY_INTERVAL))
}

/// Computes a table from `samples`. Returns `None` if it hardly differs from the active table.
async fn estimate(
    tables: &LatencyTables,
    state: &State,
    samples: Vec<Sample>,
) -> Option<Arc<Measured>> {
    let (geoip, before) = (tables.geoip.table(), state.latency.measured.clone());
    let config = state.config.clone();
    let work = move || {
        let locate = |network: geo::Prefix| geoip.place_of(network.address()).0.clone();
        let measured = Samples::new(&config.regions, samples, locate).estimate(&before, hour());
        measured.differs(&before).then(|| Arc::new(measured))
    };
    spawn_blocking(work).await.ok().flatten()
}

/// Activates the pending table, if there is one, once the members have built it.
async fn activate_pending_table(context: &Context, reports: &Reports) {
    let state = context.cluster.state();
    let Some(next) = &state.latency.next else { return };
    let pending = PendingTable { table: Arc::clone(next), seen_at: state.revision() };
    if context::activation::wait(reports, &pending).await {
        context.propose_automatic(Command::UseMeasured(UseMeasured {})).await;
    }
}

async fn propose_table(context: &Context, measured: &Measured) {
    let (chunks, put) = PutMeasured::with_chunks(measured);
    for bytes in chunks {
        if !context.propose_automatic(Command::StageChunk(StageChunk { bytes })).await {
            return;
        }
    }
    if context.propose_automatic(Command::PutMeasured(put)).await {
        let (networks, regions) = (measured.networks, measured.reporting.len());
        tracing::info!(networks, regions, "new latency table from measured RTTs");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_waits_while_samples_arrive() {
        let mut gathering = Gathering::default();
        let decisions = [0, 0, 5, 9, 9, 9].map(|samples| gathering.is_complete(samples));
        assert_eq!(decisions, [false, false, false, false, true, false]);
        let mut gathering = Gathering::default();
        let waits = (1..100).take_while(|samples| !gathering.is_complete(*samples)).count();
        assert_eq!(waits, GATHER_POLLS_MAX as usize);
    }

    #[test]
    fn detects_rollback_resumed_between_polls() {
        let (old, new) = (Arc::<Measured>::default(), Arc::<Measured>::default());
        let latency = |measured: &Arc<Measured>, next: Option<&Arc<Measured>>| Latency {
            measured: Arc::clone(measured),
            next: next.cloned(),
            ..Latency::default()
        };
        let (pending, active, resumed) =
            (latency(&old, Some(&new)), latency(&new, None), latency(&old, None));
        let mut newest = NewestTable(Arc::clone(&old));
        let polls = [&pending, &active, &active, &resumed, &resumed, &pending, &resumed];
        let detected = polls.map(|latency| newest.was_rolled_back(latency));
        assert_eq!(detected, [false, false, false, true, false, false, true]);
    }

    #[test]
    fn table_of_impossible_samples_does_not_delay_the_next_one() {
        let doubted = Measured { doubted: ["iad".parse().unwrap()].into(), ..Measured::default() };
        assert!(lacks_samples(&doubted, Some(RETRY_INTERVAL)));
        assert!(!lacks_samples(&doubted, Some(POLL_INTERVAL)));
        assert!(!lacks_samples(&Measured { networks: 1, ..doubted }, None));
    }
}
