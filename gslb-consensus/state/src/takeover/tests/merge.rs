//! Tests what a rejoin and a choice keep of the other side.

use super::{
    choose, chosen, cluster, copy, give_way, new_issuer, rejoin, remove_node, remove_user,
    taken_over, token, zone,
};
use crate::bench::{Bench, record, user, weigh};
use crate::command::{PutInvite, RemoveInvite, RemoveToken, SpendInvite};
use crate::nodes::AddWitness;
use crate::tsig::{KeyScope, NewTsigKey, SealTsigKeys, SetTsigKey, TsigAlgorithm};
use crate::{Command, Credential, Grant, ObserverRecord, Proof, RefusalCode, Role, State};
use gslb_model::limits::{DISCARDED_LISTS_MAX, REVOCATIONS_MAX};
use std::sync::Arc;

fn serial(bench: &Bench) -> u32 {
    *bench.state.serials.get(&zone()).unwrap()
}

fn remove_token(name: &str) -> Command {
    Command::RemoveToken(RemoveToken { name: name.to_owned(), reason: String::new() })
}

fn invite(name: &str, secret: u8) -> Command {
    let (record, reason) = (record(name), String::new());
    Command::PutInvite(PutInvite { record, sha256: [secret; 32], for_ms: 600_000, reason })
}

fn tsig_key(name: &str, secret: Option<&str>) -> Command {
    let (algorithm, may) = (TsigAlgorithm::HmacSha256, KeyScope::default());
    let key = secret.map(|secret| NewTsigKey { algorithm, sealed: secret.into(), may });
    Command::SetTsigKey(SetTsigKey { name: name.parse().unwrap(), key, reason: String::new() })
}

fn names<K: ToString>(keys: impl Iterator<Item = K>) -> String {
    keys.map(|key| key.to_string()).collect::<Vec<_>>().join(" ")
}

#[test]
fn takeover_skips_the_serials_that_the_lost_nodes_may_have_used() {
    let old = cluster();
    assert_eq!(serial(&taken_over(&old, 7, &[3])), serial(&old) + 10_000);
}

#[test]
fn rejoin_raises_the_serials_above_both_sides() {
    for (own, theirs, expected) in [(5, 9, 10), (9, 5, 10), (7, 7, 8), (u32::MAX - 1, 3, 4)] {
        let mut old = cluster();
        let mut new = taken_over(&old, 7, &[3]);
        Arc::make_mut(&mut new.state.serials).insert(zone(), own);
        Arc::make_mut(&mut old.state.serials).insert(zone(), theirs);
        new.done_by_node(rejoin(1, &old));
        assert_eq!((serial(&new), &new.state.takeovers.lost), (expected, &[2].into()));
        assert!(new.state.revision() > old.state.revision());
    }
}

#[test]
fn safe_rejoin_ignores_removals_that_were_never_committed() {
    let mut old = cluster();
    old.done(token("ci", "secret", None));
    let mut deposed_leader = copy(&old);
    deposed_leader.done(remove_token("ci"));
    old.done(weigh("fra", 5));
    let mut new = taken_over(&old, 7, &[3]);
    new.done_by_node(rejoin(1, &deposed_leader));
    new.done_by_node(rejoin(1, &deposed_leader));
    assert!(new.state.access.tokens.contains_key("ci"));
    new.done(remove_node(2));
    new.refused_because(rejoin(2, &old), RefusalCode::NotFound, "was removed");
}

/// Returns two sides that have each revoked some credentials and added others.
fn sides_with_revocations() -> [Bench; 2] {
    let mut old = cluster();
    old.done(new_issuer());
    for (secret, name) in [(1, "both"), (2, "old"), (3, "new"), (4, "used")] {
        old.done(user(name, Grant::new(Role::Operator)));
        old.done(token(name, name, None));
        old.done(invite(name, secret));
        old.done(tsig_key(name, Some(name)));
    }
    let mut new = taken_over(&old, 7, &[3]);
    for (side, name, secret) in [(&mut old, "old", 5), (&mut new, "new", 6)] {
        side.done(remove_user(name));
        side.done(remove_token(name));
        side.done(Command::RemoveInvite(RemoveInvite { name: name.into(), reason: String::new() }));
        side.done(tsig_key(name, None));
        side.done(token("added", &format!("added by {name}"), None));
        side.done(invite("added", secret));
    }
    let spend = SpendInvite { name: "used".to_owned(), sha256: [4; 32], key: [9; 32] };
    old.done_by_node(Command::SpendInvite(spend));
    // A new secret revokes the previous one, which the other side has encrypted with another cluster key meanwhile.
    old.done(tsig_key("used", Some("replaced")));
    let resealed = new.state.tsig_keys.keys().map(|name| (name.clone(), b"resealed".to_vec()));
    new.done(Command::SealTsigKeys(SealTsigKeys {
        services: [].into(),
        sealed: resealed.collect(),
        reason: String::new(),
    }));
    [old, new]
}

#[test]
fn revocations_of_both_sides_remain_whichever_is_chosen() {
    let [old, new] = sides_with_revocations();
    let winners = [
        (chosen(&old, &[1, 2], &new), "added both used", "both. used."),
        (chosen(&new, &[3], &old), "added both", "both."),
    ];
    for (Bench { state, .. }, invites, tsig_keys) in winners {
        let has_role = |name: &&String| state.grant_for(name, Proof::UserCertificate).is_ok();
        assert_eq!(names(state.access.users.keys().filter(has_role)), "both used");
        assert_eq!(names(state.access.tokens.keys()), "added both used");
        assert_eq!(names(state.joining.invites.keys()), invites);
        assert_eq!(names(state.tsig_keys.keys()), tsig_keys);
        assert!(State::decode(&state.encode()).unwrap() == state);
    }
}

#[test]
fn choice_keeps_only_the_roles_that_the_other_side_has_lowered() {
    let (viewer, operator) = (Grant::new(Role::Viewer), Grant::new(Role::Operator));
    let in_fra = Grant { regions: ["fra".parse().unwrap()].into(), ..operator.clone() };
    let mut old = cluster();
    for name in ["lowered", "limited"] {
        old.done(user(name, operator.clone()));
    }
    for name in ["raised-there", "raised-here"] {
        old.done(user(name, viewer.clone()));
    }
    Arc::make_mut(&mut old.state.credentials).insert(Credential::Certificate("root".into()), 1);

    let mut new = taken_over(&old, 7, &[3]);
    new.done(user("raised-here", operator.clone()));
    for name in ["lowered", "root", "added"] {
        old.done(user(name, viewer.clone()));
    }
    old.done(user("limited", in_fra.clone()));
    old.done(user("raised-there", operator.clone()));

    let state = chosen(&new, &[3], &old).state;
    for (name, expected) in [
        ("lowered", Some(&viewer)),
        ("limited", Some(&in_fra)),
        ("root", Some(&viewer)),
        ("raised-there", Some(&viewer)),
        ("raised-here", Some(&operator)),
        ("added", None),
    ] {
        assert_eq!(state.grant_for(name, Proof::UserCertificate).ok().as_ref(), expected, "{name}");
    }
}

#[test]
fn credentials_that_were_granted_again_stay_valid() {
    let mut old = cluster();
    old.done(remove_user("bo"));
    old.done(token("ci", "first", None));
    old.done(remove_token("ci"));
    old.done(tsig_key("acme", Some("secret")));
    old.done(tsig_key("acme", None));
    old.done(tsig_key("acme", Some("secret")));
    let mut new = taken_over(&old, 7, &[3]);
    new.done(user("bo", Grant::new(Role::Operator)));
    new.done(token("ci", "second", None));
    old.done(remove_user("cy"));
    let mut winner = chosen(&new, &[3], &old);
    winner.done(user("cy", Grant::new(Role::Operator)));
    winner.done_by_node(give_way(1, &old, &winner));
    let state = &winner.state;
    for (name, proof) in
        [("bo", Proof::UserCertificate), ("cy", Proof::UserCertificate), ("ci", Proof::Token)]
    {
        assert!(state.grant_for(name, proof).is_ok(), "{name}");
    }
    assert_eq!(state.tsig_keys.len(), 1);
}

#[test]
fn choice_merges_the_removed_and_the_added_nodes() {
    let mut old = cluster();
    let observer = |name: &str| {
        Command::AddObserver(ObserverRecord { name: name.into(), ..Default::default() })
    };
    let retired = old.done(observer("retired")).unwrap();
    let mut new = taken_over(&old, 7, &[3]);
    let own = new.done(Command::AddNode(record("twin"))).unwrap();
    let witness = old.done(Command::AddWitness(AddWitness { record: record("w") })).unwrap();
    let added = old.done(observer("added")).unwrap();
    let [twin, brief] =
        ["twin", "brief"].map(|name| old.done(Command::AddNode(record(name))).unwrap());
    for id in [2, retired, brief] {
        old.done(remove_node(id));
    }

    let state = chosen(&new, &[3, own], &old).state;
    assert!(state.nodes.keys().eq(&[1, 3, witness, own]) && state.observers.keys().eq(&[added]));
    assert!(state.is_witness(witness) && state.takeovers.lost == [1, witness].into());
    let removed: Vec<u64> = (1..=state.last_node_id).filter(|id| state.has_removed(*id)).collect();
    assert_eq!(removed, [2, retired, twin, brief]);

    let state = chosen(&old, &[1], &new).state;
    assert!(state.nodes.keys().eq(&[1, 3, witness, twin]) && state.has_removed(own));
    assert!(state.last_node_id >= own && state.history > new.state.history);
}

#[test]
fn side_whose_members_were_removed_cannot_be_chosen() {
    let mut old = cluster();
    let mut new = taken_over(&taken_over(&old, 7, &[3]), 8, &[3]);
    old.done(remove_node(3));
    new.refused_because(choose(&old), RefusalCode::Conflict, "has removed its members");
}

#[test]
fn discarded_changes_are_listed_once() {
    let mut old = cluster();
    let new = taken_over(&old, 7, &[3]);
    old.done(weigh("fra", 5));
    let lagging = copy(&old);
    old.update_dns("x");
    let mut winner = chosen(&new, &[3], &old);
    assert_eq!(winner.state.draw_history(), old.state.draw_history());
    for (node, from) in [(1, &lagging), (1, &lagging), (2, &old)] {
        winner.done_by_node(give_way(node, from, &winner));
    }
    let lists = winner.state.takeovers.discarded.iter();
    let lists: Vec<String> = lists
        .map(|list| {
            format!("{}: {}", list.node_name, names(list.changes.iter().map(|one| &one.actor)))
        })
        .collect();
    assert_eq!(lists, ["n1: ann", "n2: key acme."]);
    assert!(!winner.state.rollovers_paused() && winner.state.weights.regions.is_empty());
    assert!(
        serial(&winner) > serial(&old) && winner.last_audit_entry().change.contains("saved.gslb")
    );

    let rival = taken_over(&old, 8, &[1]);
    let carried = chosen(&rival, &[1], &winner).state;
    assert_eq!(carried.takeovers.discarded, winner.state.takeovers.discarded);

    for count in 3..=DISCARDED_LISTS_MAX + 1 {
        old.pass(1);
        winner.done_by_node(give_way(2, &old, &winner));
        let lists = &winner.state.takeovers.discarded;
        assert_eq!(lists.len(), count.min(DISCARDED_LISTS_MAX));
        assert_eq!(lists[0].node == 1, count <= DISCARDED_LISTS_MAX);
    }
}

mod long {
    use super::*;

    #[test]
    fn oldest_revocation_is_evicted_past_the_limit() {
        let mut old = cluster();
        old.done(token("ci", "secret", None));
        let new = taken_over(&old, 7, &[3]);
        old.done(remove_token("ci"));
        let mut revoke_more = |numbers: std::ops::Range<usize>| {
            for number in numbers {
                old.done(token("other", &number.to_string(), None));
                old.done(remove_token("other"));
            }
            chosen(&new, &[3], &old).state.access.tokens.len()
        };
        assert_eq!(revoke_more(1..REVOCATIONS_MAX), 0);
        assert_eq!(revoke_more(0..1), 1);
    }
}
