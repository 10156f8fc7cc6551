//! The final phase of a run. Every fault is repaired, and the nodes must form one cluster with one state. The only help
//! that they get is an admin's choice after they have reported a conflict.

use super::change::{REGIONS, region_target, serial};
use super::lab::{POLL_INTERVAL_MS, SiteLab};
use super::watcher::describe;
use super::{Check, operator};
use crate::clock::sleep_ms;
use gslb_consensus::raft::{Cluster, Role};
use gslb_state::command::PassTime;
use gslb_state::{Command, State};
use std::sync::Arc;

/// Time within which the nodes must unite, in ms. An observer keeps a change that no member offers for one minute.
const TIMEOUT_MS: u64 = 180_000;

/// The shorter timeout of a run with a planted fault, in ms.
const PLANTED_TIMEOUT_MS: u64 = 40_000;

/// How long the nodes must stay united, in ms. Within this time, a node of another side would have made contact.
const STABLE_MS: u64 = 3_000;

/// How long the admin waits for the effect of a choice before choosing again, in ms.
const CHOICE_INTERVAL_MS: u64 = 15_000;

/// How long the admin waits before repeating a choice that was refused, in ms.
const RETRY_INTERVAL_MS: u64 = 3_000;

/// Returns the final state, or `None` if the nodes do not unite.
pub(super) async fn run(lab: &SiteLab) -> Option<Arc<State>> {
    lab.journal.log("all faults are over");
    lab.network.repair_all();
    for node in lab.nodes.values() {
        node.set_clock_offset(0);
        node.start().await;
    }
    match unite(lab).await {
        Ok(state) => Some(state),
        Err(reason) => {
            for (id, cluster) in lab.clusters() {
                let (at, summary) =
                    (cluster.state().revision(), describe(&cluster, &cluster.emergency_view()));
                lab.journal.log(format_args!("node {id} ends at {at}: {summary}"));
            }
            lab.report(Check::OneCluster, &reason);
            None
        }
    }
}

async fn unite(lab: &SiteLab) -> Result<Arc<State>, String> {
    let start_ms = lab.journal.ms();
    let timeout_ms = if lab.plan.plant.is_some() { PLANTED_TIMEOUT_MS } else { TIMEOUT_MS };
    let (mut apart_ms, mut next_choice_ms) = (start_ms, start_ms + lab.plan.seed % 5 * 1_000);
    loop {
        let now_ms = lab.journal.ms();
        match united_state(lab) {
            Ok(state) => {
                check_equal_states(lab, &state)?;
                if now_ms >= apart_ms + STABLE_MS {
                    lab.commit(Command::PassTime(PassTime {})).await?;
                    return Ok(state);
                }
            }
            Err(reason) if now_ms > start_ms + timeout_ms => return Err(reason),
            Err(_) => apart_ms = now_ms,
        }
        if now_ms >= next_choice_ms {
            let has_chosen = operator::choose(lab).await;
            next_choice_ms =
                lab.journal.ms() + if has_chosen { CHOICE_INTERVAL_MS } else { RETRY_INTERVAL_MS };
        }
        sleep_ms(POLL_INTERVAL_MS).await;
    }
}

/// Returns the leader's state if all nodes follow that leader, and otherwise the first obstacle.
fn united_state(lab: &SiteLab) -> Result<Arc<State>, String> {
    let state = lab.newest_leader().ok_or("there is no leader")?.state();
    if !state.takeovers.lost.is_empty() {
        return Err(format!("the nodes {:?} are still lost", state.takeovers.lost));
    }
    for (id, node) in &lab.nodes {
        let problem = match node.running() {
            Some((_, cluster)) => obstacle(&cluster, &state).map(str::to_owned),
            None => Some(format!("does not run: {:?}", node.fatal_error())),
        };
        if let Some(problem) = problem {
            return Err(format!("node {id} {problem}"));
        }
    }
    Ok(state)
}

fn obstacle(cluster: &Cluster, state: &State) -> Option<&'static str> {
    let status = cluster.status();
    let is_member = state.nodes.contains_key(&status.node_id);
    if !is_member && !cluster.is_observer() {
        let quorum_timeout_ms = cluster.timers().quorum_timeout().as_millis() as u64;
        let has_quorum = status.quorum_age_ms.is_some_and(|ms| ms < quorum_timeout_ms);
        let leads = status.role == Role::Leader && has_quorum;
        return leads.then_some("was removed, but still leads a quorum");
    }
    let has_planned_role = |id: &u64| {
        let votes = !state.desired_roles.role(*id).learner;
        status.members.iter().any(|member| member.id == *id && member.voter == votes)
    };
    if cluster.state().revision() != state.revision() {
        Some("is not at the leader's revision")
    } else if !cluster.emergency_view().changes.is_empty() {
        Some("holds an unsettled emergency change")
    } else if is_member && !cluster.takeover_status().conflicts.is_empty() {
        Some("reports a conflict")
    } else if is_member && !state.nodes.keys().all(has_planned_role) {
        Some("lacks a voter or a learner")
    } else {
        None
    }
}

/// Compares the states of all nodes, which are at the same revision.
fn check_equal_states(lab: &SiteLab, expected: &State) -> Result<(), String> {
    for (id, cluster) in lab.clusters() {
        let state = cluster.served_state();
        let (own, leaders) = if cluster.is_observer() {
            (served_settings(&state), served_settings(expected))
        } else if expected.nodes.contains_key(&id) && **state != *expected {
            (format!("{state:#?}"), format!("{expected:#?}"))
        } else {
            continue;
        };
        if let Some(lines) = own.lines().zip(leaders.lines()).find(|(own, leaders)| own != leaders)
        {
            return Err(format!(
                "at {}, node {id} and the leader differ: {lines:?}",
                state.revision()
            ));
        }
    }
    Ok(())
}

/// Describes the parts of a state that this simulation changes and that an observer receives.
fn served_settings(state: &State) -> String {
    let regions = REGIONS.map(|region| {
        let kind = state.overrides.get(&region_target(region)).map(|set| set.kind);
        (region, kind, state.weights.regions.get(region).map(|set| set.weight))
    });
    let records = state.dynamic_records.record_count();
    format!("{regions:?}, serial {:?}, {records} dynamic records", serial(state))
}
