//! Sends an observer's status reports to its upstream node.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use crate::anycast::OwnHealth;
use crate::context::reports::{OBSERVER_REPORT_INTERVAL, Reports};

/// Pause after each report, so that closely spaced changes are sent together.
const BATCH_DELAY: Duration = Duration::from_millis(20);

/// Sends the status of this observer and of its downstream observers, periodically and after every change.
pub(super) async fn report(reports: Arc<Reports>, mut anycast: Option<watch::Receiver<OwnHealth>>) {
    let cluster = &reports.context.cluster;
    let (mut served, mut downstream) =
        (reports.context.served.clone(), cluster.observer_report_changes());
    let mut progress = reports.context.pending.clone();
    loop {
        cluster.wait_until_connected().await;
        served.mark_unchanged();
        progress.mark_unchanged();
        anycast.iter_mut().for_each(watch::Receiver::mark_unchanged);
        downstream.mark_unchanged();
        // A slow response must not hold back the next report.
        let due = Instant::now() + OBSERVER_REPORT_INTERVAL;
        if let Ok(Err(error)) =
            timeout_at(due, cluster.report(reports.encoded_report().into())).await
        {
            tracing::debug!(%error, "cannot send this observer's status report");
        }
        sleep(BATCH_DELAY).await;
        tokio::select! {
            changed = served.changed() => if changed.is_err() { return },
            Ok(()) = progress.changed() => {}
            changed = downstream.changed() => if changed.is_err() { return },
            () = changed(&mut anycast) => {}
            () = sleep_until(due) => {}
        }
    }
}

/// Waits until the node starts or stops answering at the anycast addresses.
async fn changed(anycast: &mut Option<watch::Receiver<OwnHealth>>) {
    let is_closed = match anycast {
        Some(own) => own.changed().await.is_err(),
        None => true,
    };
    if is_closed {
        pending().await
    }
}
