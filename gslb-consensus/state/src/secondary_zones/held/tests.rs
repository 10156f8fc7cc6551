use super::*;
use crate::bench::{Bench, user};
use crate::feed::Serving;
use crate::secondary_zones::tests::{
    catalog, fail, members, name, put, served, traffic_file, version,
};
use crate::secondary_zones::{PutTransfer, Retransfer};
use crate::{Command, Generation, Grant, Proof, RefusalCode, Role};

const APEX: &str = "a.example.";

/// Returns a cluster that serves serial 1 of `APEX`, with the names `mail` and `shop`.
fn serving() -> Bench {
    let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
    put(&mut bench, APEX, 1, "mail A 192.0.2.7\nshop A 192.0.2.8");
    bench
}

fn hold(bench: &mut Bench, apex: &str, serial: u32, lines: &str, is_worse: bool) {
    let known = bench.state.secondary_zones.get(&name(apex)).unwrap();
    let (_, transfer) = PutTransfer::for_hold(known, &version(apex, serial, lines));
    let loss = TransferLoss { description: format!("loss {serial}"), in_use: Vec::new() };
    bench.done(Command::HoldTransfer(HoldTransfer { transfer, loss, is_worse }));
}

fn accept(apex: &str, serial: Option<u32>) -> Command {
    Command::AcceptTransfer(AcceptTransfer { zone: name(apex), serial, reason: String::new() })
}

fn held_serials(state: &State) -> Vec<u32> {
    state.held_transfers().map(|(_, held)| held.serial()).collect()
}

#[test]
fn held_version_is_stored_and_audited_but_served_only_once_accepted() {
    let mut bench = serving();
    bench.refused_because(accept(APEX, None), RefusalCode::NotFound, "no transfer");
    let before = served(&bench.state, APEX);
    hold(&mut bench, APEX, 2, "mail A 192.0.2.7", false);
    let entry = bench.last_audit_entry();
    assert_eq!(entry.change, "transfer of zone a.example. is held");
    assert_eq!(entry.after, "serial 2 is held: it would remove loss 2");
    assert_eq!(served(&bench.state, APEX), before);
    assert_eq!(served(Serving::from_state(&bench.state).state(), APEX), before);
    assert_eq!(State::decode(&bench.state.encode()).unwrap(), bench.state);
    bench.put(&traffic_file().replace("192.0.2.1", "192.0.2.2"));

    bench.done(accept(APEX, None));
    assert_eq!(bench.last_audit_entry().after, "serial 2 is served");
    let zone = served(&bench.state, APEX);
    assert!(zone.contains("mail") && !zone.contains("shop"), "{zone}");
    assert_eq!(bench.state.serials.get(&name(APEX)), Some(&2));
    assert!(held_serials(&bench.state).is_empty());
}

#[test]
fn acceptance_covers_later_versions_unless_they_are_worse() {
    let mut bench = serving();
    hold(&mut bench, APEX, 2, "mail A 192.0.2.7", false);
    let audited = bench.state.audit.count;
    hold(&mut bench, APEX, 5, "mail A 192.0.2.7\nnew TXT x", false);
    assert_eq!(bench.state.audit.count, audited);
    for seen in [None, Some(2), Some(3), Some(5)] {
        let accepted = bench.state.dry_run(accept(APEX, seen)).unwrap();
        assert!(served(&accepted, APEX).contains("new.a.example."), "{seen:?}");
    }
    hold(&mut bench, APEX, 6, "", true);
    assert_eq!(bench.state.audit.count, audited + 1);
    hold(&mut bench, APEX, 7, "", false);
    for seen in [None, Some(2), Some(5), Some(8)] {
        let hint = "loss 7. To accept that: gslbctl zone accept a.example. --serial 7";
        bench.refused_because(accept(APEX, seen), RefusalCode::Conflict, hint);
    }
    bench.done(accept(APEX, Some(6)));
    assert!(!served(&bench.state, APEX).contains("mail"));
}

#[test]
fn hold_ends_with_a_repair_an_expiry_or_the_zone() {
    let mut bench = serving();
    hold(&mut bench, APEX, 2, "", false);
    put(&mut bench, APEX, 3, "shop A 192.0.2.9");
    assert_eq!(bench.last_audit_entry().change, "transfer of zone a.example. is no longer held");
    assert!(held_serials(&bench.state).is_empty());
    assert!(served(&bench.state, APEX).contains("192.0.2.9"));

    bench.pass(90_000);
    bench.done(Command::Retransfer(Retransfer { zone: name(APEX), reason: String::new() }));
    hold(&mut bench, APEX, 4, "", false);
    assert!(!bench.state.secondary_zones.get(&name(APEX)).unwrap().needs_full_transfer);
    bench.pass(90_000);
    fail(&mut bench, APEX);
    assert_eq!(held_serials(&bench.state), [4], "the held transfer has confirmed the zone");
    let removed = bench.state.dry_run(crate::bench::put("")).unwrap();
    assert!(held_serials(&removed).is_empty());
    bench.pass(10_000);
    fail(&mut bench, APEX);
    assert!(held_serials(&bench.state).is_empty());
    assert_eq!(bench.last_audit_entry().after, "no records");
}

#[test]
fn held_catalog_keeps_its_members_until_an_unlimited_operator_accepts() {
    let mut bench = serving();
    let zones = [name(APEX), name("one.invalid.")].into();
    bench.done(user("bo", Grant { zones, ..Grant::new(Role::Operator) }));
    catalog(&mut bench, "one.invalid.", "x.zones PTR b.example.");
    hold(&mut bench, "one.invalid.", 2, "version TXT 2", false);
    hold(&mut bench, APEX, 2, "", false);
    catalog(&mut bench, "two.invalid.", "");
    assert_eq!(members(&bench), ["b.example. one.invalid."]);
    bench.done_as(Proof::UserCertificate, "bo", accept(APEX, None));
    let (code, _) = bench.refused_as(Proof::UserCertificate, "bo", accept("one.invalid.", None));
    assert_eq!(code, RefusalCode::Forbidden);
    bench.done(accept("one.invalid.", None));
    assert!(members(&bench).is_empty());
}

#[test]
fn served_loss_is_audited_and_outlasts_later_transfers() {
    let mut bench = serving();
    let note = NoteTransferLoss { zone: name(APEX), serial: 1, description: "much".to_owned() };
    bench.done(Command::NoteTransferLoss(note));
    assert_eq!(bench.last_audit_entry().change, "transfer of zone a.example. removed much");
    put(&mut bench, APEX, 2, "");
    let restarted = State::decode(&bench.state.encode()).unwrap();
    let known = restarted.secondary_zones.get(&name(APEX)).unwrap();
    assert_eq!(known.served_loss.as_ref().map(|loss| loss.serial), Some(1));
}

#[test]
fn unusual_names_are_quoted_in_the_command() {
    let apex = DnsName::from_wire(b"\x03a|b\x07example\x00").unwrap();
    assert_eq!(accept_command(&apex, 2), format!("gslbctl zone accept --serial 2 -- '{apex}'"));
}
