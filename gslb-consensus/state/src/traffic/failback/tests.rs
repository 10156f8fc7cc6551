//! Tests for which regions await a manual failback after each kind of change.

use crate::addresses::{AddressReport, Subject};
use crate::bench::{
    Bench, clear, drain, endpoint, golden, put, record, region, set_override, weigh,
};
use crate::command::ReportProbes;
use crate::history::{Revert, RevertTarget, Rollback};
use crate::hosts::PutHosts;
use crate::served::{Contact, Facts, Failure, OwnResult, Survivor};
use crate::{Command, Generation, OverrideKind, Proposal, RefusalCode, Reply, Report, Resume};
use gslb_test_traffic::TrafficFile;

pub(super) fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("g.example").records(
        "@ 60 SOA ns1 hostmaster 10 3600 600 86400 60\n\
         @ 60 NS ns1\n\
         ns1 60 A 192.0.2.53\n",
    );
    file.region("fra");
    file.region("iad");
    file.region("sin");
    file.monitor("m", "icmp").cooldown("0ms");
    file.pool("web").monitor("m").string("brake", "off");
    file.endpoint("f1", "fra").address("192.0.2.1");
    file.endpoint("i1", "iad").address("192.0.2.2");
    file.endpoint("s1", "sin").address("192.0.2.3");
    file.policy("order");
    file.filter("failover").strings("order", ["fra", "iad"]).string("resume", "manual");
    file.name("www.g.example", "web").policy("order");
    file.finish()
}

/// Builds a cluster in which one second passes before each command.
fn cluster() -> Bench {
    let mut bench = Bench { now_ms: 0, tick_ms: 1_000, ..Bench::empty(Generation::NEWEST) };
    bench.done(Command::AddNode(record("n")));
    bench.put(&traffic_file());
    bench
}

fn all_up() -> Bench {
    let mut bench = cluster();
    bench.votes(&[("f1", true), ("i1", true), ("s1", true)]);
    bench
}

impl Bench {
    /// Sends the given verdicts in one report from the only node.
    pub(super) fn votes(&mut self, votes: &[(&str, bool)]) {
        let changes = votes.iter().map(|(id, up)| (id.parse().unwrap(), *up, String::new()));
        let (changes, seq) = (changes.collect(), self.state.index + 1);
        self.done(Command::ReportHealth(Report { node: 1, incarnation: 1, seq, changes }));
    }

    /// Returns the regions that await failback and their failover times.
    fn waiting_since(&self) -> Vec<(&str, u64)> {
        let left = self.state.awaiting_failback.iter();
        left.map(|((_, region), at)| (region.as_str(), *at)).collect()
    }

    pub(super) fn waiting(&self) -> Vec<&str> {
        self.waiting_since().into_iter().map(|(region, _)| region).collect()
    }
}

pub(super) fn resume(region: &str, pool: Option<&str>) -> Command {
    let (region, pool) = (region.parse().unwrap(), pool.map(|pool| pool.parse().unwrap()));
    Command::Resume(Resume {
        as_standby: false,
        app: None,
        region,
        pool,
        reason: "INC-1".to_owned(),
    })
}

#[test]
fn failed_over_region_waits_until_resumed() {
    let mut bench = all_up();
    assert!(bench.waiting().is_empty());
    let fra = resume("fra", None);
    bench.refused_because(&fra, RefusalCode::NotFound, "is not waiting for failback");
    // A region that is not listed in the policy's failover order never awaits failback.
    bench.votes(&[("f1", false), ("s1", false)]);
    let since_ms = bench.state.time_ms;
    assert_eq!(bench.waiting_since(), [("fra", since_ms)]);
    bench.refused_because(fra, RefusalCode::Conflict, "still down in pool web");
    bench.votes(&[("f1", true)]);
    bench.votes(&[("f1", false)]);
    assert_eq!(
        bench.waiting_since(),
        [("fra", since_ms)],
        "the time of the first failover is kept"
    );
    bench.votes(&[("f1", true)]);
    bench.refused_because(resume("fra", Some("app")), RefusalCode::NotFound, "of pool app");
    bench.done(resume("fra", Some("web")));
    assert!(bench.waiting().is_empty());
    let entry = bench.last_audit_entry();
    assert_eq!((entry.change.as_str(), entry.reason.as_str()), ("resume fra --pool web", "INC-1"));
    assert_eq!(entry.before, "waiting for failback in web");
    assert_eq!(entry.after, "not waiting for failback");
}

#[test]
fn resume_uses_slow_start_if_region_had_no_traffic() {
    let slow = traffic_file().replace("brake = \"off\"", "brake = \"off\"\nslow_start = \"10s\"");
    let unordered_name = "[[names]]\nname = \"all.g.example\"\npool = \"web\"\n";
    for (text, kept) in
        [(slow.clone(), 100), (slow + unordered_name, 1_000), (traffic_file(), 1_000)]
    {
        let mut bench = cluster();
        bench.put(&text);
        bench.votes(&[("f1", true), ("i1", true)]);
        bench.votes(&[("f1", false)]);
        bench.votes(&[("f1", true)]);
        // Send 11 reports, each of which advances the clock by one second. Any slow start caused by the recovery is
        // then over.
        (0..11).for_each(|_| bench.votes(&[("i1", true)]));
        assert_eq!(bench.kept_share("fra"), 1_000);
        bench.done(resume("fra", None));
        assert_eq!(bench.kept_share("fra"), kept, "{text}");
    }
}

#[test]
fn no_failover_without_an_alternative() {
    let mut bench = all_up();
    bench.votes(&[("f1", false), ("i1", false), ("s1", false)]);
    assert!(bench.waiting().is_empty());
    // Region `iad` recovers first, and takes the traffic once `fra` has had its time to recover.
    bench.votes(&[("i1", true)]);
    bench.pass(25_000);
    assert!(bench.waiting().is_empty());
    bench.pass(5_000);
    assert_eq!(bench.waiting(), ["fra"]);
}

#[test]
fn briefly_failed_standby_stays_available() {
    let mut bench = all_up();
    bench.votes(&[("i1", false)]);
    assert!(bench.waiting().is_empty(), "fra served all the time");
    bench.votes(&[("i1", true)]);
    let since_ms = 1_000 * (bench.state.index + 1);
    bench.votes(&[("f1", false)]);
    assert_eq!(bench.waiting_since(), [("fra", since_ms)]);
}

#[test]
fn standby_fails_over_while_primary_is_drained() {
    let mut bench = all_up();
    bench.done(set_override(region("fra"), OverrideKind::Drain, None));
    bench.votes(&[("i1", false)]);
    bench.votes(&[("i1", true)]);
    assert_eq!(bench.waiting(), ["iad"]);
}

#[test]
fn overrides_take_precedence_over_probes_for_failback() {
    // An operator forces up a region whose probes are wrong.
    let mut bench = all_up();
    bench.done(set_override(region("fra"), OverrideKind::ForceUp, None));
    bench.votes(&[("f1", false)]);
    assert!(bench.waiting().is_empty());
    // If a region fails over first and is forced up afterwards, only generation 18 refuses a failback to it.
    let mut bench = all_up();
    bench.votes(&[("f1", false)]);
    bench.refused_because(resume("fra", None), crate::RefusalCode::Conflict, "force fra up");
    bench.done(set_override(region("fra"), OverrideKind::ForceUp, None));
    bench.state.generation = Generation::EIGHTEENTH;
    bench.refused_because(
        resume("fra", None),
        crate::RefusalCode::Conflict,
        "according to its probes",
    );
    bench.state.generation = Generation::NEWEST;
    bench.done(resume("fra", None));
    // A region that is rebooted while drained does not await failback.
    bench.done(set_override(region("iad"), OverrideKind::Drain, None));
    bench.votes(&[("i1", false)]);
    assert!(bench.waiting().is_empty());
}

#[test]
fn zero_weight_standby_takes_and_keeps_traffic() {
    let mut bench = cluster();
    bench.put(&traffic_file().replace("id = \"iad\"", "id = \"iad\"\nweight = 0"));
    bench.votes(&[("f1", true), ("i1", true), ("s1", false)]);
    bench.votes(&[("f1", false)]);
    bench.votes(&[("f1", true)]);
    bench.votes(&[("s1", false)]);
    assert_eq!(bench.waiting(), ["fra"]);
}

#[test]
fn region_that_must_serve_stops_waiting() {
    let mut bench = cluster();
    bench.votes(&[("f1", true), ("i1", true), ("s1", false)]);
    bench.votes(&[("f1", false)]);
    bench.votes(&[("f1", true)]);
    assert_eq!(bench.waiting(), ["fra"]);
    // No other region is up, so region `fra` serves again. It keeps serving after region `iad` recovers.
    bench.votes(&[("i1", false)]);
    assert!(bench.waiting().is_empty());
    bench.votes(&[("i1", true)]);
    assert!(bench.waiting().is_empty());
    // Region `fra` also stops waiting if region `iad` fails while region `sin` is healthy but drained.
    bench.votes(&[("f1", false)]);
    bench.votes(&[("f1", true), ("s1", true)]);
    bench.done(set_override(region("sin"), OverrideKind::Drain, None));
    assert_eq!(bench.waiting().len(), 1);
    bench.votes(&[("i1", false)]);
    assert!(bench.waiting().is_empty());
}

#[test]
fn stand_in_for_drained_regions_keeps_waiting() {
    let mut bench = all_up();
    bench.votes(&[("f1", false)]);
    bench.votes(&[("f1", true)]);
    for id in ["iad", "sin"] {
        bench.done(set_override(region(id), OverrideKind::Drain, None));
    }
    // While the other regions are drained, region `fra` keeps awaiting failback, even if a drained region fails and
    // recovers.
    bench.votes(&[("s1", true)]);
    bench.votes(&[("i1", false)]);
    bench.votes(&[("i1", true)]);
    assert_eq!(bench.waiting(), ["fra"]);
    bench.done(clear(region("iad")));
    assert_eq!(bench.waiting(), ["fra"]);
}

#[test]
fn waiting_region_of_zero_weight_comes_last() {
    let pool = "id = \"web\"\nweights = { fra = 0, iad = 1, sin = 1 }";
    let without_share = put(&traffic_file().replace("id = \"web\"", pool));
    [weigh("fra", 0), without_share].into_iter().for_each(comes_last);
}

fn comes_last(without_weight: Command) {
    let mut bench = all_up();
    bench.votes(&[("f1", false), ("i1", false)]);
    bench.votes(&[("f1", true), ("i1", true)]);
    assert_eq!(bench.waiting(), ["fra", "iad"]);
    bench.done(without_weight);
    bench.votes(&[("s1", false)]);
    assert_eq!(bench.waiting(), ["fra"]);
}

#[test]
fn region_restarted_while_drained_returns_automatically() {
    for is_up_first in [true, false] {
        let mut bench = all_up();
        bench.done(set_override(region("fra"), OverrideKind::Drain, None));
        bench.votes(&[("f1", false)]);
        if is_up_first {
            bench.votes(&[("f1", true)]);
        }
        bench.done(clear(region("fra")));
        bench.votes(&[("i1", true)]);
        bench.votes(&[("f1", true)]);
        assert!(bench.waiting().is_empty(), "{is_up_first}");
        // A later failure without a drain causes a failover.
        bench.votes(&[("f1", false)]);
        assert_eq!(bench.waiting().len(), 1);
    }
}

#[test]
fn failover_is_recorded_when_alternative_returns() {
    let mut bench = all_up();
    for id in ["iad", "sin"] {
        bench.done(set_override(region(id), OverrideKind::Drain, None));
    }
    bench.votes(&[("f1", false)]);
    assert!(bench.waiting().is_empty());
    bench.done(clear(region("iad")));
    let since_ms = bench.state.time_ms;
    assert_eq!(bench.waiting_since(), [("fra", since_ms)]);
    bench.votes(&[("f1", true)]);
    assert_eq!(bench.waiting_since(), [("fra", since_ms)]);
}

/// Returns every vote, override, resume and weight command that can change which region takes the traffic.
fn all_changes() -> Vec<Command> {
    let vote = |id: &str, up| {
        let changes = vec![(id.parse().unwrap(), up, String::new())];
        Command::ReportHealth(Report { node: 1, incarnation: 1, seq: 0, changes })
    };
    let votes = ["f1", "i1", "s1"].into_iter().flat_map(|id| [vote(id, false), vote(id, true)]);
    let of_region = |id: &str| {
        [
            set_override(region(id), OverrideKind::Drain, None),
            set_override(region(id), OverrideKind::ForceUp, None),
            weigh(id, 0),
            weigh(id, None),
            resume(id, None),
            clear(region(id)),
        ]
    };
    votes.chain(["fra", "iad", "sin"].into_iter().flat_map(of_region)).collect()
}

#[test]
fn config_change_drops_obsolete_failback_entries() {
    for text in [
        traffic_file().replace("resume = \"manual\"", ""),
        traffic_file().replace("policy = \"order\"", ""),
        traffic_file().replace("order = [\"fra\", \"iad\"]", "order = [\"iad\"]"),
    ] {
        let mut bench = cluster();
        bench.votes(&[("f1", true), ("i1", true)]);
        bench.votes(&[("f1", false)]);
        assert_eq!(bench.waiting().len(), 1);
        bench.put(&traffic_file());
        assert_eq!(bench.waiting().len(), 1);
        bench.put(&text);
        assert!(bench.waiting().is_empty(), "{text}");
    }
}

#[test]
fn the_bytes_of_the_command_are_golden() {
    let pool = Some("web".parse().unwrap());
    let resume = Resume {
        as_standby: false,
        app: None,
        region: "fra".parse().unwrap(),
        pool,
        reason: "x".to_owned(),
    };
    let command = Command::Resume(resume);
    golden(command, 90, b"\x03fra\x01\x03web\x01x");
}

/// Returns a file whose pool `dual` has an IPv4 and an IPv6 address in `fra` and in `iad`.
fn dual_stack(is_alias: bool) -> String {
    let mut file = TrafficFile::extending(traffic_file());
    file.pool("dual").monitor("m").string("brake", "off");
    if is_alias {
        file.endpoint("fa", "fra").alias("lb.example.net");
    } else {
        file.endpoint("f4", "fra").address("192.0.2.4");
        file.endpoint("f6", "fra").address("2001:db8::4");
    }
    file.endpoint("i4", "iad").address("192.0.2.5");
    file.endpoint("i6", "iad").address("2001:db8::5");
    file.name("dual.g.example", "dual").policy("order");
    file.finish()
}

#[test]
fn loss_of_ipv4_alone_awaits_failback() {
    for (generation, failed, waits) in [
        (Generation::NEWEST, &["f4"][..], true),
        (Generation::NEWEST, &["f6"], false),
        (Generation::NEWEST, &["i4", "f4"], false),
        (Generation::FIFTEENTH, &["f4"], false),
    ] {
        let mut bench = Bench::new(generation, 1, &dual_stack(false));
        bench.votes(&[("f4", true), ("f6", true), ("i4", true)]);
        failed.iter().for_each(|id| bench.votes(&[(id, false)]));
        if waits {
            bench.refused_because(resume("fra", None), RefusalCode::Conflict, "still down");
        }
        failed.iter().rev().for_each(|id| bench.votes(&[(id, true)]));
        assert_eq!(bench.waiting() == ["fra"], waits, "{generation} {failed:?}");
        assert!(bench.state.is_up_to_date());
    }
}

#[test]
fn drain_of_the_ipv4_endpoint_needs_no_failback() {
    let mut bench = Bench::new(Generation::NEWEST, 1, &dual_stack(false));
    bench.votes(&[("f4", true), ("f6", true), ("i4", true)]);
    bench.done(drain(endpoint("f4")));
    bench.votes(&[("f4", false), ("f6", false)]);
    bench.done(clear(endpoint("f4")));
    bench.votes(&[("f4", true), ("f6", true)]);
    assert!(bench.waiting().is_empty());
}

#[test]
fn alias_without_address_verdicts_keeps_its_region_active() {
    let text = dual_stack(false).replace("address = \"2001:db8::4\"", "alias = \"lb.example.net\"");
    let mut bench = Bench::new(Generation::NEWEST, 1, &text);
    let hosts = [("lb.example.net".parse().unwrap(), Some(vec![[192, 0, 2, 9].into()]))].into();
    bench.done(Command::PutHosts(PutHosts { hosts }));
    bench.votes(&[("f4", false), ("f6", true), ("i4", true)]);
    assert!(bench.waiting().is_empty());
}

#[test]
fn failback_needs_ipv4_even_if_the_standby_has_lost_it_too() {
    let mut bench = Bench::new(Generation::NEWEST, 1, &dual_stack(false));
    bench.votes(&[("f4", false), ("f6", true), ("i4", true)]);
    bench.votes(&[("i4", false)]);
    assert_eq!(bench.waiting(), ["fra"]);
    bench.refused_because(resume("fra", None), RefusalCode::Conflict, "still down");
}

#[test]
fn loss_of_the_ipv4_address_of_an_alias_awaits_failback() {
    let mut bench = Bench::new(Generation::NEWEST, 1, &dual_stack(true));
    let [v4, v6] = ["192.0.2.4", "2001:db8::4"].map(|text| text.parse().unwrap());
    let hosts = [("lb.example.net".parse().unwrap(), Some(vec![v4, v6]))].into();
    bench.done(Command::PutHosts(PutHosts { hosts }));
    bench.votes(&[("fa", true), ("i4", true)]);
    for (address, up, waiting) in [(v6, true, 0), (v4, true, 0), (v4, false, 1), (v4, true, 1)] {
        let report =
            Report { node: 1, incarnation: 1, seq: bench.state.index + 1, changes: vec![] };
        let vote = AddressReport {
            degraded: None,
            endpoint: "fa".parse().unwrap(),
            address,
            up,
            reason: "x".into(),
        };
        let probes = ReportProbes::new(&bench.state, report, [].into(), vec![vote]);
        bench.done(Command::ReportProbes(probes));
        assert_eq!(bench.waiting().len(), waiting, "{address} {up}");
    }
    bench.done(resume("fra", None));

    // Without a quorum, a node's own verdict on the address has the same effect.
    let failed = OwnResult::from(crate::health::CheckOutcome::Fails(Failure::Refusal, None));
    let results = [(Subject::at(&"fa".parse().unwrap(), v4), failed)].into();
    let (mut survivor, contact) =
        (Survivor::default(), Contact { is_lost: true, ..Contact::default() });
    survivor.advance(&bench.state, Facts { node: 1, results, contact, ..Facts::default() });
    assert_eq!(survivor.changes.awaiting_failback.len(), 1);
}

#[test]
fn undo_and_rollback_keep_a_later_failover() {
    let cases: [(_, _, _, &[&str]); 3] = [
        ("\"web\"", "\"db\"", "f1", &["fra"]),
        ("\"fra\"", "\"eu\"", "f1", &["fra"]),
        ("\"fra\", \"iad\"", "\"iad\", \"sin\", \"fra\"", "i1", &["fra", "iad"]),
    ];
    for (from, to, failed, waiting) in cases {
        for (generation, is_automatic) in
            [(Generation::NEWEST, false), (Generation::NEWEST, true), (Generation::SIXTEENTH, true)]
        {
            let mut bench = all_up();
            bench.state.generation = generation;
            let mut apply = Proposal::from(put(&traffic_file().replace(from, to)));
            apply.details.rollback = is_automatic.then_some(Rollback::After(60_000));
            bench.done(apply);
            let to = RevertTarget::Undo(bench.state.revision());
            bench.votes(&[(failed, false)]);
            bench.votes(&[(failed, true)]);
            bench.pass(60_000);
            let undo = Command::Revert(Revert {
                to,
                expect: None,
                reason: String::new(),
                overrules: false,
            });
            bench.done(bench.state.due_rollbacks().pop().unwrap_or(undo.into()));
            assert_eq!(bench.waiting() == waiting, generation == Generation::NEWEST, "{from}");
        }
    }
}

mod long {
    use super::*;

    /// The failback state must be complete after each command. Otherwise it would depend on when the next unrelated report
    /// arrives.
    #[test]
    fn failback_state_is_current_after_any_three_changes() {
        let mut first = all_up();
        first.votes(&[("f1", false)]);
        let (mut states, changes) = (vec![all_up().state, first.state], all_changes());
        for _ in 0..3 {
            let all = std::mem::take(&mut states);
            for (state, command) in all.iter().flat_map(|s| changes.iter().map(move |c| (s, c))) {
                let mut command = command.clone();
                let now_ms = state.time_ms;
                let mut bench =
                    Bench { state: state.clone(), now_ms, ..Bench::empty(Generation::NEWEST) };
                if let Command::ReportHealth(report) = &mut command {
                    report.seq = state.index + 1;
                }
                if matches!(bench.send(&command), Reply::Refused { .. }) {
                    continue;
                }
                assert!(bench.state.is_up_to_date(), "after {command:?}");
                states.push(bench.state);
            }
        }
        assert!(states.len() > 1_000, "{}", states.len());
    }
}
