//! Tests that per-region records of a steered name, such as SRV and HTTPS, follow the same steering decision as its
//! addresses.

use crate::ask::{Engine, ask};
use crate::signed_world::{Signed, keys};
use crate::world::as_served;
use geo::PlaceTable;
use gslb_data_path::compile::{Compiler, Published};
use gslb_model::document;
use gslb_state::command::SetOverride;
use gslb_state::{Command, OverrideKind, Proposal, State};
use gslb_test_traffic::TrafficFile;
use std::sync::Arc;

fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("z.example").records(
        "@ 300 SOA ns host 1 7200 900 86400 60\n\
         @ 300 NS ns\n\
         ns 300 A 192.0.2.53\n\
         www 300 TXT \"x\"\n\
         al 300 CNAME www\n",
    );
    file.region("fra");
    file.region("iad");
    file.pool("web");
    file.endpoint("f1", "fra").address("198.51.100.1");
    file.endpoint("f2", "fra").address("2001:db8::1");
    file.endpoint("i1", "iad").address("198.51.100.2");
    file.endpoint("i2", "iad").address("2001:db8::2");
    file.policy("order");
    file.filter("failover").strings("order", ["fra", "iad"]);
    file.name("www.z.example", "web").policy("order").value("records", r#"{ HTTPS = "1 . alpn=h2 ipv4hint=auto ipv6hint=auto", SRV = { fra = "0 5 80 f.z.example", iad = "0 5 80 i.z.example" } }"#);
    file.finish()
}

const SRV: u16 = 33;
const HTTPS: u16 = 65;

fn state() -> State {
    let config = document::read(&traffic_file(), None, &|_| Err(String::new()));
    let config = Arc::new(config.unwrap_or_else(|errors| panic!("{errors}")));
    State { config, ..State::default() }
}

fn published(state: &State, is_signed: bool) -> Published {
    let mut compiler = Compiler::new(1);
    if is_signed {
        compiler.set_keys(keys("z.example", Signed::Plainly));
    }
    compiler.compile(&as_served(state), &Arc::new(PlaceTable::empty())).unwrap()
}

#[test]
fn clients_get_records_of_their_region() {
    let state = state();
    let (target, reason) = (state.override_target("fra").unwrap(), "test".to_owned());
    let kind = OverrideKind::Drain;
    let drain = SetOverride { target, kind, reason, for_ms: Some(60_000) };
    let drained = state.dry_run(Command::SetOverride(drain)).unwrap();
    for (state, address, hint, server) in [
        (&state, "198.51.100.1", "2001:db8::1", "f.z.example"),
        (&drained, "198.51.100.2", "2001:db8::2", "i.z.example"),
    ] {
        let mut engine = Engine { published: published(state, false), ..Engine::new() };
        let mut answers = |name, qtype| engine.plain(name, qtype).answers().join("\n");
        assert!(answers("www.z.example", 1).contains(address));
        assert!(answers("www.z.example", SRV).contains(server));
        let https = answers("www.z.example", HTTPS);
        for part in [address, hint, "alpn"] {
            assert!(https.contains(part), "{https}");
        }
        assert!(answers("al.z.example", SRV).contains(server), "behind an alias");
        assert!(answers("www.z.example", 16).contains('x'), "static records stay");
    }
}

#[test]
fn embedded_names_survive_and_fallback_merges_regions() {
    let text = traffic_file()
        .replace("SRV = {", "MX = [\"10 a.mail.example\", \"20 b.mail.example\"], SRV = {")
        .replace(
            "id = \"order\"",
            "id = \"order\"\nall_down = \"fallback\"\nfallback = [\"192.0.2.99\", \"2001:db8::99\"]",
        );
    let config = document::read(&text, None, &|_| Err(String::new()));
    let config = Arc::new(config.unwrap_or_else(|errors| panic!("{errors}")));
    let mut state = State { config, ..State::default() };
    let mut engine = Engine { published: published(&state, false), ..Engine::new() };
    for (name, before) in [("www.z.example", 0), ("al.z.example", 1)] {
        let answers = engine.plain(name, 15).answers();
        assert_eq!(answers.len(), before + 2);
        assert!(answers.concat().contains("b.mail.example."), "{answers:?}");
    }
    for region in ["fra", "iad"] {
        let (target, reason) = (state.override_target(region).unwrap(), "test".to_owned());
        let kind = OverrideKind::ForceDown;
        let down = Command::SetOverride(SetOverride { target, kind, reason, for_ms: None });
        let override_safety = Some("test".to_owned());
        state = state.dry_run(Proposal { override_safety, ..down.into() }).unwrap();
    }
    engine.published = published(&state, false);
    assert!(engine.plain("www.z.example", 1).answers()[0].contains("192.0.2.99"));
    assert_eq!(engine.plain("www.z.example", SRV).answers().len(), 2);
}

#[test]
fn region_records_are_signed_and_in_bitmap() {
    let mut engine = Engine { published: published(&state(), true), ..Engine::new() };
    let mut query = |name, qtype| engine.ask(&ask(name, qtype).opt(1232, 0, 0x80)).message;
    for qtype in [SRV, HTTPS] {
        let answers = query("www.z.example", qtype).answers;
        assert_eq!(answers.len(), 2, "{answers:?}");
        assert_eq!(u16::from(answers[1].record_type()), 46);
        assert_eq!(query("al.z.example", qtype).answers.len(), 4);
    }
    // The NSEC type bitmap for A, TXT, AAAA, SRV, RRSIG, NSEC and HTTPS (RFC 4034 4.1.2).
    let types = [0, 9, 0x40, 0, 0x80, 0x08, 0x40, 0x03, 0, 0, 0x40];
    let denied = engine.ask(&ask("www.z.example", 15).opt(1232, 0, 0x80)).bytes;
    assert!(denied.windows(types.len()).any(|part| part == types), "{denied:?}");
}
