//! Tests the shedding of failed requests with three regions in failover order, behind resolvers with a TTL of 30 s.

use super::error_limits_tests::Balancer;
use super::pool_errors::Shedder;
use crate::capacity::balancers::ProbeResult;
use crate::probe::parse_config;
use gslb_state::{Command, Generation, Health, ShedErrors, State};
use gslb_test_traffic::TrafficFile;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const REGIONS: [&str; 3] = ["fra", "iad", "sin"];

/// Returns the state of the test file, in which `from` is replaced with `to`.
fn state(from: &str, to: &str) -> State {
    let mut file = TrafficFile::default();
    file.zone("z.example")
        .records("@ 60 SOA ns.example. h.example. 1 7200 900 1209600 60\n@ 60 NS ns.example.");
    file.monitor("m", "haproxy").raw("degrade = 'auto'");
    file.pool("web").monitor("m");
    for (at, region) in REGIONS.iter().enumerate() {
        file.region(region).raw("weight = 100");
        file.endpoint(format!("web-{region}"), region).address(format!("192.0.2.1{at}"));
    }
    file.policy("p");
    file.filter("failover").strings("order", REGIONS).raw("resume = 'auto'");
    file.name("www.z.example", "web").policy("p");
    let config = parse_config(&file.finish().replace(from, to));
    let mut state = State { config, generation: Generation::NEWEST, ..State::default() };
    for region in REGIONS {
        Arc::make_mut(&mut state.health)
            .agreed
            .insert(format!("web-{region}").parse().unwrap(), Health::new(true, 0));
    }
    state
}

/// Sends 1,000 requests per second. `fails` returns the failed ones of a region, from the second, the region and its
/// requests. Returns the shares in each second, and all failed requests.
fn run(
    mut state: State,
    seconds: usize,
    fails: impl Fn(usize, usize, u64) -> u64,
) -> (Vec<[u16; 3]>, u64) {
    let (start, mut shedder, mut balancers) =
        (Instant::now(), Shedder::default(), <[Balancer; 3]>::default());
    let (pool, mut shares) = (Arc::clone(&state.config.pools["web"]), vec![[1_000; 3]; 30]);
    for second in 30..seconds {
        let (now, mut left, mut probes) =
            (start + Duration::from_secs(second as u64), 1_000, Vec::new());
        for (at, balancer) in balancers.iter_mut().enumerate() {
            let cached: u64 = shares[second - 30..].iter().map(|it| u64::from(it[at])).sum();
            let requests = left * cached / 30_000;
            left -= requests;
            balancer.requests += requests;
            balancer.errors += fails(second, at, requests);
            let (endpoint, load) =
                (pool.endpoints[at].id.clone(), Some(balancer.report(second - 30, now)));
            probes.push(ProbeResult {
                endpoint,
                monitor: "m".parse().unwrap(),
                is_down: false,
                servers_up: None,
                load,
            });
        }
        // The leader changes from time to time.
        if second.is_multiple_of(500) {
            shedder = Shedder::default();
        }
        shedder.follow(&state);
        let steps = shedder.adjust(&state, &probes, now);
        if !steps.is_empty() {
            state = state.dry_run(Command::ShedErrors(ShedErrors { steps })).unwrap();
        }
        shares.push(REGIONS.map(|id| state.kept_share(&pool.id, &id.parse().unwrap())));
    }
    (shares, balancers.iter().map(|it| it.errors).sum())
}

/// Lets the first region fail a percentage of its requests, from second 100 until `end_s`.
fn first_fails(percent: u64, end_s: usize) -> impl Fn(usize, usize, u64) -> u64 {
    move |second, at, requests| {
        if at == 0 && (100..end_s).contains(&second) { requests * percent / 100 } else { 0 }
    }
}

#[test]
fn overload_is_spread_and_not_passed_on() {
    let (shares, failed) = run(state("", ""), 3_600, |_, _, requests| requests.saturating_sub(450));
    // Without shedding, 550 requests fail in each second.
    assert!(failed / 3_600 < 20, "{failed}");
    assert!(shares.iter().all(|it| it[0] > 200 && it[1] > 300), "{:?}", shares.iter().min());
}

#[test]
fn errors_that_two_steps_do_not_reduce_leave_a_trial_until_they_end() {
    let mut steps =
        Vec::from_iter(run(state("", ""), 1_300, first_fails(10, 400)).0.iter().map(|it| it[0]));
    steps.dedup();
    assert_eq!(steps, [1_000, 800, 640, 50, 150, 250, 350, 450, 550, 650, 750, 850, 950, 1_000]);
}

#[test]
fn errors_that_all_regions_share_keep_no_traffic_away() {
    let (shares, _) = run(state("", ""), 1_500, |_, _, requests| requests / 10);
    assert!(shares[1_200..].iter().all(|it| *it == [1_000; 3]), "{:?}", shares.last());
}

#[test]
fn bursts_low_rates_manual_failback_and_explicit_limits_shed_nothing() {
    for (from, to, percent, end_s) in [
        ("", "", 100, 102),
        ("", "", 2, 300),
        ("resume = 'auto'", "resume = 'manual'", 50, 300),
        ("degrade = 'auto'", "", 50, 300),
        ("degrade = 'auto'", "degrade = 'auto'\nmax_errors = '60%'", 50, 300),
        ("weight = 100", "limits = { errors = '60%' }", 50, 300),
    ] {
        let (shares, _) = run(state(from, to), 300, first_fails(percent, end_s));
        assert_eq!(shares.iter().min(), Some(&[1_000; 3]), "{to} {percent}");
    }
}
