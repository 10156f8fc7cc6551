//! Tests of splits.

use super::{SplitPool, SplitTo, format_weights};
use crate::bench::{Bench, rule, weigh};
use crate::command::SetWeight;
use crate::{Command, Generation, RefusalCode, State};
use gslb_model::limits::OVERRIDE_MS_MAX;

const FILE: &str = r#"
regions = [{ id = "new" }, { id = "old" }, { id = "spare", weight = 0 }]
zones = [{ name = "g.example", records = "@ 60 SOA ns1 host 1 3600 600 86400 60\n@ 60 NS ns.example.net." }]
names = [{ name = "www.g.example", pool = "web" }]
[[pools]]
id = "web"
weights = { old = 100, new = 0, spare = 0 }
endpoints = [
    { id = "o1", region = "old", address = "192.0.2.1" },
    { id = "n1", region = "new", address = "192.0.2.2" },
    { id = "s1", region = "spare", address = "192.0.2.3" },
]
"#;
const DECLARED: &str = "new=0 old=100 spare=0";

fn bench() -> Bench {
    Bench::new(Generation::NEWEST, 1, FILE)
}

fn command(to: SplitTo) -> Command {
    Command::SplitPool(SplitPool { pool: "web".parse().unwrap(), to, reason: String::new() })
}

fn split_for(text: &str, for_ms: Option<u64>) -> Command {
    let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
    let weights = pairs.map(|(id, weight)| (id.parse().unwrap(), weight.parse().unwrap()));
    command(SplitTo::Weights { weights: weights.collect(), for_ms })
}

fn split(text: &str) -> Command {
    split_for(text, None)
}

fn weights(bench: &Bench) -> String {
    format_weights(bench.state.pool_weights(&bench.state.config.pools["web"]))
}

#[test]
fn temporary_split_returns_to_the_lasting_one_and_can_be_undone() {
    let mut bench = bench();
    bench.done(split("new=5 old=95 spare=0"));
    bench.done(split_for("new=50 old=50 spare=0", Some(5_000)));
    bench.done(command(SplitTo::Declared));
    assert_eq!(weights(&bench), DECLARED);

    bench.undo_last();
    assert_eq!(State::decode(&bench.state.encode()).as_ref(), Ok(&bench.state));
    bench.pass(4_999);
    assert_eq!(weights(&bench), "new=50 old=50 spare=0");
    bench.pass(1);
    assert_eq!(weights(&bench), "new=5 old=95 spare=0");
    assert_eq!(bench.last_audit_entry().change, "split of pool web has expired");
}

/// Returns the file with a fourth region in the pool, which has this weight there.
fn with_extra(weight: u16) -> String {
    let endpoint = r#"{ id = "x1", region = "extra", address = "192.0.2.4" },"#;
    FILE.replace("regions = [", r#"regions = [{ id = "extra" }, "#)
        .replace("spare = 0 }", &format!("spare = 0, extra = {weight} }}"))
        .replace("endpoints = [", &format!("endpoints = [{endpoint}"))
}

/// Returns the file in which the endpoint of a region has moved to `old`.
fn without(region: &str) -> String {
    FILE.replace(&format!(", {region} = 0"), "")
        .replace(&format!("region = \"{region}"), "region = \"old")
}

#[test]
fn apply_ends_a_split_only_if_it_changes_a_declared_weight_or_removes_a_share() {
    for (file, expected) in [
        (FILE.replace("192.0.2.2", "192.0.2.9"), "new=5 old=95 spare=0"),
        (with_extra(0), "extra=0 new=5 old=95 spare=0"),
        (with_extra(50), "extra=0 new=5 old=95 spare=0"),
        (without("spare"), "new=5 old=95"),
        (FILE.replace("old = 100", "old = 99"), "new=0 old=99 spare=0"),
        (without("new"), "old=100 spare=0"),
    ] {
        let mut bench = bench();
        bench.done(split("new=5 old=95 spare=0"));
        bench.put(&file);
        assert_eq!(weights(&bench), expected, "{file}");

        bench.undo_last();
        assert_eq!(weights(&bench), "new=5 old=95 spare=0", "{file}");
    }
}

#[test]
fn pool_may_declare_the_weights_that_its_regions_had() {
    let plain = FILE.replace("weights = { old = 100, new = 0, spare = 0 }", "");
    let mut bench = Bench::new(Generation::NEWEST, 1, &plain);
    bench.done(split("new=5 old=95 spare=0"));
    bench.put(&with_extra(0).replace("new = 0", "new = 100"));
    assert_eq!(weights(&bench), "extra=0 new=5 old=95 spare=0");
}

#[test]
fn added_region_ends_a_split_before_the_upgrade_is_finished() {
    let mut bench = Bench::new(Generation::FLOOR, 1, FILE);
    bench.done(split("new=5 old=95 spare=0"));
    bench.put(&with_extra(0));
    assert_eq!(weights(&bench), "extra=0 new=0 old=100 spare=0");
}

#[test]
fn temporary_split_and_the_lasting_one_stay_or_end_together() {
    for (file, expected) in
        [(with_extra(50), "extra=0 new=5 old=95 spare=0"), (without("new"), "old=100 spare=0")]
    {
        let mut bench = bench();
        bench.done(split("new=5 old=95 spare=0"));
        bench.done(split_for("new=0 old=1 spare=0", Some(60_000)));
        bench.put(&file);
        assert_ne!(bench.state.splits.values().flatten().count(), 1, "{file}");
        bench.pass(60_000);
        assert_eq!(weights(&bench), expected, "{file}");
    }
}

#[test]
fn undo_fits_the_previous_split_to_an_added_region() {
    let mut bench = bench();
    bench.done(split("new=5 old=95 spare=0"));
    let step =
        SplitPool { pool: "web".parse().unwrap(), to: SplitTo::Declared, reason: String::new() };
    let undo = step.inverse(&bench.state).unwrap();
    bench.done(Command::SplitPool(step));
    bench.put(&with_extra(50));

    bench.done(undo);
    assert_eq!(weights(&bench), "extra=0 new=5 old=95 spare=0");
}

#[test]
fn split_ends_only_the_weights_above_0_that_were_set_for_its_pool() {
    let in_pool = |region: &str, weight| {
        let pool = "web".parse().ok();
        Command::SetWeight(SetWeight { pool, ..SetWeight::new(region.parse().unwrap(), weight) })
    };
    let mut bench = bench();
    bench.done(weigh("new", 50));
    bench.done(in_pool("old", Some(95)));
    bench.done(in_pool("spare", Some(0)));
    let before = bench.state.weights.clone();

    bench.done(split("new=5 old=95 spare=0"));
    let left = bench.state.weights.iter().map(|((_, region), _)| region.to_string());
    assert_eq!(Vec::from_iter(left), ["new", "spare"]);

    bench.undo_last();
    assert_eq!(bench.state.weights, before);
}

#[test]
fn invalid_splits_are_refused_with_advice() {
    let mut bench = bench();
    for (command, advice) in [
        (split_for("new=5", Some(60_000)), "--pool web new=5 old=100 spare=0 --for 1m"),
        (split("new=5 odl=95 spare=0"), "no endpoint in region odl"),
        (split("new=0 old=0 spare=0"), "above 0"),
        (split("new=0 old=1001 spare=0"), "0 to 1000"),
        (split("new=0 old=1 spare=1"), "region spare has `weight = 0`"),
        (split_for(DECLARED, Some(OVERRIDE_MS_MAX + 1)), "72h"),
    ] {
        bench.refused_because(command, RefusalCode::Invalid, advice);
    }
    bench.refused_because(command(SplitTo::Declared), RefusalCode::NotFound, "has no split");
    bench.done(split_for("new=0 old=1000 spare=0", Some(OVERRIDE_MS_MAX)));
}

#[test]
fn weight_step_limits_splits_and_their_expiry() {
    let mut bench = bench();
    bench.done(rule("slow", Some("max-weight-step 20")));
    let step = "the share of new in pool web would go from 0.0 % to 21.0 %";
    bench.refused_because(split("new=21 old=79 spare=0"), RefusalCode::SafetyRule, step);
    bench.done(split_for("new=1 old=4 spare=0", Some(5_000)));

    let further = "new=40 old=60 spare=0";
    let temporary = split_for(further, Some(5_000));
    bench.refused_because(temporary, RefusalCode::SafetyRule, "when it expires");
    bench.done(split(further));
}
