//! Tests that a generated file or change passes `validate --strict` if it does so with a released binary.

use gslb_test_model::promises::plan::{OFFICE, Plan};
use gslb_tests::load::random::{Random, pick, seeds};
use gslb_tests::old::{self, RELEASED};
use gslb_tests::programs::Programs;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::process::Command;

const COMMANDS: [&str; 5] = [
    "-f main.toml",
    "-f edited.toml --against main.toml",
    "-f main.toml --against edited.toml",
    "-f grown.toml --against main.toml",
    "-f app.toml --app blog --against main.toml",
];

/// Returns another team's service on the addresses of one of the pools.
fn neighbour(service: &Value, random: &mut Random) -> Value {
    let mut pool = pick(random, &Vec::from_iter(service["pools"].as_array().unwrap())).clone();
    pool["id"] = json!("blog");
    for (at, endpoint) in pool["endpoints"].as_array_mut().unwrap().iter_mut().enumerate() {
        endpoint["id"] = json!(format!("blog-{at}"));
    }
    json!({ "pools": [pool], "names": [{ "name": "blog.z.example", "pool": "blog" }] })
}

/// Returns the service with one ordinary edit.
fn edited(mut service: Value, random: &mut Random) -> Value {
    let edits = [
        ("/names/0", "ttl", json!(120)),
        ("/names/0/pools/0", "weight", json!(30)),
        ("/names/0/pools/0", "sources", json!([OFFICE])),
        ("/pools/0", "monitor", json!("other")),
        ("/pools/0", "slow_start", json!("5m")),
        ("/pools/0/endpoints/0", "id", json!("renamed")),
        ("/pools/0/endpoints/0", "address", json!("198.51.100.200")),
        ("/policies/0", "filters", json!([{ "kind": "proximity" }])),
    ];
    let (path, key, value) = pick(random, &edits.each_ref());
    service.pointer_mut(path).unwrap()[key] = value.clone();
    service
}

fn compare_with(commit: &str) {
    let old = old::release(commit);
    let (directory, mut passed) = (tempfile::tempdir().unwrap(), BTreeMap::<_, usize>::new());
    for seed in seeds(0..120) {
        let random = &mut Random::new(seed);
        let plan = Plan::generate(random, 0);
        let (app, mut grown) = (neighbour(&plan.service, random), plan.service.clone());
        for key in ["pools", "names"] {
            grown[key].as_array_mut().unwrap().push(app[key][0].clone());
        }
        let text = |service| Plan { service, ..plan.clone() }.text();
        for (name, text) in [
            ("main.toml", plan.text()),
            ("edited.toml", text(edited(plan.service.clone(), random))),
            ("grown.toml", text(grown)),
            ("app.toml", toml::to_string(&app).unwrap()),
        ] {
            std::fs::write(directory.path().join(name), text).unwrap();
        }
        for line in COMMANDS {
            let validate = |programs: &Programs| {
                let mut command = Command::new(programs.ctl());
                command.current_dir(&directory).args(["validate", "--strict"]);
                command.args(line.split(' ')).output().unwrap()
            };
            if validate(&old).status.success() {
                let output = validate(&Programs::built());
                assert!(output.status.success(), "seed {seed}, {line}: {output:?}\n{plan}");
                *passed.entry(line).or_default() += 1;
            }
        }
    }
    assert!(
        COMMANDS.iter().all(|line| passed.get(line) >= Some(&10)),
        "too few files pass: {passed:?}"
    );
}

#[test]
fn files_that_the_previous_release_passes_still_pass() {
    compare_with(RELEASED.last().unwrap());
}

/// Tests that only `cargo verify --released` runs.
mod older_releases {
    #[test]
    fn files_that_the_fifth_to_eighth_release_pass_still_pass() {
        super::RELEASED[4..8].iter().for_each(|commit| super::compare_with(commit));
    }
}
