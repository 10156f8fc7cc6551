//! Tests the DNSSEC keys during and after a takeover.

use super::{
    TTL_MS, chosen, cluster, copy, give_way, new_issuer, rejoin, remove_node, taken_over, zone,
};
use crate::bench::Bench;
use crate::dnssec::{
    AllowDs, ChangeAlgorithm, ConfirmDs, KeptKey, ReleaseKeptKeys, SetZoneSigning, SignZone,
    StartRollover, StepRollover, StepZoneSigning, UnsignZone, Zsk,
};
use crate::{Command, RefusalCode, State};
use gslb_model::SigningAlgorithm;
use gslb_model::limits::KEPT_KEYS_MAX;

fn sign(key: u8) -> Command {
    let (algorithm, public, sealed) = (SigningAlgorithm::Ed25519, vec![key; 32], vec![key]);
    Command::SignZone(SignZone { zone: zone(), algorithm, public, sealed, reason: String::new() })
}

fn unsign() -> Command {
    Command::UnsignZone(UnsignZone { zone: zone(), reason: String::new() })
}

fn rollover(key: u8) -> StartRollover {
    StartRollover { zone: zone(), public: vec![key; 32], sealed: vec![key], reason: String::new() }
}

fn zsk(key: u8) -> Command {
    let key = Some(Zsk { public: vec![key; 32], sealed: vec![key] });
    Command::SetZoneSigning(SetZoneSigning {
        zone: zone(),
        key,
        every_ms: None,
        reason: String::new(),
    })
}

fn step() -> Command {
    Command::StepRollover(StepRollover { zone: zone() })
}

fn release(without_ds: &[u8]) -> Command {
    let without_ds = without_ds.iter().map(|key| vec![*key; 32]).collect();
    Command::ReleaseKeptKeys(ReleaseKeptKeys { zone: zone(), without_ds, ds_ttl_ms: 1_000 })
}

fn signed_cluster() -> Bench {
    let mut bench = Bench { tick_ms: 0, ..cluster() };
    bench.done(sign(1));
    bench.pass(TTL_MS);
    bench.done_by_node(Command::AllowDs(AllowDs { zone: zone() }));
    bench
}

/// Returns the first byte of each kept key, and whether the key signs.
fn kept(bench: &Bench) -> Vec<(u8, bool)> {
    let describe = |key: &KeptKey| (key.public[0], key.sealed.is_some());
    bench.state.dnssec[&zone()].kept_keys.iter().map(describe).collect()
}

#[test]
fn rollovers_pause_until_the_lost_nodes_have_rejoined_or_are_removed() {
    let mut old = signed_cluster();
    old.done(Command::StartRollover(rollover(2)));
    old.pass(TTL_MS);
    let mut new = taken_over(&old, 7, &[3]);
    for command in [
        step(),
        zsk(3),
        release(&[]),
        Command::StartRollover(rollover(3)),
        Command::ChangeAlgorithm(ChangeAlgorithm(rollover(3))),
        Command::StepZoneSigning(StepZoneSigning { zone: zone() }),
        Command::ConfirmDs(ConfirmDs { zone: zone(), ds_ttl_ms: 0, reason: String::new() }),
    ] {
        new.refused_because(command, RefusalCode::Conflict, "node remove): n1, n2");
    }
    new.done_by_node(rejoin(1, &old));
    assert!(kept(&new).is_empty(), "both sides have the same keys");
    new.refused_because(step(), RefusalCode::Conflict, "node remove): n2");
    new.done(remove_node(2));
    new.done_by_node(step());
}

#[test]
fn keys_of_the_other_side_stay_until_no_cache_needs_them() {
    let mut old = signed_cluster();
    let new = taken_over(&old, 7, &[3]);
    old.done(zsk(3));
    old.done(Command::StartRollover(rollover(2)));
    let mut winner = chosen(&new, &[3], &old);
    assert_eq!(kept(&winner), [(2, true), (3, false)]);
    let flags = winner.state.dnssec[&zone()].kept_keys.iter().map(|key| key.dnskey()[1]);
    assert!(flags.eq([1, 0]), "only the KSK has the SEP flag");
    assert_eq!(winner.state.zone_secrets().len(), 2, "a new cluster key must cover the kept KSK");
    assert!(State::decode(&winner.state.encode()).unwrap() == winner.state);

    // The wait starts again with each node, because that node has answered with the keys until it rejoined.
    for node in [1, 2] {
        winner.pass(TTL_MS);
        winner.done_by_node(give_way(node, &old, &winner));
    }
    winner.pass(TTL_MS - 1);
    winner.refused_because(release(&[]), RefusalCode::Conflict, "is due");
    winner.pass(1);
    winner.done_by_node(release(&[]));
    assert_eq!(kept(&winner), [(2, true)], "the parent may have a DS record for the KSK");
    winner.done_by_node(release(&[2]));
    winner.pass(999);
    winner.refused_because(release(&[2]), RefusalCode::Conflict, "is due");
    winner.pass(1);
    winner.done_by_node(release(&[]));
    assert!(kept(&winner).is_empty());
}

#[test]
fn safe_rejoin_keeps_the_key_that_the_survivors_have_replaced() {
    let old = signed_cluster();
    let mut new = taken_over(&old, 7, &[3]);
    new.done(unsign());
    new.done(sign(2));
    new.done_by_node(rejoin(1, &old));
    assert_eq!(kept(&new), [(1, true)]);
}

#[test]
fn zone_that_only_the_other_side_signed_stays_signed() {
    let mut old = cluster();
    let new = taken_over(&old, 7, &[3]);
    old.done(sign(1));
    old.done(zsk(3));
    let winner = chosen(&new, &[3], &old);
    let signed = &winner.state.dnssec[&zone()];
    assert_eq!((signed.public[0], &signed.sealed, kept(&winner)), (1, &vec![1], vec![(3, false)]));

    let mut unsigned = taken_over(&old, 8, &[3]);
    unsigned.done(unsign());
    assert!(
        chosen(&unsigned, &[3], &old).state.dnssec.is_empty(),
        "the chosen side disabled DNSSEC"
    );
}

#[test]
fn keys_under_another_cluster_key_never_sign() {
    let mut old = cluster();
    let unsigned = taken_over(&old, 7, &[3]);
    let mut signed = copy(&unsigned);
    signed.done(sign(1));
    old.done(sign(2));
    old.done(new_issuer());
    assert!(chosen(&unsigned, &[3], &old).state.dnssec.is_empty());
    assert_eq!(kept(&chosen(&signed, &[3], &old)), [(2, false)]);
}

#[test]
fn number_of_kept_keys_is_limited() {
    let mut old = signed_cluster();
    let mut winner = chosen(&taken_over(&old, 7, &[3]), &[3], &old);
    for count in 1..=KEPT_KEYS_MAX + 1 {
        old.done(unsign());
        old.done(sign(10 + count as u8));
        winner.done_by_node(give_way(1, &old, &winner));
        assert_eq!(kept(&winner).len(), count.min(KEPT_KEYS_MAX));
    }
}
