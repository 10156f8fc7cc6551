//! The failures of pools that have no leader, or several. Time alone can start them, without a change of the state.

use super::grouping::{Failure, FailureKind, application};
use super::relapses::Course;
use crate::health::leaders::list_passing;
use crate::outcomes::conditions::Condition;
use crate::outcomes::effect::Effect;
use gslb_model::{DnsName, Pool, PoolId};
use gslb_state::{LeaderProblem, State, UnclearLeader};
use std::collections::BTreeSet;

/// Returns the pools that have had no leader, or several, for longer than their detection time.
pub(super) fn unclear_pools(state: &State, now_ms: u64) -> impl Iterator<Item = &PoolId> {
    let pools = state.config.pools.values();
    pools.filter(move |pool| state.unclear_leader(pool, now_ms).is_some()).map(|pool| &pool.id)
}

/// Returns the failure of a pool's election, if any. `names` are the names that use the pool.
pub(super) fn election_failure(
    state: &State,
    pool: &Pool,
    names: &[(&DnsName, &Condition)],
    now_ms: u64,
) -> Option<Failure> {
    let UnclearLeader { problem, since_ms } = state.unclear_leader(pool, now_ms)?;
    // The ID of the incident follows from this endpoint's site, so the choice must not change with the leader.
    let first = pool.endpoints.first()?;
    let error = match problem {
        LeaderProblem::NoLeader => String::new(),
        LeaderProblem::SeveralLeaders => format!("{} pass the check", list_passing(state, pool)),
    };
    let names = names.iter().map(|&(name, condition)| (name.clone(), effect(condition))).collect();

    Some(Failure {
        since_ms,
        pool: pool.id.clone(),
        site: first.physical_region().clone(),
        region: first.region.clone(),
        kind: FailureKind::Election(problem),
        degradation: None,
        continents: BTreeSet::new(),
        application: application(state, &pool.id),
        error,
        is_secondary: false,
        course: Course::First,
        names,
    })
}

/// Returns the effect on a name, except for failing requests, which have their own failure.
fn effect(condition: &Condition) -> Effect {
    match condition.effect() {
        Effect::FailingRequests => Effect::Served,
        effect => effect,
    }
}

#[cfg(test)]
mod tests {
    use crate::incidents::scene::{SITES, Scene};
    use crate::incidents::tracking::{Phase, follow};
    use gslb_state::{Degradation, Degraded, Health, OverrideKind};
    use std::sync::Arc;

    /// Longer than the detection time of the scene's monitor.
    const MINUTE_MS: u64 = 60_000;

    fn titles(scene: &Scene) -> Vec<String> {
        scene.incidents().iter().map(|incident| incident.title()).collect()
    }

    #[test]
    fn second_leader_is_an_incident_after_the_detection_time() {
        let mut scene = Scene::with_election(0);
        scene.0.time_ms += MINUTE_MS;
        assert_eq!(titles(&scene), [""; 0]);

        let leader = scene.0.health.agreed.get("db-fra").cloned().unwrap();
        Arc::make_mut(&mut scene.0.health).agreed.insert("db-iad".parse().unwrap(), leader);
        assert_eq!(titles(&scene), ["app db has several leaders in pool db"]);
        let line = scene.incidents()[0].line();
        assert!(line.text.contains("db-fra and db-iad pass the check"), "{}", line.text);
        assert!(!line.harms_clients() && line.name_count == 1 && line.regions.is_empty());
    }

    #[test]
    fn missing_leader_is_announced_and_harms_clients() {
        let mut scene = Scene::with_election(0);
        scene.0.time_ms += MINUTE_MS;
        scene.set_override("db-fra", OverrideKind::ForceDown);
        assert_eq!(titles(&scene), [""; 0]);

        scene.0.time_ms += MINUTE_MS;
        let incidents = scene.incidents();
        assert_eq!(titles(&scene), ["app db has no leader in pool db"]);
        assert!(incidents[0].line().harms_clients());
        let requests = crate::outcomes::requests::Requests::default();
        let step = scene.advise(&requests, &[], |it| incidents[0].next_step(it, &[], true));
        assert_eq!(step.runbook, "docs/runbooks/no-leader.md");
        let announced = follow(&mut Vec::new(), &incidents, scene.0.time_ms, MINUTE_MS);
        assert_eq!(announced[0].phase, Phase::Opened);
    }

    #[test]
    fn switchover_is_no_incident() {
        let mut scene = Scene::with_election(0);
        scene.0.time_ms += MINUTE_MS;
        let since_ms = scene.0.time_ms;
        let degraded = Some(Degraded { cause: Degradation::StandbyVotes, since_ms });
        let demoted = Health { degraded, ..Health::new(true, since_ms) };
        Arc::make_mut(&mut scene.0.health).agreed.insert("db-fra".parse().unwrap(), demoted);
        scene.0.time_ms += 3_000;
        assert_eq!(titles(&scene), [""; 0]);

        scene.0.time_ms += MINUTE_MS;
        assert!(scene.incidents()[0].line().harms_clients());
    }

    #[test]
    fn missing_leader_does_not_join_the_incident_of_a_site() {
        let mut scene = Scene::with_election(3);
        scene.fail(0..3, SITES[0]);
        scene.set_override("db-fra", OverrideKind::ForceDown);
        scene.0.time_ms += MINUTE_MS;
        let expected = ["app db has no leader in pool db", "fra fails for 3 of 4 applications"];
        assert_eq!(titles(&scene), expected);
    }
}
