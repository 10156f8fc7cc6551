//! Tests for authorization and for the audit records of commands.

use crate::bench::{Bench, clear, put, record, region, user};
use crate::command::{
    PassTime, PutToken, PutUser, RemoveNode, RemoveToken, RemoveUser, SetDesiredRole,
    SetGeneration, SetOverride, SetWeight,
};
use crate::history::RevertTarget;
use crate::{
    Command, Envelope, Generation, Grant, OverrideKind, OverrideTarget, Proof, RefusalCode, Reply,
    Revert, Role, State,
};
use crate::{LastChange, Proposal};
use gslb_test_traffic::TrafficFile;
use std::assert_matches;

fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("a.example").records(
        "@ 60 SOA ns1.b.example. hostmaster 10 3600 600 86400 60\n\
         @ 60 NS ns1.b.example.\n",
    );
    file.zone("b.example").records(
        "@ 60 SOA ns1 hostmaster 10 3600 600 86400 60\n\
         @ 60 NS ns1\n\
         ns1 60 A 192.0.2.53\n",
    );
    file.region("fra").weight(100);
    file.region("iad");
    file.pool("web");
    file.endpoint("f1", "fra").address("192.0.2.1");
    file.endpoint("i1", "iad").address("192.0.2.2");
    file.name("www.a.example", "web");
    file.name("www.b.example", "web");
    file.finish()
}

fn cluster() -> Bench {
    let mut bench = Bench { actor: "root", ..Bench::empty(Generation::FIRST) };
    bench.done(Command::AddNode(record("n1")));
    bench.put(&traffic_file());
    bench
}

fn weigh(region: &str, weight: u16) -> Command {
    let region = region.parse().unwrap();
    let reason = "CHG-1".to_owned();
    Command::SetWeight(SetWeight {
        region,
        pool: None,
        weight: Some(weight),
        reason,
        dial: false,
        limit: None,
        app: None,
        earlier: Vec::new(),
    })
}

fn guarded(command: Command) -> Proposal {
    Proposal { expect: Some(LastChange::NotSet), ..command.into() }
}

fn drain(target: OverrideTarget, for_ms: Option<u64>) -> Command {
    let (kind, reason) = (OverrideKind::Drain, "CHG-2".to_owned());
    Command::SetOverride(SetOverride { target, kind, reason, for_ms })
}

fn limited(zones: &[&str], regions: &[&str]) -> Grant {
    let mut grant = Grant::new(Role::Operator);
    grant.zones.extend(zones.iter().map(|zone| zone.parse().unwrap()));
    grant.regions.extend(regions.iter().map(|region| region.parse().unwrap()));
    grant
}

fn token(name: &str, role: Role, for_ms: Option<u64>) -> Command {
    let (grant, reason) = (Grant::new(role), String::new());
    Command::PutToken(PutToken { name: name.into(), sha256: [1; 32], grant, for_ms, reason })
}

#[test]
fn each_role_permits_only_its_commands() {
    // A command, and whether a viewer, an operator and an admin may run it.
    type Case = (fn() -> Command, [bool; 3]);
    let cases: [Case; 6] = [
        (|| weigh("fra", 3), [false, true, true]),
        (|| put(&traffic_file().replace("weight = 100", "weight = 99")), [false, true, true]),
        (|| drain(region("fra"), None), [false, true, true]),
        (|| Command::RemoveNode(RemoveNode { id: 1 }), [false, false, true]),
        (|| token("ci", Role::Viewer, None), [false, false, true]),
        (|| Command::PassTime(PassTime {}), [false, false, true]),
    ];
    for (command, allowed) in cases {
        for (role, allowed) in [Role::Viewer, Role::Operator, Role::Admin].into_iter().zip(allowed)
        {
            let mut bench = cluster();
            bench.done(user("ann", Grant::new(role)));
            let label = command().summary();
            if allowed {
                bench.done_as(Proof::UserCertificate, "ann", command());
            } else {
                let (code, message) = bench.refused_as(Proof::UserCertificate, "ann", command());
                assert_eq!(code, RefusalCode::Forbidden, "{label} by {role}");
                assert!(message.starts_with(&format!("ann is {role}")), "{message}");
            }
        }
    }
    let mut bench = cluster();
    bench.done(user("ann", Grant::new(Role::Operator)));
    let new_admin = user("eve", Grant::new(Role::Admin));
    let (code, _) = bench.refused_as(Proof::UserCertificate, "ann", new_admin);
    assert_eq!(code, RefusalCode::Forbidden, "an operator must not create an admin");
}

#[test]
fn user_certificate_needs_role_and_admin_is_revocable() {
    let mut bench = cluster();
    for proof in [Proof::UserCertificate, Proof::Token] {
        assert_eq!(bench.refused_as(proof, "ann", weigh("fra", 1)).0, RefusalCode::Forbidden);
    }
    bench.done_as(Proof::AdminCertificate, "ann", weigh("fra", 1));
    let remove = |name: &str| {
        let (name, reason) = (name.to_owned(), "left".to_owned());
        Command::RemoveUser(RemoveUser { with_tokens: false, name, expect: None, reason })
    };
    let own = bench.refused_as(Proof::AdminCertificate, "ann", remove("ann"));
    assert!(own.1.contains("another admin"), "{own:?}");
    bench.done(remove("ann"));
    for proof in [Proof::AdminCertificate, Proof::UserCertificate] {
        let (code, message) = bench.refused_as(proof, "ann", weigh("fra", 2));
        assert_eq!(code, RefusalCode::Forbidden);
        assert!(message.contains("gslbctl user add ann"), "{message}");
    }
    bench.done(user("ann", Grant::new(Role::Operator)));
    bench.done_as(Proof::AdminCertificate, "ann", weigh("fra", 2));
    let (code, _) = bench.refused_as(Proof::AdminCertificate, "ann", remove("root"));
    assert_eq!(
        code,
        RefusalCode::Forbidden,
        "the stored role takes precedence over the certificate"
    );
}

#[test]
fn limited_operator_is_confined_to_zones_and_regions() {
    let endpoint = |id: &str| OverrideTarget::Endpoint(id.parse().unwrap());
    let edit = |from: &'static str, to: &'static str| put(&traffic_file().replacen(from, to, 1));
    let fra_only = limited(&[], &["fra"]);
    let a_only = limited(&["a.example"], &[]);
    let both = limited(&["a.example"], &["fra"]);
    // Each case has a command and whether three operators may run it. They are limited to region `fra`, to zone
    // `a.example`, and to both.
    let cases: Vec<(&str, Proposal, [bool; 3])> = vec![
        ("its region's weight", weigh("fra", 5).into(), [true, false, true]),
        ("another region's weight", weigh("iad", 5).into(), [false, false, false]),
        ("the same, guarded", guarded(weigh("iad", 5)), [false, false, false]),
        ("its own, guarded", guarded(weigh("fra", 5)), [true, false, true]),
        ("its region's drain", drain(region("fra"), None).into(), [true, false, true]),
        ("its endpoint's drain", drain(endpoint("f1"), None).into(), [true, false, true]),
        ("another endpoint's drain", drain(endpoint("i1"), None).into(), [false, false, false]),
        ("its region declared", edit("weight = 100", "weight = 90").into(), [true, false, true]),
        ("its endpoint moved", edit("192.0.2.1\"", "192.0.2.7\"").into(), [true, false, true]),
        ("another endpoint moved", edit("192.0.2.2\"", "192.0.2.7\"").into(), [false; 3]),
        ("an endpoint taken over", edit("region = \"iad\"", "region = \"fra\"").into(), [false; 3]),
        ("a zone's records", edit("@ 60 NS", "@ 61 NS").into(), [false, true, true]),
        ("another zone's records", edit("ns1 60 A", "ns1 61 A").into(), [false; 3]),
        ("a name of its zone", edit("\"www.a", "\"w.a").into(), [false, true, true]),
        ("a name of another zone", edit("\"www.b", "\"w.b").into(), [false; 3]),
        ("nothing at all", put(&traffic_file()).into(), [true; 3]),
        ("everything gone", put("").into(), [false; 3]),
        ("a node", Command::RemoveNode(RemoveNode { id: 1 }).into(), [false; 3]),
    ];
    for (label, command, allowed) in cases {
        for (grant, allowed) in [&fra_only, &a_only, &both].into_iter().zip(allowed) {
            let mut bench = cluster();
            bench.done(user("ann", grant.clone()));
            if allowed {
                bench.done_as(Proof::UserCertificate, "ann", &command);
            } else {
                let (code, message) = bench.refused_as(Proof::UserCertificate, "ann", &command);
                assert_eq!(code, RefusalCode::Forbidden, "{label} by {grant}");
                assert!(message.contains("ann is operator"), "{label}: {message}");
            }
        }
    }
}

#[test]
fn invalid_names_and_grants_are_refused() {
    let mut bench = cluster();
    let admin_of_fra = Grant { role: Role::Admin, ..limited(&[], &["fra"]) };
    let many: Vec<String> = (0..=gslb_model::limits::SCOPE_MAX).map(|n| format!("r{n}")).collect();
    let many: Vec<&str> = many.iter().map(String::as_str).collect();
    for (command, code) in [
        (user("Ann", Grant::new(Role::Viewer)), RefusalCode::Invalid),
        (user("", Grant::new(Role::Viewer)), RefusalCode::Invalid),
        (user("ann", admin_of_fra), RefusalCode::Invalid),
        (user("ann", limited(&[], &many)), RefusalCode::Limit),
        (token("a b", Role::Viewer, None), RefusalCode::Invalid),
        (token("ci", Role::Viewer, Some(0)), RefusalCode::Invalid),
    ] {
        let label = command.summary();
        assert_eq!(bench.refused(command).0, code, "{label}");
    }
    bench.done(user("ann", limited(&[], &many[1..])));
}

#[test]
fn user_change_with_stale_index_conflicts() {
    let mut bench = cluster();
    let put = |role, expect| {
        let (name, reason) = ("ann".to_owned(), String::new());
        Command::PutUser(PutUser { name, grant: Grant::new(role), expect: Some(expect), reason })
    };
    bench.done(put(Role::Viewer, 0));
    let seen = bench.state.index;
    for expect in [0, seen + 1] {
        assert_eq!(bench.refused(put(Role::Admin, expect)).0, RefusalCode::Conflict);
    }
    bench.done(put(Role::Operator, seen));
}

#[test]
fn token_is_valid_until_expiry_or_removal() {
    let mut bench = cluster();
    bench.done(token("ci", Role::Operator, Some(5_000)));
    bench.done(token("cd", Role::Operator, None));
    assert_eq!(bench.refused(token("ci", Role::Admin, None)).0, RefusalCode::Conflict);
    assert_eq!(bench.state.next_expiry(), Some(6_000));
    bench.now_ms = 5_999;
    bench.done_as(Proof::Token, "ci", weigh("fra", 5));
    bench.now_ms = 6_000;
    // The token is refused exactly at its expiry time. This holds even though cluster time reaches that time only with
    // this command.
    let Reply::Refused { code, .. } = bench.send_as(Proof::Token, "ci", weigh("fra", 6)) else {
        panic!("the token has ended")
    };
    assert_eq!(code, RefusalCode::Forbidden);
    let last = bench.last_audit_entry();
    assert_eq!((last.actor.as_str(), last.role.as_str()), ("cluster", ""));
    assert_eq!(last.change, "token ci has ended by time");
    bench.done_as(Proof::Token, "cd", weigh("fra", 6));
    let remove = |name: &str| {
        let (name, reason) = (name.to_owned(), String::new());
        Command::RemoveToken(RemoveToken { name, reason })
    };
    bench.done(remove("cd"));
    assert_eq!(bench.refused_as(Proof::Token, "cd", weigh("fra", 7)).0, RefusalCode::Forbidden);
    assert_eq!(bench.refused(remove("cd")).0, RefusalCode::NotFound);
}

#[test]
fn audit_records_caller_reason_before_and_after() {
    let mut bench = cluster();
    bench.done(user("ann", limited(&[], &["fra"])));
    bench.done_as(Proof::UserCertificate, "ann", weigh("fra", 5));
    let last = bench.last_audit_entry();
    assert_eq!((last.actor.as_str(), last.role.as_str()), ("ann", "operator of region fra"));
    assert_eq!((last.change.as_str(), last.reason.as_str()), ("set-weight fra 5", "CHG-1"));
    assert_eq!((last.before.as_str(), last.after.as_str()), ("weight 100 as declared", "weight 5"));
    assert_eq!((last.caller.certificate.as_str(), last.caller.from.as_str()), ("3f", "192.0.2.9"));
    assert_eq!((last.index, last.at_ms), (bench.state.index, 1_000));

    // Each case has a command and the expected `before` and `after` texts of its audit record.
    for (command, before, after) in [
        (drain(region("fra"), Some(9)), "none", "drain until 1009 ms, by root: CHG-2"),
        (clear(region("fra")), "drain until 1009 ms, by root: CHG-2", "none"),
        (
            put(&traffic_file().replace("weight = 100", "weight = 90")),
            "regions[fra]: id = \"fra\"; weight = 100",
            "regions[fra]: id = \"fra\"; weight = 90",
        ),
        (Command::RemoveNode(RemoveNode { id: 1 }), "node 1 n1, raft a:1, api a:2", "none"),
        (token("ci", Role::Viewer, None), "none", "viewer until removed"),
    ] {
        let label = command.summary();
        bench.done(command);
        let last = bench.last_audit_entry();
        assert_eq!((last.before.as_str(), last.after.as_str()), (before, after), "{label}");
    }
    assert_eq!(bench.state.audit.verify(), Ok(()));
    assert_eq!(bench.state.audit.count, 9);
    let text = format!("{:?}", bench.state.audit);
    assert!(
        !text.contains(&format!("{:?}", [1_u8; 32])),
        "the audit trail must not contain token hashes"
    );
}

#[test]
fn expiry_is_audited_but_node_reports_are_not() {
    let mut bench = cluster();
    bench.done(drain(region("fra"), Some(500)));
    let count = bench.state.audit.count;
    bench.pass(0);
    assert_eq!(bench.state.audit.count, count, "time alone is no change");
    bench.pass(500);
    let last = bench.last_audit_entry();
    assert_eq!(last.change, "drain region fra has ended by time");
    assert_eq!(last.before, "drain until 1500 ms, by root: CHG-2");
    assert_eq!((last.number, last.after.as_str()), (count + 1, "none"));
}

#[test]
fn format_1_entries_are_audited_outside_the_chain() {
    let mut bench = cluster();
    let (count, head) = (bench.state.audit.count, bench.state.audit.head);
    let index = bench.state.index + 1;
    let (client, seq, actor, proposal) = (8, 1, "old".to_owned(), weigh("fra", 9).into());
    let envelope = Envelope { client, seq, actor, caller: None, stamp_ms: 1, proposal };
    assert_matches!(bench.state.apply(index, &envelope), Reply::Done { .. });
    let last = bench.last_audit_entry();
    assert_eq!((last.number, last.actor.as_str()), (0, "old"));
    assert_eq!((bench.state.audit.count, bench.state.audit.head), (count, head));
    assert_eq!(bench.state.audit.verify(), Ok(()));
}

/// Builds a state that has data in every field of format generation 1.
fn full() -> Bench {
    let mut bench = cluster();
    bench.done(user("bo", limited(&["a.example"], &["fra"])));
    let role = SetDesiredRole {
        id: 1,
        learner: None,
        drained: Some(true),
        replaced_by: None,
        reason: "CHG-3".to_owned(),
    };
    let commands = [
        token("ci", Role::Viewer, Some(60_000)).into(),
        guarded(weigh("fra", 7)),
        drain(region("iad"), None).into(),
        Command::SetDesiredRole(role).into(),
    ];
    for command in commands {
        bench.done(command);
    }
    bench
}

#[test]
fn generation_1_state_matches_golden_format_3() {
    let bench = full();
    let golden = include_bytes!("../formats/released/golden/state-3.bin");
    assert_eq!(bench.state.encode(), golden);
    assert_eq!(State::decode(golden), Ok(bench.state));
}

#[test]
fn generation_2_state_matches_golden_format_4() {
    let mut bench = full();
    let set = SetGeneration { to: Generation::SECOND };
    bench.done_as(Proof::Node, "leader", Command::SetGeneration(set));
    let golden = include_bytes!("../formats/released/golden/state-4.bin");
    assert_eq!(bench.state.encode(), golden);
    assert_eq!(State::decode(golden), Ok(bench.state));
}

#[test]
fn generation_change_is_audited_and_only_increases() {
    let mut bench = cluster();
    let set = |to| Command::SetGeneration(SetGeneration { to });
    bench.done_as(Proof::Node, "leader", set(Generation::SECOND));
    assert_eq!(bench.state.generation, Generation::SECOND);
    let entry = bench.last_audit_entry();
    assert_eq!((entry.actor.as_str(), entry.change.as_str()), ("leader", "generation 2"));
    assert_eq!((entry.before.as_str(), entry.after.as_str()), ("generation 1", "generation 2"));
    for to in [Generation::FIRST, Generation::SECOND] {
        let (code, _) = bench.refused_as(Proof::Node, "leader", set(to));
        assert_eq!(code, RefusalCode::Conflict, "{to}");
    }
    // An operator must not be able to set the format generation.
    bench.done(user("bo", Grant::new(Role::Operator)));
    let (code, _) = bench.refused_as(Proof::UserCertificate, "bo", set(Generation::SECOND));
    assert_eq!(code, RefusalCode::Forbidden);
}

#[test]
fn state_of_newer_generation_asks_for_upgrade() {
    let newest = Generation::NEWEST.number();
    let later: Generation = (newest + 1).to_string().parse().unwrap();
    let bytes = State { generation: later, ..full().state }.encode();
    let error = State::decode(&bytes).unwrap_err().to_string();
    let wanted = format!(
        "a snapshot cannot be read: the cluster is at generation {later}, this version reads up to {newest}; this node must be upgraded before it \
         can follow"
    );
    assert_eq!(error, wanted);
}

#[test]
fn secret_headers_withheld_from_limited_operators_endpoints() {
    let with_secret = traffic_file().replace(
        "[[pools]]\nid = \"web\"\n",
        "[[monitors]]\nid = \"m\"\nkind = \"http\"\nhost = \"x\"\nheaders = [\"authorization: Basic YTpi\"]\n\
         [[pools]]\nid = \"web\"\nmonitor = \"m\"\n",
    );
    let with = |id: &str| {
        let mut file = TrafficFile::extending(&with_secret);
        file.endpoint(id, "fra").address("192.0.2.66");
        file.finish()
    };
    let mut bench = cluster();
    bench.state.generation = Generation::NEWEST;
    bench.done(put(&with_secret));
    bench.done(user("bo", limited(&[], &["fra"])));
    let withheld = |bench: &Bench| -> Vec<String> {
        let all = ["f1", "f2", "i1"].map(|id| id.parse().unwrap());
        let withheld = all.iter().filter(|id| !bench.state.withheld_from(id).is_empty());
        withheld.map(ToString::to_string).collect()
    };
    assert!(withheld(&bench).is_empty(), "existing endpoints keep their secret headers");

    // An operator with a limited role adds an endpoint, changes an address, and restores an endpoint by a rollback.
    // Each time, the monitor's secret headers are withheld from that endpoint.
    let bo = Proof::UserCertificate;
    bench.done_as(bo, "bo", put(&with("f2")));
    assert_eq!(withheld(&bench), ["f2"]);
    let at = bench.state.revision();
    bench.done_as(bo, "bo", put(&with("f2").replace("192.0.2.1\"", "192.0.2.67\"")));
    assert_eq!(withheld(&bench), ["f1", "f2"]);
    let restored = State::decode(&bench.state.encode()).unwrap();
    assert_eq!(restored, bench.state);
    bench.done(put(&with_secret));
    assert!(withheld(&bench).is_empty());
    let back =
        Revert { to: RevertTarget::At(at), expect: None, reason: String::new(), overrules: false };
    bench.done_as(bo, "bo", Command::Revert(back));
    assert_eq!(withheld(&bench), ["f2"]);

    // Changing only an endpoint's weight does not withhold the secret headers. Once a user who may change the monitor
    // applies the configuration, all endpoints receive the headers again.
    let heavier = with("f2").replace("\"192.0.2.1\"", "\"192.0.2.1\"\nweight = 9");
    bench.done_as(bo, "bo", put(&heavier));
    assert_eq!(withheld(&bench), ["f2"]);
    bench.done(put(&heavier));
    assert!(withheld(&bench).is_empty());

    // In format generation 13, secret headers are never withheld, because some members may lack the feature.
    bench.state.generation = Generation::THIRTEENTH;
    bench.done_as(bo, "bo", put(&with("f3")));
    assert!(bench.state.secrets_withheld.is_empty());
}
