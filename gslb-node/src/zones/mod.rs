//! Zone data that travels over DNS: dynamic updates, and zone transfers in both directions.
//!
//! ```text
//! DNS message -> requests -> signature (TSIG) -+-> update:    RFC 2136 -> Raft
//!                                              +-> primary:   AXFR and IXFR to secondary servers
//!                                              `-> secondary: NOTIFY -> the leader transfers the zone -> Raft
//! ```
//!
//! `exchange` and `schedule` support the requests that this node sends as a primary or as a secondary.
//! `refusals` counts and logs the requests that it refuses.

mod exchange;
pub(crate) mod primary;
mod refusals;
pub(crate) mod requests;
pub(crate) mod routes;
mod schedule;
pub(crate) mod secondary;
mod signature;
pub(crate) mod update;
pub(crate) mod warnings;

pub(crate) use primary::prepared::Prepared;
pub(crate) use primary::sent::{PEER_PATH as SENT_PATH, Recipient};
pub(crate) use secondary::hidden::HiddenReport;
pub(crate) use secondary::notify::PEER_PATH as NOTIFIED_PATH;
pub(crate) use secondary::sources::TransferSources;

use crate::capacity::Capacity;
use crate::context::Context;
use crate::geoip::Geoip;
use crate::serving::Serving;
use crate::telemetry::{Exposition, by};
use crate::trial::runner::TrialRunner;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeSet;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::time::Instant;

pub(crate) struct Zones {
    context: Arc<Context>,
    serving: Arc<Serving>,
    geoip: Arc<Geoip>,
    capacity: Arc<Capacity>,
    trial_runner: Arc<TrialRunner>,
    sources: Arc<TransferSources>,
    prepared: Mutex<Option<Arc<Prepared>>>,
    sent: Mutex<primary::sent::SentCopies>,
    hidden: Mutex<HiddenReport>,
    pub(crate) notified: secondary::notify::Notified,
    /// The names and addresses of the secondaries that do not answer this node's NOTIFY messages.
    silent: Mutex<BTreeSet<(String, SocketAddr)>>,
    findings: Mutex<primary::watch::Findings>,
    secondary_requests: Mutex<primary::watch::SecondaryRequests>,
    /// The serials that the members last sent, and the time at which they were collected.
    transferred_serials:
        tokio::sync::Mutex<Option<(Instant, Arc<primary::sent::TransferredSerials>)>>,
    refusals: Mutex<refusals::Refusals>,
}

impl Zones {
    pub(crate) fn new(
        context: Arc<Context>,
        serving: Arc<Serving>,
        geoip: Arc<Geoip>,
        capacity: Arc<Capacity>,
        trial_runner: Arc<TrialRunner>,
        sources: Arc<TransferSources>,
    ) -> Self {
        let (prepared, sent, notified, silent) = Default::default();
        let (findings, secondary_requests, transferred_serials, refusals) = Default::default();
        Self {
            context,
            serving,
            geoip,
            capacity,
            trial_runner,
            sources,
            hidden: Mutex::default(),
            prepared,
            sent,
            notified,
            silent,
            findings,
            secondary_requests,
            transferred_serials,
            refusals,
        }
    }

    pub(crate) fn write_metrics(&self, out: &mut Exposition<'_>) -> fmt::Result {
        let state = self.context.cluster.state();
        let (mut current, mut stale, mut empty) = (0.0, 0.0, 0.0);
        for zone in state.secondary_zones.values() {
            *match (&zone.zone, &zone.failure) {
                (Some(_), None) => &mut current,
                (Some(_), Some(_)) => &mut stale,
                (None, _) => &mut empty,
            } += 1.0;
        }
        let zones = by("state", [("current", current), ("stale", stale), ("empty", empty)]);
        let help = "Secondary zones: current, stale (refreshes fail) or empty (not transferred, or expired)";
        out.gauges("secondary_zones", help, zones)?;
        let help =
            "Zone transfers that are held because they would remove most zones or answers in use";
        out.gauge("transfers_held", help, state.held_transfers().count() as f64)?;
        let (steered, others) = self.hidden(&state).counts();
        let hidden = by("kind", [("steered", steered as f64), ("static", others as f64)]);
        let help = "Names in secondary zones that a delegation or DNAME record hides";
        out.gauges("hidden_names", help, hidden)?;
        let help =
            "Updates, transfers and signed requests that this node refused, by request and cause";
        let refused = self.refusals.lock().samples();
        out.counters("dns_refused_requests", help, refused)?;
        let help = "Secondary servers that do not follow, by problem: key (rejected), ahead or behind (in serial)";
        out.gauges(
            "secondaries_failing",
            help,
            by("problem", self.failing_secondary_counts(&state)),
        )?;
        let help = "Addresses of secondary servers that do not answer the NOTIFY of this node";
        out.gauge("secondaries_silent", help, self.silent().len() as f64)
    }

    pub(crate) fn silent(&self) -> MutexGuard<'_, BTreeSet<(String, SocketAddr)>> {
        self.silent.lock()
    }
}
