//! Tests DNAME records whose target is in the same zone. `tests/dialogues/dname.txt` covers targets outside the zone.

use crate::ask::{Engine, Reply, ask};
use crate::signed_world::{Signed, signed};
use hickory_proto::op::ResponseCode;
use hickory_proto::rr::Record;

const CNAME: u16 = 5;
const DNAME: u16 = 39;
const DO: u8 = 0x80;

fn engine(how: Signed) -> Engine {
    let mut engine = Engine { published: signed(how), ..Engine::new() };
    engine.meta.tcp = true;
    engine
}

fn types(reply: &Reply) -> Vec<u16> {
    reply.message.answers.iter().map(|record| record.record_type().into()).collect()
}

#[test]
fn section_2_2_star_is_an_ordinary_label() {
    let mut engine = engine(Signed::Plainly);
    for name in ["*", "x.*", "*.x.*", "a.b.*"] {
        let reply = engine.plain(&format!("{name}.out.z.example"), 1);
        assert_eq!((reply.code(), types(&reply)), (ResponseCode::NoError, vec![DNAME, CNAME]));
        assert_eq!(reply.message.answers[1].data.to_string(), format!("{name}.y.example."));
    }
}

#[test]
fn section_3_2_substituted_name_is_answered() {
    // Sort the records, because their order may vary. Convert them to lower case, because a compressed owner name takes
    // the letter case of the name that it points to.
    let texts = |records: &[Record]| {
        let mut texts: Vec<_> =
            records.iter().map(|record| record.to_string().to_lowercase()).collect();
        texts.sort();
        texts
    };
    let names =
        ["b", "www", "al", "far", "mail", "ent", "c", "x.y.b", "x.wild", "m.wild", "a.b.wild"];
    for how in [Signed::Plainly, Signed::ByHash, Signed::Twice] {
        let mut engine = engine(how);
        for (name, qtype, flags) in names
            .iter()
            .flat_map(|name| [1, 15, 16, 28].map(|qtype| (name, qtype)))
            .flat_map(|(name, qtype)| [0, DO].map(|flags| (name, qtype, flags)))
        {
            let mut answer = |name: String| engine.ask(&ask(&name, qtype).opt(1232, 0, flags));
            let direct = answer(format!("{name}.z.example"));
            let redirected = answer(format!("{name}.Top.z.example"));
            let own = types(&redirected).iter().position(|rtype| *rtype == CNAME).unwrap() + 1;
            let case = format!("{name} {qtype} {flags}");
            assert_eq!(
                (redirected.code(), redirected.authoritative()),
                (direct.code(), true),
                "{case}"
            );
            assert_eq!(own > 2, flags == DO, "{case}: the DNAME record is signed");
            let (redirected, direct) = (redirected.message, direct.message);
            assert_eq!(texts(&redirected.answers[own..]), texts(&direct.answers), "{case}");
            assert_eq!(texts(&redirected.authorities), texts(&direct.authorities), "{case}");
        }
    }
}

#[test]
fn section_3_2_chain_is_followed_within_zone() {
    let mut engine = engine(Signed::Plainly);
    for (name, qtype, expected) in [
        ("x.again", 1, &[DNAME, CNAME, DNAME, CNAME, 1][..]),
        ("x.again.top", 1, &[DNAME, CNAME, DNAME, CNAME, DNAME, CNAME, 1]),
        // For CNAME and ANY queries, the synthesized CNAME is the final answer.
        ("b.top", CNAME, &[DNAME, CNAME]),
        ("b.top", 255, &[DNAME, CNAME]),
        // The answer ends at the synthesized CNAME if its target leads into a loop, a delegation or another zone. It
        // also ends there if the target's records do not fit in the response.
        ("x.deeper", 1, &[DNAME, CNAME]),
        ("x.sub.top", 1, &[DNAME, CNAME]),
        ("www.out", 1, &[DNAME, CNAME]),
        ("x.many.top", 28, &[DNAME, CNAME]),
    ] {
        let reply = engine.plain(&format!("{name}.z.example"), qtype);
        assert_eq!((reply.code(), &*types(&reply)), (ResponseCode::NoError, expected), "{name}");
        assert_eq!(reply.authorities(), [""; 0], "{name}");
    }
    let last = engine.plain("x.again.top.z.example", 1).message.answers.pop().unwrap();
    assert_eq!(last.name.to_string(), "x.wild.z.example.");
}

#[test]
fn section_2_2_same_dname_is_passed_again_but_listed_once() {
    let mut engine = engine(Signed::Plainly);
    // The chain is followed for 8 substitutions. The resolver continues a longer chain.
    for (passes, last) in [(2, &[1_u16][..]), (8, &[1][..]), (9, &[][..])] {
        let reply = engine.plain(&format!("b.{}z.example", "top.".repeat(passes)), 1);
        let expected = [&[DNAME][..], &[CNAME].repeat(passes.min(8))[..], last].concat();
        assert_eq!((reply.code(), types(&reply)), (ResponseCode::NoError, expected), "{passes}");
    }
    let answers = engine.plain("b.top.top.z.example", 1).message.answers;
    let owners: Vec<String> = answers.iter().map(|record| record.name.to_string()).collect();
    let expected = ["top.z.example.", "b.top.top.z.example.", "b.top.z.example.", "b.z.example."];
    assert_eq!(owners, expected);
}

#[test]
fn section_2_2_loop_ends_when_a_name_repeats() {
    let reply = engine(Signed::Plainly).plain("x.ping.z.example", 1);
    assert_eq!(types(&reply), [DNAME, CNAME, DNAME, CNAME]);
    assert_eq!(reply.message.answers[1].data.to_string(), "x.Pong.z.example.");
}
