//! Tests that no ordinary mistake in a traffic file breaks a working name, and that harmless changes need no flag.
//!
//! Each change is applied to the same file on a new cluster's default rules, while clients keep querying.

mod changes;
mod clients;

use changes::{Change, Edit, HARMLESS, MISTAKES};
use clients::{Clients, Internet};
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::operator::CommandOutput;
use gslb_tests::{loopback, wait};
use std::collections::BTreeSet;

const TRAFFIC: &str = include_str!("traffic.toml");

const PROVIDER_RECORDS: &str = "@ 300 SOA ns host 1 7200 900 86400 1\n@ 300 NS ns\nns 300 A 192.0.2.53\n\
    blue 300 A 198.51.100.1\ngreen 300 A 198.51.100.2\nedge 300 A 198.51.100.3\ninternal 300 A 10.0.0.4\n";

/// A node that serves `TRAFFIC`, with the servers behind its endpoints.
struct Site {
    cluster: Cluster,
    provider: Cluster,
    _servers: Vec<Endpoint>,
    /// The value of each `<name>` in the traffic file.
    values: Vec<(&'static str, String)>,
    live: BTreeSet<String>,
}

impl Site {
    fn start() -> Self {
        let provider = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
        let mut file = TrafficFile::default();
        file.zone("cloud.example").records(PROVIDER_RECORDS);
        provider.apply(&file.finish());
        let cluster = Cluster::with_resolver(&["n1"], provider.nodes[0].dns());
        let (port, node) = (loopback::fresh_port(), cluster.nodes[0].address().to_string());
        let mut values = vec![
            ("port", port.to_string()),
            ("closed", loopback::fresh_port().to_string()),
            ("node", node.clone()),
        ];
        // Nothing probes the documentation addresses, which stand for working servers.
        let v4 = [1, 2, 3, 25, 26, 27, 29, 30, 40].map(|last| format!("198.51.100.{last}"));
        let v6 = [1, 2, 26].map(|last| format!("2001:db8::{last}"));
        let mut live: BTreeSet<String> = v4.into_iter().chain(v6).chain([node]).collect();
        let mut servers = Vec::new();
        let working = ["fra1", "fra2", "iad1", "api1", "api2", "spare1", "spare2"];
        for name in working.into_iter().chain(["sick1", "sick2"]) {
            let address = loopback::fresh();
            let server = Endpoint::start_at((address, port).into());
            server.serve_only("/healthz");
            if working.contains(&name) {
                live.insert(address.to_string());
            } else {
                server.answer_with(503);
            }
            values.push((name, address.to_string()));
            servers.push(server);
        }
        values
            .extend(["dead1", "dead2", "dead3"].map(|name| (name, loopback::fresh().to_string())));
        Self { cluster, provider, _servers: servers, values, live }
    }

    fn fill_in(&self, text: &str) -> String {
        let fill = |text: String, (name, value): &(&str, String)| {
            text.replace(&format!("<{name}>"), value)
        };
        self.values.iter().fold(text.to_owned(), fill)
    }

    /// Applies the unchanged file, and starts clients. Returns once the node has counted their queries.
    fn serve_clients(&self) -> Clients {
        self.cluster.apply(&self.fill_in(TRAFFIC));
        let (node, provider) = (self.cluster.nodes[0].dns(), self.provider.nodes[0].dns());
        let clients = Clients::start(Internet { node, provider, live: self.live.clone() });
        let without_names = self.fill_in(&edited(&[Edit::CutAt("[[names]]")]));
        let removal = || self.cluster.apply_dry(&without_names)["removal"].clone();
        wait::until_matches("the node to count the queries", removal, |removal| {
            removal["queries"].as_f64() > Some(0.0)
        });
        assert_eq!(clients.take_failures(), BTreeSet::new(), "before any change");
        clients
    }

    fn attempt(&self, edits: &[Edit]) -> CommandOutput {
        let file = self.cluster.write("changed.toml", self.fill_in(&edited(edits)));
        self.cluster.operator.attempt("apply --wait -f", &[&file])
    }
}

fn edited(edits: &[Edit]) -> String {
    let edit = |text: String, edit: &Edit| match *edit {
        Edit::Replace(old, new) => {
            assert!(text.contains(old), "the file has no {old:?}");
            text.replace(old, new)
        }
        Edit::CutAt(end) => text.split_once(end).unwrap().0.to_owned(),
        Edit::Record(line) => text.replacen("mail 300 A", &format!("{line}\nmail 300 A"), 1),
        Edit::Append(toml) => format!("{text}\n{toml}\n"),
    };
    edits.iter().fold(TRAFFIC.to_owned(), edit)
}

/// Applies a mistake, and undoes it if it was accepted. Returns what went wrong for the clients.
fn make_mistake(site: &Site, clients: &Clients, (label, edits): &Change) -> Vec<String> {
    let output = site.attempt(edits);
    println!("== {label}: exit code {}\n{}{}", output.code, output.out, output.err);
    let mut failures = BTreeSet::new();
    if output.code == 0 {
        failures.extend(clients.take_failures());
        site.cluster.operator.run("undo --wait", &[]);
    }
    failures.extend(clients.take_failures());
    failures
        .iter()
        .map(|failure| format!("{label} (exit code {}): {failure}", output.code))
        .collect()
}

/// Applies a harmless change, and undoes it. Returns what went wrong for the operator or the clients.
fn make_change(
    site: &Site,
    clients: &Clients,
    (label, edits): &Change,
    [name, rtype, data]: [&str; 3],
) -> Vec<String> {
    let output = site.attempt(edits);
    println!("== {label}: exit code {}\n{}{}", output.code, output.out, output.err);
    if output.code != 0 {
        return vec![format!("{label} was refused: {}", output.err)];
    }
    let answer = Query::new(name, rtype).ask(site.cluster.nodes[0].dns()).data();
    let (mut failures, data) = (clients.take_failures(), site.fill_in(data));
    if !answer.iter().any(|record| record.contains(&data)) {
        failures.insert(format!("{name} {rtype} returns {answer:?} instead of {data}"));
    }
    // Without the flag, `max-removal` would protect a new name that has been queried.
    site.cluster.operator.run("undo --wait --override-safety --reason test", &[]);
    failures.extend(clients.take_failures());
    failures.iter().map(|failure| format!("{label}: {failure}")).collect()
}

#[test]
fn mistakes_break_no_working_name_and_harmless_changes_need_no_flag() {
    let site = Site::start();
    let clients = site.serve_clients();
    let original = site.cluster.operator.export();
    let mut failures = Vec::new();
    for mistake in MISTAKES {
        failures.extend(make_mistake(&site, &clients, mistake));
    }
    for (change, expected) in HARMLESS {
        failures.extend(make_change(&site, &clients, change, *expected));
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert_eq!(site.cluster.operator.export(), original);
}
