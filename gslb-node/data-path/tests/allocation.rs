//! Checks that answering a query never allocates.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "a test that meets the unexpected must fail"
)]
#![expect(unsafe_code, reason = "a counting allocator cannot be written without")]

#[path = "data_path/ask.rs"]
#[allow(dead_code, reason = "shared with the tests of the data path")]
mod ask;
#[path = "data_path/kinds.rs"]
mod kinds;
#[path = "data_path/ranked_world.rs"]
mod ranked_world;
#[path = "data_path/signed_world.rs"]
#[allow(dead_code, reason = "shared with the tests of the data path")]
mod signed_world;
#[path = "data_path/world.rs"]
#[allow(dead_code, reason = "shared with the tests of the data path")]
mod world;

use ask::{Ask, Engine};
use gslb_data_path::answer::{Disposition, answer};
use gslb_data_path::compile::Compiler;
use gslb_data_path::wire::code::rtype;
use gslb_model::limits::REGIONS_MAX;
use gslb_state::sites::{Path, PathState};
use gslb_state::{Health, ServedState, State};
use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::sync::Arc;

struct Counting;

thread_local! {
    static ALLOCATIONS: Cell<u64> = const { Cell::new(0) };
}

// SAFETY: Every call is forwarded unchanged to the system allocator, and counting does not allocate.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        ALLOCATIONS.set(ALLOCATIONS.get() + 1);
        // SAFETY: The caller upholds the contract of `alloc`, which the system allocator shares.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        // SAFETY: The caller upholds the contract of `dealloc`, and the memory came from the system allocator.
        unsafe { System.dealloc(pointer, layout) }
    }
}

#[global_allocator]
static COUNTING: Counting = Counting;

#[test]
fn no_query_of_any_kind_allocates() {
    assert_no_allocation(Engine::new(), kinds::kinds());
    assert_no_allocation(
        Engine { published: kinds::updated(), ..Engine::new() },
        kinds::kinds_after_update(),
    );
    let before = ALLOCATIONS.get();
    drop(std::hint::black_box(Box::new(1)));
    assert_eq!(ALLOCATIONS.get(), before + 1, "the allocator counts allocations");
}

fn assert_no_allocation(mut engine: Engine, kinds: Vec<(&str, Ask)>) {
    let mut buffer = vec![0; 65_535];
    for (kind, query) in kinds {
        let query = query.bytes();
        for tcp in [false, true] {
            engine.meta.tcp = tcp;
            buffer[..query.len()].copy_from_slice(&query);
            let before = ALLOCATIONS.get();
            let verdict = answer(
                &mut engine.worker,
                &engine.published,
                &mut buffer,
                query.len(),
                &engine.meta,
            );
            assert_eq!(ALLOCATIONS.get(), before, "{kind}, {verdict:?}");
            let expected = matches!(
                (kind, verdict),
                ("slow", Disposition::Slow)
                    | ("response", Disposition::Drop)
                    | (_, Disposition::Send(_))
            );
            assert!(expected, "{kind}: {verdict:?}");
        }
    }
}

#[test]
fn detours_do_not_allocate() {
    let mut file = gslb_test_traffic::TrafficFile::default();
    file.zone("z.example").records("@ 60 SOA ns.example. h 1 2 3 4 5\n@ 60 NS ns.example.");
    file.place("10.1.0.0/17").string("country", "SG");
    file.place("10.2.0.0/25").string("country", "DE");
    file.region("fra");
    file.pool("web");
    file.endpoint("e1", "fra").address("192.0.2.1");
    file.name("www.z.example", "web");
    let config = gslb_model::document::read(&file.finish(), None, &|_| Err(String::new())).unwrap();
    let mut state = State { config: Arc::new(config), ..State::default() };
    let paths =
        [((geo::Continent::Asia, None), Path { state: PathState::Broken, since_ms: 0 })].into();
    Arc::make_mut(&mut state.health)
        .agreed
        .insert("e1".parse().unwrap(), Health { paths, ..Health::new(true, 0) });
    let published = Compiler::new(1)
        .compile(&ServedState::without_additions(state), &Arc::new(geo::PlaceTable::empty()))
        .unwrap();
    assert!(published.steered[0].table.pools().is_some());
    let query = ask::ask("www.z.example", rtype::A).opt(1232, 0, 0);
    let mut queries = Vec::from(
        ["10.1.0.0/16", "10.2.0.0/24", "2001:db8::/56"].map(|it| (it, query.clone().subnet(it))),
    );
    queries.push(("no ECS", query));
    assert_no_allocation(Engine { published, ..Engine::new() }, queries);
}

mod long {
    use super::*;

    #[test]
    fn ranking_maximum_regions_does_not_allocate() {
        let mut queries = Vec::new();
        let names =
            ranked_world::RANKED.into_iter().flat_map(|(name, _)| [("", name), ("pools.", name)]);
        for (prefix, name) in names {
            let query = ask::ask(&format!("{prefix}{name}.z.example"), rtype::A).opt(1232, 0, 0x80);
            let subnets = ["10.1.2.0/24", "10.2.0.0/24", "10.9.0.0/24", "2001:db8::/56"];
            queries.extend(subnets.map(|subnet| (name, query.clone().subnet(subnet))));
            queries.push((name, query));
        }
        let published = ranked_world::published(REGIONS_MAX as u8);
        assert_no_allocation(Engine { published, ..Engine::new() }, queries);
    }
}
