//! Tests of spelling and encoding variations. Each variation must parse like the clean file or produce a clear error.

use super::tests::parse;
use super::{Document, ToleratedErrors, read_new, write};
use crate::Config;
use crate::encoding::decode_text;

const CLEAN: &str = r#"# Büro Lissabon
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
weight = 100
capacity = 50000

[[regions]]
id = "iad"
location = { lat = 39.04, lon = -77.49 }

[[monitors]]
id = "web"
kind = "http"
method = "HEAD"
status = ["200-299", "304"]
interval = "30m"
timeout = "500ms"
quorum = "majority"
allow = ["link-local"]

[[monitors]]
id = "dns"
kind = "dns"
query = "gslb.example"
type = "AAAA"
rcode = "NXDOMAIN"
transport = "tcp"
quorum = "2"

[[pools]]
id = "web"
monitor = "web"
min_healthy = "50%"
partial_weight = true
brake = "25%"
endpoints = [
  { id = "web-fra-1", region = "fra", address = "192.0.2.1", probe = "192.0.2.1:8080" },
  { id = "web-iad-1", region = "iad", address = "198.51.100.11" },
]

[[policies]]
id = "near"
all_down = "last_good"
[[policies.filters]]
kind = "geo"
rules = [
  { country = "DE", regions = ["fra"] },
  { country = "US", subdivision = "HI", regions = ["iad"] },
  { continent = "EU", regions = ["fra"] },
]
[[policies.filters]]
kind = "failover"
tiers = [{ regions = ["fra"], min_healthy = 1 }, { regions = ["iad"] }]
resume = "manual"

[[names]]
name = "www.gslb.example"
pool = "web"
policy = "near"
ttl = 30

[[places]]
prefix = "10.0.0.0/8"
country = "PT"
city = "Lisbon"
"#;

/// Pairs of a fragment of [`CLEAN`] and an alternative spelling with the same meaning.
const SPELLINGS: &[(&str, &str)] = &[
    ("weight = 100", "weight = \" 100 \""),
    ("weight = 100", "weight = 100.0"),
    ("capacity = 50000", "capacity = \"50 000\""),
    ("lat = 50.11", "lat = \"50,11\""),
    ("kind = \"http\"", "kind = \"HTTP\""),
    ("method = \"HEAD\"", "method = \"head\""),
    ("[\"200-299\", \"304\"]", "[\"2xx\", 304]"),
    ("interval = \"30m\"", "interval = \"20m 600 s\""),
    ("interval = \"30m\"", "interval = \"0.5 Hours\""),
    ("timeout = \"500ms\"", "timeout = \"0.5s\""),
    ("\"majority\"", "\" Majority\""),
    ("[\"link-local\"]", "\"link_local\""),
    ("type = \"AAAA\"", "type = \"aaaa\""),
    ("\"NXDOMAIN\"", "\"nxdomain\""),
    ("transport = \"tcp\"", "transport = \"TCP\""),
    ("quorum = \"2\"", "quorum = 2"),
    ("min_healthy = \"50%\"", "min_healthy = 0.5"),
    ("min_healthy = \"50%\"", "min_healthy = \"50 %\""),
    ("min_healthy = 1 ", "min_healthy = \"1\" "),
    ("brake = \"25%\"", "brake = 25"),
    ("partial_weight = true", "partial_weight = True"),
    ("partial_weight = true", "partial_weight = \"yes\""),
    ("\"198.51.100.11\"", "\" 198.51.100.11 \""),
    ("\"192.0.2.1:8080\"", "\"192.0.2.1:8080 \""),
    ("region = \"fra\"", "region = \"FRA\""),
    ("\"last_good\"", "\"last-good\""),
    ("country = \"DE\"", "country = \"de\""),
    ("country = \"US\", subdivision = \"HI\"", "subdivision = \"us-hi\""),
    ("continent = \"EU\"", "continent = \" eu\""),
    ("resume = \"manual\"", "resume = \"Manual\""),
    ("ttl = 30", "ttl = \"30\""),
    ("\"10.0.0.0/8\"", "\"10.0.0.0/8 \""),
    ("\"Lisbon\"", "\"Lisbon \""),
    ("regions = [\"iad\"] }]", "regions = \"iad\" }]"),
];

fn clean() -> Config {
    parse(CLEAN).unwrap_or_else(|errors| panic!("{errors}"))
}

#[test]
fn alternative_spellings_parse_identically() {
    let clean = clean();
    for (part, spelling) in SPELLINGS {
        assert!(CLEAN.contains(part), "{part}");
        let read = parse(&CLEAN.replacen(part, spelling, 1));
        assert_eq!(
            read.unwrap_or_else(|errors| panic!("{spelling}: {errors}")),
            clean,
            "{spelling}"
        );
    }
}

#[test]
fn json_is_read_as_the_same_document() {
    let table: toml::Value = toml::from_str(CLEAN).unwrap();
    let json = serde_json::to_string_pretty(&table).unwrap();
    assert_eq!(parse(&json).unwrap_or_else(|errors| panic!("{errors}\n{json}")), clean());
    let line = 1 + json.lines().position(|line| line.contains("\"capacity\"")).unwrap();
    let errors = parse(&json.replace("50000", "\"many\"")).unwrap_err();
    let start = format!("traffic.toml:{line}: regions[fra].capacity: expected a whole number");
    assert!(errors.to_string().starts_with(&start), "{errors}");
}

#[test]
fn other_formats_give_a_single_error() {
    for (text, expected) in [
        (
            "# ours\n---\nregions:\n  - id: fra\n",
            "traffic.toml:2: this is YAML; expected TOML or JSON",
        ),
        ("a\0 \0=\0 \0b\0\n\0", "traffic.toml:1: this is not UTF-8 text: save the file as UTF-8"),
        ("regions:\n  - id: fra\n", "traffic.toml:1: this is YAML"),
        ("$TTL 60\n@ IN SOA a b 1 2 3 4 5\n", "traffic.toml:1: this is a zone file: declare it in"),
        ("# ours\nregion,weight\nfra,100\n", "traffic.toml:2: this is a CSV table; expected TOML"),
        ("{\n  \"regions\": [}\n", "traffic.toml:2: this is not valid JSON: expected value"),
    ] {
        let errors = parse(text).unwrap_err();
        assert!(errors.0.len() == 1 && errors.to_string().starts_with(expected), "{errors}");
    }
}

#[test]
fn invalid_values_report_line_and_cause() {
    for (part, spelling, expected) in [
        ("weight = 100", "weight = \"50.000\"", "13: regions[fra].weight: \"50.000\" could mean"),
        ("\"30m\"", "90", "25: monitors[web].interval: \"90\" has no unit: write 90s, 90m or 90h"),
        ("\"majority\"", "\"most\"", "27: monitors[web].quorum: \"most\": expected"),
        ("\"50%\"", "1.0", "42: pools[web].min_healthy: \"1.0\": 1 could mean 1% or all of it"),
        ("\"198.51.100.11\"", "\"198.51.100.011\"", "leading zeros"),
        ("\"198.51.100.11\"", "\"198.51.100.11:80\"", "without a port"),
        ("country = \"DE\"", "country = \"Germany\"", "not an ISO 3166-1 code; did you mean DE?"),
        ("country = \"DE\"", "country = \"Atlantis\"", "\"Atlantis\": expected an ISO 3166-1"),
        (
            "country = \"US\", subdivision = \"HI\"",
            "country = \"US\", subdivision = \"CA-ON\"",
            "country",
        ),
        (
            "weight = 100",
            "wieght = 100",
            "13: regions[fra].wieght: unknown field; did you mean weight? Allowed here: ",
        ),
        (
            "kind = \"http\"",
            "kind = \"http\"\nfailure_threshold = 3",
            "unknown field; use fall for",
        ),
        ("kind = \"failover\"", "kind = \"failover\"\nweights = 1", "set weights in the pool"),
        ("region = \"fra\"", "region = \"far\"", "there is no region far; did you mean fra?"),
        ("id = \"fra\"", "id =\u{a0}\"fra\"", "a no-break space (U+00A0): type it again"),
        ("id = \"fra\"", "id = \u{201c}fra\u{201d}", "a curly quote (U+201C): type it again"),
    ] {
        let errors = parse(&CLEAN.replacen(part, spelling, 1)).unwrap_err().to_string();
        assert!(errors.contains(expected), "{spelling}: {errors}");
    }
}

#[test]
fn invalid_utf8_is_allowed_only_in_comments() {
    let latin = |text: &str| text.chars().map(|c| u32::from(c) as u8).collect::<Vec<u8>>();
    assert_eq!(parse(&decode_text(&latin(CLEAN))).unwrap(), clean());
    let named = CLEAN.replace("Lisbon", "São Paulo");
    assert!(parse(&named).is_ok());
    let converted_wrongly = CLEAN.replace("Lisbon", "S\u{fffd}o Paulo");
    assert!(parse(&decode_text(converted_wrongly.as_bytes())).is_ok());
    let errors = parse(&decode_text(&latin(&named))).unwrap_err();
    let line = 1 + named.lines().position(|line| line.contains("São")).unwrap();
    let expected = format!(
        "traffic.toml:{line}: this line has bytes that are not UTF-8: save the file as UTF-8"
    );
    assert!(errors.0.len() == 1 && errors.to_string().starts_with(&expected), "{errors}");
    // Invalid bytes are also reported in JSON and in field names.
    for text in [
        "{ \"regions\": [{ \"id\": \"fr\u{e4}\" }] }",
        "{ \"r\u{e4}gions\": [] }",
        "\"\u{e4}\" = 1",
    ] {
        let errors = parse(&decode_text(&latin(text))).unwrap_err().to_string();
        assert!(
            errors.starts_with("traffic.toml:1: this line has bytes that are not UTF-8"),
            "{errors}"
        );
    }
}

#[test]
fn location_override_needs_a_supported_prefix() {
    let with =
        |prefix: &str| parse(&format!("[[places]]\nprefix = {prefix:?}\ncountry = \"PT\"\n"));
    assert!(with("2001:db8::/64").is_ok() && with("::ffff:192.0.2.0/120").is_ok());
    for (prefix, reason) in [("2001:db8::/65", "at most 64 bits"), ("2002:c000::/32", "IPv4")] {
        let error = with(prefix).unwrap_err().to_string();
        assert!(error.starts_with("traffic.toml:2: ") && error.contains(reason), "{error}");
    }
}

#[test]
fn unassigned_country_code_is_tolerated_once_committed() {
    let text = CLEAN
        .replace("country = \"DE\"", "country = \"UK\"")
        .replace("country = \"PT\"", "country = \"ZZ\"");
    let Document { config, strict_errors, .. } =
        read_new(&text, Some("traffic.toml"), &|_| Err(String::new())).unwrap();
    let messages: Vec<String> = strict_errors.iter().map(ToString::to_string).collect();
    let starts = [
        "traffic.toml:56: policies[near].filters[geo].rules[0].country: UK is not an ISO 3166-1 code; did you mean GB?",
        "traffic.toml:73: places[10.0.0.0/8].country: ZZ is not an ISO 3166-1 code, such as DE",
    ];
    assert_eq!(messages, starts);
    let tolerated = ToleratedErrors::from_config(&config);
    assert!(strict_errors.iter().all(|error| tolerated.contains(error)), "{tolerated:?}");
    assert_eq!(
        parse(&write(&config)).unwrap(),
        config,
        "a committed configuration can be read again"
    );
    let clean = ToleratedErrors::from_config(&clean());
    assert!(!strict_errors.iter().any(|error| clean.contains(error)), "{clean:?}");
}

#[test]
fn duplicate_weight_is_rejected_at_its_second_spelling() {
    let text = r#"regions = [{ id = "fra" }]
[[pools]]
id = "web"
endpoints = [{ id = "f1", region = "fra", address = "192.0.2.1" }]
[pools.weights]
fra = 2
FRA = 1
"#;
    let errors = parse(text).unwrap_err().to_string();
    let expected = r#"traffic.toml:7: pools[web].weights.FRA: "FRA" is the same key as "fra""#;
    assert!(errors.contains(expected), "{errors}");
    parse(&text.replace("FRA = 1", "")).unwrap();
}
