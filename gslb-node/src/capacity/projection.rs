//! Predicts the traffic shares while a region is out of service, using the same code that steers real queries.

use super::Capacity;
use crate::context::{ApiError, Result};
use gslb_data_path::compile::Compiler;
use gslb_model::{PoolId, RegionId};
use gslb_state::drill::{Condition, Drill, StartDrill, Test};
use gslb_state::{Command, Proposal, RefusalCode, Reply, State};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Returns a copy of the state in which drill `id` has taken `region` out of service.
pub(crate) fn with_region_out(
    now: &State,
    id: u64,
    region: &RegionId,
    pool: Option<&PoolId>,
) -> State {
    let mut state = now.clone();
    let drill = Drill::minimal(id, region.clone(), pool.cloned(), 0);
    Arc::make_mut(&mut state.drills).running.insert(id, drill);
    state
}

/// Returns the state once a change has taken full effect. For a new drill, the drill's region is out of service. For
/// any other change, all slow starts have finished.
pub(crate) fn state_after(now: &State, proposal: &Proposal) -> Result<State, Reply> {
    let tried = now.dry_run(proposal)?;
    Ok(match &proposal.command {
        Command::StartDrill(start) => with_region_out(now, 0, &start.region, start.pool.as_ref()),
        _ => tried.without_slow_starts(),
    })
}

/// The predicted shares of the regions while a drill has taken its region out of service.
#[derive(Default)]
pub(crate) struct Projection {
    /// Share of each region, in per mille.
    pub(crate) shares: BTreeMap<String, u16>,
    /// Whether the shares are based on recent queries.
    pub(crate) is_measured: bool,
}

/// Refuses a drill whose predicted shares would trigger its own abort condition. Returns `None` if the drill has no
/// condition on shares.
pub(crate) async fn check_abort_shares(
    capacity: &Capacity,
    start: &StartDrill,
) -> Result<Option<Projection>> {
    let conditions = start.abort_if.as_ref().map_or(&[][..], Condition::tests);
    if !conditions.iter().any(|test| matches!(test, Test::Share(..))) {
        return Ok(None);
    }
    let now = capacity.context.cluster.state();
    let state = with_region_out(&now, now.drills.last_id + 1, &start.region, start.pool.as_ref());
    let (shares, is_measured) = match capacity.measured_shares(&state).await {
        Some(shares) => (shares, true),
        None => (compiled_shares(capacity, state).await?, false),
    };
    let Some(reason) = exceeded_share(conditions, &shares) else {
        return Ok(Some(Projection { shares, is_measured }));
    };
    let caveat = match is_measured {
        true => "",
        false => " (too few queries to measure: assumes equal traffic from everywhere)",
    };
    let message = format!("the drill would abort as soon as the region is out: {reason}{caveat}");
    Err(ApiError::refused(RefusalCode::Drill, message))
}

/// Compiles `state` and returns the traffic shares of the regions. Assumes that all client classes of a name send equal
/// traffic. A client class is a group of clients that the name's policy steers alike.
async fn compiled_shares(capacity: &Capacity, state: State) -> Result<BTreeMap<String, u16>> {
    let geoip = capacity.geoip.table();
    let compile = move || Compiler::new(0).compile(&state, &geoip);
    let compiled =
        capacity.context.within_memory("computing the effect of the drill", compile).await?;
    let failed = |reason: String| {
        ApiError::internal(format!("cannot compute the effect of the drill: {reason}"))
    };
    Ok(compiled.map_err(|error| failed(error.to_string()))?.shares())
}

/// Describes the first share condition whose threshold is exceeded, including the actual share.
pub(crate) fn exceeded_share(tests: &[Test], shares: &BTreeMap<String, u16>) -> Option<String> {
    tests.iter().find_map(|test| {
        let Test::Share(region, threshold) = test else { return None };
        let share = shares.get(region.as_str()).copied().unwrap_or(0);
        let is_over = share > u16::from(*threshold) * 10;
        is_over.then(|| format!("{test}: it is {}.{}%", share / 10, share % 10))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exceeded_share_is_reported_with_its_value() {
        let condition: Condition = "healthy(fra)<50% or share(iad)>60%".parse().unwrap();
        let shares = |iad: u16| BTreeMap::from([("iad".to_owned(), iad)]);
        assert_eq!(exceeded_share(condition.tests(), &shares(600)), None);
        let message = exceeded_share(condition.tests(), &shares(601));
        assert_eq!(message.as_deref(), Some("share(iad)>60%: it is 60.1%"));
        assert_eq!(exceeded_share(condition.tests(), &BTreeMap::new()), None);
    }
}
