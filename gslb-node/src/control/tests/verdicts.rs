//! Draws configurations, health, rules and changes, and checks that each preview matches its commit.
//!
//! `tests/properties/combinations` compares the same prediction with DNS responses, address by address.

use super::test_node::{TestNode, text};
use gslb_data_path::compile::{Compiler, Steered};
use gslb_state::State;
use gslb_test_traffic::TrafficFile;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The default of `GSLB_TEST_SEEDS`.
const SEEDS: &str = "0..6";
const STEPS: usize = 150;

struct Dice(u64);

impl Dice {
    fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        from[(self.0 >> 33) as usize % from.len()]
    }
}

fn traffic_file(dice: &mut Dice) -> String {
    let mut file = TrafficFile::default();
    file.zone("g.example").records("@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns.example.\n");
    file.region("fra");
    file.region("iad").value("capacity", dice.pick(&[20, 100, 100]));
    file.region("sin").value("weight", dice.pick(&[0, 0, 100]));
    file.monitor("m", "push");
    let pool = dice.pick(&["web", "web", "renamed"]);
    file.pool(pool).monitor("m");
    for (region, host) in [("fra", 1), ("iad", 2), ("sin", 3)] {
        let network = if dice.pick(&[0, 1, 2, 3, 4, 5, 6, 7]) == 0 { "10.0.0" } else { "192.0.2" };
        file.endpoint(format!("{region}-{}", dice.pick(&[1, 1, 2])), region)
            .address(format!("{network}.{host}"));
    }
    file.policy("p").string("all_down", dice.pick(&["all", "nodata", "servfail"]));
    match dice.pick(&[None, Some(false), Some(true), Some(true)]) {
        None => _ = file.filter("weighted"),
        Some(is_manual) => {
            let filter = file
                .filter("failover")
                .strings("order", dice.pick(&[["fra", "iad"], ["iad", "fra"]]));
            if is_manual {
                filter.string("resume", "manual");
            }
        }
    }
    file.name(format!("{}.g.example", dice.pick(&["www", "www", "www", "www", "old"])), pool)
        .policy("p");
    file.finish()
}

/// Returns the method, the paths of the preview and of the commit, and the body of a change.
fn change(dice: &mut Dice, state: &State) -> (&'static str, [String; 2], String) {
    let region = dice.pick(&["fra", "iad", "sin"]);
    let target = dice.pick(&[region, region, "fra-1", "iad-1", "192.0.2.2/31"]);
    let at = state.index.saturating_sub(dice.pick(&[0, 0, 1, 2, 5]));
    let paths = |path: &str| ["&plan=true", ""].map(|plan| format!("/v1/{path}?reason=x{plan}"));
    let (kind, mut fields) = match dice.pick(&Vec::from_iter(0..20)) {
        0..5 => return ("PUT", paths("config"), traffic_file(dice)),
        5 | 6 => {
            return (
                "POST",
                paths(&format!("history/{at}/{}", dice.pick(&["undo", "undo", "restore"]))),
                String::new(),
            );
        }
        7..10 => {
            let kind = dice.pick(&["drain", "drain", "force_down", "force_up"]);
            ("override", json!({ "target": target, "kind": kind, "for": "1h" }))
        }
        10..13 => ("clear", json!({ "target": target })),
        13 | 14 => (
            "weight",
            json!({ "region": region, "weight": dice.pick(&[Some(0), Some(50), None, None]) }),
        ),
        15 => ("resume", json!({ "region": region })),
        16 => {
            let abort_if = dice.pick(&[None, Some("share(iad)>60%")]);
            ("drill", json!({ "region": region, "for": "1h", "abort_if": abort_if }))
        }
        17 => ("stop_drill", json!({ "id": state.drills.last_id })),
        18 => ("remove_rule", json!({ "name": dice.pick(&["a", "b"]) })),
        _ => {
            let rules = [
                "at-least 2 of fra,iad,sin",
                "never-together fra,iad",
                "max-weight-step 60",
                "freeze 1/9999999999999",
            ];
            ("rule", json!({ "name": dice.pick(&["a", "b"]), "rule": dice.pick(&rules) }))
        }
    };
    fields["reason"] = "x".into();
    ("POST", ["/v1/plan".into(), "/v1/changes".into()], json!({ kind: fields }).to_string())
}

fn findings<'r>(reply: &'r Value, field: &str) -> Vec<&'r str> {
    reply["findings"]
        .as_array()
        .into_iter()
        .flatten()
        .map(|finding| text(&finding[field]))
        .collect()
}

/// Compares a forecast with the decision table that answers the node's 30 queries per second.
fn assert_served(forecast: &Value, state: &State, context: &str) {
    let published = Compiler::new(0).compile(state, &Arc::new(geo::PlaceTable::empty())).unwrap();
    let key = Steered::key_of(b"\x03www\x01g\x07example\x00");
    let name = published.steered.iter().find(|name| name.key == key);
    let shares = name.map(|name| name.table.shares(0)).unwrap_or_default();
    for (region, index) in published.regions.iter().zip(0..) {
        let real: f64 =
            shares.iter().filter(|(at, _)| *at == index).map(|(_, share)| share * 30.0).sum();
        let predicted = forecast["regions"][&**region]["after"].as_f64().unwrap_or(0.0);
        assert!((real - predicted).abs() < 0.1, "{context}: {region} gets {real}, not {forecast}");
    }
}

#[tokio::test]
async fn preview_and_commit_agree() {
    let mut seen = BTreeSet::new();
    let seeds = std::env::var("GSLB_TEST_SEEDS").unwrap_or_else(|_| SEEDS.to_owned());
    let (first, end) = seeds.split_once("..").unwrap();
    for seed in first.parse().unwrap()..end.parse().unwrap() {
        let (node, mut dice) = (TestNode::start().await, Dice(seed));
        node.request_ok(
            "PUT",
            "/v1/config?override_safety=true&reason=x",
            &traffic_file(&mut dice),
        )
        .await;
        node.request_ok("POST", "/v1/default-rules", "{}").await;
        for step in 0..STEPS {
            if step % 10 == 0 {
                let down = dice.pick(&["", "", "fra-1", "iad-1", "sin-1"]);
                node.report_down(&[down]).await;
            }
            let (method, paths, body) = change(&mut dice, &node.cluster.state());
            let mut accepted = String::new();
            loop {
                let context =
                    format!("seed {seed}, step {step}, {paths:?} {body} with {accepted:?}");
                let (status, preview) = node.accepting(&accepted, method, &paths[0], &body).await;
                let (real_status, real) = node.accepting(&accepted, method, &paths[1], &body).await;
                let open = findings(&preview, "accept");
                assert_eq!(
                    status == 200 && open.is_empty(),
                    real_status == 200,
                    "{context}: {preview} {real}"
                );
                let plan = preview.get("plan").unwrap_or(&preview);
                if real_status == 200 && plan.get("settings").is_none() {
                    assert_served(&plan["forecast"], &node.cluster.state(), &context);
                }
                if open.is_empty() || open.contains(&"") {
                    break;
                }
                assert_eq!(open, findings(&real, "accept"), "{context}");
                seen.extend(findings(&real, "code").into_iter().map(str::to_owned));
                // Accepting one finding waives no other, and reveals no new one.
                let one = dice.pick(&open);
                accepted = format!("{accepted},{one}");
                let rest = node.accepting(&accepted, method, &paths[0], &body).await.1;
                assert_eq!(
                    findings(&rest, "accept"),
                    Vec::from_iter(open.into_iter().filter(|it| *it != one)),
                    "{context}"
                );
                if dice.pick(&[true, false, false]) {
                    break;
                }
            }
        }
    }
    assert!(seen.len() >= 11, "the seeds reach too few findings: {seen:?}");
}
