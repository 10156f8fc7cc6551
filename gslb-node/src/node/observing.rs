//! Sends an observer's status reports to its upstream node.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

use crate::anycast::OwnHealth;
use crate::context::reports::{EVERY, Reports};

/// Pause after each report, so that closely spaced changes are sent together.
const GATHER: Duration = Duration::from_millis(20);

/// Sends the status of this observer and of its downstream observers, periodically and after every change.
pub(super) async fn report(reports: Arc<Reports>, mut anycast: Option<watch::Receiver<OwnHealth>>) {
    let cluster = &reports.context.cluster;
    let (mut served, mut behind) =
        (reports.context.served.clone(), cluster.observer_report_changes());
    let mut progress = reports.context.pending.clone();
    loop {
        cluster.is_fed().await;
        served.mark_unchanged();
        progress.mark_unchanged();
        anycast.iter_mut().for_each(watch::Receiver::mark_unchanged);
        behind.mark_unchanged();
        if let Err(error) = cluster.report(reports.own_report().into()).await {
            tracing::debug!(%error, "cannot send this observer's status report");
        }
        sleep(GATHER).await;
        tokio::select! {
            changed = served.changed() => if changed.is_err() { return },
            Ok(()) = progress.changed() => {}
            changed = behind.changed() => if changed.is_err() { return },
            () = changed(&mut anycast) => {}
            () = sleep(EVERY) => {}
        }
    }
}

/// Waits until the node starts or stops answering at the anycast addresses.
async fn changed(anycast: &mut Option<watch::Receiver<OwnHealth>>) {
    let is_over = match anycast {
        Some(own) => own.changed().await.is_err(),
        None => true,
    };
    if is_over {
        pending().await
    }
}
