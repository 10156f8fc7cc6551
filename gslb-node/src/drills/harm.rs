//! Decides whether a drill must end because it harms the clients that it has moved.

use crate::context::text::without_dot;
use crate::outcomes::advice::Advisor;
use crate::outcomes::effect::Effect;
use crate::outcomes::harmful_changes::CausedHarm;
use crate::outcomes::names::to_percent;
use gslb_api::percent;
use gslb_model::DnsName;
use gslb_state::State;
use gslb_state::drill::Drill;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Returns the reason to abort a drill, if one of the `harmed` names suffers in a region that got the drill's clients,
/// and the drilled region works.
pub(super) fn abort_reason(
    advisor: &Advisor<'_>,
    drill: &Drill,
    harmed: &BTreeSet<DnsName>,
) -> Option<String> {
    let ended = advisor.evidence.state.derive(|state| {
        let mut ended = State::clone(state);
        Arc::make_mut(&mut ended.drills).running.remove(&drill.id);
        ended
    });

    for name in harmed {
        let shown = without_dot(name);
        match advisor.caused_harm(name, &ended, drill.started_ms) {
            Some(CausedHarm::Requests(region)) => {
                let requests = advisor.evidence.requests.names.get(name);
                let ratio = requests.and_then(|requests| requests.failing_ratio());
                let share = ratio.map_or_else(|| "many".to_owned(), |it| percent(to_percent(it)));
                return Some(format!(
                    "{share} of the requests for {shown} failed after {region} got the drill's clients"
                ));
            }
            // The preview shows the answers during a drill, so an operator who overrules it has accepted them.
            Some(CausedHarm::Answers(Effect::FailingEndpoints)) if !drill.overrules => {
                return Some(format!("the drill sent clients of {shown} to failing endpoints"));
            }
            Some(CausedHarm::Answers(_)) | None => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::incidents::scene::{Scene, last_errors};

    const A0: &str = "a0.g.example";
    const OVERLOAD: [(&str, f64); 1] = [("iad", 40.0)];

    /// Takes `fra` out of one pool, or of all pools.
    fn start_drill(scene: &mut Scene, pool: Option<&str>) -> Drill {
        let pool = pool.map(|id| id.parse().unwrap());
        let minimal = Drill::minimal(1, "fra".parse().unwrap(), pool, 0);
        let drill = Drill { started_ms: scene.0.time_ms, ..minimal };
        Arc::make_mut(&mut scene.0.drills).running.insert(1, drill.clone());
        drill
    }

    /// Returns the verdict after 30 s of `errors`, if `fra_errors` per mille of the last requests in `fra` failed.
    fn verdict(
        scene: &mut Scene,
        drill: &Drill,
        errors: &[(&str, f64)],
        fra_errors: u16,
    ) -> Option<String> {
        let requests = scene.fail_requests(errors);
        let harmed = BTreeSet::from([A0.parse().unwrap()]);
        let probes = [last_errors("a0-fra", fra_errors)];
        scene.advise(&requests, &probes, |advisor| abort_reason(advisor, drill, &harmed))
    }

    #[test]
    fn drill_ends_if_its_clients_suffer_and_its_region_works() {
        let mut scene = Scene::new(1);
        let drill = start_drill(&mut scene, None);
        let reason =
            "40 % of the requests for a0.g.example failed after iad got the drill's clients";
        assert_eq!(verdict(&mut scene, &drill, &OVERLOAD, 50).as_deref(), Some(reason));
        assert_eq!(verdict(&mut scene, &drill, &OVERLOAD, 51), None);

        scene.shed("iad", 600);
        assert_eq!(verdict(&mut scene, &drill, &OVERLOAD, 0).as_deref(), Some(reason));
        scene.fail([0], "fra");
        assert_eq!(verdict(&mut scene, &drill, &OVERLOAD, 0), None);
    }

    #[test]
    fn drill_continues_during_harm_that_it_has_not_caused() {
        let mut scene = Scene::new(2);
        let drill = start_drill(&mut scene, Some("a1"));
        assert_eq!(verdict(&mut scene, &drill, &[("fra", 40.0)], 0), None);

        let drill = start_drill(&mut scene, None);
        assert_eq!(verdict(&mut scene, &drill, &[("sin", 40.0)], 0), None);

        let later = Drill { started_ms: scene.0.time_ms + 1, ..drill };
        assert_eq!(verdict(&mut scene, &later, &OVERLOAD, 0), None);
    }
}
