//! Compares the imports of seeded random configurations with gdnsd and PowerDNS, while more and more servers fail.
//!
//! Each address must be in the same share of the answers, within five points. Otherwise the name must have a note about
//! that kind of difference. `GSLB_TEST_SEEDS=0..10` compares at least 100 names with each program.

use super::{Pair, gdnsd_forms, powerdns_forms, query};
use gslb_tests::load::random::{Random, seeds};
use gslb_tests::operator::list;
use gslb_tests::{programs, wait};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// The servers. The first three letters are the site.
pub(super) const SERVERS: [&str; 9] =
    ["fra1", "fra2", "fra3", "fra4", "iad1", "iad2", "iad3", "sin1", "sin2"];
/// Clients in Frankfurt and Chicago.
const CLIENTS: [&str; 2] = ["198.18.1.0/24", "198.18.13.0/24"];
pub(super) const ZONE: &str =
    "$TTL 60\n@ SOA ns1 hostmaster 1 7200 900 1209600 60\n@ NS ns1\nns1 A 192.0.2.53\n";

/// The share of the answers that contain each address.
type Shares = BTreeMap<String, f64>;

fn shuffled(random: &mut Random) -> Vec<&'static str> {
    let mut all = SERVERS.to_vec();
    all.sort_by_cached_key(|_| random.draw());
    all
}

/// Returns two disjoint sets of placeholders. In half of the cases, neighbours in a site stay together.
pub(super) fn two_sets(random: &mut Random) -> [Vec<String>; 2] {
    let mut all = Vec::from_iter(
        shuffled(random).iter().take(3 + random.below(6)).map(|it| format!("<{it}>")),
    );
    if random.below(2) == 0 {
        all.sort();
    }
    let second = all.split_off(1 + random.below(all.len() - 1));
    [all, second]
}

/// Returns the shares of the daemon and the node if they differ. Queries are added until the shares are close. With
/// 4,000 queries, the standard deviation of a difference is at most 1.1 points. A noted difference needs no more
/// queries.
fn difference(
    pair: &Pair,
    name: &str,
    client: &str,
    is_noted: impl Fn(&[Shares; 2]) -> bool,
) -> Option<[Shares; 2]> {
    let (query, mut counts) = (query(name, "A").subnet(client), [Shares::new(), Shares::new()]);
    for sent in 1..=4000 {
        for (counts, server) in counts.iter_mut().zip(pair.servers()) {
            query
                .ask(server)
                .data()
                .into_iter()
                .for_each(|it| *counts.entry(it).or_default() += 1.0);
        }
        let ([old, new], total) = (&counts, f64::from(sent));
        let is_fixed = sent == 100 && old.values().chain(new.values()).all(|it| *it >= total);
        if is_fixed || sent % 500 == 0 {
            let is_same = old.keys().eq(new.keys());
            if is_same && old.values().zip(new.values()).all(|(a, b)| (a - b).abs() <= 0.05 * total)
            {
                break;
            }
            let share = |(address, count): (&String, &f64)| (address.clone(), count / total);
            let shares = [old, new].map(|all| all.iter().map(share).collect());
            if !is_same || sent == 4000 || is_noted(&shares) {
                return Some(shares);
            }
        }
    }
    None
}

/// Returns the words of which a note must contain one to explain a difference.
fn excuses([old, new]: &[Shares; 2], failed: &BTreeSet<String>) -> &'static [&'static str] {
    let has_failed = |shares: &Shares| shares.keys().any(|it| failed.contains(it));
    match (has_failed(old), has_failed(new)) {
        (true, false) => &["up_thresh", "clients are sent to another region", "ignore_health"],
        // If only one region has IPv6 and is up, the last resort for IPv4 is in that region.
        (true, true) => &[
            "while all its servers are down",
            "while all addresses are down",
            "only A or only AAAA",
        ],
        (false, true) => &[],
        _ if old.keys().eq(new.keys()) => &[
            "shares",
            "addresses per answer",
            "with `multi`",
            "groups are flattened",
            "answers of an uneven group",
        ],
        _ if failed.is_empty() => &[],
        _ => &[
            "up_thresh now counts",
            "differ in up_thresh",
            "up_thresh in gdnsd",
            "the servers or shares within them",
            "order of these sites",
        ],
    }
}

/// gdnsd lowers its TTLs as a failure approaches, so only those of PowerDNS can be compared.
fn assert_same_ttl(pair: &Pair, name: &str, client: &str) {
    let query = query(name, "A").subnet(client);
    let ttl = |server| Some(query.ask(server).answers.first()?.split(' ').nth(1)?.to_owned());
    let ttls = || pair.servers().map(ttl);
    wait::until_matches(&format!("the same TTL of {name}"), ttls, |[old, new]| old == new);
}

/// Waits until both servers have detected exactly the `failed` addresses.
fn wait_for_verdicts(pair: &Pair, failed: &BTreeSet<String>) {
    wait::until_true("a verdict in every pool", || {
        let health = pair.cluster.operator.json("health");
        let mut probed = list(&health["endpoints"]).iter().filter(|it| it["why"] != "no monitor");
        probed.all(|it| (it["state"] == "up") != failed.contains(it["target"].as_str().unwrap()))
    });
    // The node returns at most 8 addresses.
    for (server, limit) in pair.servers().into_iter().zip([9, 8]) {
        query("all", "A").until(server, |it| it.data().len() == limit.min(9 - failed.len()));
    }
}

fn compare(
    format: &str,
    command: &str,
    names: usize,
    generate: fn(&mut Random) -> Vec<(&'static str, String)>,
) {
    let (mut unexplained, mut explained, mut compared) = (Vec::new(), 0, 0);
    for seed in seeds(0..1) {
        let (mut random, mut pair) = (Random::new(seed), Pair::new(&SERVERS));
        let mut files = generate(&mut random);
        files.push(("sites.map", SERVERS.map(|it| format!("{} <{it}>\n", &it[..3])).concat()));
        let file = pair.start(
            format,
            &Vec::from_iter(files.iter().map(|(path, text)| (*path, &**text))),
            command,
        );
        let order = shuffled(&mut random);
        for down in [0, 2, 5].map(|count| &order[..count]) {
            pair.set_down(down);
            let failed =
                BTreeSet::from_iter(down.iter().map(|it| pair.endpoints[it].0.to_string()));
            wait_for_verdicts(&pair, &failed);
            for (name, client) in
                (0..names).flat_map(|it| CLIENTS.map(|client| (format!("n{it}"), client)))
            {
                let table = file.split("\n\n").find(|it| it.contains(&format!("name = \"{name}.")));
                let notes = Vec::from_iter(
                    table.unwrap_or_default().split_whitespace().filter(|it| *it != "#"),
                )
                .join(" ");
                compared += 1;
                if format == "powerdns" {
                    assert_same_ttl(&pair, &name, client);
                }
                let is_noted = |it: &[Shares; 2]| {
                    excuses(it, &failed).iter().any(|words| notes.contains(words))
                };
                // PowerDNS starts a health check only when a query needs it.
                let deadline =
                    Instant::now() + Duration::from_secs(if format == "powerdns" { 20 } else { 2 });
                let mut attempts =
                    std::iter::repeat_with(|| difference(&pair, &name, client, is_noted));
                match attempts
                    .find(|it| it.as_ref().is_none_or(is_noted) || Instant::now() > deadline)
                    .flatten()
                {
                    None => {}
                    Some(shares) if is_noted(&shares) => explained += 1,
                    Some(shares) => {
                        let source = files.iter().flat_map(|it| it.1.lines()).filter(|it| {
                            [' ', '-'].iter().any(|end| it.contains(&format!("{name}{end}")))
                        });
                        let source = Vec::from_iter(source).join("\n");
                        let names =
                            |all: Shares| {
                                Vec::from_iter(pair.endpoints.iter().filter_map(|(id, it)| {
                                    Some((id, *all.get(&it.0.to_string())?))
                                }))
                            };
                        unexplained.push(format!(
                            "seed {seed}, {client}, {down:?} down: {:.2?}\n{source}\n{notes}",
                            shares.map(names)
                        ));
                    }
                }
            }
        }
    }
    eprintln!("{format}: {explained} of {compared} comparisons differ as their notes state");
    assert!(unexplained.is_empty(), "{}", unexplained.join("\n\n"));
}

#[test]
fn random_configurations_answer_like_gdnsd() {
    programs::need(&["gdnsd"]);
    compare("gdnsd", "gdnsd -c <folder> start", gdnsd_forms::NAMES, gdnsd_forms::files);
}

#[test]
fn random_configurations_answer_like_powerdns() {
    programs::need(&["pdns_server", programs::POWERDNS_GEOIP]);
    compare(
        "powerdns",
        "pdns_server --config-dir=<folder>",
        powerdns_forms::NAMES,
        powerdns_forms::files,
    );
}
