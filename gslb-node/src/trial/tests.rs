//! Tests the leader's trial builds with budgets that allow no growth, and checks the memory estimates against
//! measurements.

use gslb_api::Budget;
use gslb_model::document;
use gslb_state::command::{PutConfig, SetOverride};
use gslb_state::dnssec::SignedZone;
use gslb_state::history::RevertTarget;
use gslb_state::{Command, Generation, NodeRecord, Proposal, Revert};
use gslb_test_traffic::TrafficFile;
use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

use super::runner::rollback_warning;
use super::{Trials, *};
use crate::compiling::SharedCompiler;
use crate::config::BudgetConfig;
use crate::dnssec::keyring::Keyring;
use crate::probe::parse_config;

const AMPLE: BudgetConfig =
    BudgetConfig { memory_bytes: Some(u64::MAX), cpu: Duration::from_secs(120) };
const NO_MEMORY: BudgetConfig = BudgetConfig { memory_bytes: Some(1), ..AMPLE };

fn pass(budget: BudgetConfig, state: &State, proposal: impl Into<Proposal>) -> Result<(), Reply> {
    let tables = watch::Sender::new(GeoipTables::new(PlaceTable::empty()));
    let compiling = SharedCompiler::new(0);
    let trials = Trials::new(budget, &compiling, &tables, &Arc::default(), &Keyring::default());
    trials.gate()(state, &proposal.into())
}

#[track_caller]
fn refusal(result: Result<(), Reply>, expected: RefusalCode) -> String {
    match result {
        Err(Reply::Refused { code, message, .. }) if code == expected => message,
        other => panic!("{other:?}"),
    }
}

fn zone(name: &str, records: usize) -> String {
    let mut lines = "@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns\nns 60 A 192.0.2.53\n".to_owned();
    (0..records).for_each(|number| writeln!(lines, "host-{number} 60 A 192.0.2.1").unwrap());
    let mut file = TrafficFile::default();
    file.zone(name).records(lines);
    file.finish()
}

fn pools(count: usize) -> String {
    let mut file = TrafficFile::default();
    file.region("fra");
    for number in 0..count {
        // The endpoint is an inline table, so that the test of the parser's memory estimate covers that syntax.
        let endpoints =
            format!(r#"[{{ id = "e{number}", region = "fra", address = "192.0.2.1" }}]"#);
        file.pool(format!("p{number}")).value("endpoints", endpoints);
        file.name(format!("n{number}.g.example"), format!("p{number}"));
    }
    file.finish()
}

fn put(text: &str) -> Command {
    Command::PutConfig(PutConfig::new(parse_config(text)))
}

/// Returns the state after applying these traffic files at intervals of one second.
fn applied(texts: &[&str]) -> State {
    let empty = State { generation: Generation::NEWEST, ..State::default() };
    texts.iter().fold(empty, |state, text| {
        State { time_ms: state.time_ms + 1_000, ..state }.dry_run(put(text)).unwrap()
    })
}

fn revert(to: RevertTarget) -> Command {
    Command::Revert(Revert { to, expect: None, reason: String::new(), overrules: false })
}

#[test]
fn no_node_is_added_before_the_founder() {
    let node = NodeRecord { name: "n".into(), raft: "r:1".into(), api: "a:1".into() };
    let (mut state, command) = (State::default(), Command::AddNode(node.clone()));
    refusal(pass(AMPLE, &state, &command), RefusalCode::Conflict);
    Arc::make_mut(&mut state.nodes).insert(1, node);
    assert_eq!(pass(AMPLE, &state, &command), Ok(()));
}

#[test]
fn invalid_configuration_is_not_logged() {
    let state = State::default();
    assert_eq!(pass(AMPLE, &state, put("[[regions]]\nid = \"eu\"\n")), Ok(()));
    let outdated = PutConfig { expect: Some(7), ..PutConfig::new(parse_config("")) };
    refusal(pass(AMPLE, &state, Command::PutConfig(outdated)), RefusalCode::Conflict);
}

#[test]
fn ineffective_drain_is_not_logged() {
    let state = State::default().dry_run(put(&(zone("g.example", 0) + &pools(1)))).unwrap();
    let drain = Command::SetOverride(SetOverride {
        target: state.override_target("fra").unwrap(),
        kind: gslb_state::OverrideKind::Drain,
        reason: "test".to_owned(),
        for_ms: Some(60_000),
    });
    assert!(state.dry_run(&drain).is_ok());
    refusal(pass(AMPLE, &state, drain), RefusalCode::SafetyRule);
}

#[test]
fn refusal_names_the_growing_object() {
    let large = zone("large.example", 3_000);
    let state = applied(&[&large]);
    let grown = put(&(large + &zone("new.example", 1_000)));
    assert_eq!(pass(AMPLE, &state, &grown), Ok(()));
    let message = refusal(pass(NO_MEMORY, &state, grown), RefusalCode::Limit);
    assert!(message.contains("Largest costs: zone new.example. ("), "{message}");
    assert!(message.contains("Its serving data would take"), "{message}");
}

#[test]
fn change_that_is_no_costlier_passes_over_budget() {
    let text = zone("g.example", 1_000) + &pools(20);
    let state = applied(&[&text]);
    let readdressed = text.replace("192.0.2.1", "192.0.2.2");
    for next in [readdressed, zone("other.example", 500), String::new()] {
        assert_eq!(pass(NO_MEMORY, &state, put(&next)), Ok(()));
    }
    // The memory saved by removing records does not offset the cost of 1,000 pools.
    let costlier = zone("g.example", 0) + &pools(1_000);
    refusal(pass(NO_MEMORY, &state, put(&costlier)), RefusalCode::Limit);
}

#[test]
fn the_time_budget_stops_a_build() {
    let no_time = BudgetConfig { cpu: Duration::from_millis(1), ..AMPLE };
    let result = pass(no_time, &applied(&[]), put(&zone("slow.example", 20_000)));
    let message = refusal(result, RefusalCode::Limit);
    assert!(message.contains("of CPU time") && message.contains("[budget] cpu"), "{message}");
}

#[test]
fn undoing_an_older_apply_alone_is_no_rollback() {
    let state = applied(&[&zone("large.example", 1_000), "", &zone("other.example", 0)]);
    let removal = state.applied.iter().nth(1).unwrap().revision;
    // The undo would restore zone `large.example` alongside zone `other.example`. These zones were never served
    // together, so the undo does not count as a rollback. It is therefore subject to the budget, and is refused.
    refusal(pass(NO_MEMORY, &state, revert(RevertTarget::Undo(removal))), RefusalCode::Limit);
}

#[test]
fn rollback_warns_after_rollout_or_new_key() {
    let state = applied(&[&zone("large.example", 1_000), &zone("other.example", 0)]);
    let revisions: Vec<_> = state.applied.iter().map(|applied| applied.revision).collect();
    let later = State { time_ms: state.time_ms + 1_000, ..state.clone() };
    let (mut rolled_out, mut signed) = (later.clone(), later.clone());
    Arc::make_mut(&mut rolled_out.places).active.at_ms = later.time_ms;
    let key = SignedZone { since_ms: later.time_ms, ..SignedZone::default() };
    signed.dnssec = Arc::new([("other.example".parse().unwrap(), key)].into());
    for past in [RevertTarget::At(revisions[0]), RevertTarget::Undo(revisions[1])] {
        for state in [&state, &rolled_out, &signed] {
            assert_eq!(pass(NO_MEMORY, state, revert(past)), Ok(()));
        }
        assert_eq!(rollback_warning(&state, past), None);
        assert!(rollback_warning(&rolled_out, past).unwrap().contains("GeoIP data"));
        assert!(rollback_warning(&signed, past).unwrap().contains("a zone was signed"));
    }
}

#[test]
fn spare_signatures_grow_with_steered_names() {
    let signed = |count| {
        let dnssec = Arc::new([("g.example".parse().unwrap(), Default::default())].into());
        State { dnssec, ..applied(&[&(zone("g.example", 0) + &pools(count))]) }
    };
    let bytes = |before: &State, next: &State| spare_signatures::growth(before, next).peak_bytes;
    let one = bytes(&State::default(), &signed(1));
    assert!(one > 0);
    assert_eq!((bytes(&signed(10), &signed(30)), bytes(&signed(30), &signed(10))), (20 * one, 0));
}

#[test]
fn transfer_estimate_is_close_to_measured_peak() {
    for records in [3_000, 4_500] {
        let state = applied(&[&zone("g.example", records)]);
        let table = Arc::new(PlaceTable::empty());
        let build = || compare::build_from_scratch(&state, &table, Arc::default()).unwrap();
        let measured = run(Limits::NONE, build).cost.peak_bytes;
        let estimate: u64 =
            state.config.zones.values().map(|zone| transfers::zone_bytes(zone)).sum();
        assert!((measured..2 * measured).contains(&estimate), "{estimate} for {measured}");
    }
}

#[test]
fn parser_memory_estimate_covers_measured_peak() {
    let numbers = format!("a = [{}]", "1,".repeat(20_000));
    for text in [pools(500), zone("g.example", 5_000), numbers, "\n".repeat(50_000)] {
        let parse = || drop(document::input::DocumentParser::new(&text, None).parse());
        let announced = run(Limits { memory_bytes: 1_000, ..Limits::NONE }, parse).cost.peak_bytes;
        let parse = || drop(toml::de::DeTable::parse_recoverable(&text));
        let measured = run(Limits::NONE, parse).cost.peak_bytes;
        assert!((measured..3 * measured).contains(&announced), "{announced} for {measured}");
    }
}

#[test]
fn objects_of_similar_cost_are_one_cause() {
    let mut file = TrafficFile::extending(zone("g.example", 0) + &pools(1));
    for number in 1..50 {
        file.name(format!("n{number}.g.example"), "p0");
    }
    let text = file.finish();
    let names = (0..30).map(|number| (format!("steered name n{number}.g.example."), 100));
    let policies = (10..30).map(|number| (format!("policy y{number}"), 10));
    let objects: Vec<(String, u64)> =
        names.chain(policies).chain([("zone g.example.".to_owned(), 500)]).collect();
    let objects = objects.iter().map(|(object, amount)| (object.as_str(), *amount));
    let expected = [
        ("signing the 50 steered names of pool p0 in zone g.example.".to_owned(), 3_000),
        ("zone g.example.".to_owned(), 500),
        ("the sum of 20 objects such as policy y10".to_owned(), 200),
    ];
    assert_eq!(causes::ranked(objects, &parse_config(&text)), expected);
}

#[test]
fn out_of_memory_refusal_states_budget_and_limit() {
    let (before, next) = (State::default(), State::default());
    let (subject, purpose) = (Subject::Configuration, Purpose::Commit);
    let change = LargeChange { subject, before, next, purpose, is_exempt: false };
    let budget = ClusterBudget::for_node(
        "a",
        Budget { memory_bytes: 50 << 20, cpu_ms: 1_000, fixed_bytes: 0 },
    );
    let overrun = Overrun { stop: Stop::OutOfMemory, in_use_bytes: 0, cost: Cost::default() };
    let reply = overrun.refusal(&change, &budget, &Comparison::default());
    let message = refusal(Err(reply), RefusalCode::Limit);
    for part in
        ["node a allows 50.0 MiB", "no more memory (after the trial: limit ", "MiB reserved)"]
    {
        assert!(message.contains(part), "{message}");
    }
}
