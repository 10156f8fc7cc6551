//! Plays the files in `examples/`, and checks some properties of small services that answers do not show.

use super::notation::{played, read};
use super::plan::{Event, Plan};
use super::run::Run;
use gslb_data_path::outlook::lost_settings;
use gslb_state::{Generation, ProbingNodes};
use gslb_tools::tree;
use std::collections::BTreeSet;
use std::sync::Arc;

#[test]
fn steering_examples() {
    let (files, mut failures) = (tree::files("tests/model/examples", ".txt"), Vec::new());
    assert!(!files.is_empty());
    for path in files {
        let text = std::fs::read_to_string(&path).map_err(|error| error.to_string());
        let play_at =
            |(line, plan): &(usize, Plan)| Some(format!("line {line}: {}", play(plan).err()?));
        let errors = text
            .and_then(|text| read(&text))
            .map_or_else(|error| vec![error], |plans| plans.iter().filter_map(play_at).collect());
        failures
            .extend(errors.iter().map(|error| format!("{}: {error}", tree::relative_path(&path))));
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

fn play(plan: &Plan) -> Result<(), String> {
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
    // The promises hold only once the upgrade is finished.
    let result = match plan.generation {
        Generation::NEWEST => run.play(&plan.events, |_, _| Ok(())),
        _ => plan.events.iter().try_for_each(|event| {
            match event {
                Event::Expect(expected) => run.expect(expected)?,
                Event::Briefly(event) => _ = run.world.start(event),
                _ => run.world.play(event),
            }
            Ok(())
        }),
    };
    result.map_err(|violation| format!("{:?}: {}", violation.promise, violation.detail))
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
        let (nodes, monitor) = (ProbingNodes::from_state(&state), &state.config.monitors["http"]);
        let assigned = BTreeSet::from_iter(
            state.config.endpoints().map(|(_, it)| nodes.assigned(&it.id, monitor)),
        );
        assert_eq!(assigned.len() == 1, is_same);
    }
}
