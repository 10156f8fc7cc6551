//! Chooses the next step of the person on call. No suggested command changes anything before it has shown its plan.

use super::grouping::{Failure, Incident};
use crate::health::active_sites::switchover_from_unseen_site;
use crate::outcomes::advice::{Advisor, ErrorPattern};
use crate::outcomes::effect::Effect;
use gslb_api::{NextStep, StayingNames};
use gslb_model::{DnsName, Pool};
use gslb_state::command::SetOverride;
use gslb_state::{Command, Degradation, Feature, OverrideKind, OverrideTarget, State};

const REGION_DOWN: &str = "runbooks/region-down.md";
const SLOW_REGION: &str = "runbooks/slow-region.md";
const EVERYTHING_DOWN: &str = "runbooks/everything-down.md";
const NO_LEADER: &str = "runbooks/no-leader.md";
const MANUAL_FAILBACK: &str = "manual-failback.md";

fn step(advice: &str, arguments: Option<String>, page: &str) -> NextStep {
    let command = arguments.map(|it| format!("gslbctl {it}"));
    NextStep { advice: advice.to_owned(), command, runbook: format!("docs/{page}") }
}

/// Returns the step for a region that fails requests. A suggested drain must also pass the safety rules.
fn for_failing_requests(advisor: &Advisor<'_>, Failure { pool, region, .. }: &Failure) -> NextStep {
    match advisor.error_pattern(pool, region) {
        ErrorPattern::TookOver(failed) => {
            let advice = format!(
                "Add capacity in {region}, which got the clients of {failed}, or repair {failed}"
            );
            return step(&advice, None, SLOW_REGION);
        }
        ErrorPattern::Widespread => {
            let advice = "Several regions fail requests: roll back the release, or check a shared dependency";
            return step(advice, None, SLOW_REGION);
        }
        ErrorPattern::Local => {}
    }

    let state = advisor.evidence.state;
    let (target, reason) =
        (OverrideTarget::Pool(pool.clone(), region.clone()), "next step".to_owned());
    let drain = SetOverride { target, kind: OverrideKind::Drain, reason, for_ms: Some(3_600_000) };
    let advice = "Roll back the release or add capacity";
    if !advisor.may_drain(pool, region) || state.dry_run(Command::SetOverride(drain)).is_err() {
        return step(advice, None, SLOW_REGION);
    }
    let command = format!("drain {region} --pool {pool} --for 1h --reason \"...\" --plan");
    step(&format!("{advice}. To move the remaining clients too"), Some(command), SLOW_REGION)
}

/// Returns the step for a node without a quorum.
fn without_quorum(state: &State, Failure { pool, region, names, .. }: &Failure) -> NextStep {
    let mut endpoints = state.config.pools.get(pool).into_iter().flat_map(|it| &it.endpoints);
    let is_held = endpoints.any(|it| it.region == *region && state.is_guarded(&it.id));
    if is_held && names.iter().any(|(_, effect)| effect.is_harm()) {
        let advice = "If the site has really failed, run the `force` command above";
        return step(advice, None, "no-quorum.md#against-a-likely-majority");
    }
    step(
        "Restore the quorum first",
        Some("doctor --no-delegation".to_owned()),
        "runbooks/lost-quorum.md",
    )
}

impl Incident {
    pub(crate) fn next_step(
        &self,
        advisor: &Advisor<'_>,
        stays: &[StayingNames],
        has_quorum: bool,
    ) -> NextStep {
        let state: &State = advisor.evidence.state;
        let shedding = self.failures.iter().find(|it| fails_requests(state, it));
        // The command must name a pool that has the problem which the advice is about.
        let undone = self.failures.iter().find(|it| it.has_undone_move());
        let election = self.failures.iter().find(|failure| failure.leader_problem().is_some());
        let worst = self
            .failures
            .iter()
            .min_by_key(|it| it.names.iter().map(|(_, effect)| *effect).min().ok_or(()));
        let first = undone.or(shedding).or(worst).unwrap_or(&self.origin);
        let (pool, region) = (&first.pool, &first.region);
        let is_learned = state.has(Feature::Relearning)
            && self.failures.iter().all(Failure::may_be_normal)
            && state.config.pools.get(pool).is_some_and(|it| learns(state, it));
        if !has_quorum {
            without_quorum(state, first)
        } else if let Some(command) = self.switchover(state, stays) {
            let advice = "Decide whether the standby must take over";
            NextStep {
                command: Some(format!("{command} --plan")),
                ..step(advice, None, MANUAL_FAILBACK)
            }
        } else if let Some(failure) = election {
            let command = format!("health --pool {}", failure.pool);
            step("Find out which server should be the leader", Some(command), NO_LEADER)
        } else if !self.effect().is_harm()
            && state.config.pools.get(pool).is_some_and(|it| it.expects_one())
        {
            step(
                "No action needed here: the clients follow the leader. Repair the lost servers",
                None,
                "recipes/elected-leader.md",
            )
        } else if let Some(ending) = self.end_of_change(advisor) {
            ending
        } else if self.effect() == Effect::FailingRequests {
            for_failing_requests(advisor, worst.unwrap_or(first))
        } else if undone.is_some() {
            let command = format!("set-weight {region} 70% --pool {pool} --plan");
            step("Add capacity, or move only some of the clients", Some(command), SLOW_REGION)
        } else if self.effect().is_harm() {
            let command = format!("health --pool {pool}");
            step("Find out why the endpoints fail", Some(command), EVERYTHING_DOWN)
        } else if self.continents().is_some() {
            let advice = "No action needed here: the clients return once the network is repaired";
            step(advice, None, "degradation-rules.md#broken-paths")
        } else if self.is_only_degraded && shedding.is_some() {
            for_failing_requests(advisor, first)
        } else if is_learned {
            let advice =
                "No action needed here: the clients return after the repair. If this is normal now";
            step(advice, Some(format!("relearn {region} --pool {pool} --plan")), SLOW_REGION)
        } else {
            self.wait_for_repair(state)
        }
    }

    /// Returns the names whose clients this incident harms. A name can occur several times.
    pub(crate) fn suffering_names(&self) -> impl Iterator<Item = &DnsName> {
        self.effects().filter(|(_, effect)| effect.is_harm()).map(|(name, _)| name)
    }

    /// Returns the step that ends an operator's change, if that helps the name with the worst harm.
    fn end_of_change(&self, advisor: &Advisor<'_>) -> Option<NextStep> {
        let harmed = self.effects().filter(|(_, effect)| effect.is_harm());
        let (name, effect) = harmed.min_by_key(|(_, effect)| *effect)?;
        let change = advisor.harmful_change(name)?;

        let advice =
            format!("End {}, which keeps clients from working endpoints", change.description);
        let page = if *effect == Effect::FailingRequests { SLOW_REGION } else { EVERYTHING_DOWN };
        Some(step(&advice, Some(format!("{} --plan", change.arguments)), page))
    }

    fn wait_for_repair(&self, state: &State) -> NextStep {
        let needs_failback = !self.is_only_degraded
            && self.failures.iter().any(|it| state.has_manual_failback(&it.pool));
        if needs_failback {
            let advice = "No action needed until the repair. Some names then need a `failback`";
            return step(advice, None, MANUAL_FAILBACK);
        }
        let page = if self.is_only_degraded { SLOW_REGION } else { REGION_DOWN };
        step("No action needed here: the clients return after the repair", None, page)
    }

    /// Returns the command that switches the names with `single_site` which stay at a site of this incident.
    fn switchover(&self, state: &State, stays: &[StayingNames]) -> Option<String> {
        let unseen =
            self.failures.iter().find_map(|it| switchover_from_unseen_site(state, &it.pool));
        let mut own = stays
            .iter()
            .filter(|it| self.has_pool(&it.pool) && state.next_site(&it.pool).is_some());
        unseen
            .map(|it| format!("gslbctl {it}"))
            .or_else(|| own.find_map(|it| it.switchover.clone()))
    }
}

/// Returns whether a region keeps some of its clients as a trial, although it fails their requests.
fn fails_requests(state: &State, Failure { pool, region, .. }: &Failure) -> bool {
    let is_on_trial = |pool: &Pool| {
        let mut here = pool.endpoints.iter().filter(|it| it.region == *region);
        here.any(|it| {
            state.degraded(pool, it).is_some_and(|it| it.cause == Degradation::RequestErrors)
        })
    };
    state.error_share(pool, region).is_some()
        || state.config.pools.get(pool).is_some_and(|it| is_on_trial(it))
}

/// Returns whether the nodes learn the response times of a pool, instead of comparing them with a declared limit.
fn learns(state: &State, pool: &Pool) -> bool {
    let monitors = pool.endpoints.iter().filter_map(|it| state.config.monitor_of(pool, it));
    monitors.flat_map(|it| state.config.leaves(it)).any(|it| it.learns_response_time())
}

#[cfg(test)]
mod tests {
    use crate::capacity::balancers::ProbeResult;
    use crate::incidents::scene::{SITES, Scene, last_errors};
    use crate::outcomes::requests::Requests;
    use gslb_state::command::SetWeight;
    use gslb_state::{Command, OverrideKind};

    fn step(scene: &Scene, has_quorum: bool) -> (Option<String>, String) {
        let step = scene.advise(&Requests::default(), &[], |advisor| {
            scene.incidents()[0].next_step(advisor, &[], has_quorum)
        });
        let page = step.runbook.split('#').next().unwrap();
        assert!(std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(page).exists());
        (step.command, step.runbook)
    }

    #[test]
    fn step_follows_the_effect_on_clients_and_the_quorum() {
        let mut scene = Scene::new(1);
        scene.fail([0], "fra");
        assert_eq!(step(&scene, true), (None, "docs/runbooks/region-down.md".to_owned()));
        assert_eq!(step(&scene, false).0.unwrap(), "gslbctl doctor --no-delegation");
        SITES.into_iter().for_each(|site| scene.fail([0], site));
        assert_eq!(step(&scene, true).0.unwrap(), "gslbctl health --pool a0");
        scene.degrade(0, "fra", gslb_state::Degradation::SlowProbes);
        assert_eq!(step(&scene, true), (None, "docs/runbooks/slow-region.md".to_owned()));
        scene.degrade(0, "fra", gslb_state::Degradation::RequestErrors);
        assert!(step(&scene, true).0.unwrap().starts_with("gslbctl drain fra --pool a0"));
    }

    /// Returns the advice and the command after 30 s of `errors`, in one line.
    fn advice(scene: &mut Scene, errors: &[(&str, f64)], probes: &[ProbeResult]) -> String {
        let requests = scene.fail_requests(errors);
        let incidents = scene.incidents_with(&requests);
        let step = scene.advise(&requests, probes, |it| incidents[0].next_step(it, &[], true));
        format!("{}: {}", step.advice, step.command.unwrap_or_default())
    }

    const NO_DRAIN: &str = "Roll back the release or add capacity: ";

    #[test]
    fn drain_needs_working_regions_and_the_trial_share() {
        let (mut scene, errors) = (Scene::new(1), [("fra", 40.0)]);
        assert!(advice(&mut scene, &errors, &[]).contains("gslbctl drain fra"));
        scene.shed("fra", 70);
        assert_eq!(advice(&mut scene, &errors, &[]), NO_DRAIN);
        scene.shed("fra", 50);
        assert!(advice(&mut scene, &errors, &[]).contains("gslbctl drain fra"));

        let mut scene = Scene::new(1);
        scene.fail([0], "sin");
        assert_eq!(advice(&mut scene, &errors, &[]), NO_DRAIN);
    }

    #[test]
    fn errors_point_to_a_release_or_to_capacity() {
        let mut scene = Scene::new(1);
        let text = advice(&mut scene, &[("fra", 40.0)], &[last_errors("a0-iad", 400)]);
        assert!(text.ends_with("check a shared dependency: "), "{text}");

        scene.fail([0], "fra");
        let capacity = "Add capacity in iad, which got the clients of fra, or repair fra: ";
        assert_eq!(advice(&mut scene, &[("iad", 40.0)], &[]), capacity);
    }

    #[test]
    fn harmful_change_is_ended_if_its_region_works() {
        let (mut scene, errors) = (Scene::new(1), [("iad", 40.0)]);
        scene.drain("fra");
        assert!(advice(&mut scene, &errors, &[]).ends_with(": gslbctl clear fra --plan"));
        assert!(!advice(&mut scene, &errors, &[last_errors("a0-fra", 400)]).contains("gslbctl"));
        scene.fail([0], "fra");
        assert!(!advice(&mut scene, &errors, &[]).contains("gslbctl"));

        let mut scene = Scene::new(1);
        let weight = SetWeight::new("fra".parse().unwrap(), Some(0));
        scene.0 = scene.0.dry_run(Command::SetWeight(weight)).unwrap();
        assert!(
            advice(&mut scene, &errors, &[]).ends_with(": gslbctl set-weight fra --clear --plan")
        );
    }

    #[test]
    fn failing_endpoint_that_is_forced_up_is_cleared() {
        let mut scene = Scene::new(1);
        scene.fail([0], "fra");
        scene.set_override("a0-fra", OverrideKind::ForceUp);
        assert_eq!(step(&scene, true).0.unwrap(), "gslbctl clear a0-fra --plan");
    }
}
