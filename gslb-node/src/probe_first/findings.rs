//! The outcome of the probes of a change: the first verdicts to commit, and the report for the operator.

use super::changed::Subject;
use super::examine::Plan;
use super::judge::{FailingName, Observed};
use super::names::Source;
use super::round::{Probed, Round, Votes};
use gslb_api::{ProbeResult, ProbeSummary};
use gslb_model::text::abbreviated_list;
use gslb_model::{DnsName, Endpoint, EndpointId, PoolId, Target};
use gslb_state::health::{FirstProbes, FirstVerdict};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of endpoints that a report lists.
pub(super) const RESULTS_LISTED_MAX: usize = 20;
/// Maximum number of names that a message lists.
const NAMES_LISTED_MAX: usize = 3;

#[derive(Debug, Default)]
pub(crate) struct Findings {
    pub(crate) first_probes: FirstProbes,
    /// `None` if the change has nothing to probe and breaks no name.
    pub(crate) report: Option<ProbeSummary>,
    /// Describes the working names that would be left with only failing endpoints, if there are any.
    pub(crate) violation: Option<String>,
    /// Describes the working regions that would be left with only failing endpoints, if there are any.
    pub(crate) lost_regions: Option<String>,
    /// The targets of the changed endpoints that were not probed. A preview without `--probe` lists all of them.
    pub(crate) unprobed: BTreeSet<Target>,
}

impl Findings {
    pub(super) fn new(
        plan: &Plan,
        round: Round,
        observed: &Observed,
        failing: Vec<FailingName>,
    ) -> Self {
        let changed = round.probed.len() + plan.unsampled.len();
        if changed == 0 && failing.is_empty() {
            return Self::default();
        }
        let first_probes = match changed {
            0 => FirstProbes::NotNeeded,
            _ => FirstProbes::Done(first_verdicts(plan, &round, observed)),
        };
        let standbys = standbys(plan, &round, observed, &failing);
        let attention = Vec::from_iter(round.probed.iter().filter(|probed| {
            let Subject { endpoint, is_fallback, .. } = &probed.subject;
            let is_standby = !is_fallback && standbys.contains(&endpoint.id);
            !is_standby && probed.verdict(&plan.next) != Some(true)
        }));
        let passed = round.probed.len() - attention.len();
        let failed = attention.iter().filter(|probed| probed.verdict(&plan.next).is_some()).count();

        if plan.is_first_apply {
            // The results only keep `status` from warning until the first regular probes. Servers may still be
            // starting, so anything but a complete success is left to those probes.
            let first_probes =
                if passed == changed { first_probes } else { FirstProbes::NotNeeded };
            return Self { first_probes, ..Self::default() };
        }
        let mut results = results(plan, &attention, observed, &failing);
        let unlisted = results.len().saturating_sub(RESULTS_LISTED_MAX);
        results.truncate(RESULTS_LISTED_MAX);
        let Round { probed, nodes, missing_nodes } = round;
        let probed = probed.len();
        let report = ProbeSummary {
            changed,
            probed,
            passed,
            failed,
            nodes,
            missing_nodes,
            results,
            unlisted,
        };
        let lost = abbreviated_list(plan.lost_regions(observed), NAMES_LISTED_MAX);
        let lost_regions = (!lost.is_empty()).then(|| {
            format!(
                "this leaves a working region with only endpoints that fail their probes: {lost}"
            )
        });
        let endpoints = plan.unsampled.iter().filter(|subject| !subject.is_fallback);
        let unprobed = endpoints.map(|subject| subject.endpoint.target.clone()).collect();
        let violation = describe(&failing);
        Self { first_probes, report: Some(report), violation, lost_regions, unprobed }
    }
}

/// Returns the probed endpoints that are expected not to pass, because another server of their pool leads. A new
/// server of an existing election is not among them, because its address may be mistyped.
fn standbys(
    plan: &Plan,
    round: &Round,
    observed: &Observed,
    failing: &[FailingName],
) -> BTreeSet<EndpointId> {
    let next = observed.applied_to(&plan.next);
    let mut standbys = BTreeSet::new();
    for Probed { subject, votes } in &round.probed {
        let Some(pool) = next.config.pools.get(&subject.pool) else { continue };
        if !pool.expects_one() || subject.is_fallback || votes.is_unroutable {
            continue;
        }

        let is_refused = failing.iter().any(|name| name.pools.contains(&pool.id));
        let passing = next.passing_as_leader(pool);
        let is_led_by_other = passing.iter().any(|leader| leader.id != subject.endpoint.id);
        let old_pool = plan.before.config.pools.get(&pool.id);
        let is_new_server = old_pool.is_some_and(|old| old.expects_one())
            && next.predecessor(&plan.before, pool, &subject.endpoint).is_none();
        if is_led_by_other && !is_refused && !is_new_server {
            standbys.insert(subject.endpoint.id.clone());
        }
    }
    standbys
}

/// Returns the verdicts to commit.
///
/// If a whole pool fails, two kinds of endpoints are left to the regular probes. For an address that is already served,
/// the monitor is the likely cause, and the mass-failure brake must be able to keep the address. In a pool that no
/// working name uses, the servers may still be starting. An address without a route always gets its verdict, because
/// the regular probes abstain.
fn first_verdicts(plan: &Plan, round: &Round, observed: &Observed) -> Vec<FirstVerdict> {
    let mut down: BTreeSet<&PoolId> = round.probed.iter().map(|it| &it.subject.pool).collect();
    let next = observed.applied_to(&plan.next);
    down.retain(|&id| {
        !Source::Steered { pool: id.clone(), policy: None, is_resolved: false, split: None }
            .may_work(&next)
    });
    let is_served = |new: &Endpoint| {
        plan.before.config.endpoint(&new.id).is_some_and(|(_, old)| old.target == new.target)
    };
    let counts = |Probed { subject, votes }: &&Probed| {
        let is_left_out = down.contains(&subject.pool)
            && !votes.is_unroutable
            && (subject.job.is_brief || is_served(&subject.endpoint));
        let has_votes = votes.passed.nodes.len() + votes.failed.nodes.len() > 0;
        has_votes && !subject.is_fallback && !is_left_out
    };
    let counted = round.probed.iter().filter(counts);
    let mut verdicts = Vec::from_iter(counted.map(first_verdict));

    // Of several servers that pass in a new election, the first one leads.
    let served = plan.served_in_elections();
    verdicts.sort_by_key(|verdict| !served.contains(&verdict.endpoint));
    verdicts
}

/// Returns the results of one endpoint for the log.
fn first_verdict(Probed { subject, votes }: &Probed) -> FirstVerdict {
    FirstVerdict {
        endpoint: subject.endpoint.id.clone(),
        passed: votes.passed.clone(),
        failed: votes.failed.clone(),
        is_unroutable: votes.is_unroutable,
    }
}

/// Returns the results that need attention. Those of the failing names come first, and failures before missing results.
fn results(
    plan: &Plan,
    attention: &[&Probed],
    observed: &Observed,
    failing: &[FailingName],
) -> Vec<ProbeResult> {
    let result = |pool: &PoolId, endpoint: &Endpoint, reason: String| ProbeResult {
        pool: pool.to_string(),
        endpoint: Some(endpoint.id.to_string()),
        target: endpoint.target.to_string(),
        failed: true,
        reason,
    };
    let mut results = Vec::new();
    for &probed in attention {
        let Probed { subject, votes } = probed;
        let mut result = result(&subject.pool, &subject.endpoint, reason(votes));
        result.failed = probed.verdict(&plan.next).is_some();
        result.endpoint = result.endpoint.filter(|_| !subject.is_fallback);
        results.push(result);
    }
    let pools: BTreeSet<&str> =
        failing.iter().flat_map(|name| &name.pools).map(PoolId::as_str).collect();
    for pool in pools.iter().filter_map(|id| plan.next.config.pools.get(*id)) {
        let held = BTreeSet::from_iter(plan.next.held_by_brake(&pool.id));
        for endpoint in &pool.endpoints {
            let id = &endpoint.id;
            let is_down = (!plan.next.health.is_up(id) && !plan.next.awaiting_verdict.contains(id))
                || held.contains(&id);
            if let Some(reason) = plan.unresolved.get(id) {
                results.push(result(&pool.id, endpoint, reason.clone()));
            } else if is_down && !observed.endpoints.contains_key(id) {
                let vote = plan.next.live_votes(id).find(|(_, vote)| !vote.up);
                let reason = vote.map_or("no reason is known", |(_, vote)| vote.reason.as_str());
                results.push(result(&pool.id, endpoint, format!("{reason} (already down)")));
            }
        }
    }
    results.sort_by_key(|result| (!pools.contains(result.pool.as_str()), !result.failed));
    results
}

fn reason(Votes { passed, failed, inconclusive, .. }: &Votes) -> String {
    let (passes, failures) = (passed.nodes.len(), failed.nodes.len());
    match (passes, failures) {
        (0, 0) if inconclusive.is_empty() => "no assigned node sent a result".to_owned(),
        (0, 0) => inconclusive.clone(),
        (_, 0) => "too few nodes or sites sent a result for the monitor's quorum".to_owned(),
        (0, 1) => failed.reason.clone(),
        _ => format!("{} ({failures} of {} nodes)", failed.reason, passes + failures),
    }
}

fn describe(failing: &[FailingName]) -> Option<String> {
    let failing = failing.iter().flat_map(|it| it.names.iter().map(|name| (name, &it.answers)));
    let failing = BTreeMap::from_iter(failing);
    let describe = |(name, answers): (&DnsName, _)| {
        format!("{} ({answers})", name.to_string().trim_end_matches('.'))
    };
    let names = abbreviated_list(failing.into_iter().map(describe), NAMES_LISTED_MAX);
    (!names.is_empty()).then(|| format!("this change leaves {names} with only failing endpoints"))
}
