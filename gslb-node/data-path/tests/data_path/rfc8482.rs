//! Tests of minimal responses to ANY queries (RFC 8482).

use crate::ask::{Engine, Reply, ask};
use crate::signed_world::{Signed, signed};
use gslb_data_path::wire::code::rtype;
use hickory_proto::op::ResponseCode;
use std::collections::BTreeSet;

fn types(reply: &Reply) -> BTreeSet<u16> {
    reply.message.answers.iter().map(|record| record.record_type().into()).collect()
}

#[test]
fn section_4_empty_name_gets_negative_answer() {
    let mut engine = Engine::new();
    for (name, code) in
        [("none.example.org", ResponseCode::NXDomain), ("ent.example.org", ResponseCode::NoError)]
    {
        engine.plain(name, rtype::ANY).assert_negative(code, "example.org.", 60);
    }
}

#[test]
fn section_4_1_one_rrset_over_both_transports() {
    let mut engine = Engine::new();
    for tcp in [false, true] {
        engine.meta.tcp = tcp;
        for name in [
            "static.example.org",
            "example.org",
            "www.example.org",
            "x.wild.example",
            "alias.example.org",
        ] {
            let reply = engine.plain(name, rtype::ANY);
            let [only] = Vec::from_iter(types(&reply))[..] else { panic!("{:?}", reply.answers()) };
            assert_eq!(reply.answers(), engine.plain(name, only).answers(), "{name}");
        }
    }
}

#[test]
fn section_4_1_signed_rrset_has_signature() {
    let mut engine = Engine { published: signed(Signed::Plainly), ..Engine::new() };
    let reply = engine.ask(&ask("b.z.example", rtype::ANY).opt(1232, 0, 0x80));
    assert_eq!(types(&reply), [rtype::A, rtype::RRSIG].into());
}
