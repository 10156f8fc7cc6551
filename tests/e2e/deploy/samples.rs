//! Checks that the sample files under deploy/ are valid, listed and tested.

use gslb_model::document;
use gslb_tests::{programs, tree};
use std::path::{Path, PathBuf};
use std::process::Command;

#[test]
fn every_sample_is_listed_and_tested() {
    let index = std::fs::read_to_string(tree::root().join("deploy/README.md")).unwrap();
    let read = |path: PathBuf| std::fs::read_to_string(path).unwrap();
    let sources = [".rs", ".py"].into_iter().flat_map(|suffix| tree::files("tests", suffix));
    let tests: String = sources.map(read).collect();
    // The Debian files, the chart and the zone file count as tested even if no test names them. Tests use the two
    // directories as a whole, and load the zone file through its traffic file.
    let is_used = |name: &str| {
        let file = name.rsplit('/').next().unwrap();
        name.starts_with("debian/")
            || name.starts_with("containers/chart/")
            || name.ends_with(".zone")
            || tests.contains(file)
    };
    for path in tree::files("deploy", "").iter().map(|path| tree::relative_path(path)) {
        let name = path.strip_prefix("deploy/").unwrap();
        assert!(name == "README.md" || index.contains(&format!("`{name}`")), "{name}");
        assert!(is_used(name), "no test uses {name}");
    }
}

#[test]
fn sample_traffic_file_round_trips_through_export() {
    let dir = tree::root().join("deploy/examples");
    let text = std::fs::read_to_string(dir.join("traffic.toml")).unwrap();
    let source = |path: &str| std::fs::read(dir.join(path)).map_err(|e| e.to_string());
    let config = document::read(&text, Some("traffic.toml"), &source);
    let config = config.unwrap_or_else(|errors| panic!("{errors}"));
    let export = document::write(&config);
    let again = document::read(&export, None, &|path| Err(path.to_owned()));
    assert_eq!(again.unwrap_or_else(|errors| panic!("{errors}")), config);
}

#[test]
fn agent_reports_free_capacity() {
    let output = Command::new("sh").arg(tree::root().join("deploy/balancers/agent.sh")).output();
    let output = String::from_utf8(output.unwrap().stdout).unwrap();
    let percent = output.trim().strip_circumfix("up ", '%');
    assert!(
        percent.is_some_and(|text| (10..=100).contains(&text.parse().unwrap_or(0))),
        "{output}"
    );
}

/// Checks only that the Envoy sample has its admin page on the port that monitors use, and checks its servers. The
/// test cannot run Envoy, because no package of it is available.
#[test]
fn envoy_sample_has_admin_port_and_health_checks() {
    let sample = tree::root().join("deploy/balancers/envoy.yaml");
    let text = std::fs::read_to_string(sample).unwrap();
    assert!(text.contains(
        "admin:\n  address:\n    socket_address: { address: 0.0.0.0, port_value: 9901 }"
    ));
    assert!(text.contains("\n      health_checks:\n        - http_health_check:"));
}

/// Checks the zone declaration in traffic-file.md, and the zone file on the installation page.
#[test]
fn introductory_examples_are_valid() {
    let page = |name: &str| std::fs::read_to_string(tree::root().join("docs").join(name)).unwrap();
    let block = |text: &str, prefix: &str| {
        let blocks = text.split("```").skip(1).step_by(2);
        let mut found = blocks.filter_map(|block| block.split_once('\n').map(|(_, rest)| rest));
        found.find(|block| block.starts_with(prefix)).unwrap().to_owned()
    };
    let first = block(&page("traffic-file.md"), "[[zones]]");
    let zone = block(&page("install.md"), "@     3600 IN SOA");
    let with_zone_file = "[[zones]]\nname = \"gslb.example.com\"\nfile = \"zone\"\n";
    for text in [&*first, with_zone_file] {
        let read = document::read(text, None, &|_| Ok(zone.clone().into_bytes()));
        assert!(read.is_ok_and(|config| config.zones.len() == 1), "{text}");
    }
}

/// Returns the fields that a TOML text sets, as `section.key`.
fn fields(text: &str) -> Vec<String> {
    let table: toml::Table = text.parse().unwrap();
    let mut fields = Vec::new();
    for (name, value) in &table {
        match value.as_table() {
            Some(inner) => fields.extend(inner.keys().map(|key| format!("{name}.{key}"))),
            None => fields.push(name.clone()),
        }
    }
    fields
}

#[test]
fn sample_node_configs_are_valid() {
    for name in ["node.toml", "observer.toml"] {
        let sample = tree::root().join("deploy/examples").join(name);
        assert!(fields(&std::fs::read_to_string(&sample).unwrap()).len() > 9);
        let out =
            Command::new(programs::gslb_node()).arg("check").arg("--config").arg(&sample).output();
        let out = out.unwrap();
        let output = String::from_utf8_lossy(&[out.stdout, out.stderr].concat()).into_owned();
        // The sample's addresses do not belong to this machine, and that must be the only error.
        assert!(output.contains("does not have this address"), "{output}");
        for word in ["unknown field", "expected", "is not within", "required"] {
            assert!(!output.contains(word), "{output}");
        }
    }
}

/// Parses a systemd unit file into tuples of section, key and value.
fn settings(text: &str) -> Vec<(String, String, String)> {
    let mut section = String::new();
    let mut found = Vec::new();
    for line in text.lines().filter(|l| !l.is_empty() && !l.starts_with('#')) {
        if let Some(name) = line.strip_circumfix('[', ']') {
            section = name.to_owned();
        } else {
            let (key, value) = line.split_once('=').unwrap_or_else(|| panic!("no setting: {line}"));
            found.push((section.clone(), key.to_owned(), value.to_owned()));
        }
    }
    found
}

#[test]
fn unit_runs_unprivileged_and_can_bind_port_53() {
    let path = tree::root().join("deploy/systemd/gslb-node.service");
    let settings = settings(&std::fs::read_to_string(&path).unwrap());
    let value = |section: &str, key: &str| {
        settings.iter().find(|(s, k, _)| s == section && k == key).map(|(_, _, v)| v.as_str())
    };
    let command = value("Service", "ExecStart").unwrap();
    assert_eq!(command, "/usr/local/bin/gslb-node --config /etc/gslb/node.toml");
    // The unit must have no `ExecStartPre` check. Such a check would fail without GeoIP data, although the node can run
    // without it.
    assert_eq!(value("Service", "ExecStartPre"), None);
    assert_eq!(value("Service", "User"), Some("gslb"));
    assert_eq!(value("Service", "AmbientCapabilities"), Some("CAP_NET_BIND_SERVICE"));
    assert_eq!(value("Service", "NoNewPrivileges"), Some("true"));
    assert_eq!(value("Service", "RestartPreventExitStatus"), Some("2"));
    assert_eq!(value("Install", "WantedBy"), Some("multi-user.target"));
    verify_by_systemd(&path);
}

/// Verifies a unit file with `systemd-analyze`.
pub(crate) fn verify_by_systemd(path: &Path) {
    programs::need(&["systemd-analyze"]);
    let out =
        Command::new("systemd-analyze").args(["verify", "--man=no"]).arg(path).output().unwrap();
    let output = String::from_utf8_lossy(&out.stderr);
    for word in ["Unknown", "Failed to parse", "Invalid"] {
        assert!(!output.contains(word), "{output}");
    }
}
