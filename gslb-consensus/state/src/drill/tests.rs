//! Tests for every transition of the drill state machine, and for drills in `apply`.

use super::record::{Drill, End, Phase};
use super::{AbortDrill, MeasureDrill, Measurement, NoteDrill, Period, StartDrill, StopDrill};
use crate::bench::{
    Bench, drain, drill, endpoint, golden, in_pool, overriding, region, set_override, weigh,
};
use crate::command::PassTime;
use crate::{
    Command, EndpointState, Envelope, Generation, OverrideKind, RefusalCode, Revision, State,
    StateSource,
};
use gslb_test_traffic::TrafficFile;
use std::collections::BTreeMap;
use std::sync::Arc;

fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.region("fra");
    file.region("iad");
    file.region("sin");
    file.region("far");
    file.monitor("m", "tcp").port(80);
    file.pool("web").monitor("m");
    file.endpoint("f1", "fra").address("192.0.2.1");
    file.endpoint("f2", "fra").address("192.0.2.2");
    file.endpoint("i1", "iad").address("192.0.2.3");
    file.endpoint("s1", "sin").address("192.0.2.4");
    file.pool("mail").monitor("m");
    file.endpoint("m1", "iad").address("192.0.2.5");
    file.endpoint("m2", "sin").address("192.0.2.6");
    file.pool("lone");
    file.endpoint("l1", "far").address("192.0.2.7");
    file.finish()
}

pub(super) fn cluster() -> Bench {
    Bench::new(Generation::NEWEST, 1, &traffic_file())
}

impl Bench {
    /// Advances cluster time to `now_ms` and returns the share of its normal traffic that region `fra` still receives.
    pub(super) fn advance_to(&mut self, now_ms: u64) -> u16 {
        self.pass(now_ms - self.now_ms);
        self.kept_share("fra")
    }

    fn drill_report(&self) -> &Drill {
        self.state.drills.ended.back().unwrap()
    }

    fn drill_ended(&self) -> (End, &str) {
        let ended = self.drill_report().ended.as_ref().unwrap();
        (ended.how, &ended.reason)
    }
}

fn start() -> Command {
    Command::StartDrill(drill("fra"))
}

fn in_phase(phase: Phase) -> Drill {
    let at = Revision::default();
    let region = "fra".parse().unwrap();
    let ahead = super::plan::plan(0, 10_000, 2_000);
    let mut drill = Drill { ahead, ramp_ms: 2_000, ..Drill::minimal(1, region, None, 1_000) };
    let now_ms = match phase {
        Phase::RampingDown => 1_000,
        Phase::Holding => 2_000,
        Phase::Returning => 9_000,
        Phase::Ended => 10_000,
    };
    for step_ms in (0..=now_ms).step_by(500) {
        drill.advance(step_ms, at);
    }
    assert_eq!(drill.phase(), phase);
    drill
}

#[test]
fn drill_phase_transitions_match_diagram() {
    use Phase::{Ended, Holding, RampingDown, Returning};
    let at = Revision::default();
    let early = |drill: &mut Drill| drill.advance(drill.next_ms().unwrap_or(9) - 1, at);
    let step = |drill: &mut Drill| drill.advance(drill.next_ms().unwrap_or(9), at);
    let late = |drill: &mut Drill| drill.advance(99_999, at);
    let turn = |drill: &mut Drill| drill.turn_back("by ann".to_owned(), 5_000);
    let end = |drill: &mut Drill| drill.end(End::Aborted, "ill".to_owned(), 5_000, at);
    type Event<'e> = (&'e str, &'e dyn Fn(&mut Drill), [(Phase, u16); 3]);
    // Each case applies one event to three drills, which are ramping down, holding and returning. Their regions start
    // with 500, 0 and 500 per mille of their normal traffic. The expected result for each drill is its new phase and
    // its new traffic share.
    let table: [Event<'_>; 5] = [
        ("too early", &early, [(RampingDown, 500), (Holding, 0), (Returning, 500)]),
        ("a step", &step, [(Holding, 0), (Returning, 500), (Ended, 1_000)]),
        ("all are overdue", &late, [(Ended, 1_000); 3]),
        ("stop --ramp", &turn, [(Returning, 500), (Returning, 0), (Returning, 500)]),
        ("stop or abort", &end, [(Ended, 1_000); 3]),
    ];
    for (event, happens, expected) in table {
        for (phase, expected) in [RampingDown, Holding, Returning].into_iter().zip(expected) {
            let mut drill = in_phase(phase);
            happens(&mut drill);
            assert_eq!((drill.phase(), drill.keep), expected, "{event} while {phase}");
        }
    }
    // An ended drill no longer changes.
    for happens in [&early as &dyn Fn(&mut Drill), &step, &late] {
        let mut drill = in_phase(Ended);
        let before = drill.clone();
        happens(&mut drill);
        assert_eq!(drill, before);
    }
}

#[test]
fn drill_advances_with_cluster_time() {
    let mut bench = cluster();
    assert_eq!(bench.done(start()), Some(1));
    for (now_ms, kept) in
        [(1_999, 1_000), (2_000, 667), (3_000, 334), (3_999, 334), (4_000, 0), (8_999, 0)]
    {
        assert_eq!(bench.advance_to(now_ms), kept, "at {now_ms}");
    }
    assert_eq!(bench.state_of("f1"), (EndpointState::Drained, StateSource::Drill));
    assert_eq!(bench.state_of("i1").0, EndpointState::Up);
    assert_eq!(bench.state.next_expiry(), Some(9_000));
    // A duplicate or late `PassTime` does not take an extra step.
    assert_eq!(
        (bench.advance_to(9_000), bench.advance_to(9_000), bench.advance_to(10_999)),
        (333, 333, 666)
    );
    assert_eq!(bench.advance_to(11_000), 1_000);
    assert_eq!(bench.drill_ended(), (End::Completed, "as planned"));
    assert!(bench.state.drills.running.is_empty());
    assert_eq!(bench.state_of("f1"), (EndpointState::Up, StateSource::NoVerdictYet));
    assert_eq!(bench.state.next_expiry(), None);
    let steps: Vec<u16> = bench.drill_report().taken.iter().map(|step| step.keep).collect();
    assert_eq!(steps, [667, 334, 0, 333, 666, 1_000]);
    let changes: Vec<&str> = bench.state.audit.entries.iter().map(|e| e.change.as_str()).collect();
    for wanted in [
        "drill start fra",
        "drill 1: region fra gets 66.7 % of its traffic",
        "drill 1: region fra gets 0.0 % of its traffic",
        "drill 1 on region fra ended: completed, as planned",
    ] {
        assert!(changes.contains(&wanted), "{wanted}: {changes:?}");
    }
}

#[test]
fn overdue_drill_completes_after_restart() {
    let mut bench = cluster();
    bench.done(Command::StartDrill(StartDrill { ramp_ms: 0, ..drill("fra") }));
    assert_eq!(bench.kept_share("fra"), 0, "without a ramp it is out at once");
    // All nodes were stopped, and the next log entry arrives long after the end of the drill.
    let bytes = bench.state.encode();
    bench.state = State::decode(&bytes).unwrap();
    bench.now_ms = 3_600_000;
    bench.done(weigh("iad", 5));
    assert_eq!(bench.kept_share("fra"), 1_000);
    assert_eq!(bench.drill_ended().0, End::Completed);
}

#[test]
fn invalid_drill_is_refused_without_side_effects() {
    let mut bench = cluster();
    let with = |change: &dyn Fn(&mut StartDrill)| {
        let mut start = drill("fra");
        change(&mut start);
        Command::StartDrill(start)
    };
    bench.done(drain(region("sin")));
    type Case<'c> = (&'c dyn Fn(&mut StartDrill), RefusalCode, &'c str);
    let cases: [Case<'_>; 10] = [
        (&|s| s.region = "nowhere".parse().unwrap(), RefusalCode::NotFound, "no region nowhere"),
        (&|s| s.pool = Some("mail".parse().unwrap()), RefusalCode::NotFound, "no pool mail"),
        (&|s| s.reason = " ".into(), RefusalCode::Invalid, "needs a reason"),
        (&|s| s.for_ms = 999, RefusalCode::Invalid, "1s to 72h"),
        (&|s| s.for_ms = 72 * 3_600_000 + 1, RefusalCode::Invalid, "1s to 72h"),
        (&|s| s.ramp_ms = 5_001, RefusalCode::Invalid, "at most half"),
        (
            &|s| s.abort_if = Some("share(nowhere)>5%".parse().unwrap()),
            RefusalCode::NotFound,
            "abort-if names region nowhere",
        ),
        (&|s| s.region = "sin".parse().unwrap(), RefusalCode::Drill, "clear it first"),
        (&|s| s.region = "far".parse().unwrap(), RefusalCode::Drill, "no region of pool lone"),
        // A drill on region `iad` is refused, because pool `mail` would have only the drained region `sin` left.
        (&|s| s.region = "iad".parse().unwrap(), RefusalCode::Drill, "no region of pool mail"),
    ];
    for (change, code, reason) in cases {
        bench.refused_because(with(change), code, reason);
        assert_eq!(bench.state.drills.last_id, 0);
    }
    bench.vote(1, false, &["m1"]);
    let unhealthy = with(&|s| s.abort_if = Some("healthy(iad)<90%".parse().unwrap()));
    bench.refused_because(
        unhealthy,
        RefusalCode::Drill,
        "aborted at once: healthy(iad)<90%: it is 50%",
    );
}

#[test]
fn drilling_zero_weight_region_needs_no_alternative() {
    let pool = Some("mail".parse().unwrap());
    let drill = Command::StartDrill(StartDrill { pool, ..drill("iad") });
    let with_weights = |weights: &str| {
        let mut bench = cluster();
        bench.put(&traffic_file().replace("id = \"mail\"", &format!("id = \"mail\"\n{weights}")));
        bench.done(weigh("sin", 0));
        bench
    };
    with_weights("weights = { iad = 1, sin = 1 }").refused(&drill);
    with_weights("weights = { iad = 0, sin = 1 }").done(&drill);
}

#[test]
fn overlapping_drill_is_refused_and_reported() {
    let mut bench = cluster();
    bench.done(start());
    // A drill on region `iad` in pool `mail` is refused while the drill on region `fra` runs. Pool `mail` has no
    // endpoints in region `fra`, but both drills affect the traffic of region `iad`.
    let mail = Some("mail".parse().unwrap());
    let second = Command::StartDrill(StartDrill { pool: mail, ..drill("iad") });
    bench.refused_because(second, RefusalCode::Drill, "drill 1 is running on region fra");
    assert_eq!(bench.state.drills.running.len(), 1);
    bench.advance_to(20_000);
    let [refused] = &bench.drill_report().refused[..] else { panic!() };
    let refusal = (refused.actor.as_str(), refused.change.as_str());
    assert_eq!(refusal, ("ann", "drill start iad for pool mail"));
}

#[test]
fn conflicting_change_is_refused_or_aborts_drill() {
    let mut bench = cluster();
    bench.done(start());
    bench.advance_to(4_000);
    for disturbing in [weigh("fra", 5), drain(region("fra")), drain(in_pool("web", "fra"))] {
        bench.refused_because(disturbing, RefusalCode::Drill, "gslbctl drill stop 1");
    }
    // During the drill, other regions can still be changed and endpoints can be overridden. An endpoint of the drilled
    // region stays drained even if it is forced up.
    bench.done(weigh("iad", 5));
    let force = |kind| set_override(endpoint("f1"), kind, None);
    bench.done(force(OverrideKind::ForceUp));
    assert_eq!(bench.state_of("f1"), (EndpointState::Drained, StateSource::Drill));
    bench.done(force(OverrideKind::ForceDown));
    assert_eq!(bench.state_of("f1"), (EndpointState::ForcedDown, StateSource::OwnOverride));
    assert_eq!(bench.refused(overriding("", drain(region("fra")))).0, RefusalCode::Invalid);
    assert_eq!(bench.kept_share("fra"), 0, "the refused change ended nothing");
    bench.done(overriding("INC-1", drain(region("fra"))));
    assert_eq!(bench.drill_ended(), (End::Aborted, "overridden by ann: drain region fra"));
    assert_eq!(bench.kept_share("fra"), 1_000, "never both a drill and an override");
    assert_eq!(bench.state_of("f2"), (EndpointState::Drained, StateSource::RegionOverride));
    assert_eq!(bench.drill_report().refused.len(), 3);
}

#[test]
fn new_outage_elsewhere_aborts_drill() {
    let mut bench = cluster();
    let force_start = || overriding("INC-1", start());
    bench.vote(1, false, &["s1"]);
    bench.refused_because(start(), RefusalCode::Drill, "region sin is down in pool web: ");
    bench.done(force_start());
    bench.advance_to(4_000);
    // Failures in the drilled region, in a region that was already down or in another pool do not abort the drill.
    for endpoint in ["f1", "f2", "m1", "m2"] {
        bench.vote(1, false, &[endpoint]);
    }
    assert_eq!(bench.kept_share("fra"), 0);
    bench.vote(1, false, &["i1"]);
    assert_eq!(bench.kept_share("fra"), 1_000);
    assert_eq!(bench.drill_ended(), (End::Aborted, "region iad is down in pool web"));
    let last = bench.drill_report().taken.last().unwrap();
    assert_eq!((last.keep, last.revision), (1_000, bench.state.revision()));
    // A region that was down at the start and has recovered aborts the drill if it fails again.
    bench.vote(1, true, &["i1"]);
    bench.done(force_start());
    bench.advance_to(bench.now_ms + 4_000);
    bench.vote(1, true, &["s1"]);
    assert_eq!(bench.kept_share("fra"), 0);
    bench.vote(1, false, &["s1"]);
    assert_eq!(bench.drill_ended(), (End::Aborted, "region sin is down in pool web"));
    // Draining another region also aborts the drill.
    bench.vote(1, true, &["s1"]);
    bench.done(start());
    bench.advance_to(bench.now_ms + 4_000);
    bench.done(set_override(region("iad"), OverrideKind::Drain, None));
    assert_eq!(bench.drill_ended(), (End::Aborted, "region iad was taken out of pool web"));
}

#[test]
fn drill_requires_another_region_above_min_healthy() {
    let halves = traffic_file().replacen(
        "monitor = \"m\"\n",
        "monitor = \"m\"\nmin_healthy = \"100%\"\n",
        1,
    );
    let halves = halves.replace("id = \"i1\"\nregion = \"iad\"", "id = \"i1\"\nregion = \"sin\"");
    let started = || {
        let mut bench = cluster();
        bench.put(&halves);
        bench.done(start());
        bench.advance_to(4_000);
        bench
    };
    // With `min_healthy` at 100 %, the loss of one of two endpoints takes the region down.
    let mut bench = started();
    bench.vote(1, false, &["i1"]);
    assert_eq!(bench.drill_ended(), (End::Aborted, "region sin is down in pool web"));
    let reason = "without region fra, no region of pool web is up";
    assert_eq!(bench.refused(start()), (RefusalCode::Drill, reason.to_owned()));
    // Start a drill while the only alternative region is up because of a timed override. The drill must abort when the
    // override expires.
    bench.done(set_override(endpoint("i1"), OverrideKind::ForceUp, 5_000));
    bench.done(start());
    let reason = "region sin is down in pool web";
    assert_eq!(bench.advance_to(bench.now_ms + 4_999), 0);
    // Advance cluster time to the override's expiry with a retry of an already applied command. Even a retry must abort
    // the drill.
    let (seq, stamp_ms) = (bench.state.index, bench.now_ms + 1);
    let (actor, proposal) = (String::new(), Command::PassTime(PassTime {}).into());
    let again = Envelope { client: 7, seq, actor, caller: None, stamp_ms, proposal };
    bench.state.apply(seq + 1, &again);
    assert_eq!(bench.kept_share("fra"), 1_000);
    assert_eq!(bench.drill_ended(), (End::Aborted, reason));
}

#[test]
fn drill_aborts_on_condition_or_region_removal() {
    let mut bench = cluster();
    let abort_if = Some("healthy(sin)<100%".parse().unwrap());
    bench.done(Command::StartDrill(StartDrill { abort_if, ..drill("fra") }));
    bench.vote(1, false, &["m2"]);
    assert_eq!(bench.drill_ended(), (End::Aborted, "healthy(sin)<100%: it is 50%"));
    let pool = Some("web".parse().unwrap());
    bench.done(Command::StartDrill(StartDrill { pool, ..drill("fra") }));
    bench.put(&traffic_file().replace("region = \"fra\"", "region = \"iad\""));
    assert_eq!(bench.drill_ended(), (End::Aborted, "pool web in region fra is no longer declared"));
}

#[test]
fn drill_stops_immediately_or_by_ramp() {
    let mut bench = cluster();
    let stop = |id, ramp| Command::StopDrill(StopDrill { id, ramp, reason: "enough".into() });
    bench.done(start());
    bench.advance_to(4_000);
    bench.done(stop(1, false));
    assert_eq!(
        (bench.kept_share("fra"), bench.drill_ended()),
        (1_000, (End::Stopped, "by ann: enough"))
    );
    assert_eq!(bench.refused(stop(1, false)).0, RefusalCode::NotFound);
    bench.done(start());
    bench.advance_to(7_000);
    assert_eq!(bench.kept_share("fra"), 0);
    bench.done(stop(2, true));
    assert_eq!(
        (bench.kept_share("fra"), bench.advance_to(8_000), bench.advance_to(9_000)),
        (0, 333, 666)
    );
    assert_eq!(bench.advance_to(10_000), 1_000);
    assert_eq!(bench.drill_ended(), (End::Stopped, "by ann: enough"));
    assert_eq!(bench.state.drills.ended.len(), 2);
}

#[test]
fn stale_abort_is_refused() {
    let mut bench = cluster();
    bench.done(start());
    bench.advance_to(2_000);
    let abort = |taken| Command::AbortDrill(AbortDrill { id: 1, taken, reason: "too much".into() });
    assert_eq!(bench.refused(abort(0)).0, RefusalCode::Conflict);
    assert_eq!(bench.kept_share("fra"), 667);
    bench.done(abort(1));
    assert_eq!(bench.drill_ended(), (End::Aborted, "too much"));
    assert_eq!(bench.refused(abort(1)).0, RefusalCode::NotFound);
}

#[test]
fn audit_hash_detects_modified_report() {
    let mut bench = cluster();
    bench.done(Command::StartDrill(StartDrill { ramp_ms: 0, ..drill("fra") }));
    let note = |step| {
        let (served_ms, shares) = (BTreeMap::from([(1, 7)]), BTreeMap::new());
        Command::NoteDrill(NoteDrill { id: 1, step, served_ms, shares })
    };
    bench.done(note(0));
    assert_eq!(bench.refused(note(0)).0, RefusalCode::Conflict, "noted once");
    bench.advance_to(20_000);
    let hash_matches = |bench: &Bench| {
        let report = bench.drill_report();
        let entry = bench.state.audit.entries.iter().find(|e| e.number == report.record).unwrap();
        entry.after == report.report_hash()
    };
    assert!(hash_matches(&bench));
    // Adding a step's result after the drill has ended writes a new report hash to the audit trail.
    let first = bench.drill_report().record;
    bench.done(note(1));
    assert!(hash_matches(&bench) && bench.drill_report().record > first);
    let ended = bench.state.audit.entries.iter().filter(|e| e.change.contains(" ended: "));
    assert_eq!(ended.count(), 1, "it ends once, whatever is noted later");
    assert_eq!(bench.refused(note(2)).0, RefusalCode::Conflict);
    assert_eq!(bench.state.audit.verify(), Ok(()));
    let changes: [fn(&mut Drill); 4] = [
        |d| d.owner.push('x'),
        |d| d.taken[0].at_ms += 1,
        |d| d.taken[1].note = None,
        |d| d.ended.as_mut().unwrap().how = End::Stopped,
    ];
    for change in changes {
        let mut forged = Bench { state: bench.state.clone(), ..Bench::empty(Generation::NEWEST) };
        let drills = Arc::make_mut(&mut forged.state.drills);
        change(Arc::make_mut(drills.ended.back_mut().unwrap()));
        assert!(!hash_matches(&forged));
    }
}

#[test]
fn each_ended_period_is_measured_once_and_sealed() {
    let mut bench = cluster();
    bench.done(Command::StartDrill(StartDrill { ramp_ms: 0, ..drill("fra") }));
    let measure = |period| {
        let answers = BTreeMap::from([("iad".parse().unwrap(), 120)]);
        let secondaries = vec!["ns2".to_owned()];
        let measurement = Measurement { answers, secondaries, ..Measurement::default() };
        Command::MeasureDrill(MeasureDrill { id: 1, period, measurement })
    };
    bench.done(measure(Period::MinuteBefore));
    for period in [Period::MinuteBefore, Period::Step(0)] {
        assert_eq!(bench.refused(measure(period)).0, RefusalCode::Conflict, "{period:?}");
    }

    bench.advance_to(20_000);
    let first_seal = bench.drill_report().report_hash();
    bench.done(measure(Period::Step(0)));
    let report = bench.drill_report();
    let record = bench.state.audit.entries.iter().find(|entry| entry.number == report.record);
    assert_eq!(record.unwrap().after, report.report_hash());
    assert_ne!(report.report_hash(), first_seal);
    assert_eq!(report.unmeasured_periods().count(), 0);
    assert_eq!(crate::State::decode(&bench.state.encode()).unwrap(), bench.state);
}

#[test]
fn drill_that_started_before_the_upgrade_is_never_measured() {
    let mut bench = cluster();
    bench.state.generation = Generation::NINETEENTH;
    bench.done(start());
    bench.advance_to(60_000);
    bench.state.generation = Generation::NEWEST;
    assert_eq!(bench.drill_report().unmeasured_periods().count(), 0);
}

#[test]
fn only_the_last_reports_are_kept() {
    use gslb_model::limits::DRILL_REPORTS_MAX;
    let mut bench = cluster();
    for number in 0..=DRILL_REPORTS_MAX as u64 {
        bench.done(start());
        bench.advance_to(1_000 + (number + 1) * 20_000);
    }
    let ids: Vec<u64> = bench.state.drills.ended.iter().map(|drill| drill.id).collect();
    assert_eq!(ids, (2..=DRILL_REPORTS_MAX as u64 + 1).collect::<Vec<_>>());
}

#[test]
fn the_bytes_of_the_commands_are_golden() {
    golden(overriding("x", weigh("fra", 7)), 82, b"\x01x\x02\x00\x03fra\x00\x01\x07\x00");
    let start = StartDrill {
        pool: Some("web".parse().unwrap()),
        abort_if: Some("share(iad)>60% or healthy(sin)<5%".parse().unwrap()),
        reason: "r".to_owned(),
        due: Some(("w".to_owned(), 5)),
        for_ms: 9,
        ramp_ms: 3,
        ..drill("fra")
    };
    let body =
        b"\x03fra\x01\x03web\x09\x03\x01\x02\x00\x03iad\x3c\x01\x03sin\x05\x01r\x01\x01w\x05";
    golden(Command::StartDrill(start), 83, body);
    let stop = StopDrill { id: 3, ramp: true, reason: "r".to_owned() };
    golden(Command::StopDrill(stop), 84, b"\x03\x01\x01r");
    golden(
        Command::AbortDrill(AbortDrill { id: 3, taken: 2, reason: "w".into() }),
        85,
        b"\x03\x02\x01w",
    );
    let (served_ms, shares) =
        (BTreeMap::from([(1, 7)]), BTreeMap::from([("fra".parse().unwrap(), 5)]));
    let note = NoteDrill { id: 3, step: 2, served_ms, shares };
    golden(Command::NoteDrill(note), 86, b"\x03\x02\x01\x01\x07\x01\x03fra\x05");
}
