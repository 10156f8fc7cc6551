//! Tests the rights that follow from providers, their rules and removed people.

use super::*;
use crate::access::{PutToken, RemoveUser};
use crate::bench::Bench;
use crate::{Command, Generation, Grant, Proof, RefusalCode, Role, State};
use gslb_model::limits::PROVIDERS_MAX;

const ANN: &str = "ann@corp.example (corp:u1)";

fn provider(name: &str, issuer: &str) -> Command {
    let usage = ProviderUse::Workloads { audience: "gslb".to_owned(), keys: None };
    let (issuer, id_claim) = (issuer.to_owned(), "sub".to_owned());
    let provider = Provider {
        issuer,
        usage,
        id_claim,
        ca: None,
        sealed: Vec::new(),
        rules: [].into(),
        added_ms: 0,
    };
    Command::SetProvider(SetProvider {
        name: name.to_owned(),
        provider: Some(provider.into()),
        reason: String::new(),
    })
}

fn rule(name: &str, claim: (&str, &str), grant: Option<Grant>) -> Command {
    let rule = grant.map(|grant| ProviderRule {
        claims: [(claim.0.to_owned(), claim.1.to_owned())].into(),
        grant,
    });
    let (provider, name) = ("corp".to_owned(), name.to_owned());
    Command::SetProviderRule(SetProviderRule { provider, name, rule, reason: String::new() })
}

fn of_app(app: &str) -> Option<Grant> {
    Some(Grant { apps: [app.parse().unwrap()].into(), ..Grant::new(Role::Operator) })
}

fn bench() -> Bench {
    let mut bench = Bench::empty(Generation::NEWEST);
    bench.done(provider("corp", "https://id.example"));
    bench
}

fn sign_in(bench: &Bench, groups: &[&str]) -> Option<Proof> {
    let has = |claim: &str, value: &str| claim == "groups" && groups.contains(&value);
    bench.state.providers["corp"].sign_in(bench.state.time_ms, has).map(Proof::Provider)
}

#[test]
fn rights_follow_the_current_rules() {
    let mut bench = bench();
    bench.done(rule("all", ("groups", "staff"), Some(Grant::new(Role::Viewer))));
    bench.done(rule("shop", ("groups", "shop"), of_app("shop")));
    bench.done(rule("pay", ("groups", "pay"), of_app("pay")));
    assert_eq!(sign_in(&bench, &["guests"]), None);
    let proof = sign_in(&bench, &["staff", "shop", "pay"]).unwrap();
    let grant = |bench: &Bench| bench.state.grant_for(ANN, proof).map(|grant| grant.to_string());
    assert_eq!(grant(&bench).unwrap(), "operator of app pay, app shop");
    // A rule that keeps its name but gets other claims gives nothing to earlier sign-ins.
    bench.done(rule("pay", ("groups", "admins"), Some(Grant::new(Role::Admin))));
    assert_eq!(grant(&bench).unwrap(), "operator of app shop");
    bench.done(rule("shop", ("", ""), None));
    assert_eq!(grant(&bench).unwrap(), "viewer");
    bench.done(rule("all", ("", ""), None));
    assert!(grant(&bench).unwrap_err().contains("were removed"));
    assert!(bench.state.grant_for("ann", sign_in(&bench, &["admins"]).unwrap()).is_err());
}

#[test]
fn rules_and_providers_that_admit_strangers_are_refused() {
    let mut bench = bench();
    for (claim, reason) in [
        (("ref", "refs/heads/main"), "must name a subject"),
        (("email", "ann@corp.example"), "no stable ID"),
        (("repository", "acme/*"), "exact value"),
    ] {
        bench.refused_because(rule("r", claim, of_app("shop")), RefusalCode::Invalid, reason);
    }
    bench.refused_because(
        provider("corp", "https://other.example"),
        RefusalCode::Conflict,
        "remove it first",
    );
    bench.refused_because(
        provider("twin", "https://id.example"),
        RefusalCode::Conflict,
        "already has the issuer",
    );
    for number in 1..PROVIDERS_MAX {
        bench.done(provider(&format!("p{number}"), &format!("https://{number}.example")));
    }
    bench.refused_because(provider("more", "https://more.example"), RefusalCode::Limit, "at most");
}

fn token(name: &str) -> Command {
    let (name, grant) = (name.to_owned(), Grant::new(Role::Admin));
    Command::PutToken(PutToken {
        name,
        sha256: [1; 32],
        grant,
        for_ms: None,
        reason: String::new(),
    })
}

fn remove(name: &str) -> Command {
    Command::RemoveUser(RemoveUser {
        name: name.to_owned(),
        expect: None,
        reason: String::new(),
        with_tokens: true,
    })
}

#[test]
fn a_removal_ends_sign_ins_and_tokens_and_a_restore_revives_neither() {
    let mut bench = bench();
    bench.done(rule("admins", ("groups", "admins"), Some(Grant::new(Role::Admin))));
    let old = sign_in(&bench, &["admins"]).unwrap();
    bench.done(Command::NotePerson(bench.state.person_to_note(ANN).unwrap()));
    bench.done_as(old, ANN, token("made"));
    bench.done_as(Proof::Token, "made", token("indirect"));
    // A local user has the same name as the person, and has created these tokens.
    for name in ["ann", "ci"] {
        bench.done_as(Proof::AdminCertificate, "ann", token(name));
    }
    assert_eq!(State::decode(&bench.state.encode()).unwrap(), bench.state);
    assert_eq!(bench.state.audit.verify(), Ok(()));

    bench.refused_because(
        remove("corp:ann@corp.example"),
        RefusalCode::Invalid,
        "its identity is corp:u1",
    );
    bench.refused_as(old, ANN, remove("corp:u1"));
    bench.done(remove("corp:u1"));
    assert_eq!(Vec::from_iter(bench.state.access.tokens.keys()), ["ci"]);
    bench.refused_as(
        sign_in(&bench, &["admins"]).unwrap(),
        "new@corp.example (corp:u1)",
        token("t"),
    );
    bench.pass(1_000);
    bench.done(Command::RestorePerson(RestorePerson {
        identity: "corp:u1".to_owned(),
        reason: String::new(),
    }));
    bench.refused_as(old, ANN, token("t"));
    bench.done_as(sign_in(&bench, &["admins"]).unwrap(), ANN, token("t"));
}

#[test]
fn adding_a_provider_again_revives_no_sign_in_and_no_blocked_person() {
    let mut bench = bench();
    let admins = || rule("admins", ("groups", "admins"), Some(Grant::new(Role::Admin)));
    bench.done(admins());
    let old = sign_in(&bench, &["admins"]).unwrap();
    bench.done(remove("corp:u2"));
    bench.pass(1_000);
    let (name, reason) = ("corp".to_owned(), String::new());
    bench.done(Command::SetProvider(SetProvider { name, provider: None, reason }));
    bench.refused_because(
        provider("other", "https://id.example"),
        RefusalCode::Conflict,
        "corp:u2",
    );
    bench.done(provider("corp", "https://id.example"));
    bench.done(admins());
    bench.refused_as(old, ANN, token("t"));
    bench.done_as(sign_in(&bench, &["admins"]).unwrap(), ANN, token("t"));
    bench.refused_as(sign_in(&bench, &["admins"]).unwrap(), "corp:u2", token("u"));
}

#[test]
fn a_sign_out_ends_only_its_own_sign_in_until_the_list_is_full() {
    let mut bench = bench();
    bench.done(rule("admins", ("groups", "admins"), Some(Grant::new(Role::Admin))));
    let sign_ins = Vec::from_iter((0..people::SIGN_OUTS_MAX + 3).map(|_| {
        bench.pass(1_000);
        bench.state.providers["corp"].sign_in(bench.state.time_ms, |_, _| true).unwrap()
    }));
    let [oldest, first, later @ .., next_to_last, newest] = &sign_ins[..] else { unreachable!() };

    bench.done(Command::EndSignIn(EndSignIn::new(ANN, *first)));
    assert!(bench.state.has_signed_out("new@corp.example (corp:u1)", *first));
    assert!(!bench.state.has_signed_out("corp:u2", *first));
    assert_eq!(State::decode(&bench.state.encode()).unwrap(), bench.state);
    // An emergency change that a node has accepted is committed later, with this proof.
    assert!(bench.state.grant_for(ANN, Proof::Provider(*first)).is_ok());

    for ended in later {
        assert!(!bench.state.has_signed_out(ANN, *oldest));
        bench.done(Command::EndSignIn(EndSignIn::new(ANN, *ended)));
    }
    assert!(bench.state.has_signed_out(ANN, *oldest));

    bench.done(Command::EndSignIn(EndSignIn::new(ANN, *next_to_last)));
    assert_eq!(bench.state.people["corp:u1"].signed_out.len(), people::SIGN_OUTS_MAX);
    assert!(bench.state.has_signed_out(ANN, *first));
    assert!(!bench.state.has_signed_out(ANN, *newest));
}

#[test]
fn a_label_cannot_pose_as_another_actor() {
    let forged = actor_name("corp", "u2", "x (corp:u1)\n").unwrap();
    assert_eq!(identity_of(&forged), Some("corp:u2"));
    assert!(!is_actor(&forged, "corp:u1") && !is_actor("admin (corp:u3)", "admin"));
    assert!(
        is_actor(ANN, "Ann@corp.example") && is_actor(ANN, "corp:u1") && is_actor("admin", "admin")
    );
    assert_eq!(actor_name("corp", "u1)", ""), None);
    assert_eq!(actor_name("k8s", "system:x", "system:x").unwrap(), "k8s:system:x");
}

#[test]
fn providers_share_an_issuer_only_with_distinct_keys_and_inherit_its_blocks() {
    let with_key = |name, modulus| {
        let mut command = provider(name, "https://k8s.example");
        if let Command::SetProvider(SetProvider { provider: Some(it), .. }) = &mut command {
            let keys = Some(format!(r#"{{"keys":[{{"kid":"{name}","n":"{modulus}"}}]}}"#));
            it.usage = ProviderUse::Workloads { audience: "gslb".to_owned(), keys };
        }
        command
    };
    let mut bench = bench();
    bench.done(rule("r", ("memberOf", "dns"), of_app("shop")));
    bench.done(with_key("fra", "AQID"));
    bench.done(remove("fra:deployer"));
    for same in ["AQID", "AAECAw=="] {
        bench.refused_because(with_key("iad", same), RefusalCode::Conflict, "one of these keys");
    }
    bench.refused_because(
        provider("iad", "https://k8s.example"),
        RefusalCode::Conflict,
        "with --keys",
    );
    bench.done(with_key("iad", "BAUG"));
    assert!(bench.state.access.users.contains_key("iad:deployer"));

    let mut old = Bench::empty(Generation::SIXTEENTH);
    old.done(with_key("corp", "AQID"));
    old.refused_because(with_key("iad", "BAUG"), RefusalCode::Conflict, "already has the issuer");
    old.refused_because(
        rule("r", ("memberOf", "dns"), of_app("shop")),
        RefusalCode::Invalid,
        "must name",
    );
}
