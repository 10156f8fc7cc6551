//! Checks that turning on manual failback for a name changes the answers of no *bystander*: a name that neither has
//! manual failback nor nests that name.
//!
//! Each plan is played twice, with and without the manual failback of its first such name. The answers are compared
//! once the brake has ended, because manual failback commits the confirmed failures of a pool earlier.
//!
//! The property does not hold for two facts that the state keeps for a whole pool, so the plans omit them. If any name
//! of a pool has manual failback, the pool sheds no failing requests, and the end of a degradation begins no slow
//! start.

use super::judge::Promise;
use super::plan::{Event, Mode, Plan};
use super::run::{DRAWS, Run, Violation, require, resolve};
use super::servers::Client;
use super::{FIRST_DATABASE_SEED, FIRST_SLOW_SEED, shrink, start};
use gslb_data_path::answer::Worker;
use gslb_model::{Config, DnsName, SteeredName, Target};
use gslb_tools::random::{Random, pick, seeds};
use serde_json::{Value, json};
use std::sync::Arc;

#[test]
fn manual_failback_changes_no_bystander() {
    let mut violations = Vec::new();
    for seed in seeds(0..10) {
        let plan = draw(seed);
        violations.extend(find_violation(&plan).map(|violation| (seed, plan, violation)));
    }

    for (seed, _, violation) in &violations {
        eprintln!("seed {seed}: {violation}");
    }
    if let Some((seed, plan, violation)) = violations.into_iter().next() {
        let (plan, violation) = shrink(plan, violation, find_violation);
        panic!("== GSLB_TEST_SEEDS={seed}..{}\n# {violation}\n{plan}", seed + 1);
    }
}

/// Draws a plan with manual failback, and adds a bystander that shares the pools of that name.
fn draw(seed: u64) -> Plan {
    let mut random = Random::new(seed);
    loop {
        let range = pick(&mut random, &[0, FIRST_DATABASE_SEED, FIRST_SLOW_SEED]);
        let (_, mut plan) = start(range + random.below(1_000_000) as u64);
        let Some(index) = first_manual_name(&plan) else { continue };

        let mut automatic = without_manual_failback(&plan, index).service;
        let mut policy = automatic["policies"][index].take();
        policy["id"] = json!("bystander");
        if let Some(kind) = pick(&mut random, &[None, None, Some("proximity"), Some("weighted")]) {
            policy["filters"] = json!([{ "kind": kind }]);
        }
        let mut name = automatic["names"][index].take();
        name["name"] = json!("bystander.z.example");
        name["policy"] = json!("bystander");
        plan.service["policies"].as_array_mut().unwrap().push(policy);
        plan.service["names"].as_array_mut().unwrap().push(name);

        plan.events.retain(is_comparable);
        if plan.events.iter().any(may_degrade) {
            for pool in plan.service["pools"].as_array_mut().unwrap() {
                remove_field(pool, "slow_start");
            }
        }
        if Run::new(&plan).is_ok() {
            return plan;
        }
    }
}

/// Returns whether an event is possible both with and without manual failback.
fn is_comparable(event: &Event) -> bool {
    !matches!(
        event,
        Event::Failback | Event::Readmit | Event::Switchover(_) | Event::ShedErrors(..)
    )
}

fn may_degrade(event: &Event) -> bool {
    matches!(event, Event::Set(_, mode) if Mode::Healthy < *mode && *mode < Mode::Missing)
}

/// Returns the position of the first name with manual failback. Its policy has the same position.
fn first_manual_name(plan: &Plan) -> Option<usize> {
    let policies = plan.service["policies"].as_array()?;
    let index = policies.iter().position(|policy| {
        let mut filters = policy["filters"].as_array().into_iter().flatten();
        filters.any(|filter| filter["resume"] == "manual")
    })?;
    (plan.service["names"][index]["policy"] == policies[index]["id"]).then_some(index)
}

fn without_manual_failback(plan: &Plan, index: usize) -> Plan {
    let mut plan = plan.clone();
    remove_field(&mut plan.service["names"][index], "single_site");
    for filter in plan.service["policies"][index]["filters"].as_array_mut().unwrap() {
        remove_field(filter, "resume");
    }
    plan
}

fn remove_field(object: &mut Value, key: &str) {
    object.as_object_mut().unwrap().remove(key);
}

/// Plays both variants of a plan, and returns the first difference. Returns `None` also if one of them is invalid.
fn find_violation(plan: &Plan) -> Option<Violation> {
    let index = first_manual_name(plan)?;
    let changed: DnsName = plan.service["names"][index]["name"].as_str()?.parse().ok()?;
    let mut manual = Run::new(plan).ok()?;
    let mut automatic = Run::new(&without_manual_failback(plan, index)).ok()?;

    let config = Arc::clone(&manual.world.config);
    let names = manual.names().filter(|name| is_bystander(&config, name, &changed));
    let bystanders = Vec::from_iter(names.map(|name| name.name.clone()));

    for event in [&Event::Wait].into_iter().chain(&plan.events) {
        let before = [manual.world.clone(), automatic.world.clone()];
        // Some commands are refused only with manual failback, or only without it.
        if manual.world.start(event) != automatic.world.start(event) {
            [manual.world, automatic.world] = before;
            continue;
        }
        manual.world.settle();
        automatic.world.settle();

        if let Err(violation) = compare(&mut manual, &mut automatic, &bystanders, event) {
            return Some(violation);
        }
    }
    None
}

fn is_bystander(config: &Config, name: &SteeredName, changed: &DnsName) -> bool {
    let policy = name.policy.as_ref().map(|id| &config.policies[id]);
    !policy.is_some_and(|policy| policy.has_manual_failback()) && !nests(config, name, changed)
}

/// Returns whether the aliases of a name lead to `inner`. Generated fallback pools have no aliases to steered names.
fn nests(config: &Config, name: &SteeredName, inner: &DnsName) -> bool {
    let mut endpoints = name.pool_ids().flat_map(|id| &config.pools[id].endpoints);
    endpoints.any(|endpoint| {
        let Target::Alias(host) = &endpoint.target else { return false };
        let Some(target) = config.names.get(host) else { return false };
        target.name == *inner || nests(config, target, inner)
    })
}

fn compare(
    manual: &mut Run,
    automatic: &mut Run,
    bystanders: &[DnsName],
    event: &Event,
) -> Result<(), Violation> {
    let published = [manual.publish(), automatic.publish()];
    for name in bystanders {
        for client in [Client::European, Client::American, Client::Office] {
            for is_ipv4 in [true, false] {
                let question = (name.clone(), client, is_ipv4);
                // A new worker repeats the same random draws.
                let [with, without] = published.each_ref().map(|published| {
                    resolve(&question, DRAWS, &mut Worker::new(Arc::default()), published)
                });
                require(with == without, Promise::Boundaries, || {
                    format!("after `{event}`, {question:?} gets {with:?} instead of {without:?}")
                })?;
            }
        }
    }
    Ok(())
}
