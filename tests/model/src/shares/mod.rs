//! Checks that a weight is the share that clients get, for IPv4 clients and for dual-stack clients that prefer IPv6.
//!
//! ```text
//! seed --> service --> file: traffic file, commands --> State --> compiler --> responses --> clients: measured shares
//!             `------> expected: shares of pools, regions and endpoints, and the exceptions ------^
//! ```
//!
//! Each seed draws one name, together with the names that are nested in it. All endpoints are healthy. To try other
//! seeds, or to repeat one, set `GSLB_TEST_SEEDS=FIRST..END`.
//!
//! The tests are in `tests/properties/shares.rs`. They send millions of queries, and a unit test of this crate would
//! compile the query engine without optimisation.

mod clients;
mod expected;
mod file;
mod service;

use clients::{Clients, Stack};
use expected::{Exception, Expected, Share};
use geo::PlaceTable;
use gslb_data_path::compile::Compiler;
use gslb_state::ServedState;
use service::Service;
use std::collections::BTreeMap;
use std::ops::Range;
use std::panic::catch_unwind;
use std::sync::Arc;

/// The largest permitted difference between a measured and an expected share: one percentage point.
const TOLERANCE: f64 = 0.01;

/// A name gets more clients while a difference exceeds this value.
const NEAR_TOLERANCE: f64 = 0.0075;

const CLIENTS_MIN: u32 = 1 << 13;

/// A name exceeds the tolerance only after this many clients. The tolerance is then at least 7 standard deviations.
const CLIENTS_MAX: u32 = 1 << 17;

/// The number of failed seeds at which a run stops.
const FAILURES_MAX: usize = 10;

/// Checks the name of each seed, and prints how many names use each exception. Panics if any share is wrong.
pub fn check_seeds(seeds: Range<u64>) {
    let mut uses = BTreeMap::from(Exception::ALL.map(|exception| (exception, 0)));
    let mut names = 0;
    let mut failed = Vec::new();
    for seed in seeds {
        let service = Service::generate(seed);
        let expected = Expected::new(&service);
        names += 1;
        for exception in expected.exceptions() {
            *uses.entry(exception).or_default() += 1;
        }

        if catch_unwind(|| check(&service, &expected)).is_err() {
            eprintln!("== GSLB_TEST_SEEDS={seed}..{}\n{}", seed + 1, file::describe(&service));
            failed.push(seed);
        }
        if failed.len() == FAILURES_MAX {
            break;
        }
    }

    for (exception, count) in uses {
        eprintln!("{count} of {names} names use {exception:?}: {}", exception.reason());
    }
    assert!(failed.is_empty(), "failed seeds: {failed:?}");
}

fn check(service: &Service, expected: &Expected) {
    let state = ServedState::without_additions(file::apply(service));
    let published = Compiler::new(1).compile(&state, &Arc::new(PlaceTable::empty())).unwrap();

    let mut clients = Clients::new(service, &published);
    clients.add(CLIENTS_MIN);
    while clients.count() < CLIENTS_MAX && !is_within(NEAR_TOLERANCE, expected, &clients) {
        clients.add(clients.count());
    }

    assert!(is_within(TOLERANCE, expected, &clients), "{}", comparison(expected, &clients));
    // Otherwise, a node could keep all shares by never answering AAAA queries.
    if service.name.has_ipv6_throughout() {
        assert_eq!(clients.without_ipv6(), 0, "AAAA gets NODATA, but every share has IPv6");
    }
}

fn is_within(tolerance: f64, expected: &Expected, clients: &Clients<'_>) -> bool {
    expected.shares.iter().all(|share| {
        Stack::ALL.into_iter().all(|stack| is_share_within(tolerance, share, stack, clients))
    })
}

fn is_share_within(tolerance: f64, share: &Share, stack: Stack, clients: &Clients<'_>) -> bool {
    if share.exception_for(stack).is_some() {
        return true;
    }
    let measured = clients.share(stack, &share.servers);
    // A standby gets no client at all.
    if share.fraction == 0.0 {
        return measured == 0.0;
    }
    (measured - share.fraction).abs() <= tolerance
}

/// Returns a table of the expected and the measured shares.
fn comparison(expected: &Expected, clients: &Clients<'_>) -> String {
    let mut table = format!("percent of {} clients\nexpected     IPv4     dual\n", clients.count());
    for share in &expected.shares {
        table += &format!("{:8.2}", share.fraction * 100.0);
        for stack in Stack::ALL {
            table += &format!(" {:8.2}", clients.share(stack, &share.servers) * 100.0);
        }
        table += &format!("  {}", share.label);
        if let Some(exception) = share.exception {
            table += &format!(" ({exception:?})");
        }
        if !Stack::ALL.into_iter().all(|stack| is_share_within(TOLERANCE, share, stack, clients)) {
            table += "  <-- wrong";
        }
        table.push('\n');
    }
    table
}
