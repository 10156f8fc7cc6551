//! Tests the shedding of failed requests with three regions in failover order, behind resolvers with a TTL of 30 s.

use super::pools::Shedder;
use super::regions_tests::Balancer;
use crate::probe::parse_config;
use gslb_model::RegionId;
use gslb_state::health::Relearn;
use gslb_state::{Command, ErrorStep, Generation, Health, ShedErrors, State};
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
            probes.push(balancer.report(pool.endpoints[at].id.as_str(), second - 30, now));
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

fn steps_of_first(shares: &[[u16; 3]]) -> Vec<u16> {
    let mut steps = Vec::from_iter(shares.iter().map(|it| it[0]));
    steps.dedup();
    steps
}

/// Returns the time for which the first region sheds traffic, in seconds of all of its traffic.
fn away_s(shares: &[[u16; 3]]) -> usize {
    shares.iter().map(|it| usize::from(1_000 - it[0])).sum::<usize>() / 1_000
}

#[test]
fn bad_release_loses_its_traffic_in_doubling_steps_and_gets_it_back_in_three() {
    let (shares, _) = run(state("", ""), 490, first_fails(10, 400));
    assert_eq!(steps_of_first(&shares), [1_000, 800, 400, 50, 288, 763, 1_000]);
}

#[test]
fn errors_that_end_before_the_first_step_acts_need_no_ramp() {
    let (shares, _) = run(state("", ""), 130, first_fails(70, 108));
    assert!(
        matches!(steps_of_first(&shares)[..], [1_000, ..=400, 1_000]),
        "{:?}",
        steps_of_first(&shares)
    );
}

#[test]
fn relapse_doubles_the_wait_and_halves_the_step() {
    let fails = |second, at, requests| {
        first_fails(10, 200)(second % 200, at, requests) * u64::from(second < 400)
    };
    let (shares, _) = run(state("", ""), 499, fails);
    assert_eq!(steps_of_first(&shares[300..]), [1_000, 800, 400, 50, 169, 347]);
}

#[test]
fn failures_that_stay_behind_are_background_until_they_rise() {
    let fails = |second, at, requests: u64| match (at, second) {
        (0, 400..) => 40 + requests / 5,
        (0, 100..) => requests.min(40),
        _ => 0,
    };
    let (shares, _) = run(state("", ""), 490, fails);
    assert_eq!(steps_of_first(&shares[..400]).last(), Some(&1_000));
    assert!(away_s(&shares[..400]) < 90 && shares[489][0] < 200, "{:?}", steps_of_first(&shares));
}

#[test]
fn rising_errors_keep_the_clients_away() {
    for seconds in [100, 200, 400] {
        let fails = |second: usize, at, requests| {
            let per_mille = (second.saturating_sub(100) * 300 / seconds).min(300);
            if at == 0 { requests * per_mille as u64 / 1_000 } else { 0 }
        };
        let steps = steps_of_first(&run(state("", ""), 490, fails).0);
        assert!(
            steps.is_sorted_by(|a, b| a > b) && steps.ends_with(&[50]),
            "{seconds} s: {steps:?}"
        );
    }
}

#[test]
fn rise_that_cancels_a_step_is_no_background() {
    for (rise_s, percent) in (125..200).step_by(5).flat_map(|it| [(it, 10), (it, 12), (it, 15)]) {
        let fails = |second, at, requests| {
            first_fails(if second < rise_s { 5 } else { percent }, 490)(second, at, requests)
        };
        let steps = steps_of_first(&run(state("", ""), 400, fails).0);
        assert!(
            steps[1..].iter().all(|it| *it <= 850) && steps.ends_with(&[50]),
            "{rise_s} s: {steps:?}"
        );
    }
}

#[test]
fn accepted_errors_move_no_clients_until_they_rise() {
    let mut state = state("", "");
    let (pool, region) = ("web".parse().unwrap(), "fra".parse::<RegionId>().unwrap());
    let steps = vec![ErrorStep { key: (pool, region.clone()), kept: 50, errors_per_mille: 100 }];
    state = state.dry_run(Command::ShedErrors(ShedErrors { steps })).unwrap();
    let relearn = Relearn { region, pool: None, app: None, reason: String::new(), clear: false };
    let clear = Command::Relearn(Relearn { clear: true, ..relearn.clone() });
    state = state.dry_run(Command::Relearn(relearn)).unwrap();
    let lowest =
        |state, percent| run(state, 300, first_fails(percent, 300)).0.iter().map(|it| it[0]).min();
    assert_eq!([10, 30].map(|percent| lowest(state.clone(), percent)), [Some(1_000), Some(50)]);
    assert_eq!(lowest(state.dry_run(clear).unwrap(), 10), Some(50));
    state.time_ms += 86_400_000;
    assert_eq!(lowest(state, 10), Some(50));
}

#[test]
fn missing_reports_keep_the_share() {
    let mut state = state("", "");
    let key = ("web".parse().unwrap(), "fra".parse().unwrap());
    let steps = vec![ErrorStep { key, kept: 50, errors_per_mille: 100 }];
    state = state.dry_run(Command::ShedErrors(ShedErrors { steps })).unwrap();
    let (start, mut shedder) = (Instant::now(), Shedder::default());
    for (minute, is_up) in (0..120).zip([true, false].into_iter().cycle()) {
        Arc::make_mut(&mut state.health)
            .agreed
            .insert("web-fra".parse().unwrap(), Health::new(is_up, 0));
        state.index += 1;
        shedder.follow(&state);
        assert_eq!(shedder.adjust(&state, &[], start + Duration::from_secs(minute * 60)), []);
    }
}

#[test]
fn errors_that_all_regions_share_move_few_clients() {
    let (shares, _) = run(state("", ""), 1_500, |_, _, requests| requests / 10);
    assert!((1..50).contains(&away_s(&shares)), "{} s", away_s(&shares));
}

#[test]
fn bursts_low_rates_manual_failback_and_explicit_limits_shed_nothing() {
    for (from, to, percent, end_s) in [
        ("", "", 100, 102),
        ("", "", 2, 300),
        ("resume = 'auto'", "resume = 'manual'", 50, 300),
        ("degrade = 'auto'", "degrade = '20%'", 50, 300),
        ("degrade = 'auto'", "degrade = 'auto'\nmax_errors = '60%'", 50, 300),
        ("weight = 100", "limits = { errors = '60%' }", 50, 300),
    ] {
        let (shares, _) = run(state(from, to), 300, first_fails(percent, end_s));
        assert_eq!(shares.iter().min(), Some(&[1_000; 3]), "{to} {percent}");
    }
}
