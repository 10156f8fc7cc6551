//! Computes the summaries in the reply to a change: its effect on traffic, the names that stay on an out-of-service
//! region, and the projection of a drill.
//!
//! A summary is computed after the change is committed, and the reply omits one that is late or fails.

use crate::context::finding::Finding;
use gslb_consensus::background::{Priority, on_thread};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// How long a reply waits for a summary.
pub(super) const TIMEOUT: Duration = Duration::from_secs(3);

/// Maximum number of summaries that are computed at once. A late summary cannot be cancelled, so this limits the
/// threads that late summaries occupy.
const CONCURRENT_MAX: usize = 4;

/// Returns the note that replaces an omitted summary.
pub(crate) fn omitted_note() -> Finding {
    let problem =
        "the change is committed, but its summary was not ready in time: see gslbctl status";
    Finding::reply(problem)
}

pub(crate) struct Summaries(Arc<Semaphore>);

impl Default for Summaries {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(CONCURRENT_MAX)))
    }
}

impl Summaries {
    /// Runs `work` with low priority. Returns `None` if it panics or does not finish in time.
    pub(crate) async fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        let computed = async {
            let permit = Arc::clone(&self.0).acquire_owned().await.ok()?;
            let work = move || {
                let _permit = permit;
                work()
            };
            on_thread(Priority::Low, work).await.ok()
        };
        timeout(TIMEOUT, computed).await.ok().flatten()
    }
}

#[cfg(test)]
mod live {
    use super::*;
    use crate::control::live::test_node::{TestNode, traffic_file};
    use serde_json::json;
    use std::sync::mpsc;

    #[tokio::test]
    async fn late_or_panicking_summary_is_omitted() {
        let summaries = Summaries::default();
        let (_release, released) = mpsc::channel::<()>();
        assert_eq!(summaries.compute(move || released.recv()).await, None);
        assert_eq!(summaries.compute::<()>(|| panic!("a bug")).await, None);
        assert_eq!(summaries.compute(|| 7).await, Some(7));
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn changes_succeed_without_summaries() {
        let node = TestNode::start().await;
        node.request_ok("PUT", "/v1/config", &traffic_file()).await;
        node.control.changes.summaries.0.close();
        let weight = json!({ "weight": { "region": "fra", "weight": 50 } });
        let reply = node.request_ok("POST", "/v1/changes", &weight.to_string()).await;
        assert!(
            reply["effect"].is_null() && reply["notes"] == json!([omitted_note().text()]),
            "{reply}"
        );
        assert_eq!(node.cluster.state().region_weight(&"fra".parse().unwrap()), 50);

        let reply =
            node.request_ok("PUT", "/v1/config", &traffic_file().replace("2.21", "2.22")).await;
        assert_eq!(reply["changes"].as_array().unwrap().len(), 1, "{reply}");
        assert!(
            reply["notes"].as_array().unwrap().contains(&json!(omitted_note().text())),
            "{reply}"
        );

        let drill = json!({ "region": "fra", "for": "1h", "reason": "x" });
        let reply = node.request_ok("POST", "/v1/drills", &drill.to_string()).await;
        assert_eq!((&reply["id"], &reply["projected"]["iad"]), (&json!(1), &json!(1_000)));
    }
}
