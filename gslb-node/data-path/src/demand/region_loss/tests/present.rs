//! Tests the cases and verdicts at a constant demand.

use super::{REGIONS, case, demand, steady, world};
use crate::demand::forecast;
use crate::demand::region_loss::cases::LISTED_NAMES_MAX;
use crate::demand::region_loss::{
    LossInputs, forecast_losses, new_single_region_pools, worsened_case,
};
use crate::tests::{as_served, set_health, state, with_override};
use gslb_api::{LossUnknown, LossVerdict, RegionLossReply};
use gslb_state::{OverrideKind, State};
use gslb_test_traffic::TrafficFile;

fn losses(state: &State) -> RegionLossReply {
    forecast_losses(state, &steady(state))
}

fn with_capacities(capacities: [u32; 3]) -> State {
    state(&world(capacities).finish())
}

/// Returns a name `POOL-POLICY` for each combination of several kinds of pools and policies.
fn combinations() -> State {
    let mut file = world([900; 3]);
    file.region("ams").location(52.3, 4.9).weight(30);
    file.policy("split");
    file.filter("weighted");
    file.policy("tiers");
    let tiers = r#"[{ regions = ["fra", "sin"], min_healthy = "75%" }, { regions = ["iad"] }]"#;
    file.filter("failover").value("tiers", tiers);
    file.filter("proximity");
    file.policy("fenced");
    file.filter("fence").value("rules", r#"[{ country = "DE", regions = ["fra", "sin", "ams"] }]"#);
    file.filter("proximity");
    for (p, pool) in ["plain", "partial", "mixed", "sites"].into_iter().enumerate() {
        file.pool(pool).monitor("tcp").value("partial_weight", pool == "partial");
        for (n, region) in REGIONS.into_iter().chain(["ams"]).cycle().take(8).enumerate() {
            let endpoint = file.endpoint(format!("{pool}-{n}"), region);
            match (pool, n) {
                ("mixed", 5..) => endpoint.address(format!("2001:db8::{n}")),
                ("sites", 3 | 7) => {
                    endpoint.address(format!("198.51.{p}.{n}")).string("site", "fra")
                }
                _ => endpoint.address(format!("198.51.{p}.{n}")),
            };
        }
        for policy in ["near", "split", "tiers", "fenced"] {
            file.name(format!("{pool}-{policy}.g.example"), pool).policy(policy);
        }
    }
    state(&file.finish())
}

#[test]
fn loads_equal_the_preview_of_a_drain() {
    let healthy = combinations();
    let mut degraded = healthy.clone();
    set_health(&mut degraded, &["plain-1", "plain-5", "partial-0", "mixed-6", "sites-0"], false);
    for state in [healthy, degraded] {
        let drained = REGIONS.map(|lost| with_override(&state, lost, OverrideKind::Drain));
        for name in state.config.names.keys().map(ToString::to_string) {
            let inputs = demand(&state, name.split('.').next().unwrap(), [300.0, 200.0, 70.0]);
            let reply = forecast_losses(&state, &inputs);
            for (lost, drained) in REGIONS.iter().zip(&drained) {
                let preview =
                    forecast(&inputs.tally, &as_served(&state), &as_served(drained)).regions;
                let loads = &case(&reply, lost).loads;
                assert_eq!(loads.iter().map(|load| load.after).sum::<f64>().round(), 570.0);
                for load in loads {
                    let expected = preview[load.region.as_str()];
                    let error =
                        (load.after - expected.after).abs() + (load.now - expected.now).abs();
                    assert!(error < 0.01, "{name} without {lost}: {load:?}, not {expected:?}");
                }
            }
        }
    }
}

#[test]
fn load_may_reach_the_capacity_but_not_exceed_it() {
    let full = losses(&with_capacities([900, 200, 900])).summary;
    assert_eq!(full.verdict, LossVerdict::Yes);
    assert_eq!(full.cause, "without fra, iad would peak at 100 % of its capacity");
    let shedding = [("iad".parse().unwrap(), 500)].into();
    let over = losses(&with_capacities([900, 199, 900]).with_load_shedding(shedding)).summary;
    assert_eq!(over.verdict, LossVerdict::No);
    assert_eq!(over.cause, "without fra, iad would get 101 % of its capacity");
}

#[test]
fn missing_data_prevents_a_promise_but_hides_no_overload() {
    let roomy = with_capacities([900; 3]);
    let (complete, enough) = (steady(&roomy), demand(&roomy, "www", [100.0, 0.0, 0.0]));
    let partial = LossInputs { missing_nodes: 1, ..complete.clone() };
    for (capacities, inputs, reason) in [
        ([0; 3], &complete, LossUnknown::NoCapacity),
        ([900, 0, 900], &complete, LossUnknown::NoCapacity),
        ([900; 3], &partial, LossUnknown::MissingNodes),
        ([900; 3], &demand(&roomy, "www", [99.0, 0.0, 0.0]), LossUnknown::FewQueries),
        ([900; 3], &enough, LossUnknown::NoHistory),
    ] {
        let summary = forecast_losses(&with_capacities(capacities), inputs).summary;
        assert_eq!((summary.verdict, summary.unknown), (LossVerdict::Unknown, Some(reason)));
    }
    for inputs in [&partial, &enough] {
        let summary = forecast_losses(&with_capacities([0, 90, 0]), inputs).summary;
        assert_eq!(summary.verdict, LossVerdict::No);
    }
}

#[test]
fn regions_that_are_out_of_service_stay_out() {
    let mut state = with_override(&with_capacities([900; 3]), "sin", OverrideKind::Drain);
    set_health(&mut state, &["web-1"], false);
    let reply = losses(&state);
    assert_eq!(reply.out_of_service, ["iad", "sin"]);
    assert_eq!(reply.summary.cause, "without fra, www.g.example would have no healthy endpoint");
    set_health(&mut state, &["web-0"], false);
    assert_eq!(losses(&state).summary.unknown, Some(LossUnknown::NoRegions));
}

#[test]
fn fenced_clients_count_without_queries_or_capacities() {
    let mut file = world([0; 3]);
    file.policy("eu");
    file.filter("fence").value("rules", r#"[{ country = "DE", regions = ["fra"] }]"#);
    for n in 0..=LISTED_NAMES_MAX {
        file.name(format!("eu{n}.g.example"), "web").policy("eu");
    }
    let mut state = state(&file.finish());
    let reply = forecast_losses(&state, &LossInputs::default());
    let (summary, fra) = (&reply.summary, case(&reply, "fra"));
    assert_eq!(summary.verdict, LossVerdict::No);
    assert!(summary.cause.starts_with("without fra, fenced clients of eu0.g.example in "));
    assert_eq!((fra.unserved.len(), fra.unserved_names), (LISTED_NAMES_MAX, LISTED_NAMES_MAX + 1));
    // Clients that are already cut off are not the effect of another loss.
    set_health(&mut state, &["web-0"], false);
    assert!(losses(&state).regions.iter().all(|loss| loss.unserved_names == 0));
}

/// Adds the pool `db`, with an endpoint in `fra` and a standby in `site`.
fn with_standby(site: &str) -> TrafficFile {
    let mut file = world([900; 3]);
    file.region("standby");
    file.pool("db").monitor("tcp");
    file.endpoint("db-1", "fra").address("198.51.100.1");
    file.endpoint("db-2", "standby").address("198.51.100.2").string("site", site);
    file.name("db.g.example", "db");
    file
}

#[test]
fn pool_in_one_site_is_listed_separately() {
    let [redundant, single] = ["iad", "fra"].map(|site| state(&with_standby(site).finish()));
    let (before, reply) = (losses(&redundant), losses(&single));
    assert_eq!((&reply.summary.verdict, reply.regions.len()), (&LossVerdict::Yes, 3));
    assert_eq!(reply.single_region_pools[0].region, "fra");
    assert_eq!(new_single_region_pools(&redundant, &before, &reply), ["db"]);
    assert!(new_single_region_pools(&single, &reply, &reply).is_empty());
}

#[test]
fn fallback_pool_keeps_a_name_served_and_takes_its_load() {
    let mut file = with_standby("iad");
    file.policy("spare").string("all_down", "fallback").string("fallback_pool", "web");
    file.filter("weighted");
    file.name("spare.g.example", "db").policy("spare");
    let mut state = state(&file.finish());
    set_health(&mut state, &["db-1"], false);
    let reply = forecast_losses(&state, &demand(&state, "spare", [100.0; 3]));
    assert_eq!(reply.summary.cause, "without iad, db.g.example would have no healthy endpoint");
    assert_eq!(Vec::from_iter(case(&reply, "iad").loads.iter().map(|load| load.after)), [150.0; 2]);
}

#[test]
fn only_a_worse_case_is_reported() {
    let worse = |now: &State, after: &State| {
        worsened_case(&losses(now), &losses(after)).map(|change| change.after.cause)
    };
    let [roomy, tight, over, slightly_more, much_more] =
        [900, 250, 160, 155, 150].map(|iad| with_capacities([900, iad, 900]));
    let drained = with_override(&tight, "sin", OverrideKind::Drain);
    assert_eq!(
        worse(&tight, &drained).unwrap(),
        "without fra, iad would get 120 % of its capacity"
    );
    assert!(worse(&over, &much_more).is_some());
    for (now, after) in [(&drained, &tight), (&roomy, &tight), (&over, &slightly_more)] {
        assert_eq!(worse(now, after), None);
    }
}

#[test]
fn last_region_of_an_address_family_cannot_be_lost() {
    let mut file = world([900; 3]);
    file.endpoint("web-v6", "iad").address("2001:db8::1");
    file.name("idle.g.example", "web");
    let reply = losses(&state(&file.finish()));
    let cause = "without iad, IPv6 clients of www.g.example would have no healthy endpoint (and 1 more name)";
    assert_eq!(reply.summary.cause, cause);
    assert_eq!(case(&reply, "fra").verdict, LossVerdict::Yes);
}

#[test]
fn standby_with_withheld_ipv6_can_be_lost() {
    for (families, verdict) in [("together", LossVerdict::Yes), ("separate", LossVerdict::No)] {
        let mut file = world([900; 3]);
        file.pool("dual").monitor("tcp");
        file.endpoint("f4", "fra").address("198.51.100.1");
        file.endpoint("i4", "iad").address("198.51.100.2");
        file.endpoint("i6", "iad").address("2001:db8::2");
        file.policy("order").string("families", families);
        file.filter("failover").strings("order", ["fra", "iad"]);
        file.name("standby.g.example", "dual").policy("order");
        assert_eq!(case(&losses(&state(&file.finish())), "iad").verdict, verdict, "{families}");
    }
}

#[test]
fn region_of_an_elected_leader_can_be_lost_while_a_standby_works() {
    let mut file = world([900; 3]);
    file.region("standby");
    file.pool("db").monitor("tcp").string("expect", "one");
    file.endpoint("db-1", "fra").address("198.51.100.1");
    file.endpoint("db-2", "standby").address("198.51.100.2");
    file.name("db.g.example", "db");
    let mut state = state(&file.finish());
    state.assume_leaders(None);
    let reply = losses(&state);
    assert_eq!((&reply.summary.verdict, reply.regions.len()), (&LossVerdict::Yes, 4));

    set_health(&mut state, &["db-2"], false);
    let cause = "without fra, db.g.example would have no healthy endpoint";
    assert_eq!(losses(&state).summary.cause, cause);
}
