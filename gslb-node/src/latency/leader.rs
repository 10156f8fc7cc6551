//! The leader task that builds the cluster's latency table from the RTTs that load balancers have reported to any node.

use super::LatencyTables;
use super::rtt::hour;
use crate::context;
use crate::context::Context;
use crate::context::activation::Pending;
use crate::context::reports::Reports;
use crate::trial::admission::{Admission, Subject};
use gslb_api::NodeReport;
use gslb_clock::unix_ms;
use gslb_model::latency::{Measured, Samples};
use gslb_state::command::StageChunk;
use gslb_state::latency::{Latency, PutMeasured, UseMeasured};
use gslb_state::{Command, Generation, Revision, State};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

/// Minimum interval between latency tables, in ms.
const TABLE_INTERVAL_MS: u64 = 600_000;
/// Interval between checks of whether a table is due.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Assumed build speed of a member of an older release, in rows of the latency table per second.
const UNREPORTED_ROWS_PER_S: u64 = 10_000;

/// A table that is replicated but not active yet.
pub(crate) struct PendingTable {
    pub(crate) table: Arc<Measured>,
    /// A revision at which this table was already pending. A node report from an earlier revision may refer to another
    /// table.
    pub(crate) seen_at: Revision,
    /// The build time allowed to members of older releases, which build the table but do not report their progress.
    pub(crate) unreported_build_time: Duration,
}

impl Pending for PendingTable {
    const NAME: &'static str = "latency table";

    fn is_pending(&self, state: &State) -> bool {
        state.latency.next.as_ref().is_some_and(|next| Arc::ptr_eq(next, &self.table))
    }

    fn is_built(&self, report: &NodeReport, waited: Duration) -> bool {
        match report.building {
            Some(building) => report.revision >= self.seen_at && building.latency_ms.is_none(),
            None => waited >= self.unreported_build_time,
        }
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

pub(crate) async fn run(tables: &LatencyTables, reports: &Reports, admission: &Admission) {
    let (mut last_estimate, mut is_due): (Option<Instant>, bool) = (None, false);
    let mut newest = NewestTable(Arc::clone(&tables.context.cluster.state().latency.measured));
    loop {
        sleep(POLL_INTERVAL).await;
        let state = tables.context.cluster.state();
        let latency = &state.latency;
        is_due |= newest.was_rolled_back(latency);
        if state.generation < Generation::FOURTEENTH || latency.held.is_some() {
            // Build a new table as soon as updates are allowed again.
            is_due = true;
            continue;
        }
        if let Some(next) = &latency.next {
            let rows = next.extra.rows().len() as u64;
            let pending = PendingTable {
                table: Arc::clone(next),
                seen_at: state.revision(),
                unreported_build_time: Duration::from_secs(rows / UNREPORTED_ROWS_PER_S),
            };
            if context::activation::wait(reports, &pending).await {
                tables.context.propose_as_leader(Command::UseMeasured(UseMeasured {})).await;
            }
            continue;
        }
        let interval = Duration::from_millis(TABLE_INTERVAL_MS);
        let is_new = unix_ms().saturating_sub(latency.at_ms) < TABLE_INTERVAL_MS;
        let is_early = is_new || last_estimate.is_some_and(|at| at.elapsed() < interval);
        let is_forced = admission.trials.latency_override.take();
        let is_refused = admission.refusals.is_recent(&Subject::Latency);
        if (is_refused || (!latency.measured.is_empty() && is_early)) && !(is_due || is_forced) {
            continue;
        }
        (last_estimate, is_due) = (Some(Instant::now()), false);
        let samples = tables.cluster_samples().await;
        let (geoip, before) = (tables.geoip.table(), latency.measured.clone());
        let config = state.config.clone();
        let work = move || {
            let locate = |network: geo::Prefix| geoip.place_of(network.address()).0.clone();
            let samples = Samples::new(&config.regions, samples, locate);
            let measured = samples.estimate(&before, hour());
            measured.differs(&before).then(|| Arc::new(measured))
        };
        if let Ok(Some(measured)) = spawn_blocking(work).await
            && admission.try_latency(&measured, is_forced).await
        {
            propose_table(&tables.context, &measured).await;
        }
    }
}

async fn propose_table(context: &Context, measured: &Measured) {
    let (chunks, put) = PutMeasured::with_chunks(measured);
    for bytes in chunks {
        if !context.propose_as_leader(Command::StageChunk(StageChunk { bytes })).await {
            return;
        }
    }
    if context.propose_as_leader(Command::PutMeasured(put)).await {
        let (networks, regions) = (measured.networks, measured.reporting.len());
        tracing::info!(networks, regions, "new latency table from measured RTTs");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
}
