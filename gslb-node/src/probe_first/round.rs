//! Has every reachable member probe its share of a sample, and collects the results.

use super::ProbeFirst;
use super::changed::Subject;
use super::sample::PROBES_MAX;
use crate::context::reads::{PreviewTurn, without_slot};
use crate::context::text::node_name;
use crate::context::{ApiError, Context, Principal, Result};
use crate::probe::{Job, Outcome, REASON_LEN_MAX};
use axum::Json;
use bytes::Bytes;
use futures::future::join_all;
use gslb_api::{ErrorCode, ProbeProgress};
use gslb_state::health::FirstVotes;
use gslb_state::{ProbingNodes, State};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

pub(crate) const PEER_PATH: &str = "/v1/first-probes";

/// Time for a request to another node beyond its probes: the way there and back, the rate limit and the references.
const PEER_MARGIN: Duration = Duration::from_secs(4);
/// Interval for checking that a node still responds while it probes.
const LIVENESS_INTERVAL: Duration = Duration::from_millis(250);

/// The results of all nodes for one subject.
#[derive(Clone, Debug, Default)]
pub(super) struct Votes {
    pub(super) passed: FirstVotes,
    pub(super) failed: FirstVotes,
    /// The reason why a node has no result. Empty if no node gave one.
    pub(super) inconclusive: String,
    /// The nodes that have no route to the subject.
    pub(super) without_route: Vec<u64>,
    /// Whether the failures are missing routes.
    pub(super) is_unroutable: bool,
}

impl Votes {
    pub(super) fn add(&mut self, node: u64, outcome: Outcome) {
        let (side, reason) = match outcome {
            Outcome::Passed(reason) => (&mut self.passed, reason),
            Outcome::Failed(reason) => (&mut self.failed, reason),
            Outcome::NoRoute(reason) => {
                self.without_route.push(node);
                self.inconclusive = reason;
                return;
            }
            Outcome::Inconclusive(reason) => {
                self.inconclusive = reason;
                return;
            }
        };
        side.nodes.push(node);
        // A calculated monitor joins the reasons of many probes.
        side.reason = reason.chars().take(REASON_LEN_MAX).collect();
    }
}

#[derive(Clone, Debug)]
pub(super) struct Probed {
    pub(super) subject: Subject,
    pub(super) votes: Votes,
}

impl Probed {
    /// Returns whether the subject is up by the quorum of its monitor, or `None` if the votes decide nothing.
    pub(super) fn verdict(&self, state: &State) -> Option<bool> {
        let (passed, failed) = (&self.votes.passed.nodes, &self.votes.failed.nodes);
        let votes =
            passed.iter().map(|node| (*node, true)).chain(failed.iter().map(|node| (*node, false)));
        state.count_votes(self.subject.job.monitor.quorum, votes)
    }
}

#[derive(Debug, Default)]
pub(super) struct Round {
    pub(super) probed: Vec<Probed>,
    /// The names of the members that sent results.
    pub(super) nodes: Vec<String>,
    /// The names of the members that are unreachable or abstain.
    pub(super) missing_nodes: Vec<String>,
}

impl ProbeFirst {
    /// Has the members probe the subjects that `state` assigns to them. Waits only for members that keep responding.
    pub(super) async fn run_round(
        &self,
        state: &State,
        caller: &Principal,
        subjects: Vec<Subject>,
        turn: &mut Option<PreviewTurn>,
    ) -> Result<Round> {
        if subjects.is_empty() {
            return Ok(Round::default());
        }
        without_slot(turn, self.probe(state, caller, subjects)).await?
    }

    async fn probe(
        &self,
        state: &State,
        caller: &Principal,
        subjects: Vec<Subject>,
    ) -> Result<Round> {
        let takes_part = |id: &u64| {
            !self.context.heartbeats.is_silent(*id)
                && state.health.probing_nodes.get(id).is_none_or(|node| node.live)
        };
        let (nodes, absent): (Vec<u64>, Vec<u64>) =
            state.serving_members().map(|(id, _)| id).partition(takes_part);
        let limit = subjects.iter().map(|it| it.job.duration_max()).max().unwrap_or_default();
        let limit_ms = u64::try_from(limit.as_millis()).unwrap_or(u64::MAX);
        let progress = ProbeProgress {
            endpoints: subjects.len(),
            nodes: nodes.len(),
            nodes_done: 0,
            limit_ms,
        };
        let running = self.rounds.start(caller.key(), progress)?;
        let among = ProbingNodes::including(state, &nodes);
        let mut requests = Vec::new();
        for node in &nodes {
            let is_assigned = |it: &Subject| among.probes(*node, &it.endpoint.id, &it.job.monitor);
            let share: Vec<bool> = subjects.iter().map(is_assigned).collect();
            let assigned = subjects.iter().zip(&share).filter(|(_, is_own)| **is_own);
            let jobs: Vec<Job> = assigned.map(|(subject, _)| subject.job.clone()).collect();
            let (node, running) = (*node, Arc::clone(&running));
            requests.push(async move {
                let outcomes = self.run_on(node, &jobs, limit + PEER_MARGIN).await;
                running.note_node_done();
                (node, share, outcomes)
            });
        }
        let mut round = Round {
            probed: subjects
                .into_iter()
                .map(|subject| Probed { subject, votes: Votes::default() })
                .collect(),
            nodes: Vec::new(),
            missing_nodes: absent.into_iter().map(|id| node_name(state, id)).collect(),
        };
        for (node, share, outcomes) in join_all(requests).await {
            let Some(outcomes) = outcomes else {
                round.missing_nodes.push(node_name(state, node));
                continue;
            };
            round.nodes.push(node_name(state, node));
            let assigned = round.probed.iter_mut().zip(share).filter(|(_, is_own)| *is_own);
            for ((probed, _), outcome) in assigned.zip(outcomes) {
                probed.votes.add(node, outcome);
            }
        }
        Ok(round)
    }

    /// Runs jobs on one member. Returns `None` if the member does not send results.
    async fn run_on(&self, node: u64, jobs: &[Job], limit: Duration) -> Option<Vec<Outcome>> {
        if jobs.is_empty() {
            return Some(Vec::new());
        }
        if node == self.context.node_id() {
            return Some(self.prober.get()?.run(jobs).await);
        }
        let (peer, request) = (self.context.cluster.peer(node), serde_json::to_vec(jobs).ok()?);
        let response = tokio::select! {
            response = peer.post_within(PEER_PATH, request, limit) => response.ok()?,
            () = until_unresponsive(&self.context, node) => return None,
        };
        let (200, body) = response else { return None };
        serde_json::from_slice(&body).ok()
    }
}

async fn until_unresponsive(context: &Context, node: u64) {
    loop {
        sleep(LIVENESS_INTERVAL).await;
        if context.get_from_peer(node, "/v1/node").await.is_none() {
            return;
        }
    }
}

/// `POST /v1/first-probes`: probes endpoints once for another member, which is checking a new configuration.
pub(crate) async fn probe_for_peer(
    probe_first: Arc<ProbeFirst>,
    request: Bytes,
) -> Result<Json<Vec<Outcome>>> {
    let jobs: Vec<Job> = serde_json::from_slice(&request).map_err(ApiError::bad_request)?;
    if jobs.iter().map(|job| job.targets.len()).sum::<usize>() > PROBES_MAX {
        return Err(ApiError::bad_request(format!("a request has at most {PROBES_MAX} probes")));
    }
    let starting = || ApiError::unavailable(ErrorCode::Starting, "this node is still starting");
    let prober = probe_first.prober.get().ok_or_else(starting)?;
    Ok(Json(prober.run(&jobs).await))
}
