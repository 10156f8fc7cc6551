//! Tests complete responses for steered names whose regions are ranked at query time instead of at compile time.

use crate::ask::{Engine, Reply, ask};
use crate::ranked_world::{RANKED, published};
use gslb_data_path::wire::code::rtype;
use hickory_proto::rr::RecordType;

fn reply(engine: &mut Engine, name: &str, subnet: &str) -> Reply {
    engine.ask(&ask(&format!("{name}.z.example"), rtype::A).opt(1232, 0, 0x80).subnet(subnet))
}

fn addresses(reply: &Reply) -> Vec<String> {
    let records =
        reply.message.answers.iter().filter(|record| record.record_type() == RecordType::A);
    records.map(|record| record.data.to_string()).collect()
}

#[test]
fn ranked_answers_have_location_scope() {
    let mut engine = Engine { published: published(12), ..Engine::new() };
    let near = reply(&mut engine, "near", "10.1.2.0/24");
    assert_eq!((addresses(&near), near.scope()), (vec!["192.0.2.7".to_owned()], 16));
    assert_eq!(reply(&mut engine, "near", "10.2.0.0/24").scope(), 25);
    let sticky = reply(&mut engine, "sticky", "10.1.2.0/24");
    assert_eq!(sticky.scope(), 24);
    for _ in 0..20 {
        assert_eq!(addresses(&reply(&mut engine, "sticky", "10.1.2.0/24")), addresses(&sticky));
    }
}

#[test]
fn every_answer_is_signed() {
    let mut engine = Engine { published: published(12), ..Engine::new() };
    for (name, _) in RANKED {
        for n in 0..100 {
            let reply = reply(&mut engine, name, &format!("10.{}.{n}.0/24", n % 10));
            let last = reply.message.answers.last().map(|record| record.record_type());
            assert!(!addresses(&reply).is_empty() && last == Some(RecordType::RRSIG), "{name} {n}");
        }
    }
}
