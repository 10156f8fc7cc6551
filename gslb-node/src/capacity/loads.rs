//! Computes the load of the regions from the demand of all nodes.

use super::Capacity;
use super::demand::{ClusterDemand, DemandSources};
use gslb_data_path::demand::{Arrivals, Cells, Tally, overloaded};
use gslb_state::{Command, State};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout};

/// How long to wait for the demand of the other nodes.
pub(crate) const DEMAND_TIMEOUT: Duration = Duration::from_millis(500);
/// Maximum age of the cached demand.
const CACHE_MAX_AGE: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub(crate) struct Demand {
    pub(crate) cells: Arc<Cells>,
    /// The demand by name and client location. It does not depend on the configuration, so it can be used to compute
    /// `cells` (the demand by group of clients) for another configuration.
    pub(crate) tally: Arc<Tally>,
    /// Which nodes the queries of each country reached.
    pub(crate) arrivals: Arc<Arrivals>,
    pub(crate) sources: DemandSources,
    /// The time at which the nodes were asked for their demand.
    requested: Instant,
    /// Whether all nodes reported their demand. A missing report must not be mistaken for zero demand.
    pub(crate) is_complete: bool,
}

impl Demand {
    /// Groups the collected demand by the pools and policies of `state`.
    pub(super) async fn new(
        collected: ClusterDemand,
        state: Arc<State>,
        requested: Instant,
    ) -> Self {
        let is_complete = collected.is_complete();
        let tally = Arc::new(collected.tally);
        let shared_tally = Arc::clone(&tally);
        let cells = spawn_blocking(move || Cells::new(&shared_tally, &state)).await;

        Self {
            is_complete: is_complete && cells.is_ok(),
            cells: Arc::new(cells.unwrap_or_default()),
            tally,
            arrivals: Arc::new(collected.arrivals),
            sources: collected.sources,
            requested,
        }
    }
}

#[derive(Default)]
pub(crate) struct DemandCache(Mutex<Option<(Instant, Demand)>>);

impl Capacity {
    /// Returns the demand of all nodes that report it. The result is cached for 5 s.
    pub(crate) async fn demand(&self) -> Demand {
        self.cached_demand_if(|_| true).await
    }

    /// Like [`Self::demand`], but includes the queries that the members had answered at `moment`. Concurrent callers
    /// share a result, so that they do not delay the check of a change.
    pub(crate) async fn demand_since(&self, moment: Instant) -> Demand {
        self.cached_demand_if(|demand| demand.requested > moment).await
    }

    /// Like [`Self::demand`], but the result is younger than `age_max`.
    pub(crate) async fn demand_within(&self, age_max: Duration) -> Demand {
        self.cached_demand_if(|demand| demand.requested.elapsed() < age_max).await
    }

    /// Like [`Self::demand_within`], but does not wait again for a node that the cached demand lacks.
    pub(crate) async fn responsive_demand_within(&self, age_max: Duration) -> Demand {
        self.cached_demand_if(|demand| demand.requested.elapsed() < age_max || !demand.is_complete)
            .await
    }

    /// Returns the demand for a safety check. A cached demand with too few queries would pass the check although
    /// traffic has arrived since, so it is collected again, unless that would wait for an unresponsive node.
    pub(crate) async fn demand_for_check(&self) -> Demand {
        self.cached_demand_if(|demand| demand.cells.is_representative() || !demand.is_complete)
            .await
    }

    /// Returns the cached demand if it is recent and usable. Otherwise collects the demand, and caches it.
    async fn cached_demand_if(&self, is_usable: impl Fn(&Demand) -> bool) -> Demand {
        let state = self.context.cluster.state();
        let mut cached = self.cached_demand.0.lock().await;
        if let Some((at, demand)) = cached.as_ref()
            && at.elapsed() < CACHE_MAX_AGE
            && is_usable(demand)
            && demand.cells.config == state.config_revision()
        {
            return demand.clone();
        }

        let requested = Instant::now();
        let demand = Demand::new(self.collect_demand().await, state, requested).await;
        *cached = Some((Instant::now(), demand.clone()));
        demand
    }

    /// Returns the recent demand by client class, which is a group of clients that a policy steers alike. Returns
    /// `None` if there were no queries or collecting the demand timed out.
    pub(crate) async fn recent_demand(&self, time_limit: Duration) -> Option<Arc<Cells>> {
        let cells = timeout(time_limit, self.demand()).await.ok()?.cells;
        (cells.queries() > 0.0).then_some(cells)
    }
}

/// Returns whether a manual command other than a configuration change steers clients to other regions.
pub(crate) fn moves_clients(command: &Command) -> bool {
    command.changes_overrides()
        || matches!(
            command,
            Command::StartDrill(_)
                | Command::SetWeight(_)
                | Command::ShiftPool(_)
                | Command::SplitPool(_)
                | Command::Resume(_)
                | Command::Relearn(_)
                | Command::Switchover(_)
        )
}

/// Describes the regions that a change would overload, one per line. Returns `None` if there are none.
pub(crate) fn overload(now: (&Cells, &State), then: (&Cells, &State)) -> Option<String> {
    let over = overloaded(now, then);
    let line = |(region, [now, then, limit]): (_, [f64; 3])| {
        let percent = 100.0 * then / limit;
        format!(
            "{region} would get {then:.1} answers a second, {percent:.0} % of its capacity (now {now:.1})"
        )
    };
    let lines: Vec<String> = over.into_iter().map(line).collect();
    (!lines.is_empty()).then(|| lines.join("\n"))
}
