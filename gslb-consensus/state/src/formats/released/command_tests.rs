//! Golden tests for the encoding of commands, which must never change.

use crate::access::{PutToken, PutUser, RemoveToken, RemoveUser};
use crate::bench::{clear, golden, in_pool, read_with_previous_defaults, region};
use crate::command::{
    AcceptBrake, ClearOverride, PutConfig, PutStaged, SetGeneration, SetOverride, SetSite,
    SetWeight, StageChunk,
};
use crate::{Command, Generation, Grant, OverrideKind, Role};

#[test]
fn access_commands_match_golden_bytes() {
    let regions = ["fra".parse().unwrap()].into();
    let grant = Grant { regions, ..Grant::new(Role::Operator) };
    let (name, reason) = ("bo".to_owned(), "x".to_owned());
    let remove = RemoveToken { name: name.clone(), reason: reason.clone() };
    golden(Command::RemoveToken(remove), 24, b"\x02bo\x01x");
    let remove =
        RemoveUser { with_tokens: false, name: name.clone(), expect: None, reason: reason.clone() };
    golden(Command::RemoveUser(remove), 22, b"\x02bo\x00\x01x");
    let put = PutUser {
        name: name.clone(),
        grant: grant.clone(),
        expect: Some(0),
        reason: reason.clone(),
    };
    golden(Command::PutUser(put), 21, b"\x02bo\x01\x00\x01\x03fra\x01\x00\x01x");
    let token = PutToken { name, sha256: [9; 32], grant, for_ms: Some(5), reason };
    let body = [&b"\x02bo"[..], &[9; 32], b"\x01\x00\x01\x03fra\x01\x05\x01x"].concat();
    golden(Command::PutToken(token), 23, &body);
}

#[test]
fn staging_commands_match_golden_bytes() {
    let stage = StageChunk { bytes: b"abc".as_slice().into() };
    golden(Command::StageChunk(stage), 40, b"\x03abc");
    let (expect, reason) = (Some(1), "x".to_owned());
    let put = PutStaged { base: 300, chunks: vec![[9; 32]], expect, reason, overrules: true };
    let body = [&b"\xac\x02\x01"[..], &[9; 32], b"\x01\x01\x01x\x01"].concat();
    golden(Command::PutStaged(put), 41, &body);
}

#[test]
fn dial_has_weight_body_and_own_kind() {
    let set = |dial, weight| {
        let (region, reason) = ("fra".parse().unwrap(), "x".to_owned());
        Command::SetWeight(SetWeight {
            region,
            pool: None,
            weight,
            reason,
            dial,
            limit: None,
            app: None,
            earlier: Vec::new(),
        })
    };
    for (dial, number) in [(true, 110), (false, 2)] {
        let command = set(dial, Some(7));
        golden(command, number, b"\x03fra\x00\x01\x07\x01x");
    }
    // Clearing a runtime weight always uses command kind 2. This also holds for a traffic dial, which is a weight that
    // scales a region's traffic.
    assert_eq!(set(true, None).kind(), 2);
}

#[test]
fn pool_overrides_match_golden_bytes_of_generation_2() {
    let (target, reason) = (in_pool("web", "fra"), "x".to_owned());
    let ends = ClearOverride { target: target.clone(), reason: reason.clone() };
    let set = SetOverride { target, kind: OverrideKind::Drain, reason, for_ms: Some(5) };
    for (command, number, body) in [
        (Command::SetOverride(set), 80, &b"\x02\x03web\x03fra\x02\x01x\x01\x05"[..]),
        (Command::ClearOverride(ends), 81, b"\x02\x03web\x03fra\x01x"),
    ] {
        golden(command, number, body);
    }
    let old = clear(region("fra"));
    assert_eq!(old.kind(), 4);
}

#[test]
fn site_and_brake_commands_match_golden_bytes() {
    golden(Command::SetSite(SetSite { node: 3, site: "ams".to_owned() }), 71, b"\x03\x03ams");
    let accept = AcceptBrake { pool: "web".parse().unwrap(), reason: "x".to_owned() };
    golden(Command::AcceptBrake(accept), 72, b"\x03web\x01x");
}

#[test]
fn config_beyond_layout_1_matches_golden_bytes() {
    let text = "[[regions]]\nid = \"fra\"\n[[monitors]]\nid = \"m\"\nkind = \"icmp\"\n";
    let command = Command::PutConfig(PutConfig::new(read_with_previous_defaults(text)));
    let body = command.append_to(Vec::new());
    let text = String::from_utf8_lossy(&body).into_owned();
    let regions = r#"{"fra":{"id":"fra","location":null,"weight":100,"bias":0}}"#;
    let monitors = concat!(
        r#"{"m":{"id":"m","check":"icmp","invert":false,"interval_ms":10000,"timeout_ms":3000,"#,
        r#""recheck_ms":1000,"rise":2,"fall":3,"cooldown_ms":30000,"hold_ms":600000,"#,
        r#""allow":[],"vantages":null,"#,
        r#""quorum":{"rule":"majority","min_vantages":1,"min_regions":1}}}"#,
    );
    assert!(text.contains(regions) && text.contains(monitors), "{text}");
    assert_eq!(body.first(), Some(&0), "the packed zones come first");
    assert!(body.ends_with(b"\x02{}\x02{}\x02{}\x02[]\x00\x00\x00"), "{text}");
    assert_eq!(Command::read(70, &body), Ok(command));
}

#[test]
fn set_generation_is_golden_and_rejects_unknown() {
    let set = |to: &str| SetGeneration { to: to.parse().unwrap() };
    let known = Command::SetGeneration(set("2"));
    assert_eq!((known.kind(), known.append_to(Vec::new())), (60, vec![2]));
    assert_eq!(Command::read(60, &[2]), Ok(known));
    let newest = Generation::NEWEST.number();
    for body in [[0], [u8::try_from(newest).unwrap() + 1]] {
        let reason = Command::read(60, &body).unwrap_err().to_string();
        let wanted = format!("this version reads up to {newest}; this node must be upgraded");
        assert!(reason.contains(&wanted), "{reason}");
    }
}
