//! Compares imports of random routing trees with a model of Route 53, in healthy and failed states. The shares of all
//! addresses must be equal, unless a note of the import reports that kind of difference.
//!
//! ```text
//! zones: random tree --+--> reference -----------------------> shares
//!                      +--> export --> import --> served ----> shares
//! ```

mod reference;
mod served;
mod zones;

use crate::Imported;
use crate::testing::{import, seeded};
use gslb_state::{Generation, State};
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;
use reference::Location::{Continent, Country, Subdivision};
use reference::{Group, Location, Query, Server, Shares};
use served::Client;
use std::collections::{BTreeMap, BTreeSet};
use zones::Export;

const NAME: &str = "www.example.com";
const TREES: usize = 300;

/// Maximum difference between two shares that count as equal. The import rounds weights.
const SHARE_TOLERANCE: f64 = 0.01;

const CLIENTS: [(&str, &[Location]); 5] = [
    ("JP", &[Country("JP"), Continent("AS"), Location::Default]),
    ("DE", &[Country("DE"), Continent("EU"), Location::Default]),
    ("FR", &[Country("FR"), Continent("EU"), Location::Default]),
    ("US-CA", &[Subdivision("US", "CA"), Country("US"), Continent("NA"), Location::Default]),
    ("US-NY", &[Subdivision("US", "NY"), Country("US"), Continent("NA"), Location::Default]),
];

/// The situation in which the answers differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Difference {
    /// Route 53 returns no answer.
    Unanswered,
    WhileHealthy,
    /// Some servers have failed, and both return working servers.
    AfterFailure,
    /// Route 53 returns a failed server, and the nodes return working ones.
    AvoidsFailedServer,
    /// Both return failed servers.
    AmongFailedServers,
    /// The nodes return a failed server or nothing, and Route 53 returns working servers. No note permits this.
    LosesClients,
}

/// Parts of the notes that report a difference.
const PERMITTED: [(&str, &[Difference]); 12] = {
    use Difference::{
        AfterFailure, AmongFailedServers, AvoidsFailedServer, Unanswered, WhileHealthy,
    };
    const ANY_SHARES: &[Difference] = &[WhileHealthy, AfterFailure, AmongFailedServers];
    [
        ("it has no default record", &[Unanswered]),
        ("an alias does not evaluate the health", &[AvoidsFailedServer, AmongFailedServers]),
        ("all records for a client's location", &[AvoidsFailedServer]),
        ("routing below weighted records", ANY_SHARES),
        ("its groups overlap", ANY_SHARES),
        ("nested weights are multiplied", &[AfterFailure]),
        ("the servers or shares within them may differ", &[AfterFailure]),
        ("their shares differ from the source while one of them is out", &[AfterFailure]),
        ("the order of these sites after a failure may differ", &[AfterFailure]),
        ("its last choice is now a fallback pool", &[AmongFailedServers]),
        ("passes part of its share to the other pools", &[AfterFailure]),
        ("its smallest shares are rounded", ANY_SHARES),
    ]
};

#[derive(Default)]
struct Comparison {
    equal: usize,
    noted: BTreeMap<Difference, usize>,
    /// A description of the first unreported difference of each kind in each tree.
    unreported: Vec<(Difference, String)>,
}

impl Comparison {
    fn add(&mut self, tree: &Group, clients: &[Client]) {
        let export = Export::new(NAME, tree);
        let imported = import("route53", &[("records", &export.to_json())]);
        let mut covered = permitted_differences(&imported);
        let client_count = if export.has_geolocation { CLIENTS.len() } else { 1 };

        for failed in failures(&export.checked_servers) {
            let down: Vec<&str> = failed.iter().flat_map(|server| server.values).copied().collect();
            let state = State { generation: Generation::NEWEST, ..imported.state(&down) };
            let state = state.with_hosts_of(&state.config);
            for (client, (label, locations)) in clients.iter().zip(CLIENTS).take(client_count) {
                let expected = tree.answer(&Query { locations, failed: &failed });
                let actual = client.shares(&state, &NAME.parse().unwrap());
                let Some(difference) = difference(&expected, &actual, &down) else {
                    self.equal += 1;
                    continue;
                };
                if covered.insert(difference) {
                    let traffic = &imported.files[0].text;
                    let description = format!(
                        "{difference:?} for {label} with {down:?} down\n\
                         Route 53: {expected:.3?}\nimported: {actual:.3?}\n{tree:?}\n{traffic}"
                    );
                    self.unreported.push((difference, description));
                } else {
                    *self.noted.entry(difference).or_default() += 1;
                }
            }
        }
    }
}

/// Returns the differences that the notes about [`NAME`] report.
fn permitted_differences(imported: &Imported) -> BTreeSet<Difference> {
    let mut permitted = BTreeSet::new();
    for note in imported.notes.iter().filter(|note| note.origin.object.starts_with(NAME)) {
        for (part, differences) in PERMITTED {
            if note.text.contains(part) {
                permitted.extend(differences);
            }
        }
    }
    permitted
}

/// Returns the sets of failed servers to try: none, each server alone, all but one, and all.
fn failures(servers: &BTreeSet<Server>) -> BTreeSet<Vec<Server>> {
    let mut failures = BTreeSet::from([Vec::new(), servers.iter().copied().collect()]);
    for server in servers {
        failures.insert(vec![*server]);
        failures.insert(servers.iter().filter(|other| *other != server).copied().collect());
    }
    failures
}

fn difference(expected: &Shares, actual: &Shares, down: &[&str]) -> Option<Difference> {
    let is_close = |(a, b): (&f64, &f64)| (a - b).abs() <= SHARE_TOLERANCE;
    if expected.keys().eq(actual.keys()) && expected.values().zip(actual.values()).all(is_close) {
        return None;
    }

    let is_complete = |shares: &Shares| shares.values().sum::<f64>() > 1.0 - 1e-6;
    let has_failed = |shares: &Shares| down.iter().any(|target| shares.contains_key(*target));
    Some(if !is_complete(expected) {
        Difference::Unanswered
    } else if !is_complete(actual) || (has_failed(actual) && !has_failed(expected)) {
        Difference::LosesClients
    } else if has_failed(actual) {
        Difference::AmongFailedServers
    } else if has_failed(expected) {
        Difference::AvoidsFailedServer
    } else if down.is_empty() {
        Difference::WhileHealthy
    } else {
        Difference::AfterFailure
    })
}

#[test]
fn random_trees_keep_their_shares_or_get_a_note() {
    let clients = CLIENTS.map(|(location, _)| Client::new(location));
    let trees = zones::trees();
    let mut runner = TestRunner::new(seeded());
    let mut comparison = Comparison::default();
    for _ in 0..TREES {
        comparison.add(&trees.new_tree(&mut runner).unwrap().current(), &clients);
    }

    let Comparison { equal, noted, mut unreported } = comparison;
    println!("{equal} equal answers; differences with a note: {noted:?}");
    unreported.sort_by_key(|(_, description)| description.len());
    if let Some((_, smallest)) = unreported.first() {
        panic!("{} differences have no note. The smallest is {smallest}", unreported.len());
    }
    // Notes must not excuse most of the comparison.
    assert!(equal > 2 * noted.values().sum::<usize>());
}
