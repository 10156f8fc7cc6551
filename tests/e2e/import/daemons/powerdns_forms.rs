//! Generates random PowerDNS zones from the LUA functions whose answers can be compared, and from ALIAS records.

use super::generated::{SERVERS, ZONE, two_sets};
use super::powerdns;
use gslb_tests::load::random::Random;

pub(super) const NAMES: usize = 12;

/// The mock servers redirect this path to `/health`.
const URL: &str = "http://example.com:<port>/moved";

fn table(set: &[String]) -> String {
    format!("{{'{}'}}", set.join("', '"))
}

fn options(selector: &str) -> String {
    format!("{{selector='{selector}', backupSelector='{selector}'}}")
}

/// Returns a call of a function that checks the given sets, and uses them in their order.
fn checked(random: &mut Random, sets: &[&[String]], selector: &str) -> String {
    let list = |format: &dyn Fn(&[String]) -> String| {
        Vec::from_iter(sets.iter().map(|it| format(it))).join(", ")
    };
    let with_urls = |set: &[String]| {
        let pairs = set.iter().map(|it| format!("['{it}']='http://{it}:<port>/health'"));
        format!("{{{}}}", Vec::from_iter(pairs).join(", "))
    };
    let options = options(selector);
    match (random.below(3), sets) {
        (0, [only]) => format!("ifportup(<port>, {}, {options})", table(only)),
        (1, _) => format!("ifurlextup({{{}}}, {options})", list(&with_urls)),
        _ => format!("ifurlup('{URL}', {{{}}}, {options})", list(&table)),
    }
}

/// Returns a script, and whether its answer depends on the client's location.
fn script(random: &mut Random) -> (String, bool) {
    let ([a, b], selector) = (two_sets(random), ["random", "random", "all"][random.below(3)]);
    let (all, (first, rest)) = ([a.clone(), b.clone()].concat(), a.split_at(1));
    let three = Vec::from_iter([first, rest, &b].into_iter().filter(|it| !it.is_empty()));
    let weighted =
        Vec::from_iter(a.iter().map(|it| format!("{{{}, '{it}'}}", 1 + random.below(5))));
    let condition =
        ["continent('EU')", "country('DE')", "netmask({'198.18.1.0/24'})"][random.below(3)];
    let form = random.below(8);
    let mut check = |sets: &[&[String]]| checked(random, sets, selector);
    let text = match form {
        0 => format!("{condition} and {} or {}", check(&[&b, &a]), check(&[&a, &b])),
        1 => format!("{condition} and {} or {}", check(&[&b]), check(&[&a])),
        2 => check(&[&all]),
        3 => check(&[&a, &b]),
        4 => check(&three),
        5 => format!("pickwrandom({{{}}})", weighted.join(", ")),
        6 => format!("pickrandom({})", table(&all)),
        _ => format!("pickrandomsample(2, {})", table(&all)),
    };
    (text, form < 2)
}

/// Splits a script into the strings of a record. Placeholders grow, so each string ends at a space.
fn quoted(script: &str) -> String {
    Vec::from_iter(script.split_inclusive(' ').map(|it| format!("\"{it}\""))).join(" ")
}

pub(super) fn files(random: &mut Random) -> Vec<(&'static str, String)> {
    let all = format!(
        "ifurlup('{URL}', {}, {})",
        table(&SERVERS.map(|it| format!("<{it}>"))),
        options("all")
    );
    let mut zone = format!("{ZONE}all LUA A {}\nfixed 200 A 192.0.2.9\n", quoted(&all));
    // PowerDNS resolves an ALIAS from its own location, so the targets are the same for all clients.
    let mut targets = vec!["fixed".to_owned()];
    for number in 0..NAMES {
        let ttl = [20, 60, 300][random.below(3)];
        if number % 6 == 5 {
            let target = &targets[random.below(targets.len())];
            zone += &format!("n{number} {ttl} ALIAS {target}.example.com.\n");
            continue;
        }
        let (script, is_local) = script(random);
        targets.extend((!is_local).then(|| format!("n{number}")));
        zone += &format!("n{number} {ttl} LUA A {}\n", quoted(&script));
    }
    vec![
        ("pdns.conf", format!("{}expand-alias=yes\nresolver=<listen>:5300\n", powerdns::CONFIG)),
        ("named.conf", powerdns::NAMED.to_owned()),
        ("geoip.yaml", "domains: []".to_owned()),
        ("example.com.zone", zone),
    ]
}
