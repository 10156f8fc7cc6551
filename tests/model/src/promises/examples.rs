//! Plays the examples of a file. The tests also check some properties of small services that answers do not show.

use super::notation::read;
use super::plan::{Event, Plan};
use super::run::{FurtherCheck, Run};
use gslb_tools::tree;
use std::path::Path;

/// Plays the examples of a file. Returns a message for each one that does not give its expected result.
pub fn check_file(path: &Path, further: FurtherCheck) -> Vec<String> {
    let file = tree::relative_path(path);
    let text = std::fs::read_to_string(path).map_err(|error| error.to_string());
    let plans = match text.and_then(|text| read(&text)) {
        Ok(plans) => plans,
        Err(error) => return vec![format!("{file}: {error}")],
    };

    let mut errors = Vec::new();
    for (line, plan) in plans {
        if let Err(error) = check_example(&plan, further) {
            errors.push(format!("{file}: line {line}: {error}"));
        }
    }
    errors
}

fn check_example(plan: &Plan, further: FurtherCheck) -> Result<(), String> {
    let mut run = Run::new(plan)?;
    for event in &plan.events {
        let (scope, config) = (event.arguments().0, &run.world.config);
        let exists = scope.pool.is_none_or(|id| config.pools.contains_key(&*id))
            && scope.site.is_none_or(|id| config.regions.contains_key(&*id))
            && scope
                .endpoint
                .is_none_or(|id| config.endpoints().any(|(_, it)| it.id.as_str() == id));
        if !exists || matches!(event, Event::Expect(it) if !config.names.contains_key(&it.name)) {
            return Err(format!("`{event}` names something that the traffic file lacks"));
        }
    }

    let result = run.play(&plan.events, further).map_err(|violation| violation.to_string());
    let Some(known) = &plan.known_failure else { return result };
    match result {
        Err(found) if found.starts_with(known) => Ok(()),
        Err(found) => Err(format!(
            "this known failure now fails in another way. Repair the new fault. If the cause is still the same, \
             update the line `fails`.\n  known: {known}\n  found: {found}"
        )),
        Ok(()) => Err(REPAIRED.to_owned()),
    }
}

const REPAIRED: &str = "this known failure now passes, so remove it from the list. Move an example to a file in \
                        tests/model/examples, without its line `fails`. Delete a seed.";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::promises::notation::played;
    use gslb_data_path::outlook::lost_settings;
    use gslb_state::ProbingNodes;
    use std::collections::BTreeSet;
    use std::sync::Arc;

    #[test]
    fn steering_examples() {
        let files = tree::files("tests/model/examples", ".txt");
        assert!(!files.is_empty());
        let errors = Vec::from_iter(files.iter().flat_map(|path| check_file(path, |_| Ok(()))));
        assert!(errors.is_empty(), "{}", errors.join("\n"));
    }

    #[test]
    fn known_failure_must_fail_in_the_known_way() {
        const WRONG: &str = "expect www.z.example 192.0.2.9";
        let check = |events: &str| {
            let (_, plan) = read(&format!("== known{MANUAL}--\n{events}")).unwrap().remove(0);
            check_example(&plan, |_| Ok(()))
        };

        assert_eq!(check(&format!("{WRONG}\nfails Example: `expect` number 1")), Ok(()));
        assert_eq!(check("fails Example: `expect` number 1"), Err(REPAIRED.to_owned()));
        for other in ["Working", "Example: `expect` number 2"] {
            let error = check(&format!("{WRONG}\nfails {other}")).unwrap_err();
            assert!(error.contains("fails in another way"), "{error}");
        }
    }

    const MANUAL: &str = r#"
pools = [
    { id = "a", monitor = "http", endpoints = [
        { id = "e1", region = "fra", address = "192.0.2.1" },
        { id = "e2", region = "iad", address = "192.0.2.2" },
        { id = "e3", region = "fra", address = "192.0.2.3" },
        { id = "e4", region = "iad", address = "192.0.2.4" },
    ] },
]
policies = [{ id = "p", filters = [{ kind = "failover", order = ["fra", "iad"], resume = "manual" }] }]
names = [{ name = "www.z.example", policy = "p", pool = "a" }]
"#;

    #[test]
    fn new_order_counts_as_a_switch_during_a_drain() {
        let reversed = MANUAL.replace(r#"["fra", "iad"]"#, r#"["iad", "fra"]"#);
        let [old, new] = [MANUAL, &reversed].map(|file| played(file, &["drain site=fra"]));
        let switching = lost_settings(&old.served(), &new.served()).switching;
        assert_eq!(Vec::from_iter(switching.values().map(|it| it.as_str())), ["iad"]);
    }

    #[test]
    fn node_that_probes_the_active_site_also_probes_its_standby() {
        for (service, is_same) in [(MANUAL, true), (&MANUAL.replace("manual", "auto"), false)] {
            let mut state = played(service, &[]).committed().clone();
            Arc::make_mut(Arc::make_mut(&mut state.config).monitors.get_mut("http").unwrap())
                .vantages = Some(1);
            let (nodes, monitor) =
                (ProbingNodes::from_state(&state), &state.config.monitors["http"]);
            let assigned = BTreeSet::from_iter(
                state.config.endpoints().map(|(_, it)| nodes.assigned(&it.id, monitor)),
            );
            assert_eq!(assigned.len() == 1, is_same);
        }
    }
}
