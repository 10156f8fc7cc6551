//! Switches all nodes to new GeoIP data at once, when the reachable members have built it.

use crate::context;
use crate::context::activation::Pending;
use crate::context::reports::Reports;
use gslb_api::NodeReport;
use gslb_state::geoip::{Rollout, UsePlaces};
use gslb_state::{Command, State};
use std::time::Duration;
use tokio::time::sleep;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) async fn run(reports: &Reports) {
    loop {
        sleep(POLL_INTERVAL).await;
        let places = reports.context.cluster.state().places.clone();
        if let Some(next) = &places.next
            && context::activation::wait(reports, next).await
            && reports
                .context
                .propose_automatic(Command::UsePlaces(UsePlaces { index: next.index }))
                .await
        {
            tracing::info!(files = next.files.len(), "the new GeoIP data is active");
        }
    }
}

impl Pending for Rollout {
    const NAME: &'static str = "GeoIP rollout";

    fn is_pending(&self, state: &State) -> bool {
        state.places.next.as_ref().is_some_and(|next| next.index == self.index)
    }

    fn is_built(&self, report: &NodeReport) -> bool {
        report.places.next == Some(self.index)
    }

    /// Returns whether the rollout may be activated although no member has built it. That is only allowed for a rollout
    /// without files. GeoIP files are not in the Raft log, and may be lost if no member has loaded them.
    fn is_usable_unbuilt(&self) -> bool {
        self.files.is_empty()
    }
}
