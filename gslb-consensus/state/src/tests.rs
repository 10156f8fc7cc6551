//! Tests for the core rules of the state.

use super::{
    Command, EndpointState, Envelope, Generation, OverrideKind, Proposal, RefusalCode, Reply,
    Report, Revision, State, StateSource,
};
use crate::bench::{
    Bench, clear, drain, endpoint, in_pool, put, read, record, region, set_override, weigh,
};
use crate::command::{ExpireProbingNode, PassTime, PutConfig, PutNode, RemoveNode};
use gslb_test_traffic::TrafficFile;

fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("gslb.example").records(
        "@ 60 SOA ns1 hostmaster 10 3600 600 86400 60\n\
         @ 60 NS ns1\n\
         ns1 60 A 192.0.2.53\n",
    );
    file.region("fra").weight(100);
    file.region("iad");
    file.monitor("m", "tcp").port(80);
    file.pool("web").monitor("m");
    file.endpoint("f1", "fra").address("192.0.2.1");
    file.endpoint("i1", "iad").address("192.0.2.2");
    file.name("www.gslb.example", "web");
    file.finish()
}

fn cluster() -> Bench {
    Bench::new(Generation::FIRST, 5, &traffic_file())
}

impl Bench {
    fn report(&mut self, node: u64, seq: u64, up: bool) {
        let changes = vec![("f1".parse().unwrap(), up, "test".to_owned())];
        self.done(Command::ReportHealth(Report { node, incarnation: 1, seq, changes }));
    }

    fn weight(&self) -> u16 {
        self.state.region_weight(&"fra".parse().unwrap())
    }
}

#[test]
fn majority_decides_and_tie_keeps_previous_health() {
    // Each case has the votes in order of arrival and whether the endpoint is up after each vote.
    for (votes, expected) in [
        (vec![(1, false)], vec![false]),
        (vec![(1, false), (2, true)], vec![false, false]),
        (vec![(1, true), (2, false)], vec![true, true]),
        (vec![(1, true), (2, false), (3, false)], vec![true, true, false]),
        (
            vec![(1, true), (2, true), (3, false), (4, false), (5, false)],
            vec![true, true, true, true, false],
        ),
    ] {
        let mut bench = cluster();
        for ((node, up), expected) in votes.iter().zip(expected) {
            bench.report(*node, 1, *up);
            let state = if expected { EndpointState::Up } else { EndpointState::Sick };
            assert_eq!(bench.state_of("f1").0, state, "{votes:?} at {node}");
        }
    }
}

#[test]
fn silent_node_expires_unless_it_reported_since() {
    let mut bench = cluster();
    bench.report(1, 1, true);
    bench.report(2, 1, false);
    bench.report(3, 1, false);
    let expire =
        |node, seq| Command::ExpireProbingNode(ExpireProbingNode { node, incarnation: 1, seq });
    bench.done(expire(2, 0));
    assert_eq!(bench.state_of("f1").0, EndpointState::Sick, "a late expiry changes nothing");
    bench.done(expire(2, 1));
    bench.done(expire(3, 1));
    assert_eq!(bench.state_of("f1").0, EndpointState::Up);
    bench.report(2, 2, false);
    bench.report(3, 2, false);
    assert_eq!(bench.state_of("f1").0, EndpointState::Sick);
}

#[test]
fn runtime_weight_lasts_until_cleared_or_reconfigured() {
    let mut bench = cluster();
    bench.done(weigh("fra", Some(7)));
    bench.put(&traffic_file().replace("port = 80", "port = 81"));
    assert_eq!(bench.weight(), 7);
    bench.put(&traffic_file().replace("weight = 100", "weight = 30"));
    assert_eq!(bench.weight(), 30);
    bench.done(weigh("fra", Some(0)));
    assert_eq!(bench.weight(), 0);
    bench.done(weigh("fra", None));
    assert_eq!(bench.weight(), 30);
}

#[test]
fn overrides_expire_and_endpoint_override_wins() {
    let mut bench = cluster();
    let (region, endpoint) = (region("fra"), endpoint("f1"));
    bench.done(set_override(region.clone(), OverrideKind::ForceDown, 1_000));
    assert_eq!(bench.state_of("f1").0, EndpointState::ForcedDown);
    bench.done(set_override(endpoint.clone(), OverrideKind::Drain, None));
    assert_eq!(bench.state_of("f1").0, EndpointState::Drained);
    bench.done(clear(endpoint));
    bench.pass(999);
    assert_eq!(bench.state_of("f1").0, EndpointState::ForcedDown);
    bench.pass(1);
    assert_eq!(bench.state_of("f1").0, EndpointState::Up);
    assert_eq!(bench.state.next_expiry(), None);
    let too_long = set_override(region, OverrideKind::Drain, 73 * 3_600_000);
    assert_eq!(bench.refused(too_long).0, RefusalCode::Invalid);
}

#[test]
fn narrower_override_wins_unless_it_forces_up() {
    let mut bench = cluster();
    let (region, in_pool, endpoint) = (region("fra"), in_pool("web", "fra"), endpoint("f1"));
    for (target, kind, expected) in [
        (
            &region,
            OverrideKind::ForceDown,
            (EndpointState::ForcedDown, StateSource::RegionOverride),
        ),
        (&in_pool, OverrideKind::Drain, (EndpointState::Drained, StateSource::PoolOverride)),
        (&endpoint, OverrideKind::ForceUp, (EndpointState::Drained, StateSource::PoolOverride)),
        (&endpoint, OverrideKind::ForceDown, (EndpointState::ForcedDown, StateSource::OwnOverride)),
        (&endpoint, OverrideKind::Drain, (EndpointState::Drained, StateSource::OwnOverride)),
        (&region, OverrideKind::ForceUp, (EndpointState::Drained, StateSource::OwnOverride)),
        (&in_pool, OverrideKind::ForceUp, (EndpointState::Drained, StateSource::OwnOverride)),
        (&endpoint, OverrideKind::ForceUp, (EndpointState::Up, StateSource::OwnOverride)),
        (
            &region,
            OverrideKind::ForceDown,
            (EndpointState::ForcedDown, StateSource::RegionOverride),
        ),
        (&in_pool, OverrideKind::Drain, (EndpointState::Drained, StateSource::PoolOverride)),
    ] {
        bench.done(set_override(target.clone(), kind, None));
        assert_eq!(bench.state_of("f1"), expected);
    }
    for (target, expected) in [
        (endpoint, (EndpointState::Drained, StateSource::PoolOverride)),
        (in_pool.clone(), (EndpointState::ForcedDown, StateSource::RegionOverride)),
        (region, (EndpointState::Up, StateSource::NoVerdictYet)),
    ] {
        bench.done(clear(target));
        assert_eq!(bench.state_of("f1"), expected);
    }
    // A pool override requires endpoints in the region, and is removed when the pool leaves the region.
    bench.done(drain(in_pool));
    let nowhere = drain(crate::bench::in_pool("web", "sin"));
    assert_eq!(bench.refused(nowhere).0, RefusalCode::NotFound);
    bench.put(&traffic_file().replace("region = \"fra\"", "region = \"iad\""));
    assert!(bench.state.overrides.is_empty());
}

#[test]
fn cluster_time_never_decreases() {
    let mut bench = cluster();
    bench.now_ms = 5;
    bench.done(Command::PassTime(PassTime {}));
    assert_eq!(bench.state.time_ms, 1_000);
}

#[test]
fn serial_changes_only_with_zone_data() {
    let mut bench = cluster();
    let serial = |bench: &Bench| bench.state.serials.values().next().copied();
    assert_eq!(serial(&bench), Some(10));
    bench.done(weigh("fra", Some(1)));
    bench.report(1, 1, false);
    assert_eq!(serial(&bench), Some(10));
    bench.put(&traffic_file().replace("ns1 60 A 192.0.2.53", "ns1 60 A 192.0.2.54"));
    assert_eq!(
        serial(&bench),
        Some(11),
        "the serial in the file is unchanged, so the served serial is incremented"
    );
    bench.put(&traffic_file().replace("hostmaster 10", "hostmaster 2026112300"));
    assert_eq!(serial(&bench), Some(2_026_112_300));
    bench.put(&traffic_file().replace("hostmaster 10", "hostmaster 5"));
    assert_eq!(serial(&bench), Some(2_026_112_301), "never back");
}

#[test]
fn retry_returns_cached_reply_and_applies_once() {
    let mut bench = cluster();
    let (actor, proposal) = ("ann".to_owned(), weigh("fra", 5).into());
    let envelope = Envelope { client: 99, seq: 1, actor, caller: None, stamp_ms: 1, proposal };
    let first = bench.state.apply(100, &envelope);
    bench.done(weigh("fra", Some(6)));
    assert_eq!(bench.state.apply(200, &envelope), first);
    assert_eq!(bench.weight(), 6);
}

#[test]
fn config_with_stale_index_is_refused() {
    let mut bench = cluster();
    let seen = bench.state.config_index;
    let config = read(&traffic_file().replace("port = 80", "port = 81"));
    bench.report(1, 1, false);
    let put = |expect| {
        Command::PutConfig(PutConfig { expect: Some(expect), ..PutConfig::new(config.clone()) })
    };
    assert_eq!(bench.refused(put(seen - 1)).0, RefusalCode::Conflict);
    bench.done(put(seen));
}

#[test]
fn config_change_drops_obsolete_votes_and_health() {
    let mut bench = cluster();
    bench.report(1, 1, false);
    bench.put(&traffic_file().replace("192.0.2.1\"", "192.0.2.9\""));
    assert_eq!(
        bench.state_of("f1").0,
        EndpointState::Sick,
        "the last verdict stands until a new one"
    );
    assert!(bench.state.health.votes.is_empty());
    bench.put(&traffic_file().replace("monitor = \"m\"\n", ""));
    assert!(bench.state.health.agreed.is_empty());
}

#[test]
fn node_ids_are_never_reused() {
    let mut bench = cluster();
    bench.done(Command::RemoveNode(RemoveNode { id: 5 }));
    let put = PutNode { id: 5, record: record("n6") };
    bench.refused(Command::PutNode(put));
    assert_eq!(bench.done(Command::AddNode(record("n6"))), Some(6));
}

#[test]
fn state_round_trips_through_snapshot() {
    let mut bench = cluster();
    bench.report(1, 1, false);
    bench.done(weigh("fra", Some(5)));
    let bytes = bench.state.encode();
    let back = State::decode(&bytes).unwrap();
    assert_eq!(back, bench.state);
    assert_eq!(back.encode(), bytes);
    assert!(State::decode(&bytes[..bytes.len() - 1]).is_err());
    assert!(State::decode(&[&bytes[..], &[0]].concat()).is_err());
    assert!(State::decode(&[9]).is_err() && State::decode(&[5]).is_err());
}

#[test]
fn preconditions_are_checked_per_object() {
    let mut bench = cluster();
    let weigh = |weight: Option<u16>| weigh("fra", weight);
    let drain = |for_ms: Option<u64>| set_override(region("iad"), OverrideKind::Drain, for_ms);
    let if_seen = |seen: Option<Revision>, command: Command| Proposal {
        expect: Some(seen.into()),
        ..command.into()
    };
    let at = |reply: Reply| match reply {
        Reply::Done { revision, .. } => Ok(revision),
        Reply::Refused { code, .. } => Err(code),
    };
    // Two changes both require that the weight is unset. The first succeeds, and the second is refused as a conflict.
    let first = at(bench.send(if_seen(None, weigh(Some(10))))).unwrap();
    assert_eq!(at(bench.send(if_seen(None, weigh(Some(11))))), Err(RefusalCode::Conflict));
    assert_eq!(bench.weight(), 10);
    // Health reports, changes to other objects and refused commands cause no conflict.
    bench.report(1, 1, false);
    let drained = at(bench.send(if_seen(None, drain(Some(60_000))))).unwrap();
    let second = at(bench.send(if_seen(Some(first), weigh(Some(12))))).unwrap();
    assert_eq!(at(bench.send(if_seen(Some(first), weigh(Some(13))))), Err(RefusalCode::Conflict));
    assert_eq!(bench.weight(), 12);
    // A change without a precondition also updates the weight's revision, so a later change that expects the old
    // revision is a conflict. A cleared weight counts as never set.
    bench.done(weigh(Some(14)));
    assert_eq!(at(bench.send(if_seen(Some(second), weigh(Some(15))))), Err(RefusalCode::Conflict));
    bench.done(weigh(None));
    assert!(at(bench.send(if_seen(None, weigh(Some(16))))).is_ok());
    // An expired override counts as unset, so expecting its old revision is a conflict.
    bench.now_ms += 60_000;
    let again = bench.send(if_seen(Some(drained), drain(None)));
    assert_eq!(at(again), Err(RefusalCode::Conflict));
    assert!(at(bench.send(if_seen(None, drain(None)))).is_ok());
    // The precondition used for weights and overrides is invalid on a command that applies a configuration.
    assert_eq!(at(bench.send(if_seen(None, put(&traffic_file())))), Err(RefusalCode::Invalid));
}
