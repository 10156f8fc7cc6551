//! The task that takes the place of the serving lanes on a witness.

use gslb_consensus::raft::Cluster;
use gslb_state::Revision;
use tokio::sync::watch;

/// Reports each applied revision as served. A witness builds no serving set, so it is up to date once it has applied
/// the log.
pub(super) async fn report_applied(cluster: Cluster, served: watch::Sender<Revision>) {
    let mut states = cluster.watch();
    loop {
        let revision = states.borrow_and_update().revision();
        served.send_replace(revision);
        if states.changed().await.is_err() {
            return;
        }
    }
}
