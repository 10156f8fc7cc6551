//! Tests tolerance for user input: every way to clear a runtime setting, files as editors save them, and bursts of
//! changes.

use crate::traffic;
use gslb_tests::cluster::Cluster;
use gslb_tests::operator::{CommandOutput, Operator, list};
use std::thread;

/// Counts the settings that operators have made at run time.
fn count_runtime_settings(operator: &Operator) -> usize {
    let count = |line: &str, field: &str| {
        let reply = operator.json(line);
        list(if field.is_empty() { &reply } else { &reply[field] }).len()
    };
    let nodes = operator.json("node list");
    let drained = list(&nodes["nodes"]).iter().filter(|node| node["seat"]["drained"] == true);
    count("overrides", "")
        + count("weights", "weights")
        + count("drill status", "running")
        + count("drill schedule list", "schedules")
        + count("rule list", "rules")
        + drained.count()
}

#[test]
fn runtime_settings_are_cleared_by_any_plausible_command() {
    // Use several nodes, because a node can be drained only if another voter can become leader.
    let cluster = traffic::cluster(3);
    let operator = &cluster.operator;
    let before = count_runtime_settings(operator);
    for (set, ends) in [
        ("drain fra --for 1h --reason x", &["undrain fra", "clear FRA", "drain fra --clear"][..]),
        ("force fra down --for 1h --reason x", &["clear fra", "force fra --clear", "undrain fra"]),
        ("drain web-fra-4 --for 1h --reason x", &["drain web-fra-4 --clear", "undrain web-fra-4"]),
        ("drain fra --pool web --for 1h --reason x", &["undrain fra --pool web"]),
        ("set-weight fra 5", &["set-weight fra --clear", "clear fra", "undrain fra"]),
        ("set-weight fra 5 --pool web", &["clear fra --pool web"]),
        (
            "drill start fra --for 1h --reason x",
            &["drill stop", "drill stop fra", "drill clear Fra"],
        ),
        ("node drain n1", &["node drain n1 --clear", "node undrain n1", "node clear n1"]),
        (
            "rule add slowly max-weight-step&20 --reason x",
            &["rule remove slowly --reason x", "rule clear slowly --reason x"],
        ),
        (
            "drill schedule add weekly fra --at tue&10:00 --for 1h --reason x",
            &["drill schedule remove weekly", "drill schedule clear weekly"],
        ),
    ] {
        for end in ends {
            let words: Vec<String> = set.split(' ').map(|word| word.replace('&', " ")).collect();
            operator.run("", &words.iter().map(String::as_str).collect::<Vec<_>>());
            assert_eq!(count_runtime_settings(operator), before + 1, "{set}");
            operator.run(end, &[]);
            assert_eq!(count_runtime_settings(operator), before, "{set}; {end}");
        }
    }
    output_names_command_that_clears_remaining_setting(operator);
}

fn output_names_command_that_clears_remaining_setting(operator: &Operator) {
    let assert_mentions = |output: &CommandOutput, command: &str| {
        let text = format!("{}{}", output.out, output.err);
        assert!(text.contains(command), "{command}: {output:?}");
    };
    operator.run("set-weight fra 5 --pool web", &[]);
    assert_mentions(
        &operator.run("clear fra", &[]),
        "gslbctl set-weight fra --clear --pool web ends it",
    );
    operator.run("set-weight fra 5", &[]);
    operator.run("drain fra --for 1h --reason x", &[]);
    for line in ["resume fra --reason x", "drill stop fra"] {
        let refused = operator.attempt(line, &[]);
        assert_ne!(refused.code, 0, "{refused:?}");
        assert_mentions(&refused, "fra is drained: `gslbctl clear fra` ends it");
    }
    let ended = operator.run("clear fra", &[]);
    assert_mentions(&ended, "still has the weight 5");
    assert_mentions(&ended, "gslbctl set-weight fra --clear ends it");
    operator.run("node drain n1", &[]);
    assert_mentions(
        &operator.attempt("undrain n1", &[]),
        "`gslbctl node drain n1 --clear` ends it",
    );
}

fn bursts_of_changes_succeed(cluster: &Cluster) {
    let file = |weight: usize| {
        let text = traffic::file(&[]).replace("weight = 60", &format!("weight = {weight}"));
        cluster.write(&format!("{weight}.toml"), text)
    };
    // Run four scripts at once, each with more changes than the rate limit allows per second.
    thread::scope(|scope| {
        for script in 0..4 {
            let files: Vec<String> = (1..=30).map(|n| file(100 * script + n)).collect();
            let operator = &cluster.operator;
            scope.spawn(move || {
                for file in files {
                    let applied = operator.run("apply --json -f", &[&file]);
                    assert_eq!(applied.err, "", "--json must print nothing to stderr");
                    assert_eq!(applied.json()["changes"].as_array().map(Vec::len), Some(1));
                }
            });
        }
    });
}

#[test]
fn apply_accepts_any_encoding_and_reports_bad_country() {
    let cluster = traffic::cluster(1);
    let apply = |bytes: Vec<u8>| {
        cluster.operator.attempt("apply --json -f", &[&cluster.write("saved.toml", bytes)])
    };
    let text = traffic::file(&[]);
    let table: toml::Value = toml::from_str(&text).unwrap();
    let windows = text.replace('\n', "\r\n");
    let utf16: Vec<u8> =
        [0xfeff].into_iter().chain(windows.encode_utf16()).flat_map(u16::to_le_bytes).collect();
    for (format, bytes) in [
        ("UTF-8 with a BOM", [b"\xef\xbb\xbf", windows.as_bytes()].concat()),
        ("UTF-16", utf16),
        ("Latin-1 in a comment", [b"# B\xfcro\n", text.as_bytes()].concat()),
        ("JSON", serde_json::to_vec(&table).unwrap()),
    ] {
        let output = apply(bytes);
        assert_eq!(output.code, 0, "{format}: {output:?}");
        assert_eq!(
            output.json()["changes"].as_array().map(Vec::len),
            Some(0),
            "{format}: {output:?}"
        );
    }
    let location = "\n[[places]]\nprefix = \"10.200.0.0/16\"\ncountry = \"UK\"\n";
    let refused = apply(format!("{text}{location}").into_bytes());
    assert_eq!(refused.code, 2, "{refused:?}");
    let line = text.lines().count() + 4;
    let error = &serde_json::from_str::<serde_json::Value>(&refused.err).unwrap()["faults"][0];
    assert_eq!(error["line"], line, "{refused:?}");
    assert_eq!(error["message"], "UK is not an ISO 3166-1 code; did you mean GB?");
    bursts_of_changes_succeed(&cluster);
}
