//! Tests of name lookup.

use super::*;
use crate::compile::BodyId;
use crate::tests::name;
use crate::wire::name::NameBuffer;
use crate::wire::question::Question;

fn question(names: &Names, text: &str, qtype: u16) -> (NameBuffer, Question) {
    let mut message = vec![0; 12];
    message.extend(name(text));
    message.extend([qtype.to_be_bytes(), [0, 1]].concat());
    let mut lowered = [0; 256];
    let question = Question::read(&message, names.seed, &mut lowered).unwrap();
    (lowered, question)
}

fn find(names: &Names, text: &str, qtype: u16) -> Option<Slot> {
    let (lowered, question) = question(names, text, qtype);
    names.find(&lowered, &question)
}

fn body(number: u32) -> Slot {
    Slot::Body(BodyId(number))
}

#[test]
fn lookup_handles_types_enclosers_wildcards_and_cuts() {
    let owners = ["example", "www.example", "*.w.example", "w.example", "cut.example"].map(name);
    let mut builder = NamesBuilder::new(12345, 5);
    let zone = builder
        .add_zone(Negative { nodata: BodyId(98), nxdomain: BodyId(99) }, DenialOrder::default());
    for (owner, number) in owners.iter().zip(1..) {
        let kind = if number == 5 { Kind::Cut } else { Kind::Name };
        let types = vec![(1, body(10 * number)), (28, Slot::Steered(SteeredId(number)))];
        builder.add(&NameDraft { owner, kind, zone, types, default: body(number) }).unwrap();
    }
    let names = builder.finish();
    let cases = [
        ("www.example", 1, Some(body(20))),
        ("www.example", 28, Some(Slot::Steered(SteeredId(2)))),
        ("www.example", 15, Some(body(2))),
        ("x.www.example", 1, Some(body(99))),
        ("x.w.example", 1, Some(body(30))),
        ("a.b.c.d.x.w.example", 15, Some(body(3))),
        ("*.w.example", 1, Some(body(30))),
        ("x.*.w.example", 1, Some(body(99))),
        ("cut.example", 1, Some(body(50))),
        ("x.y.cut.example", 1, Some(body(5))),
        ("other", 1, None),
        (".", 1, None),
    ];
    for (text, qtype, expected) in cases {
        assert_eq!(find(&names, text, qtype), expected, "{text} {qtype}");
    }
    let [wildcard, cut] = ["*.w.example", "cut.example"].map(name);
    for (text, expected) in [
        ("www.example", Some(Owner::QueryName)),
        ("x.www.example", Some(Owner::Missing)),
        ("a.b.x.w.example", Some(Owner::Covering(&wildcard))),
        ("x.cut.example", Some(Owner::Covering(&cut))),
        ("nothing.example", Some(Owner::Missing)),
        ("other", None),
    ] {
        let origin = names.origin(&text.parse().unwrap(), 1);
        assert_eq!(origin.map(|origin| origin.owner), expected, "{text}");
    }
}

#[test]
fn large_table_finds_exactly_its_names() {
    let owners: Vec<Vec<u8>> = (0..10_000).map(|n| name(&format!("h{n}.example"))).collect();
    let mut builder = NamesBuilder::new(7, owners.len());
    for (owner, number) in owners.iter().zip(0..) {
        let (types, default) = (Vec::new(), body(number));
        builder.add(&NameDraft { owner, kind: Kind::Name, zone: 0, types, default }).unwrap();
    }
    let names = builder.finish();
    for number in 0..10_000 {
        assert_eq!(find(&names, &format!("h{number}.example"), 1), Some(body(number)));
    }
    assert_eq!(find(&names, "h10000.example", 1), None);
    assert_eq!(find(&NamesBuilder::new(7, 0).finish(), "h0.example", 1), None);
}
