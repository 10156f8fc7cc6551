//! Keeps the scheduler's tasks in line with the targets that the state assigns to this node.

use super::check::{CheckKey, SharedCheck};
use super::queue::{CheckId, Priority};
use super::task::Task;
use super::{Scheduler, TaskId};
use crate::probe::target::{Target, is_probed_by_name, rules, targets};
use gslb_model::PoolId;
use gslb_model::host_name::HostName;
use gslb_model::{Config, DnsName, EndpointId, Monitor, RegionId, differing};
use gslb_state::addresses::Exclusions;
use gslb_state::health::Relearned;
use gslb_state::hosts::{KeptAddresses, OwnHosts, PreviousTargets};
use gslb_state::legacy::Legacy;
use gslb_state::{Degradation, EndpointState, Hosts, ProbingNodes, State, Subject};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use tokio::time::Instant;

/// Maximum number of new checks that are probed at once. More of them wait for their slots.
pub(super) const IMMEDIATE_MAX: usize = 64;

/// The parts of the state that determine the targets.
pub(super) struct TargetInputs {
    config: Arc<Config>,
    withheld: Arc<BTreeSet<EndpointId>>,
    probing_nodes: ProbingNodes,
    /// The paused regions, each with its pools if the pause is limited to an app.
    pauses: Vec<(RegionId, Option<Vec<PoolId>>)>,
    hosts: Arc<Hosts>,
    own_hosts: Arc<OwnHosts>,
    kept: Arc<BTreeMap<EndpointId, KeptAddresses>>,
    /// Whether each endpoint in `kept` depends on its kept addresses.
    depends_on_kept: Vec<bool>,
    /// The states of the addresses of each host name that is a steered name.
    nested: Vec<BTreeMap<IpAddr, EndpointState>>,
    excluded: Arc<BTreeMap<EndpointId, Exclusions>>,
    previous_targets: Arc<PreviousTargets>,
    legacy: Arc<Legacy>,
    relearned: Arc<BTreeMap<(PoolId, RegionId), Relearned>>,
}

impl TargetInputs {
    fn new(state: &State) -> Self {
        Self {
            config: Arc::clone(&state.config),
            withheld: Arc::clone(&state.secrets_withheld),
            probing_nodes: ProbingNodes::from_state(state),
            pauses: state
                .all_probe_pauses()
                .map(|(region, app, _)| {
                    (region.clone(), app.map(|app| state.app_pools_in(app, region)))
                })
                .collect(),
            hosts: Arc::clone(&state.hosts),
            own_hosts: Arc::clone(&state.own_hosts),
            kept: Arc::clone(&state.kept_addresses),
            depends_on_kept: state
                .kept_addresses
                .keys()
                .map(|id| state.depends_on_kept_addresses(id))
                .collect(),
            nested: state.own_hosts.keys().map(|host| state.nested_states(host)).collect(),
            excluded: Arc::clone(&state.excluded_addresses),
            previous_targets: Arc::clone(&state.previous_targets),
            legacy: Arc::clone(&state.legacy),
            relearned: Arc::clone(&state.relearned),
        }
    }

    /// Returns whether all inputs are equal, apart from the configuration.
    fn has_same_runtime(&self, other: &Self) -> bool {
        self.withheld == other.withheld
            && self.probing_nodes == other.probing_nodes
            && self.pauses == other.pauses
            && self.hosts == other.hosts
            && self.own_hosts == other.own_hosts
            && self.kept == other.kept
            && self.depends_on_kept == other.depends_on_kept
            && self.nested == other.nested
            && self.excluded == other.excluded
            && self.previous_targets == other.previous_targets
            && self.legacy == other.legacy
            && self.relearned == other.relearned
    }
}

/// Returns the endpoints whose tasks may change when the configuration of `state` replaces `old`, or `None` if any task
/// may change.
fn changed_endpoints<'s>(
    old: &'s Config,
    state: &'s State,
    node: u64,
) -> Option<BTreeSet<&'s EndpointId>> {
    let new = &state.config;
    if old.monitors != new.monitors {
        return None;
    }
    let pools = differing(&old.pools, &new.pools).into_iter();
    let pools = pools.flat_map(|id| [old.pools.get(id), new.pools.get(id)]).flatten();
    // Any other object can decide which addresses of a host name are probed.
    let named = new.endpoints().map(|(_, it)| it).filter(|it| is_probed_by_name(state, it));
    let changed = pools.flat_map(|pool| &pool.endpoints).chain(named).map(|endpoint| &endpoint.id);
    let restarted = state.health.votes.keys().filter(|id| state.has_first_verdict(node, id));
    Some(changed.chain(restarted).collect())
}

/// Returns a task for each target, and one for each address that is probed individually.
fn tasks(state: &State, targets: impl Iterator<Item = Target>) -> BTreeMap<TaskId, Target> {
    let (addresses, mut tasks) = (state.probed_addresses(), BTreeMap::new());
    for mut target in targets {
        target.is_paused = state.is_probe_paused(&target.endpoint);
        let (endpoint, monitor) = target.id();
        target.needs_ipv4 = !addresses.contains_key(&endpoint)
            && !target.monitor.invert
            && target.is_dual_stack_alias(state);
        for address in addresses.get(&endpoint).into_iter().flatten() {
            tasks.insert((Subject::at(&endpoint, *address), monitor.clone()), target.at(*address));
        }
        tasks.insert((endpoint.into(), monitor), target);
    }
    tasks
}

/// Returns whether the verdict on `old` carries over to `new`. It does not if a DNS update gives a failed endpoint a
/// new address, because one passed probe must then be enough.
fn continues(state: &State, old: &Target, new: &Target) -> bool {
    let has_own_records =
        |(host, _): &(DnsName, _)| matches!(state.own_hosts.get(host), Some(HostName::Own(_)));
    let is_replaced = !state.health.is_up(&new.endpoint)
        && new.host.as_ref().is_some_and(has_own_records)
        && new.has_new_address(old);
    old.has_same_check(new) && !is_replaced
}

impl Scheduler {
    /// Starts, updates and stops tasks to match the targets that `state` assigns to this node.
    pub(super) fn reconcile(&mut self, state: &Arc<State>) {
        self.state = Arc::clone(state);
        self.turns.follow(state);
        let (config, inputs) = (&state.config, TargetInputs::new(state));
        let similar = self.last_inputs.as_ref().filter(|last| last.has_same_runtime(&inputs));
        let old = similar.map(|last| Arc::clone(&last.config));
        if old.as_ref().is_some_and(|old| Arc::ptr_eq(old, config)) {
            return;
        }
        let changed = old.as_ref().and_then(|old| changed_endpoints(old, state, self.node));
        let is_changed = |id: &EndpointId| changed.as_ref().is_none_or(|all| all.contains(id));
        let is_assigned = |endpoint: &EndpointId, monitor: &Monitor| {
            is_changed(endpoint) && inputs.probing_nodes.probes(self.node, endpoint, monitor)
        };
        let wanted = tasks(state, targets(state, &is_assigned).into_values());
        let rules = rules(config, &is_assigned);
        let last = self.last_inputs.replace(inputs);
        let old_monitors = last.as_ref().map(|it| &it.config.monitors);
        self.proven
            .retain(|(id, _)| old_monitors.and_then(|all| all.get(id)) == config.monitors.get(id));
        let is_new_config = last.is_some_and(|last| !Arc::ptr_eq(&last.config, config));
        self.manual_sites = state.manual_sites();

        // A first verdict replaces the verdict of a running task, for example after the timeout was shortened.
        let continued = |id: &TaskId| {
            self.task(id).filter(|task| {
                wanted.get(id).is_some_and(|new| continues(state, &task.target, new))
            })
        };
        let stays = |id: &TaskId| {
            !(is_new_config && state.has_first_verdict(self.node, &id.0.endpoint))
                && continued(id).is_some()
        };
        let ended = self.tasks.keys().filter(|id| is_changed(&id.0.endpoint) && !stays(id));
        let ended = BTreeSet::from_iter(ended.cloned());
        // Another request, such as a new path, must not make the time of a slow server its usual time.
        let is_still_slow = |task: &&Task| {
            matches!(task.verdict.degradation(), Some(Degradation::SlowerThanUsual { .. }))
                && wanted
                    .get(&task.id)
                    .is_some_and(|new| new.address.ip() == task.target.address.ip())
        };
        let carried = |id| continued(id).or_else(|| self.task(id).filter(is_still_slow));
        let restarted = Vec::from_iter(
            ended
                .iter()
                .filter_map(|id| Some((id, carried(id)?.verdict.restarted(gslb_clock::now())))),
        );
        ended.iter().for_each(|id| self.end_task(id));
        self.outlets.board.replace_rules(is_changed, rules);

        let assign = |(id, target)| self.assign(!ended.contains(&id), id, target);
        let joined = BTreeSet::from_iter(wanted.into_iter().filter_map(assign));
        for (id, verdict) in restarted {
            if let Some(task) =
                self.tasks.get(id).and_then(|it| self.checks.get_mut(it)?.task_mut(id))
            {
                task.verdict = verdict;
            }
        }
        for id in &joined {
            self.plan(*id);
            if joined.len() <= IMMEDIATE_MAX {
                self.request(*id, Priority::Regular);
            }
        }
        self.outlets.heartbeats.sweep();
    }

    /// Discards all verdicts and measurements, so that all tasks start from scratch.
    pub(super) fn reset_all(&mut self) {
        Vec::from_iter(self.tasks.keys().cloned()).iter().for_each(|id| self.end_task(id));
        self.last_inputs = None;
    }

    /// Starts or updates a task. Returns its check if the task needs a probe soon.
    fn assign(&mut self, may_restore: bool, id: TaskId, target: Target) -> Option<CheckId> {
        if self.task(&id).is_some_and(|task| task.target == target) {
            return None;
        }
        let key = Arc::new(CheckKey::new(&target));
        let number =
            *self.numbers.entry(Arc::clone(&key)).or_insert_with(|| self.queue.add(&target));
        let new = || SharedCheck::new(key, self.sources.open(&target), Instant::now());
        if let Some(task) = self.checks.entry(number).or_insert_with(new).task_mut(&id) {
            let is_relearned = task.retarget(target, &mut self.outbox, &self.outlets);
            return is_relearned.then_some(number);
        }
        let task = match self.detach(&id) {
            Some(mut task) => {
                task.retarget(target, &mut self.outbox, &self.outlets);
                task
            }
            None => {
                let history = self.outlets.histories.take(&id, &target);
                Task::new(id.clone(), target, may_restore, history, &self.state)
            }
        };
        self.checks.get_mut(&number)?.add(task);
        self.tasks.insert(id, number);
        Some(number)
    }

    fn end_task(&mut self, id @ (subject, monitor): &TaskId) {
        self.detach(id);
        self.outbox.forget(id);
        self.outlets.board.forget(subject.clone(), monitor);
        self.outlets.measures.forget(id);
        self.outlets.histories.put(id, None);
    }

    /// Takes a task from its check, and ends a check without tasks.
    fn detach(&mut self, id: &TaskId) -> Option<Task> {
        let number = self.tasks.remove(id)?;
        self.outbox.set_suspect(id, false);
        let check = self.checks.get_mut(&number)?;
        let task = check.remove(id);
        if check.tasks.is_empty() {
            self.numbers.remove(&check.key);
            self.checks.remove(&number);
            self.queue.remove(number);
        }
        task
    }
}
