//! The warnings and the metric about pools with `expect = "one"`.

use crate::context::finding::Finding;
use crate::context::text::{first_and_more, format_list, format_span};
use crate::telemetry::Exposition;
use gslb_api::WarningCode;
use gslb_model::Pool;
use gslb_state::{LeaderProblem, State};
use std::fmt;

pub(super) fn warnings(state: &State, now_ms: u64) -> Vec<Finding> {
    let mut findings = Vec::new();
    for pool in state.config.pools.values().filter(|pool| pool.expects_one()) {
        let about_leader =
            excluded_leader(state, pool).or_else(|| unclear_leader(state, pool, now_ms));
        if let Some(finding) = about_leader {
            findings.push(finding.pool(&pool.id).critical_if(true));
        }
        findings.extend(lost_servers(state, pool));
    }
    findings
}

pub(crate) fn write_metrics(state: &State, now_ms: u64, out: &mut Exposition<'_>) -> fmt::Result {
    let series = state.config.pools.values().filter_map(|pool| {
        let leaders = match state.unclear_leader(pool, now_ms)?.problem {
            LeaderProblem::NoLeader => "none",
            LeaderProblem::SeveralLeaders => "several",
        };
        let labels = vec![("pool", pool.id.to_string()), ("leaders", leaders.to_owned())];
        Some((labels, 1.0))
    });
    let help = "1 while a pool has had no leader, or several, for longer than its detection time";
    out.gauges("pool_leader_unclear", help, series)
}

/// Lists the endpoints of a pool that pass as the leader, as in `a and b`.
pub(crate) fn list_passing(state: &State, pool: &Pool) -> String {
    let passing = state.passing_as_leader(pool);
    let ids: Vec<_> = passing.iter().map(|endpoint| &endpoint.id).collect();
    format_list(&ids, "and", "endpoints")
}

/// Warns at once if an operator has forced down every endpoint that passes.
fn excluded_leader(state: &State, pool: &Pool) -> Option<Finding> {
    if !state.passing_as_leader(pool).is_empty() {
        return None;
    }

    let excluded = &pool.endpoints.iter().find(|endpoint| state.election(endpoint).passes())?.id;
    let problem = format!(
        "the leader {excluded} of pool {} is forced down, so clients get no endpoint",
        pool.id
    );
    let warning = Finding::warning(WarningCode::Leader, "forced_down", problem);
    Some(warning.change("To end that", format!("gslbctl clear {excluded}")))
}

fn unclear_leader(state: &State, pool: &Pool, now_ms: u64) -> Option<Finding> {
    let unclear = state.unclear_leader(pool, now_ms)?;
    let age = format_span(now_ms.saturating_sub(unclear.since_ms) / 1_000);
    let id = &pool.id;

    match unclear.problem {
        LeaderProblem::SeveralLeaders => {
            let leader = &state.leader(pool)?.id;
            let all = list_passing(state, pool);
            let problem = format!(
                "{all} in pool {id} have all passed as the leader for {age}, and clients keep {leader}"
            );
            let command = format!("gslbctl force {leader} down --for 1h --reason \"...\"");
            let warning = Finding::warning(WarningCode::Leader, "several", problem);
            Some(warning.change("If that is the wrong one", command))
        }
        LeaderProblem::NoLeader => {
            let effect = match state.leader(pool) {
                // The warning about the demotion has the effect.
                Some(last) if state.holds.safeguards.demoted.contains(&last.id) => return None,
                Some(last) => {
                    format!("clients keep {}, unless their name declares an all_down", last.id)
                }
                None => "clients get no endpoint".to_owned(),
            };
            let problem =
                format!("no endpoint in pool {id} has passed as the leader for {age}: {effect}");
            let warning = Finding::warning(WarningCode::Leader, "none", problem);
            Some(warning.command("To see why", format!("gslbctl health --pool {id} --probes")))
        }
    }
}

fn lost_servers(state: &State, pool: &Pool) -> Option<Finding> {
    let lost: Vec<_> =
        pool.endpoints.iter().filter(|endpoint| !state.health.is_up(&endpoint.id)).collect();
    let region = lost.first()?.physical_region();
    let problem = format!(
        "pool {} has lost {}, which cannot become the leader while no probe gets a reply",
        pool.id,
        first_and_more(lost.iter().map(|endpoint| &endpoint.id))
    );
    Some(
        Finding::warning(WarningCode::Leader, "lost_server", problem).pool(&pool.id).region(region),
    )
}
