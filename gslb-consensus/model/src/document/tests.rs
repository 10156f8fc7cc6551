//! Tests of reading and writing TOML, and of the errors for invalid files.

use super::{read, write};
use crate::error::Faults;
use crate::{AllDown, Config, Fallback, Filter, Geo};
use std::assert_matches;

const GOOD: &str = r#"
[[zones]]
name = "gslb.example"
records = """
@ 3600 SOA ns1 hostmaster 1 3600 600 86400 60
@ 3600 NS ns1
ns1 3600 A 192.0.2.53
"""

[[regions]]
id = "fra"
location = { lat = 50.11, lon = 8.68 }

[[regions]]
id = "iad"
location = { lat = 39.04, lon = -77.49 }
weight = 50
bias = -10

[[monitors]]
id = "web"
kind = "https"
path = "/health"
host = "www.gslb.example"
status = ["200-299", "304"]
interval = "5s"

[[pools]]
id = "web"
monitor = "web"
endpoints = [
  { id = "web-iad-1", region = "iad", address = "198.51.100.1" },
  { id = "web-fra-1", region = "fra", address = "192.0.2.1", probe = "127.0.0.1:8080" },
]

[[policies]]
id = "near"
[[policies.filters]]
kind = "geo"
rules = [
  { country = "DE", regions = ["fra"] },
  { continent = "NA", regions = ["iad"] },
  { country = "US", city = "New York", regions = ["iad"] },
  { anywhere = true, regions = ["iad", "fra"] },
]
[[policies.filters]]
kind = "proximity"
[[policies.filters]]
kind = "failover"
order = ["iad"]

[[names]]
name = "www.gslb.example"
pool = "web"
policy = "near"

[[places]]
prefix = "10.0.0.0/8"
country = "DE"
location = { lat = 50, lon = 8.5 }
"#;

pub(super) fn parse(text: &str) -> Result<Config, Faults> {
    read(text, Some("traffic.toml"), &|path| Err(format!("no file {path} here")))
}

#[test]
fn export_round_trips() {
    let first = parse(GOOD).unwrap_or_else(|errors| panic!("{errors}"));
    let text = write(&first);
    let second = parse(&text).unwrap_or_else(|errors| panic!("{errors}\n{text}"));
    assert_eq!(second, first);
    assert_eq!(write(&second), text);
    let near = first.policies.values().next().unwrap();
    assert_eq!(near.filters.len(), 3);
    assert_matches!(&near.filters[0], Filter::Geo(Geo { rules }) if rules.len() == 4);
}

#[test]
fn errors_include_line_and_path() {
    let text = GOOD
        .replace("weight = 50", "weight = 1001")
        .replace("interval = \"5s\"", "interval = \"5\"\ncolour = \"red\"")
        .replace("kind = \"proximity\"", "kind = \"nearness\"")
        .replace("192.0.2.53", "192.0.2.530");
    let errors = parse(&text).unwrap_err();
    let messages: Vec<String> = errors.0.iter().map(ToString::to_string).collect();
    assert_eq!(messages.len(), 5, "{errors}");
    assert!(messages[0].starts_with("traffic.toml:7: gslb.example.: "), "{errors}");
    assert!(
        messages[1]
            .starts_with("traffic.toml:17: regions[iad].weight: 1001 is not within 0 to 1000"),
        "{errors}"
    );
    assert!(messages[2].starts_with("traffic.toml:26: monitors[web].interval: "), "{errors}");
    assert!(
        messages[3].starts_with("traffic.toml:27: monitors[web].colour: unknown field"),
        "{errors}"
    );
    assert!(
        messages[4].starts_with("traffic.toml:48: policies[near].filters[nearness].kind: "),
        "{errors}"
    );
}

#[test]
fn dangling_references_report_their_line() {
    let text = GOOD
        .replace("monitor = \"web\"", "monitor = \"wob\"")
        .replace("region = \"fra\"", "region = \"far\"");
    let errors = parse(&text).unwrap_err();
    let messages: Vec<String> = errors.0.iter().map(ToString::to_string).collect();
    assert_eq!(
        messages,
        [
            "traffic.toml:28: pools[web].monitor: there is no monitor wob; did you mean web?",
            "traffic.toml:33: pools[web].endpoints[web-fra-1].region: there is no region far; did you mean fra?",
        ]
    );
}

#[test]
fn errors_do_not_cause_follow_on_errors() {
    let text = GOOD
        .replace("monitor = \"web\"", "monitor = \"wob\"")
        .replace("id = \"fra\"\n", "id = \"fra\"\nweight = 5000\n");
    let errors = parse(&text).unwrap_err();
    let messages: Vec<String> = errors.0.iter().map(ToString::to_string).collect();
    assert_eq!(messages.len(), 2, "{messages:?}");
    assert!(messages[0].contains("regions[fra].weight: "), "{messages:?}");
    assert!(messages[1].contains("pools[web].monitor: there is no monitor wob;"), "{messages:?}");
}

#[test]
fn syntax_error_reports_its_line() {
    let errors = parse("[[regions]]\nid = fra\n").unwrap_err();
    assert_eq!(errors.0[0].line, Some(2), "{errors}");
}

#[test]
fn capacity_is_optional_and_bounded() {
    let read = |fields: &str| parse(&format!("[[regions]]\nid = \"fra\"\n{fields}\n"));
    for (fields, expected) in [
        ("", (None, 1)),
        ("capacity = 1", (Some(1), 1)),
        ("capacity = 1000000000\nclients_per_answer = 1000000", (Some(1_000_000_000), 1_000_000)),
    ] {
        let config = read(fields).unwrap();
        let region = config.regions.values().next().unwrap();
        assert_eq!((region.capacity, region.clients_per_answer), expected);
        assert_eq!(parse(&write(&config)).unwrap(), config);
    }
    for (fields, path) in [
        ("capacity = 0", "capacity"),
        ("capacity = 1000000001", "capacity"),
        ("capacity = \"much\"", "capacity"),
        ("clients_per_answer = 0", "clients_per_answer"),
        ("clients_per_answer = 1000001", "clients_per_answer"),
    ] {
        let message = read(fields).unwrap_err().to_string();
        assert!(message.contains(&format!("regions[fra].{path}: ")), "{message}");
    }
}

/// Parses [`GOOD`] with `lines` added to its policy.
fn with_policy(lines: &str) -> Result<Config, Faults> {
    parse(&GOOD.replace("id = \"near\"\n", &format!("id = \"near\"\n{lines}\n")))
}

#[test]
fn all_down_modes_round_trip() {
    for (lines, expected) in [
        ("", AllDown::All),
        ("all_down = \"all\"", AllDown::All),
        ("all_down = \"last_good\"", AllDown::LastGood),
        ("all_down = \"nodata\"", AllDown::Nodata),
        ("all_down = \"servfail\"", AllDown::Servfail),
        (
            "all_down = \"fallback\"\nfallback = [\"192.0.2.9\", \"192.0.2.8\"]",
            AllDown::Fallback(Fallback::Addresses(vec![
                [192, 0, 2, 8].into(),
                [192, 0, 2, 9].into(),
            ])),
        ),
    ] {
        let config = with_policy(lines).unwrap_or_else(|errors| panic!("{errors}"));
        assert_eq!(config.policies["near"].all_down, expected);
        let text = write(&config);
        assert_eq!(parse(&text).unwrap_or_else(|errors| panic!("{errors}\n{text}")), config);
        assert_eq!(text.contains("all_down"), expected != AllDown::All);
    }
}

#[test]
fn invalid_fallback_is_rejected() {
    let fallback = |lines: &str| format!("all_down = \"fallback\"\n{lines}");
    let many: Vec<String> = (0..9).map(|n| format!("\"192.0.2.{n}\"")).collect();
    let many = format!("fallback = [{}]", many.join(", "));
    for (lines, path, expected) in [
        ("all_down = \"none\"".to_owned(), "all_down", "expected \"all\", \"last_good\""),
        ("fallback = [\"192.0.2.9\"]".to_owned(), "fallback", "needs all_down = \"fallback\""),
        ("fallback_pool = \"web\"".to_owned(), "fallback_pool", "needs all_down"),
        (fallback(""), "all_down", "either `fallback`"),
        (fallback("fallback = []"), "fallback", "1 to 8 addresses"),
        (fallback(&many), "fallback", "1 to 8 addresses"),
        (fallback("fallback = [\"192.0.2.9\", \"192.0.2.9\"]"), "fallback", "listed twice"),
        (fallback("fallback = [\"host\"]"), "fallback", "\"host\""),
        (
            fallback("fallback = [\"2001:db8::9\"]"),
            "fallback",
            "has A by pool web, but the addresses",
        ),
        (fallback("fallback = [\"192.0.2.9\", \"2001:db8::9\"]"), "fallback", "give it A and AAAA"),
        (fallback("fallback_pool = \"web\""), "fallback_pool", "cannot stand in for itself"),
        (fallback("fallback_pool = \"wob\""), "fallback_pool", "there is no pool wob"),
        (
            fallback("fallback = [\"192.0.2.9\"]\nfallback_pool = \"web\""),
            "all_down",
            "either `fallback`",
        ),
    ] {
        let errors = with_policy(&lines).expect_err(&lines);
        let path = format!("policies[near].{path}: ");
        let message = errors.0.iter().map(ToString::to_string).find(|text| text.contains(&path));
        let message = message.unwrap_or_else(|| panic!("{lines}: {errors}"));
        assert!(
            message.contains(expected) && message.starts_with("traffic.toml:"),
            "{lines}: {errors}"
        );
    }
}

/// Parses [`GOOD`] with the settings of its failover filter replaced by `lines`.
fn with_failover(lines: &str) -> Result<Config, Faults> {
    parse(&GOOD.replace("order = [\"iad\"]", lines))
}

#[test]
fn failover_tiers_round_trip() {
    for (lines, tiers, canonical) in [
        ("order = [\"iad\", \"fra\"]", 2, "order = [\"iad\", \"fra\"]"),
        ("order = [\"iad\", \"fra\"]\ntrickle = 20", 2, "fra\"]\ntrickle = 20"),
        ("order = [\"iad\"]\nresume = \"manual\"", 1, "[\"iad\"]\nresume = \"manual\""),
        (
            "tiers = [{ regions = [\"iad\"] }, { regions = [\"fra\"] }]",
            2,
            "order = [\"iad\", \"fra\"]",
        ),
        ("tiers = [{ regions = [\"iad\", \"fra\"] }]", 1, "{ regions = [\"fra\", \"iad\"] }"),
        (
            "tiers = [{ regions = [\"iad\"], min_healthy = 1 }, { regions = [\"fra\"] }]",
            2,
            "{ regions = [\"iad\"], min_healthy = 1 }",
        ),
        (
            "spill = \"proportion\"\ntrickle = 500\n\
             tiers = [{ regions = [\"iad\"], min_healthy = \"60%\" }, { regions = [\"fra\"] }]",
            2,
            "min_healthy = \"60%\" },\n  { regions = [\"fra\"] },\n]\nspill = \"proportion\"\ntrickle = 500",
        ),
    ] {
        let config = with_failover(lines).unwrap_or_else(|errors| panic!("{lines}: {errors}"));
        assert_eq!(config.policies["near"].failover().unwrap().tiers.len(), tiers);
        let text = write(&config);
        assert!(text.contains(canonical), "{lines}: {text}");
        assert_eq!(parse(&text).unwrap_or_else(|errors| panic!("{errors}\n{text}")), config);
    }
}

#[test]
fn invalid_failover_tiers_are_rejected() {
    let many = vec!["{ regions = [\"fra\"] }"; 17].join(", ");
    let many = format!("tiers = [{many}]");
    for (lines, path, expected) in [
        ("", "order", "needs `order`"),
        ("tiers = []", "tiers", "1 to 16 tiers"),
        (&many, "tiers", "1 to 16 tiers"),
        (
            "order = [\"fra\"]\ntiers = [{ regions = [\"iad\"] }]",
            "order",
            "either `order` or `tiers`",
        ),
        ("tiers = [{ regions = [] }]", "tiers[0].regions", "a tier needs `regions`"),
        (
            "tiers = [{ regions = [\"fra\"] }, { regions = [\"fra\"] }]",
            "tiers[1].regions",
            "region fra is listed twice",
        ),
        ("tiers = [{ regions = [\"far\"] }]", "policies[near]: ", "there is no region far"),
        (
            "tiers = [{ regions = [\"fra\"], min_healthy = 0 }]",
            "tiers[0].min_healthy",
            "not within 1",
        ),
        (
            "tiers = [{ regions = [\"fra\"], min_healthy = \"0%\" }]",
            "min_healthy",
            "from 1% to 100%",
        ),
        (
            "tiers = [{ regions = [\"fra\"], min_healthy = 2 }]",
            "policies[near]: ",
            "only 1 endpoints",
        ),
        ("order = [\"fra\"]\nspill = \"half\"", "spill", "\"proportion\""),
        ("order = [\"fra\"]\nspill = \"proportion\"", "spill", "needs `min_healthy`"),
        ("order = [\"fra\"]\ntrickle = 5", "trickle", "no next tier"),
        ("order = [\"fra\"]\nresume = \"never\"", "resume", "\"auto\" or \"manual\""),
        ("order = [\"fra\", \"iad\"]\ntrickle = 501", "trickle", "not within 0 to 500"),
        (
            "order = [\"fra\", \"iad\"]\ntrickle = 5\n[[policies.filters]]\nkind = \"failover\"\norder = [\"fra\"]",
            "policies[near].filters[2]: ",
            "no other failover",
        ),
    ] {
        let errors = with_failover(lines).expect_err(lines).to_string();
        assert!(errors.contains(path) && errors.contains(expected), "{lines}: {errors}");
    }
    let weighted = GOOD.replace("kind = \"proximity\"", "kind = \"weighted\"");
    let errors =
        parse(&weighted.replace("order = [\"iad\"]", "order = [\"iad\", \"fra\"]\ntrickle = 1"));
    let errors = errors.unwrap_err().to_string();
    assert!(errors.contains("policies[near].filters[2]: `weighted` before it"), "{errors}");
}
