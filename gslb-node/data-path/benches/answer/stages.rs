//! The benchmarks: individual steps of answering a plain query, and the complete answer for each kind of query.

use crate::ask::{Ask, Engine, ask};
use crate::kinds;
use crate::signed_world::{Signed, signed};
use gslb_data_path::answer::answer;
use gslb_data_path::wire::code::rtype;
use gslb_data_path::wire::edns::Edns;
use gslb_data_path::wire::question::Question;
use std::cell::RefCell;
use std::hint::black_box;
use std::net::IpAddr;

/// A named benchmark.
pub(crate) struct Bench {
    /// Name of the measured step and of the kind of query.
    pub(crate) name: String,
    round: Box<dyn Fn(u32)>,
}

impl Bench {
    fn new(name: impl Into<String>, round: impl Fn(u32) + 'static) -> Self {
        Self { name: name.into(), round: Box::new(round) }
    }

    /// Runs the benchmark `rounds` times.
    pub(crate) fn run(&self, rounds: u32) {
        (self.round)(rounds);
    }
}

/// Returns all benchmarks.
pub(crate) fn all() -> Vec<Bench> {
    let mut benches = vec![decode(), lookup(), decide()];
    benches.extend(
        kinds::kinds().into_iter().map(|(kind, query)| full_answer(kind, &query, Engine::new())),
    );
    let with_signatures = [
        ("signed", "b.z.example"),
        ("signed, steered", "www.z.example"),
        ("signed nxdomain", "c.z.example"),
    ];
    benches.extend(with_signatures.map(|(kind, name)| {
        let engine = Engine { published: signed(Signed::Plainly), ..Engine::new() };
        full_answer(kind, &ask(name, rtype::A).opt(1232, 0, 0x80), engine)
    }));
    let updated = kinds::updated();
    benches.extend(kinds::kinds_after_update().into_iter().map(|(kind, query)| {
        full_answer(kind, &query, Engine { published: updated.clone(), ..Engine::new() })
    }));
    benches
}

/// Benchmarks parsing a question and an OPT record with ECS.
fn decode() -> Bench {
    let query = ask("www.example.org", rtype::A).subnet("198.51.100.0/24").bytes();
    Bench::new("decode", move |rounds| {
        let mut lowered = [0; 256];
        for _ in 0..rounds {
            let query = black_box(query.as_slice());
            let question = Question::read(query, 7, &mut lowered).expect("a question");
            black_box(Edns::read(&query[question.end()..]).expect("an OPT record"));
            black_box(question);
        }
    })
}

/// Benchmarks looking up a name by its hash.
fn lookup() -> Bench {
    let engine = Engine::new();
    let query = ask("mail.example.org", rtype::A).bytes();
    Bench::new("lookup", move |rounds| {
        let names = &engine.published.names;
        let mut lowered = [0; 256];
        let question = Question::read(&query, names.seed, &mut lowered).expect("a question");
        for _ in 0..rounds {
            black_box(names.find(black_box(&lowered), black_box(&question))).expect("a name");
        }
    })
}

/// Benchmarks mapping an address to its client class and drawing an answer for that class.
fn decide() -> Bench {
    let engine = Engine::new();
    let client: IpAddr = "198.51.100.0".parse().expect("an address");
    Bench::new("decide", move |rounds| {
        let (map, steered) = (&engine.published.maps[0], &engine.published.steered[0]);
        for draw in 0..rounds {
            let (class, scope) = map.class_of_subnet(black_box(client), 24);
            black_box((steered.table.draw(class, u64::from(draw) << 32), scope));
        }
    })
}

fn full_answer(kind: &str, query: &Ask, engine: Engine) -> Bench {
    let query = query.bytes();
    // Like a moderately loaded node, sample only a few queries for the demand statistics.
    engine.worker.samples().sample_one_in(1_000);
    let engine = RefCell::new((engine, vec![0; 2048]));
    Bench::new(format!("answer {kind}"), move |rounds| {
        let (engine, buffer) = &mut *engine.borrow_mut();
        for _ in 0..rounds {
            buffer[..query.len()].copy_from_slice(&query);
            let (worker, meta) = (&mut engine.worker, &engine.meta);
            black_box(answer(worker, &engine.published, buffer, query.len(), meta));
        }
    })
}
