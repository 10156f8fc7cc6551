//! Compares two configurations object by object.

use gslb_api::{ChangeKind, ObjectChange};
use gslb_model::document::{Secrecy, differ_in_hidden_value};
use gslb_model::zone::{Records, Zone, write::line};
use gslb_model::{Config, LocationOverride, Monitor, differing, document};
use std::collections::BTreeMap;
use std::sync::Arc;

const LINES_MAX: usize = 40;

/// Returns every object that differs between two configurations, in the order of the canonical traffic file.
pub(crate) fn diff(old: &Config, new: &Config) -> Vec<ObjectChange> {
    let mut changes = Vec::new();
    macro_rules! compare {
        ($($field:ident),*) => {$(
            compare(stringify!($field), &old.$field, &new.$field, &mut changes, |key, a, b| {
                let text = |value: &Arc<_>| {
                    let mut alone = Config::default();
                    alone.$field.insert(key.clone(), Arc::clone(value));
                    qualify_lines(&document::write(&alone))
                };
                a.map_or_else(Vec::new, |a| differing_lines(&text(a), &text(b)))
            });
        )*};
    }
    let records = |a: Option<&Arc<Zone>>, b: &Arc<Zone>| {
        if !(b.is_secondary() || a.is_some_and(|a| a.is_secondary())) {
            return differing_records(a.map_or(&Records::default(), |a| &a.records), &b.records);
        }
        let source = |zone: &Arc<Zone>| {
            let mut text = String::new();
            match &zone.primaries {
                Some(primaries) => primaries.write(&mut text),
                None => text = format!("{} records", zone.records.len()),
            }
            text
        };
        differing_lines(&a.map(source).unwrap_or_default(), &source(b))
    };
    compare("zones", &old.zones, &new.zones, &mut changes, |_, a, b| {
        let [was, is] = [a.is_none_or(|a| a.cap_negative_ttl), b.cap_negative_ttl]
            .map(|it| format!("cap_negative_ttl = {it}"));
        [differing_lines(&was, &is), records(a, b)].concat()
    });
    compare!(regions);
    compare("monitors", &old.monitors, &new.monitors, &mut changes, |_, a, b| {
        a.map_or_else(Vec::new, |a| monitor_lines(a, b))
    });
    compare!(pools, policies, names);
    let by_prefix = |config: &Config| -> BTreeMap<String, Arc<LocationOverride>> {
        config.places.iter().map(|p| (p.prefix.to_string(), Arc::new(p.clone()))).collect()
    };
    compare("places", &by_prefix(old), &by_prefix(new), &mut changes, |_, a, b| {
        let text = |patch: &Arc<LocationOverride>| {
            let places = Arc::new(vec![LocationOverride::clone(patch)]);
            document::write(&Config { places, ..Config::default() })
        };
        a.map_or_else(Vec::new, |a| differing_lines(&text(a), &text(b)))
    });
    changes
}

/// Returns the diff lines of a changed monitor. They hide what it sends from every role, because previews end up in the
/// logs of pipelines.
fn monitor_lines(old: &Arc<Monitor>, new: &Arc<Monitor>) -> Vec<String> {
    let [old_text, new_text] = [old, new].map(|monitor| {
        let mut alone = Config::default();
        alone.monitors.insert(monitor.id.clone(), Arc::clone(monitor));
        document::hide(&mut alone, |_| Secrecy::Requests);
        document::write(&alone)
    });
    let mut lines = differing_lines(&old_text, &new_text);
    if differ_in_hidden_value(old, new) {
        lines.push("  a hidden value changes".to_owned());
    }
    lines
}

/// Appends the differences for one kind of object. `lines_of` returns the diff lines of an object that was changed or
/// added. Only zones have lines when they are added, so that their records can be reviewed.
fn compare<K: Ord + ToString, V: Eq>(
    kind: &str,
    old: &BTreeMap<K, Arc<V>>,
    new: &BTreeMap<K, Arc<V>>,
    changes: &mut Vec<ObjectChange>,
    lines_of: impl Fn(&K, Option<&Arc<V>>, &Arc<V>) -> Vec<String>,
) {
    for key in differing(old, new) {
        let (before, after) = (old.get(key), new.get(key));
        let change = match (before, after) {
            (Some(_), Some(_)) => ChangeKind::Changed,
            (Some(_), None) => ChangeKind::Removed,
            (None, _) => ChangeKind::Added,
        };
        let lines = after.map_or_else(Vec::new, |after| lines_of(key, before, after));
        changes.push(ObjectChange { change, path: format!("{kind}[{}]", key.to_string()), lines });
    }
}

/// Prefixes each line of a nested TOML table with the table's path, as in `endpoints[web-1].weight = 5`. Without the
/// prefix, a diff line would not show which endpoint it belongs to. An element of a multi-line array is prefixed with
/// the array's path, as in `filters[0].rules: { ... }`.
fn qualify_lines(text: &str) -> String {
    let (mut out, mut inner, mut number) = (String::new(), None::<(&str, String)>, 0);
    let mut array = None;
    for line in text.lines() {
        let heading = line.strip_circumfix("[[", "]]");
        if let Some((_, table)) = heading.and_then(|heading| heading.split_once('.')) {
            inner = Some((table, number.to_string()));
            number += 1;
            continue;
        }
        let label = line.strip_prefix("id = ").map(|id| id.trim_matches('"').to_owned());
        match (&mut inner, label) {
            (Some((_, known)), Some(label)) => *known = label,
            (Some((table, label)), None) if !line.is_empty() => {
                if let Some(key) = line.strip_suffix(" = [") {
                    array = Some(key);
                } else if line == "]" {
                    array = None;
                } else if let Some(key) = array {
                    let element = line.trim().trim_end_matches(',');
                    out.push_str(&format!("{table}[{label}].{key}: {element}\n"));
                } else {
                    out.push_str(&format!("{table}[{label}].{line}\n"));
                }
            }
            _ => out.push_str(&format!("{line}\n")),
        }
    }
    out
}

/// Returns the lines that occur in only one of two texts. The canonical form has a fixed line order, so no
/// longest-common-subsequence algorithm is needed.
fn differing_lines(old: &str, new: &str) -> Vec<String> {
    let mut counts: BTreeMap<&str, i64> = BTreeMap::new();
    old.lines().for_each(|line| *counts.entry(line).or_default() -= 1);
    new.lines().for_each(|line| *counts.entry(line).or_default() += 1);
    let mut lines = Vec::new();
    for (text, sign, step) in [(old, '-', 1), (new, '+', -1)] {
        for line in text.lines().filter(|l| !l.is_empty()) {
            let count = counts.entry(line).or_default();
            if *count * step < 0 {
                *count += step;
                lines.push(format!("{sign} {line}"));
            }
        }
    }
    let count = lines.len();
    truncate_lines(lines, count)
}

/// Truncates a diff of `count` lines to `LINES_MAX`, and appends the number of omitted lines.
fn truncate_lines(mut lines: Vec<String>, count: usize) -> Vec<String> {
    lines.truncate(LINES_MAX);
    if count > lines.len() {
        lines.push(format!("  ... and {} more lines", count - lines.len()));
    }
    lines
}

/// Returns the diff lines for the records of two zones. The records are already sorted, and there may be a million of
/// them.
fn differing_records(old: &Records, new: &Records) -> Vec<String> {
    let (mut lines, mut count) = (Vec::new(), 0);
    for (records, others, sign) in [(old, new, '-'), (new, old, '+')] {
        for record in records.missing_in(others) {
            if lines.len() < LINES_MAX {
                let mut text = format!("{sign} ");
                line(record, &mut text);
                text.truncate(text.trim_end().len());
                lines.push(text);
            }
            count += 1;
        }
    }
    truncate_lines(lines, count)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::declared;
    use gslb_test_traffic::TrafficFile;

    fn config(text: &str) -> Arc<Config> {
        declared(text).config
    }

    #[test]
    fn each_changed_object_is_listed_once() {
        let old = config("[[regions]]\nid = \"fra\"\nweight = 100\n[[regions]]\nid = \"gone\"\n");
        let new = config("[[regions]]\nid = \"fra\"\nweight = 50\n[[regions]]\nid = \"new\"\n");
        let changes = diff(&old, &new);
        let short: Vec<_> = changes.iter().map(|c| (c.change, c.path.as_str())).collect();
        assert_eq!(
            short,
            [
                (ChangeKind::Changed, "regions[fra]"),
                (ChangeKind::Removed, "regions[gone]"),
                (ChangeKind::Added, "regions[new]"),
            ]
        );
        assert_eq!(changes[0].lines, ["- weight = 100", "+ weight = 50"]);
        assert!(diff(&new, &new).is_empty());
    }

    #[test]
    fn pool_diff_names_the_endpoint() {
        let pool = |a: u8, b: u8| {
            let mut file = TrafficFile::default();
            file.region("fra");
            file.pool("web");
            file.endpoint("a", "fra").address(format!("192.0.2.{a}"));
            file.endpoint("b", "fra").address(format!("192.0.2.{b}"));
            config(&file.finish())
        };
        let lines = &diff(&pool(1, 2), &pool(2, 1))[0].lines;
        assert_eq!(
            lines[..],
            [
                "- endpoints[a].address = \"192.0.2.1\"",
                "- endpoints[b].address = \"192.0.2.2\"",
                "+ endpoints[a].address = \"192.0.2.2\"",
                "+ endpoints[b].address = \"192.0.2.1\"",
            ]
        );
        let order = |first: &str, second: &str| {
            let mut file = TrafficFile::default();
            file.policy("p");
            file.filter(first);
            file.filter(second);
            config(&file.finish())
        };
        let lines =
            &diff(&order("weighted", "proximity"), &order("proximity", "weighted"))[0].lines;
        assert!(lines.contains(&"+ filters[0].kind = \"proximity\"".to_owned()), "{lines:?}");
    }

    #[test]
    fn zone_diff_shows_record_lines() {
        let zone = |records: &str| {
            let mut file = TrafficFile::default();
            file.zone("a.example.")
                .records(format!("$TTL 60\n@ SOA n h 1 2 3 4 5\n@ NS n\n{records}"));
            config(&file.finish())
        };
        let (old, new) = (
            zone("b A 192.0.2.1\nc A 192.0.2.1\n"),
            zone("b 5 A 192.0.2.1\na A 192.0.2.1\nc A 192.0.2.1\n"),
        );
        let changes = diff(&old, &new);
        assert_eq!(
            changes[0].lines,
            [
                "- b.a.example. 60 IN A 192.0.2.1",
                "+ a.a.example. 60 IN A 192.0.2.1",
                "+ b.a.example. 5 IN A 192.0.2.1",
            ]
        );
        let many: String = (0..=LINES_MAX).map(|n| format!("m{n} A 192.0.2.1\n")).collect();
        let changes = diff(&zone(""), &zone(&many));
        assert_eq!(changes[0].lines.len(), LINES_MAX + 1);
        assert_eq!(changes[0].lines[LINES_MAX], "  ... and 1 more lines");
    }

    #[test]
    fn duplicate_lines_are_counted() {
        assert_eq!(differing_lines("a\na\nb", "a\nb\nb"), ["- a", "+ b"]);
        let long: String = (0..LINES_MAX + 5).map(|n| format!("{n}\n")).collect();
        assert_eq!(differing_lines("", &long).last().unwrap(), "  ... and 5 more lines");
    }

    #[test]
    fn policy_diff_names_the_array_of_a_rule() {
        let policy = |country: &str| {
            let mut file = TrafficFile::default();
            file.region("fra");
            file.policy("p");
            file.filter("geo")
                .value("rules", format!(r#"[{{ country = "{country}", regions = ["fra"] }}]"#));
            config(&file.finish())
        };
        assert_eq!(
            diff(&policy("DE"), &policy("GB"))[0].lines,
            [
                r#"- filters[0].rules: { country = "DE", regions = ["fra"] }"#,
                r#"+ filters[0].rules: { country = "GB", regions = ["fra"] }"#,
            ]
        );
    }
}
