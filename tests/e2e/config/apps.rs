//! Tests that many teams apply their apps at once, across the loss of the leader.

use crate::traffic;
use serde_json::Value;
use std::sync::mpsc;

const TEAMS: usize = 20;
/// The number of applies per team, unless `GSLB_APPLIES` is set.
const APPLIES: usize = 4;

fn app(team: usize, version: usize) -> String {
    format!(
        "[[pools]]\nid = \"p{team}\"\n\
         endpoints = [{{ id = \"e{team}\", region = \"fra\", address = \"198.18.{team}.{version}\" }}]\n\
         [[names]]\nname = \"t{team}.shop.example\"\npool = \"p{team}\"\n"
    )
}

#[test]
fn teams_apply_at_once_across_a_leader_kill() {
    let applies = std::env::var("GSLB_APPLIES").map_or(APPLIES, |count| count.parse().unwrap());
    let mut cluster = traffic::cluster(3);

    let files = (0..TEAMS).map(|team| {
        let write = |version| cluster.write(&format!("{team}-{version}.toml"), app(team, version));
        Vec::from_iter((1..=applies).map(write))
    });
    let (files, leader) = (Vec::from_iter(files), cluster.leader());

    let (operator, (applied, progress)) = (&cluster.operator, mpsc::channel());
    std::thread::scope(|scope| {
        for (team, files) in files.iter().enumerate() {
            let applied = applied.clone();
            scope.spawn(move || {
                for file in files {
                    operator.run(&format!("apply --app t{team} -f"), &[file]);
                    applied.send(()).unwrap();
                }
            });
        }
        drop(applied);
        progress.iter().nth(TEAMS * applies / 3);
        cluster.nodes[leader].kill();
    });

    // Each version was applied exactly once, in order.
    let audit = operator.run("audit --limit 10000 --consistency linearizable --json", &[]).json();
    for team in 0..TEAMS {
        let is_own = |entry: &&Value| entry["app"] == format!("t{team}");
        let own = Vec::from_iter(audit["entries"].as_array().unwrap().iter().filter(is_own));
        assert_eq!(own.len(), applies, "{own:#?}");
        for (entry, version) in own.iter().zip(1..) {
            assert!(
                entry["after"].as_str().unwrap().contains(&format!("\"198.18.{team}.{version}\"")),
                "{entry}"
            );
        }
    }
    operator.run("undo --app t3", &[]);
    let all = operator.run("export --all --consistency linearizable", &[]).out;
    for team in 0..TEAMS {
        let version = applies - usize::from(team == 3);
        assert!(all.contains(&format!("\"198.18.{team}.{version}\"")), "{all}");
    }
}
