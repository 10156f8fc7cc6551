//! Draws services with so few endpoints that random events soon combine the rules of failover.

use super::scripts::Script;
use crate::states::RECORDS;
use gslb_model::{Config, document};
use gslb_state::command::{PutConfig, PutUser, SetSite};
use gslb_state::{Command, Envelope, Grant, NodeRecord, Proposal, Role};
use gslb_tools::random::{Random, one_in, pick};
use serde_json::{Value, json};
use std::sync::Arc;

const SITES: [&str; 3] = ["fra", "ams", "iad"];

/// Returns a script that starts a cluster, and applies two versions of a service, which may belong to an app.
pub(super) fn script(seed: u64) -> Script {
    let (random, mut commands) = (&mut Random::new(seed), Vec::new());
    for node in 1..=pick(random, &[1, 1, 1, 2, 3]) {
        let [name, raft, api] = ["n", "raft:", "api:"].map(|it| format!("{it}{node}"));
        commands.push(Command::AddNode(NodeRecord { name, raft, api }));
        commands.push(Command::SetSite(SetSite { node, site: pick(random, &SITES).to_owned() }));
    }
    let versions = std::iter::repeat_with(|| {
        let (first, mut second) = (service(random), service(random));
        let kept = pick(random, &["pools", "policies"]);
        (second[kept], second["names"]) = (first[kept].clone(), first["names"].clone());
        Some([read(&first)?, read(&second)?])
    });
    let (mut proposals, versions) =
        (Vec::from_iter(commands.iter().map(Proposal::from)), versions.flatten().next().unwrap());
    let apply = |config| Proposal::from(Command::PutConfig(PutConfig::new(config)));
    if one_in(random, 5) {
        let grant = Grant { apps: ["shop".parse().unwrap()].into(), ..Grant::new(Role::Operator) };
        let team = PutUser { name: "team".to_owned(), grant, expect: None, reason: String::new() };
        proposals.extend([apply(Arc::clone(&versions[0])), Command::PutUser(team).into()]);
        for Config { pools, policies, names, .. } in versions.map(Arc::unwrap_or_clone) {
            let mut of_app =
                apply(Arc::new(Config { pools, policies, names, ..Config::default() }));
            (of_app.details.app, of_app.details.adopts) = ("shop".parse().ok(), true);
            proposals.push(of_app);
        }
    } else {
        proposals.extend(versions.map(apply));
    }
    let entry = |(seq, proposal)| {
        let actor = "ann".to_owned();
        (seq, Envelope { client: 0, seq, actor, caller: None, stamp_ms: 1_000_000, proposal })
    };
    Script {
        name: format!("small service {seed}"),
        entries: (1..).zip(proposals).map(entry).collect(),
        ..Script::default()
    }
}

fn read(file: &Value) -> Option<Arc<Config>> {
    let read =
        document::read_new(&toml::to_string(file).unwrap(), None, &|path| Err(path.to_owned()));
    read.ok().filter(|it| it.strict_errors.is_empty()).map(|it| Arc::new(it.config))
}

/// Adds each of the `fields` to an object with a chance of one in `odds`.
fn sometimes(random: &mut Random, odds: usize, mut object: Value, fields: &Value) -> Value {
    let drawn = fields.as_object().unwrap().clone().into_iter().filter(|_| one_in(random, odds));
    object.as_object_mut().unwrap().extend(drawn);
    object
}

fn service(random: &mut Random) -> Value {
    let sites = &SITES[..pick(random, &[2, 3, 3])];
    let mut pools = vec![pool(random, 1, sites)];
    let mut names =
        vec![json!({ "name": "www.z.example", "policy": "p", "pools": [{ "pool": "p1" }] })];
    match random.below(4) {
        0 => {
            let first = pick(random, &[0, 0, 1]);
            pools.push(pool(random, 2, &sites[first..]));
            names[0]["pools"] =
                json!([{ "pool": "p1" }, { "pool": "p2", "sources": ["10.0.0.0/8"] }]);
        }
        1 => {
            pools.push(pool(random, 2, &sites[..2]));
            names.push(json!({ "name": "inner.z.example", "pool": "p2" }));
            pools[0]["flatten"] = json!(true);
            pools[0]["endpoints"][0] =
                json!({ "id": "outer", "region": "fra", "alias": "inner.z.example" });
        }
        _ => {}
    }
    names[0]["single_site"] = json!(one_in(random, 2));
    let mut failover = match random.below(6) {
        0 | 1 => json!({ "tiers": [{ "regions": sites[..2] }, { "regions": sites[2..] }] }),
        2 => json!({ "order": sites[1..] }),
        3 => json!({ "order": Vec::from_iter(sites.iter().rev()) }),
        _ => json!({ "order": sites }),
    };
    (failover["kind"], failover["resume"]) =
        (json!("failover"), json!(if one_in(random, 6) { "auto" } else { "manual" }));
    let mut policy = json!({ "id": "p", "filters": [failover] });
    if one_in(random, 4) {
        (policy["all_down"], policy["fallback"]) = (json!("fallback"), json!(["203.0.113.1"]));
    }
    json!({
        "zones": [{ "name": "z.example", "records": RECORDS }],
        "regions": SITES.map(|id| sometimes(random, 8, json!({ "id": id }), &json!({ "uplink": id, "weight": 0 }))),
        "monitors": [sometimes(random, 6, json!({ "id": "m", "kind": "http" }), &json!({ "degrade": "auto", "sites": ["fra"] }))],
        "pools": pools,
        "policies": [policy],
        "names": names,
    })
}

fn pool(random: &mut Random, number: usize, sites: &[&str]) -> Value {
    let (mut endpoints, has_ipv6, has_hosts) = (Vec::new(), one_in(random, 2), one_in(random, 5));
    for (at, site) in sites.iter().enumerate() {
        for is_second in [false, true].into_iter().take(pick(random, &[1, 2, 2])) {
            let host = 100 * number + 10 * at + if is_second { 2 + random.below(2) } else { 1 };
            let (key, target) = match is_second {
                true if has_ipv6 => ("address", format!("2001:db8::{host}")),
                false if has_hosts => ("alias", format!("h{host}.cloud.example")),
                _ => ("address", format!("192.0.2.{host}")),
            };
            endpoints.push(json!({ "id": format!("e{host}"), "region": site, key: target }));
        }
    }
    let pool = json!({ "id": format!("p{number}"), "monitor": "m", "flatten": has_hosts, "endpoints": endpoints });
    sometimes(random, 6, pool, &json!({ "min_healthy": "60%", "slow_start": "1m" }))
}
