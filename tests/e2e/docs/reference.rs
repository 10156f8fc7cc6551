//! Generates the pages under `docs/reference` from the binaries and the code, and compares them with the committed
//! files.
//!
//! `cargo fixup` regenerates the committed files.

use crate::docs::openapi::summary;
use gslb_api::operations::schema::descriptions;
use gslb_model::document;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::{programs, tree, wait};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::process::Command;

/// The environment variable that makes the tests write the pages instead of checking them.
const WRITE: &str = "GSLB_WRITE_REFERENCE";

/// Asserts that a committed file has the generated text, or overwrites the file if `WRITE` is set.
pub(crate) fn check_or_write(file: &str, text: &str) {
    let path = tree::root().join(file);
    if std::env::var_os(WRITE).is_some() {
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, text).unwrap();
        return;
    }
    let committed = std::fs::read_to_string(&path).unwrap_or_default();
    let equal = committed.lines().zip(text.lines()).take_while(|(one, other)| one == other).count();
    assert!(committed == text, "{file} is outdated from line {}: run `cargo fixup`", equal + 1);
}

/// Returns the fields that the reference page lists under each heading, taken from the `field` column of its tables.
fn fields_by_heading(page: &str) -> BTreeMap<String, BTreeSet<String>> {
    let mut all: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let (mut heading, mut column) = (String::new(), 1);
    for line in page.lines() {
        if let Some(text) = line.strip_prefix("### ") {
            text.clone_into(&mut heading);
        } else if line.starts_with("| field |") || line.starts_with("| kind | field |") {
            column = line.split('|').position(|cell| cell.trim() == "field").unwrap();
        } else if line.starts_with("| `") {
            let cell = line.split('|').nth(column).unwrap();
            let names = cell.split('`').skip(1).step_by(2).map(str::to_owned);
            all.entry(heading.clone()).or_default().extend(names);
        }
    }
    all
}

/// Extracts the allowed fields from the error messages about an unknown field.
fn allowed(errors: &str) -> BTreeSet<String> {
    let errors = errors.to_lowercase();
    let lists = errors.lines().filter_map(|line| line.split_once(" allowed here: "));
    lists.flat_map(|(_, list)| list.split(", ").map(|word| word.trim().to_owned())).collect()
}

/// Returns the fields that a table of the traffic file allows, by reading them from a parse error. To cause that error,
/// `text` must contain the table with an unknown field.
fn allowed_traffic_fields(text: &str) -> BTreeSet<String> {
    let errors = document::read(text, None, &|_| Err("no files".to_owned())).unwrap_err();
    let fields = allowed(&errors.to_string());
    assert!(!fields.is_empty(), "{text}{errors}");
    fields
}

mod smoke {
    use super::*;

    #[test]
    fn metrics_reference_matches_node() {
        let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
        // Wait for the metrics of the DNS listeners, which appear late because these listeners open last.
        let metrics = || cluster.nodes[0].get("/metrics").1;
        let metrics = wait::until_matches("the node to answer DNS", metrics, |metrics| {
            metrics.contains("gslb_dns_tcp_connections")
        });
        let mut rows: Vec<String> = Vec::new();
        for line in metrics.lines().filter_map(|line| line.strip_prefix("# HELP ")) {
            let (name, description) = line.split_once(' ').unwrap();
            let kind = metrics.lines().find_map(|l| l.strip_prefix(&format!("# TYPE {name} ")));
            rows.push(format!("| `{name}` | {} | {description} |", kind.unwrap()));
        }
        rows.sort();
        assert!(rows.len() > 20, "{metrics}");
        let head = "# Metrics\n\nGenerated from a node's `/metrics` output, without the samples. Counters have `_total` appended to \
                    their names.\n\n| name | kind | what it counts |\n|---|---|---|\n";
        check_or_write("docs/reference/metrics.md", &format!("{head}{}\n", rows.join("\n")));
    }

    #[test]
    fn api_reference_matches_routes() {
        let mut text = "# API\n\nGenerated from the code: every path that operators and programs can call. Requests and responses are JSON, as \
                        `gslbctl --json`\nprints them; `gslbctl api` prints every field with its meaning, as an OpenAPI\n3.1 document; nodes serve it at `/v1/openapi.json`.\n\n\
                        | path | method | what it does |\n|---|---|---|\n"
            .to_owned();
        for operation in descriptions() {
            let summary = summary(&operation).trim_end_matches('.').replace('|', "\\|");
            let _ = writeln!(
                text,
                "| `{}` | {} | {summary} |",
                operation.path,
                operation.method.as_str()
            );
        }
        check_or_write("docs/reference/api.md", &text);
    }

    #[test]
    fn field_reference_matches_traffic_file_parser() {
        let page = std::fs::read_to_string(tree::root().join("docs/reference/fields.md")).unwrap();
        let documented = fields_by_heading(&page);
        for table in ["zones", "regions", "pools", "policies", "names", "places"] {
            let prefix = if table == "places" { "prefix = \"10.0.0.0/8\"\n" } else { "" };
            let fields = allowed_traffic_fields(&format!("[[{table}]]\n{prefix}no_field = 1\n"));
            assert_eq!(documented[table], fields, "{table}");
        }
        let endpoint = "[[pools]]\nid = \"p\"\nendpoints = [{ no_field = 1 }]\n";
        assert_eq!(documented["pools: endpoints"], allowed_traffic_fields(endpoint));
        let mut filters = BTreeSet::new();
        for kind in [
            "geo",
            "asn",
            "subnet",
            "latency",
            "proximity",
            "failover",
            "fence",
            "weighted",
            "sticky",
            "all",
        ] {
            let filter = format!("filters = [{{ kind = \"{kind}\", no_field = 1 }}]");
            filters
                .extend(allowed_traffic_fields(&format!("[[policies]]\nid = \"p\"\n{filter}\n")));
        }
        filters.remove("kind");
        assert_eq!(documented["policies: filters"], filters);
        let own = |kinds: &[&str]| -> BTreeSet<String> {
            let parts = kinds.iter().map(|kind| &documented[&format!("monitors: {kind}")]);
            documented["monitors"].iter().chain(parts.flatten()).cloned().collect()
        };
        for (kind, parts) in [
            ("http", &["http"][..]),
            ("https", &["http", "tls"]),
            ("tcp", &["tcp"]),
            ("tls", &["tls", "starttls"]),
            ("haproxy", &["http", "tls", "haproxy", "haproxy frontends"]),
            ("nginx", &["http", "tls", "haproxy"]),
            ("envoy", &["http", "tls", "haproxy"]),
            ("agent", &["agent"]),
            ("dns", &["dns"]),
            ("grpc", &["grpc"]),
            ("grpcs", &["grpc", "tls"]),
            ("icmp", &[]),
            ("push", &[]),
            ("calculated", &["calculated"]),
        ] {
            let text = format!("[[monitors]]\nid = \"m\"\nkind = \"{kind}\"\nno_field = 1\n");
            assert_eq!(own(parts), allowed_traffic_fields(&text), "{kind}");
        }
    }

    #[test]
    fn field_reference_matches_node_config_parser() {
        let page = std::fs::read_to_string(tree::root().join("docs/reference/fields.md")).unwrap();
        let documented = fields_by_heading(page.split("## node.toml").nth(1).unwrap());
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("node.toml");
        for (section, fields) in &documented {
            let head = if section == "(top)" { String::new() } else { format!("[{section}]\n") };
            std::fs::write(&file, format!("{head}no_field = 1\n")).unwrap();
            let mut command = Command::new(programs::gslb_node());
            let out = command.arg("check").arg("--config").arg(&file).output().unwrap();
            let output = String::from_utf8_lossy(&out.stderr).into_owned();
            assert_eq!(fields, &allowed(&output), "{section}: {output}");
        }
        let sections = documented.keys().filter(|section| *section != "(top)");
        assert!(sections.clone().count() > 7);
        assert!(sections.clone().all(|section| {
            let (above, own) = section.split_once('.').unwrap_or(("(top)", section));
            documented[above].contains(own)
        }));
    }
}
