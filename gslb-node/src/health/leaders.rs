//! The warnings about pools with `expect = "one"`.

use crate::context::finding::Finding;
use crate::context::text::{first_and_more, format_list, format_span};
use gslb_model::{Endpoint, Pool};
use gslb_state::State;

pub(crate) fn warnings(state: &State, now_ms: u64) -> Vec<Finding> {
    let pools = state.config.pools.values().filter(|it| it.expects_one());
    pools
        .flat_map(|pool| {
            unclear_leader(state, pool, now_ms).into_iter().chain(lost_servers(state, pool))
        })
        .collect()
}

/// Warns if no endpoint or several pass. An ordinary change of the leader can take one detection time.
fn unclear_leader(state: &State, pool: &Pool, now_ms: u64) -> Option<Finding> {
    let (id, passing, leader) = (&pool.id, state.passing_as_leader(pool), state.leader(pool));
    if let Some(Endpoint { id: excluded, .. }) =
        pool.endpoints.iter().find(|it| passing.is_empty() && state.election(it).passes())
    {
        let text = format!(
            "the leader {excluded} of pool {id} is forced down, so clients get no endpoint. To end that:"
        );
        let finding = Finding::with_change(text, format!("clear {excluded}"));
        return Some(Finding::about(id, None, finding).critical_if(true));
    }
    let changes = pool.endpoints.iter().map(|it| state.election(it).since_ms());
    let first_verdicts =
        pool.endpoints.iter().filter_map(|it| Some(state.health.agreed.get(&it.id)?.since_ms));
    let since_ms = changes.max().filter(|ms| *ms > 0).or_else(|| first_verdicts.min())?;
    let probes = state.config.monitors_in(pool).flat_map(|it| state.config.leaves(it));
    let detection_ms = probes.map(|it| it.verdict_spread_ms()).max()?;
    let age_ms =
        now_ms.checked_sub(since_ms).filter(|ms| passing.len() != 1 && *ms > detection_ms)?;
    let age = format_span(age_ms / 1_000);
    let finding = match leader {
        Some(Endpoint { id: leader, .. }) if passing.len() > 1 => {
            let all =
                format_list(&Vec::from_iter(passing.iter().map(|it| &it.id)), "and", "endpoints");
            let text = format!(
                "{all} in pool {id} have all passed as the leader for {age}, and clients keep {leader}. If that is the \
                 wrong one:"
            );
            Finding::with_change(text, format!("force {leader} down --for 1h --reason \"...\""))
        }
        _ => {
            let effect = leader.map_or("clients get no endpoint".to_owned(), |it| {
                format!("clients keep {}, unless their name declares an all_down", it.id)
            });
            let text = format!(
                "no endpoint in pool {id} has passed as the leader for {age}: {effect}. To see why:"
            );
            Finding::with_command(text, format!("health --pool {id} --probes"))
        }
    };
    Some(Finding::about(id, None, finding).critical_if(true))
}

fn lost_servers(state: &State, pool: &Pool) -> Option<Finding> {
    let lost = Vec::from_iter(pool.endpoints.iter().filter(|it| !state.health.is_up(&it.id)));
    let (first, ids) = (lost.first()?, first_and_more(lost.iter().map(|it| &it.id)));
    let text = format!(
        "pool {} has lost {ids}, which cannot become the leader while no probe gets a reply",
        pool.id
    );
    Some(Finding::about(&pool.id, Some(first.physical_region()), text))
}
