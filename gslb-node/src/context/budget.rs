//! Memory and CPU time limits for expensive work, and the threads on which that work runs.

use super::Context;
use super::error::{ApiError, Result};
use crate::config::BudgetConfig;
use gslb_api::Budget;
use gslb_budget::{Limits, Measured, memory_in_use, memory_limit, run};
use gslb_consensus::background::{Priority, on_thread};
use gslb_consensus::raft::Origin;
use gslb_serve::xdp_frame_bytes;
use gslb_state::nodes::ReportBudget;
use gslb_state::{Command, RefusalCode, State};
use std::sync::Arc;
use std::time::Duration;

tokio::task_local! {
    /// The priority of a request's heavy work, if the request has chosen one.
    pub(crate) static PRIORITY: Priority;
}

/// Runs `work` on a low-priority thread, so that it does not delay failover, unless the request has set [`PRIORITY`].
/// `panic_message` is the error message if `work` panics.
pub(crate) async fn run_low_priority<T: Send + 'static>(
    panic_message: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T> {
    let priority = PRIORITY.try_with(|it| *it).unwrap_or(Priority::Low);
    on_thread(priority, work).await.map_err(|_| ApiError::internal(panic_message))
}

/// The smallest memory budget and the smallest CPU budget among the members, each with the node that has it.
pub(crate) struct ClusterBudget {
    /// The memory that remains after the node's fixed use, in bytes. Compare it with [`state_memory`].
    pub(crate) memory_bytes: u64,
    pub(crate) memory_node: String,
    pub(crate) cpu: Duration,
    pub(crate) cpu_node: String,
}

impl ClusterBudget {
    pub(crate) fn for_node(node: &str, budget: Budget) -> Self {
        Self {
            memory_bytes: budget.memory_bytes.saturating_sub(budget.fixed_bytes),
            memory_node: format!("node {node}"),
            cpu: Duration::from_millis(budget.cpu_ms),
            cpu_node: format!("node {node}"),
        }
    }

    fn smallest(mut self, other: Self) -> Self {
        if other.memory_bytes < self.memory_bytes {
            (self.memory_bytes, self.memory_node) = (other.memory_bytes, other.memory_node);
        }
        if other.cpu < self.cpu {
            (self.cpu, self.cpu_node) = (other.cpu, other.cpu_node);
        }
        self
    }

    /// Returns limits with more memory than the cluster's budget allows. They are for work that runs only on this node,
    /// such as measuring how far a change exceeds the budget.
    pub(crate) fn exploring_limits(&self) -> Limits {
        let memory_bytes = self.memory_bytes.saturating_mul(2).max(4 * state_memory());
        Limits { memory_bytes, cpu: self.cpu }
    }
}

/// Interval at which a member compares its budget with the recorded one.
const RECORD_INTERVAL: Duration = Duration::from_secs(5);

/// Default memory budget, as a percentage of a node's memory. The rest is left for queries, probes, snapshots and
/// requests.
const DEFAULT_MEMORY_PERCENT: u64 = 75;

/// Returns the budget of this node. The memory limit is read on each call, since a container can be resized.
pub(crate) fn own_budget(config: &BudgetConfig) -> Budget {
    let default = || memory_limit().map_or(u64::MAX, |bytes| bytes / 100 * DEFAULT_MEMORY_PERCENT);
    Budget {
        memory_bytes: config.memory_bytes.unwrap_or_else(default),
        cpu_ms: config.cpu.as_millis().try_into().unwrap_or(u64::MAX),
        fixed_bytes: xdp_frame_bytes(),
    }
}

/// Returns the memory that this node uses apart from its fixed use, in bytes. Every member needs about as much.
pub(crate) fn state_memory() -> u64 {
    memory_in_use().saturating_sub(xdp_frame_bytes())
}

impl Context {
    /// Returns the cluster's budget for large changes. Members that are down count with their last known budget.
    pub(crate) fn budget(&self) -> ClusterBudget {
        let own = ClusterBudget::for_node(&self.identity.name, own_budget(&self.budget));
        let state = self.cluster.state();
        let others = self.other_serving_members().into_iter().filter_map(|id| {
            let reported = self.heartbeats.last(id).map(|last| last.report.budget);
            let budget = reported.or(state.budgets.get(&id).copied())?;
            Some(ClusterBudget::for_node(&state.nodes.get(&id)?.name, budget))
        });
        others.fold(own, ClusterBudget::smallest)
    }

    /// Keeps this member's budget in the replicated state up to date. Spawn this task once.
    pub(crate) async fn record_budget(self: Arc<Self>) {
        let (mut states, node) = (self.cluster.watch(), self.node_id());
        let is_member = |state: &Arc<State>| state.nodes.contains_key(&node);
        while states.wait_for(is_member).await.is_ok() {
            let budget = own_budget(&self.budget);
            if self.cluster.state().budgets.get(&node) != Some(&budget) {
                let report = Command::ReportBudget(ReportBudget { node, budget });
                // The next round repeats a report that fails.
                let _ = self.cluster.propose(report, Origin::new(format!("node {node}"))).await;
            }
            tokio::time::sleep(RECORD_INTERVAL).await;
        }
    }

    /// Runs work that only this node does, and abandons it before the node runs out of memory.
    pub(crate) async fn within_memory<T: Send + 'static>(
        &self,
        task: &str,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T> {
        let panic_message = format!("{task} failed, and nothing was changed: see the node's log");
        let Measured { result, cost } =
            run_low_priority(&panic_message, move || run(Limits::NONE, work)).await?;
        if let Ok(value) = result {
            return Ok(value);
        }

        let mib = cost.peak_bytes >> 20;
        let node = &self.identity.name;
        let message = format!(
            "{task} takes at least {mib} MiB, more than node {node} has left ({}); nothing was changed. Add \
             memory, or use a node that has more. Under ulimit, restarting the node frees the memory of earlier trials",
            gslb_budget::memory_headroom()
        );
        Err(ApiError::refused(RefusalCode::Limit, message))
    }
}
