//! Finds the names whose clients a new configuration moves from working servers to servers that already fail.
//!
//! Health belongs to an endpoint, so a configuration can separate a server from its verdict: it removes the monitor,
//! gives the address to another endpoint, or writes it into a record or a fallback.

use super::affected::Affected;
use super::destinations::{Destination, GROWTH_MIN, Resolver, Start, sample_clients};
use super::pointers::Pointers;
use super::view::View;
use crate::outlook::RESOLVER_CNAMES_MAX;
use gslb_model::{DnsName, Endpoint, Target};
use gslb_state::{CheckResult, Checks, ServedState, State};
use std::collections::{BTreeMap, BTreeSet};

/// Returns the names that lose working servers to servers that fail in `old`, each with the servers that gain clients.
/// The `unprobed` servers do not count, because their first results in `new` are still to come.
pub fn moves_to_known_failures(
    old: &ServedState,
    new: &ServedState,
    unprobed: &BTreeSet<Target>,
) -> BTreeMap<DnsName, BTreeSet<Target>> {
    let mut found = BTreeMap::new();
    let failing = &known_failures(old, new) - unprobed;
    if failing.is_empty() {
        return found;
    }

    let no_addresses = BTreeSet::new();
    let mut change = Change {
        before: Resolver::new(old, &no_addresses),
        after: Resolver::new(new, &no_addresses),
        failing,
    };
    let mut next = Affected::find(&View::new(old), &View::new(new)).names;
    let mut judged = BTreeSet::new();
    let mut verdicts = BTreeMap::new();
    let mut pointers = None;

    // Each round goes one alias further away from the changed names.
    for _ in 0..=RESOLVER_CNAMES_MAX {
        let mut worse = BTreeSet::new();
        for name in &next {
            let starts = [change.before.start(name), change.after.start(name)];
            let gaining = verdicts.entry(starts).or_insert_with_key(|key| change.gaining(key));
            if !gaining.is_empty() {
                worse.insert(name.clone());
                found.insert(name.clone(), gaining.clone());
            }
        }
        if worse.is_empty() {
            break;
        }

        judged.append(&mut next);
        next = pointers.get_or_insert_with(|| Pointers::new(new)).leading_to(&worse);
        next.retain(|name| !judged.contains(name));
    }
    found
}

struct Change<'s> {
    before: Resolver<'s>,
    after: Resolver<'s>,
    failing: BTreeSet<Target>,
}

/// The shares of one name's clients, summed over both address families.
#[derive(Default)]
struct Split {
    working: f64,
    failing: BTreeMap<Target, f64>,
}

impl<'s> Change<'s> {
    /// Returns the failing servers that gain clients of one name. Returns none if the clients only move between
    /// failing servers, or had no working answer.
    fn gaining(&mut self, [old, new]: &[Start<'s>; 2]) -> BTreeSet<Target> {
        let old_outlooks = self.before.outlooks(old);
        let new_outlooks = self.after.outlooks(new);
        let clients = sample_clients(old_outlooks.iter().chain(&new_outlooks));

        let after = self.split(self.after.all_shares(new, &new_outlooks, &clients));
        if after.failing.is_empty() {
            return BTreeSet::new();
        }
        let before = self.split(self.before.all_shares(old, &old_outlooks, &clients));
        if after.working + GROWTH_MIN > before.working {
            return BTreeSet::new();
        }

        let mut gaining = after.failing;
        gaining.retain(|server, share| {
            *share > before.failing.get(server).unwrap_or(&0.0) + GROWTH_MIN
        });
        gaining.into_keys().collect()
    }

    fn split(&self, shares: BTreeMap<Destination, f64>) -> Split {
        let mut split = Split::default();
        for (end, share) in shares {
            match end {
                Destination::Working(server) | Destination::Failing(server)
                    if self.failing.contains(&server) =>
                {
                    *split.failing.entry(server).or_default() += share;
                }
                Destination::Working(_) => split.working += share,
                _ => {}
            }
        }
        split
    }
}

/// Returns the addresses and host names that fail a check in `old`, pass none in either state, and are not forced up.
fn known_failures(old: &State, new: &State) -> BTreeSet<Target> {
    let mut failing = BTreeSet::new();
    let old_checks = Checks::from_state(old);
    for (pool, endpoint) in old_checks.failing().filter_map(|id| old.config.endpoint(id)) {
        if old_checks.result(pool, endpoint) == CheckResult::Failing
            && old.nested_failure(pool, endpoint).is_none()
            && !old.is_forced_up(pool, endpoint)
        {
            failing.extend(servers_of(old, endpoint));
        }
    }
    if failing.is_empty() {
        return failing;
    }

    for (state, checks) in [(old, old_checks), (new, Checks::from_state(new))] {
        for (pool, endpoint) in state.config.endpoints() {
            if checks.result(pool, endpoint) == CheckResult::Passing
                && !keeps_probe_of_other_server(old, endpoint)
            {
                for server in servers_of(state, endpoint) {
                    failing.remove(&server);
                }
            }
        }
    }
    failing
}

fn servers_of(state: &State, endpoint: &Endpoint) -> impl Iterator<Item = Target> {
    let addresses = state.answer_addresses(endpoint).unwrap_or_default();
    addresses.into_iter().map(Target::Address).chain([endpoint.target.clone()])
}

/// Returns whether an endpoint has a new target, while its `probe` still checks the server that it had in `old`.
fn keeps_probe_of_other_server(old: &State, endpoint: &Endpoint) -> bool {
    let Some((_, previous)) = old.config.endpoint(&endpoint.id) else { return false };
    endpoint.probe.is_some()
        && endpoint.probe == previous.probe
        && endpoint.target != previous.target
        && endpoint.probe_target() != endpoint.target
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{as_served, set_health};
    use gslb_model::document;
    use gslb_state::command::PutConfig;
    use gslb_state::{Command, Generation};
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    /// Returns a file in which `www` fails over from `f` to `i`, and then to a fallback.
    fn file() -> String {
        let mut file = TrafficFile::default();
        file.zone("g.example").records(
            "@ 60 SOA ns1 h 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53\nshop 60 CNAME www\n",
        );
        file.region("fra");
        file.region("iad");
        file.monitor("m", "tcp").port(80);
        file.pool("web").monitor("m");
        file.endpoint("f", "fra").address("192.0.2.1").probe("198.51.100.1");
        file.endpoint("i", "iad").address("192.0.2.2").probe("198.51.100.2");
        file.policy("order").string("all_down", "fallback").strings("fallback", ["192.0.2.9"]);
        file.filter("failover").strings("order", ["fra", "iad"]);
        file.name("www.g.example", "web").policy("order");
        file.finish()
    }

    fn unmonitored() -> String {
        let text = file().replace("monitor = \"m\"", "");
        let lines = text.lines().filter(|line| !line.starts_with("probe = "));
        lines.collect::<Vec<_>>().join("\n")
    }

    fn with_record(address: &str) -> String {
        let text = file().replace("www.g.example", "spare.g.example");
        text.replace("shop 60", &format!("www 60 A {address}\nshop 60"))
    }

    fn applied(state: &State, text: &str) -> State {
        let config = document::read(text, None, &|_| Err(String::new()));
        let config = Arc::new(config.unwrap_or_else(|errors| panic!("{errors}")));
        state.dry_run(Command::PutConfig(PutConfig::new(config))).unwrap()
    }

    fn serving(down: &[&str]) -> State {
        let empty = State { generation: Generation::NEWEST, ..State::default() };
        let mut state = applied(&empty, &file());
        set_health(&mut state, &["f", "i"], true);
        set_health(&mut state, down, false);
        state
    }

    /// Returns the failing servers that the clients of `www` and of its alias get.
    fn gaining(old: &State, new: &State, unprobed: &BTreeSet<Target>) -> String {
        let found = moves_to_known_failures(&as_served(old), &as_served(new), unprobed);
        let [www, shop] = ["www.g.example", "shop.g.example"]
            .map(|name| found.get(&name.parse::<DnsName>().unwrap()));
        assert_eq!(www, shop);
        www.into_iter().flatten().map(Target::to_string).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn only_a_move_from_working_to_failing_servers_is_found() {
        let swapped = file()
            .replace("\"192.0.2.1\"", "\"swap\"")
            .replace("\"192.0.2.2\"", "\"192.0.2.1\"")
            .replace("\"swap\"", "\"192.0.2.2\"");
        for (down, text, expected) in [
            (&["f"][..], unmonitored(), "192.0.2.1"),
            (&["f", "i"], unmonitored(), "192.0.2.1"),
            (&["i"], unmonitored(), ""),
            (&["f"], swapped.clone(), "192.0.2.1"),
            (&[], swapped, ""),
            (&["f"], with_record("192.0.2.1"), "192.0.2.1"),
            (&["f"], with_record("192.0.2.2"), ""),
            (&["f", "i"], file().replace("192.0.2.9", "192.0.2.2"), "192.0.2.2"),
            (&["f"], file().replace("192.0.2.9", "192.0.2.1"), ""),
            (&["f"], file().replace("192.0.2.2", "192.0.2.3"), ""),
        ] {
            let old = serving(down);
            let new = applied(&old, &text);
            assert_eq!(gaining(&old, &new, &BTreeSet::new()), expected, "{down:?}: {text}");
        }
    }

    #[test]
    fn new_probe_overrules_an_old_failure() {
        let old = serving(&["f"]);
        let mut new = applied(&old, &file().replace("\"f\"", "\"renamed\""));
        assert_eq!(gaining(&old, &new, &BTreeSet::new()), "192.0.2.1");

        let unprobed = BTreeSet::from([Target::Address([192, 0, 2, 1].into())]);
        assert_eq!(gaining(&old, &new, &unprobed), "");
        set_health(&mut new, &["renamed"], true);
        assert_eq!(gaining(&old, &new, &BTreeSet::new()), "");
    }
}
