//! Tests for undo, rollback and the history that supports them.

use super::{Revert, RevertTarget};
use crate::bench::{Bench, clear, endpoint, golden, put, read, record, region, rule, user};
use crate::command::{SetOverride, SetWeight};
use crate::safety::SetRule;
use crate::{
    Command, Generation, Grant, OverrideKind, OverrideTarget, Proof, RefusalCode, Revision, Role,
    State,
};
use gslb_model::digest::{hex, sha256};
use gslb_model::limits::APPLIED_MAX;
use gslb_model::{Check, Config};
use gslb_test_traffic::TrafficFile;

pub(super) fn shop_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("shop.example").records(
        "@ 60 SOA ns1 hostmaster 10 3600 600 86400 60\n\
         @ 60 NS ns1\n\
         ns1 60 A 192.0.2.53\n",
    );
    file.region("fra");
    file.region("iad");
    file.pool("web");
    file.endpoint("f1", "fra").address("192.0.2.1");
    file.endpoint("i1", "iad").address("192.0.2.2");
    file.name("www.shop.example", "web");
    file.place("10.0.0.0/8").string("country", "DE");
    file.finish()
}

/// Returns another team's traffic file, which the tests apply as if by mistake.
pub(super) fn other_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("mail.example").records(
        "@ 60 SOA ns1 hostmaster 10 3600 600 86400 60\n\
         @ 60 NS ns1\n\
         ns1 60 A 192.0.2.53\n",
    );
    file.region("iad").weight(7);
    file.finish()
}

/// Builds a cluster with one node and an empty configuration.
fn cluster(generation: Generation) -> Bench {
    let mut bench = Bench { now_ms: 1_000_000, ..Bench::empty(generation) };
    bench.done(Command::AddNode(record("n1")));
    bench
}

impl Bench {
    /// Applies a command and returns its revision.
    fn commit(&mut self, command: Command) -> Revision {
        self.done(command);
        self.state.revision()
    }

    fn put_at(&mut self, text: &str) -> Revision {
        self.commit(put(text))
    }

    fn history_lines(&self) -> Vec<String> {
        let describe = |entry: &super::AppliedConfig| {
            let past = entry.past.map_or_else(|| "file".to_owned(), |past| past.to_string());
            format!(
                "{} {past} +{} ~{} -{}",
                entry.revision, entry.added, entry.changed, entry.removed
            )
        };
        self.state.applied.iter().map(describe).collect()
    }
}

fn revert(to: RevertTarget) -> Revert {
    Revert { to, expect: None, reason: String::new(), overrules: false }
}

fn undo(revision: Revision) -> Command {
    Command::Revert(revert(RevertTarget::Undo(revision)))
}

fn at(revision: Revision) -> Command {
    Command::Revert(revert(RevertTarget::At(revision)))
}

fn weigh(region: &str, pool: Option<&str>, weight: u16) -> Command {
    let (region, reason) = (region.parse().unwrap(), String::new());
    let pool = pool.map(|pool| pool.parse().unwrap());
    Command::SetWeight(SetWeight {
        region,
        pool,
        weight: Some(weight),
        reason,
        dial: true,
        limit: None,
        app: None,
        earlier: Vec::new(),
    })
}

fn drain(target: OverrideTarget, for_ms: Option<u64>) -> Command {
    let (kind, reason) = (OverrideKind::Drain, "CHG-1".to_owned());
    Command::SetOverride(SetOverride { target, kind, reason, for_ms })
}

#[test]
fn undo_restores_config_overrides_and_weights() {
    let mut bench = cluster(Generation::NEWEST);
    bench.put(&shop_file());
    let endpoint = endpoint("f1");
    bench.done(drain(region("fra"), Some(60_000)));
    bench.done(drain(endpoint.clone(), None));
    bench.done(weigh("fra", None, 20));
    bench.done(weigh("iad", Some("web"), 30));
    let before = bench.state.clone();
    bench.now_ms += 10_000;
    let mistake = bench.put_at(&other_file());
    assert!(bench.state.overrides.is_empty() && bench.state.weights.regions.is_empty());
    bench.now_ms += 500_000;
    let back = bench.commit(undo(mistake));
    assert_eq!(bench.state.config, before.config);
    assert_eq!(bench.history_lines()[1..], ["0.7 file +1 ~2 -4", "0.8 undo 0.7 +4 ~2 -1"]);
    // The restored override's remaining duration counts from the undo. The override also gets the revision of the undo,
    // for compare-and-set.
    let drained = &bench.state.overrides[&region("fra")];
    assert_eq!((drained.expires_ms, drained.changed), (Some(bench.now_ms + 50_000), back));
    assert_eq!((drained.owner.as_str(), drained.since_ms), ("ann", 1_000_000));
    assert_eq!(bench.state.overrides[&endpoint].expires_ms, None);
    assert_eq!(
        bench.state.weights.regions.values().map(|runtime| runtime.weight).collect::<Vec<_>>(),
        [20]
    );
    assert_eq!(
        bench.state.weights.pools.values().map(|runtime| runtime.weight).collect::<Vec<_>>(),
        [30]
    );
    assert_eq!(bench.state.weights.dials(), before.weights.dials());
    let trail: Vec<&str> =
        bench.state.audit.entries.iter().rev().take(5).map(|entry| entry.change.as_str()).collect();
    assert!(trail[0].starts_with("undo 0.7: removed zone mail.example.; "), "{trail:?}");
    assert!(trail.contains(&"drain region fra is back in effect"), "{trail:?}");
    assert!(trail.contains(&"weight 30 of region iad in pool web is back in effect"), "{trail:?}");
    assert_eq!(bench.state.audit.verify(), Ok(()));
}

#[test]
fn undo_keeps_overrides_and_restores_dropped_weight() {
    let mut bench = cluster(Generation::NEWEST);
    bench.put(&shop_file());
    bench.done(drain(region("iad"), Some(60_000)));
    bench.done(weigh("iad", None, 20));
    let mistake = bench.put_at(&other_file());
    assert_eq!(bench.state.overrides.len(), 1, "the region still exists, so its override stays");
    assert!(bench.state.weights.regions.is_empty(), "another weight is declared");
    bench.done(weigh("iad", None, 5));
    bench.done(undo(mistake));
    // The runtime weight of 5 was set under the mistaken configuration, so the undo replaces it with the original
    // runtime weight of 20.
    assert_eq!(bench.state.weights.regions["iad"].weight, 20);
}

#[test]
fn undo_skips_over_unrelated_later_applies() {
    let mut bench = cluster(Generation::NEWEST);
    let first = bench.put_at(&shop_file());
    let heavier = shop_file().replace("id = \"fra\"", "id = \"fra\"\nweight = 9");
    let weight = bench.put_at(&heavier);
    let address = bench.put_at(&heavier.replace("192.0.2.2", "192.0.2.3"));
    bench.done(undo(weight));
    assert_eq!(bench.state.config, read(&shop_file().replace("192.0.2.2", "192.0.2.3")));
    let reason = "was undone already, at 0.5 by ann";
    bench.refused_because(undo(weight), RefusalCode::Conflict, reason);
    let again = bench.put_at(&shop_file().replace("192.0.2.2", "192.0.2.4"));
    let reason = format!("pools[web] was changed since at {again} by ann");
    bench.refused_because(undo(address), RefusalCode::Conflict, &reason);
    bench.done(undo(again));
    bench.done(undo(address));
    assert_eq!(bench.state.config, read(&shop_file()));
    // The undo is refused if a later configuration depends on the objects that it would remove.
    let mut with_api = TrafficFile::extending(shop_file());
    with_api.name("api.shop.example", "web");
    bench.put(&with_api.finish());
    bench.refused_because(undo(first), RefusalCode::Invalid, "was applied since");
    let nothing = Revision { history: 0, index: 1 };
    assert_eq!(bench.refused(undo(nothing)).0, RefusalCode::NotFound);
}

#[test]
fn undo_order_and_redo_by_revision() {
    let mut bench = cluster(Generation::NEWEST);
    let newest = |bench: &Bench| bench.state.applied.newest_in_effect().map(|entry| entry.revision);
    assert_eq!(newest(&bench), None);
    let (first, second) = (bench.put_at(&shop_file()), bench.put_at(&other_file()));
    assert_eq!(newest(&bench), Some(second));
    let back = bench.commit(undo(second));
    assert_eq!(newest(&bench), Some(first));
    let redone = bench.commit(undo(back));
    assert_eq!((&*bench.state.config, newest(&bench)), (&*read(&other_file()), Some(second)));
    bench.done(undo(redone));
    assert_eq!((&*bench.state.config, newest(&bench)), (&*read(&shop_file()), Some(first)));
    bench.done(undo(first));
    assert_eq!((&*bench.state.config, newest(&bench)), (&Config::default(), None));
    let all = bench.commit(at(second));
    assert_eq!((&*bench.state.config, newest(&bench)), (&*read(&other_file()), Some(all)));
}

#[test]
fn rollback_restores_any_retained_revision() {
    let mut bench = cluster(Generation::NEWEST);
    let (first, _) = (bench.put_at(&shop_file()), bench.done(weigh("fra", None, 3)));
    let between = bench.state.revision();
    let second = bench.put_at(&other_file());
    for (revision, text) in [
        (first, &shop_file()),
        (second, &other_file()),
        (between, &shop_file()),
        (second, &other_file()),
    ] {
        bench.done(at(revision));
        assert_eq!(bench.state.config, read(text), "{revision}");
    }
    let other = |history, index| at(Revision { history, index });
    for (command, reason) in
        [(other(0, 999), "there is no revision 0.999 yet"), (other(1, 1), "yet")]
    {
        bench.refused_because(command, RefusalCode::NotFound, reason);
    }
    // Simulate a restore from a backup, which raises the history number. A rollback to a revision from before the
    // restore then works only if a configuration was applied at exactly that revision.
    bench.state.history = 2;
    bench.done(at(first));
    bench.refused_because(at(between), RefusalCode::NotFound, "is not kept");
}

#[test]
fn history_evicts_oldest_but_keeps_its_predecessor() {
    let mut bench = cluster(Generation::NEWEST);
    let weight = |weight: usize| {
        let mut file = TrafficFile::default();
        file.region("fra").value("weight", weight);
        file.finish()
    };
    let all: Vec<Revision> = (0..APPLIED_MAX + 3).map(|n| bench.put_at(&weight(n))).collect();
    assert_eq!(bench.state.applied.iter().count(), APPLIED_MAX);
    assert_eq!(bench.state.applied.since(), all[2]);
    bench.put(&weight(APPLIED_MAX + 2));
    assert_eq!(
        bench.state.applied.iter().count(),
        APPLIED_MAX,
        "an unchanged configuration adds no entry"
    );
    assert_eq!(bench.state.config_at(all[2]), Ok((*read(&weight(2))).clone()));
    assert!(bench.state.config_at(all[1]).is_err());
}

#[test]
fn history_is_identical_after_snapshot() {
    let (mut one, mut other) = (cluster(Generation::NEWEST), cluster(Generation::NEWEST));
    let steps: [fn(&mut Bench) -> Revision; 5] = [
        |bench| bench.put_at(&shop_file()),
        |bench| bench.commit(drain(region("fra"), Some(60_000))),
        |bench| bench.put_at(&other_file()),
        |bench| bench.commit(undo(Revision { history: 0, index: 4 })),
        |bench| bench.commit(at(Revision { history: 0, index: 4 })),
    ];
    for step in steps {
        assert_eq!(step(&mut one), step(&mut other));
        // The second node reloads its state from a snapshot after each step.
        other.state = State::decode(&other.state.encode()).unwrap();
        assert_eq!(one.state, other.state);
        assert_eq!(one.state.encode(), other.state.encode());
    }
}

#[test]
fn no_history_before_generation_13() {
    for generation in ["1", "2"] {
        let mut bench = cluster(generation.parse().unwrap());
        bench.put(&shop_file());
        bench.put(&other_file());
        assert_eq!(bench.state.applied.iter().count(), 0);
        assert_eq!(State::decode(&bench.state.encode()).unwrap(), bench.state);
    }
}

#[test]
fn undo_is_checked_like_the_resulting_config() {
    let mut bench = cluster(Generation::NEWEST);
    bench.put(&shop_file());
    let zones = ["shop.example.".parse().unwrap()].into();
    bench.done(user("bo", Grant { zones, ..Grant::new(Role::Operator) }));
    let ours = bench.put_at(&shop_file().replace("ns1 60 A", "ns1 61 A"));
    let theirs = bench.put_at(&shop_file().replace("192.0.2.2", "192.0.2.3"));
    let bo = Proof::UserCertificate;
    let (code, reason) = bench.refused_as(bo, "bo", undo(theirs));
    assert!(code == RefusalCode::Forbidden && reason.contains("pools[web]"), "{reason}");
    bench.done(undo(theirs));
    bench.done_as(bo, "bo", undo(ours));
    let half = bench.put_at(&shop_file().replace("region = \"iad\"", "region = \"fra\""));
    bench.done(undo(half));
    bench.done(rule("two", Some("at-least 2 of fra,iad")));
    bench.refused_because(at(half), RefusalCode::SafetyRule, "safety rule two");
    let to = RevertTarget::At(half);
    let meant = Revert { reason: "INC-1".to_owned(), overrules: true, ..revert(to) };
    bench.done(Command::Revert(meant));
    let stale = Command::Revert(Revert { expect: Some(1), ..revert(to) });
    bench.refused_because(stale, RefusalCode::Conflict, "the configuration changed at");
}

#[test]
fn the_bytes_of_the_commands_are_golden() {
    let revision = Revision { history: 1, index: 300 };
    let undo =
        Revert { reason: "x".to_owned(), overrules: true, ..revert(RevertTarget::Undo(revision)) };
    golden(Command::Revert(undo), 111, b"\x00\x01\xac\x02\x00\x01x\x01");
    let restore = Revert { expect: Some(7), ..revert(RevertTarget::At(revision)) };
    golden(Command::Revert(restore), 111, b"\x01\x01\xac\x02\x01\x07\x00\x00");
    let (name, reason) = ("r".to_owned(), "x".to_owned());
    let rule = SetRule { name, rule: Some("max-removal".parse().unwrap()), reason };
    golden(Command::SetRule(rule), 112, b"\x01r\x01\x04\x01x");
}

/// Pins the bytes of a history entry. Every node computes the reverse delta itself, so nodes would diverge if two
/// versions split the data into different chunks.
#[test]
fn history_entry_bytes_are_golden() {
    let released = "696e3aa5138723b5b2521e6dc9e987675129fd7fa483c9687436b78ae1d56067";
    assert_eq!(history_hash(Generation::FOURTEENTH), released);
    let with_summaries = "4f3971488fed90e993c6d9338a2fbacc25aa9a0ac9cc91eb35ec2e1e0f6bf9f1";
    assert_eq!(history_hash(Generation::FIFTEENTH), with_summaries);
}

fn history_hash(generation: Generation) -> String {
    let mut bench = cluster(generation);
    let large = |first: u8| {
        let records: String =
            (0..4_000).map(|n| format!("r{n} 60 A {first}.0.{}.{}\n", n / 250, n % 250)).collect();
        shop_file().replace("ns1 60 A 192.0.2.53\n", &format!("ns1 60 A 192.0.2.53\n{records}"))
    };
    bench.put(&large(1));
    bench.done(drain(region("fra"), Some(60_000)));
    bench.done(weigh("iad", Some("web"), 30));
    bench.put(&large(1).replace("r2000 60 A", "r2000 61 A"));
    bench.put(&other_file());
    let bytes = postcard::to_vec(&bench.state.applied).unwrap();
    assert!((130_000..160_000).contains(&bytes.len()), "{}", bytes.len());
    hex(&sha256(&bytes))
}

#[test]
fn removed_monitor_is_found_in_history() {
    let mut bench = cluster(Generation::NEWEST);
    let with = |kind: &str| {
        format!("{}\n[[monitors]]\nid = \"m\"\nkind = \"{kind}\"\nport = 1\n", shop_file())
    };
    let had =
        |bench: &Bench| bench.state.had_monitor(|monitor| matches!(monitor.check, Check::Tcp(_)));
    bench.put(&with("tcp"));
    assert!(!had(&bench), "the monitor exists only in the current configuration");
    bench.put(&with("http"));
    bench.put(&shop_file());
    assert!(had(&bench));
}

#[test]
fn inverse_undoes_change_unless_changed_since() {
    let mut bench = cluster(Generation::NEWEST);
    bench.put(&shop_file());
    let first = bench.commit(weigh("fra", None, 20));
    let second = bench.commit(weigh("fra", None, 50));
    bench.refused_because(undo(first), RefusalCode::Conflict, "now weight 50");
    let weight =
        |bench: &Bench| bench.state.weights.regions.get("fra").map(|runtime| runtime.weight);
    let undone = bench.commit(undo(second));
    assert_eq!(weight(&bench), Some(20));
    assert_eq!(bench.state.weights.dials().len(), 1);
    bench.done(undo(undone));
    assert_eq!(weight(&bench), Some(50), "an undo is undone like any change");
    assert_eq!(bench.last_audit_entry().change, format!("undo {undone}: set-weight fra 50"));

    // A restored timed override keeps its original expiry.
    bench.done(drain(region("fra"), Some(60_000)));
    let cleared = bench.commit(clear(region("fra")));
    let ends_ms = bench.now_ms + 60_000;
    bench.now_ms += 10_000;
    bench.done(undo(cleared));
    assert_eq!(bench.state.overrides[&region("fra")].expires_ms, Some(ends_ms));
    let cleared = bench.commit(clear(region("fra")));
    bench.now_ms = ends_ms;
    let refused = bench.refused(undo(cleared));
    assert!(refused.1.contains("would have expired by now"), "{refused:?}");

    bench.done(rule("two", Some("at-least 1 of fra,iad")));
    let remove = SetRule { name: "two".to_owned(), rule: None, reason: "no need".to_owned() };
    let removed = bench.commit(Command::SetRule(remove));
    bench.done(undo(removed));
    assert_eq!(bench.state.rules["two"].reason, "CHG-1");
    assert_eq!(State::decode(&bench.state.encode()), Ok(bench.state.clone()));
    // An undo requires the same rights as the original change.
    bench.done(user("bob", Grant::new(Role::Operator)));
    let ruled = bench.commit(rule("two", None));
    let (code, _) = bench.refused_as(Proof::UserCertificate, "bob", undo(ruled));
    assert_eq!(code, RefusalCode::Forbidden);
}

#[test]
fn undo_never_locks_out_a_certificate_admin() {
    let mut bench = cluster(Generation::NEWEST);
    // An admin who has only a certificate has no user entry in the state.
    let put = |role| user("bob", Grant::new(role));
    assert!(bench.state.grant_for("bob", Proof::AdminCertificate).is_ok());
    let first = bench.commit(put(Role::Viewer));
    assert_eq!(bench.refused(undo(first)).0, RefusalCode::NotFound);
    assert!(bench.state.grant_for("bob", Proof::AdminCertificate).is_ok());
    let second = bench.commit(put(Role::Operator));
    bench.done(undo(second));
    assert_eq!(bench.state.access.users["bob"].grant, Some(Grant::new(Role::Viewer)));
}
