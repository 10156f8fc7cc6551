//! Checks that the sample files under deploy/ are valid, listed and tested.

use gslb_model::document;
use gslb_tests::{programs, tree};
use std::path::{Path, PathBuf};
use std::process::Command;

#[test]
fn every_sample_is_in_the_index_and_named_by_a_test() {
    let index = std::fs::read_to_string(tree::root().join("deploy/README.md")).unwrap();
    let read = |path: PathBuf| std::fs::read_to_string(path).unwrap();
    let tests: String = tree::files("tests", ".rs").into_iter().map(read).collect();
    // The Debian files are used as a whole directory, and the zone file is used through its traffic file.
    let is_used = |name: &str| {
        let file = name.rsplit('/').next().unwrap();
        name.starts_with("debian/") || name.ends_with(".zone") || tests.contains(file)
    };
    for path in tree::files("deploy", "").iter().map(|path| tree::shown(path)) {
        let name = path.strip_prefix("deploy/").unwrap();
        assert!(name == "README.md" || index.contains(&format!("`{name}`")), "{name}");
        assert!(is_used(name), "no test uses {name}");
    }
}

#[test]
fn the_traffic_file_is_read_with_its_zone_and_its_export_stands_alone() {
    let folder = tree::root().join("deploy/examples");
    let text = std::fs::read_to_string(folder.join("traffic.toml")).unwrap();
    let source = |path: &str| std::fs::read(folder.join(path)).map_err(|e| e.to_string());
    let config = document::read(&text, Some("traffic.toml"), &source);
    let config = config.unwrap_or_else(|faults| panic!("{faults}"));
    let export = document::write(&config);
    let again = document::read(&export, None, &|path| Err(path.to_owned()));
    assert_eq!(again.unwrap_or_else(|faults| panic!("{faults}")), config);
}

#[test]
fn the_agent_says_how_much_of_a_server_is_free() {
    let said = Command::new("sh").arg(tree::root().join("deploy/balancers/agent.sh")).output();
    let said = String::from_utf8(said.unwrap().stdout).unwrap();
    let percent = said.trim().strip_prefix("up ").and_then(|rest| rest.strip_suffix('%'));
    assert!(percent.is_some_and(|of| (10..=100).contains(&of.parse().unwrap_or(0))), "{said}");
}

/// Envoy is not packaged here, so this only checks that the sample serves its admin page on the port that monitors use.
#[test]
fn envoy_shows_its_page_where_monitors_look() {
    let sample = tree::root().join("deploy/balancers/envoy.yaml");
    let text = std::fs::read_to_string(sample).unwrap();
    assert!(text.contains(
        "admin:\n  address:\n    socket_address: { address: 0.0.0.0, port_value: 9901 }"
    ));
}

/// Checks the first traffic file in the manual, and the zone file on the installation page.
#[test]
fn what_the_manual_shows_to_begin_with_is_accepted() {
    let page = |name: &str| std::fs::read_to_string(tree::root().join("docs").join(name)).unwrap();
    let block = |text: &str, begins: &str| {
        let blocks = text.split("```").skip(1).step_by(2);
        let mut found = blocks.filter_map(|block| block.split_once('\n').map(|(_, rest)| rest));
        found.find(|block| block.starts_with(begins)).unwrap().to_owned()
    };
    let first = block(&page("traffic-file.md"), "[[zones]]");
    let zone = block(&page("install.md"), "@     3600 IN SOA");
    let of_file = "[[zones]]\nname = \"gslb.example.com\"\nfile = \"zone\"\n";
    for text in [&*first, of_file] {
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
fn the_file_of_a_node_is_read_and_faults_of_this_machine_only_are_left() {
    for name in ["node.toml", "observer.toml"] {
        let sample = tree::root().join("deploy/examples").join(name);
        assert!(fields(&std::fs::read_to_string(&sample).unwrap()).len() > 9);
        let out =
            Command::new(programs::gslb_node()).arg("check").arg("--config").arg(&sample).output();
        let out = out.unwrap();
        let said = String::from_utf8_lossy(&[out.stdout, out.stderr].concat()).into_owned();
        // The sample's addresses do not belong to this machine, and that must be the only error.
        assert!(said.contains("does not have this address"), "{said}");
        for word in ["unknown field", "expected", "is not within", "required"] {
            assert!(!said.contains(word), "{said}");
        }
    }
}

/// Parses a systemd unit file into tuples of section, key and value.
fn settings(text: &str) -> Vec<(String, String, String)> {
    let mut section = String::new();
    let mut found = Vec::new();
    for line in text.lines().filter(|l| !l.is_empty() && !l.starts_with('#')) {
        if let Some(name) = line.strip_prefix('[').and_then(|l| l.strip_suffix(']')) {
            section = name.to_owned();
        } else {
            let (key, value) = line.split_once('=').unwrap_or_else(|| panic!("no setting: {line}"));
            found.push((section.clone(), key.to_owned(), value.to_owned()));
        }
    }
    found
}

#[test]
fn the_unit_runs_the_node_as_nobody_special_and_may_bind_port_53() {
    let path = tree::root().join("deploy/systemd/gslb-node.service");
    let settings = settings(&std::fs::read_to_string(&path).unwrap());
    let value = |section: &str, key: &str| {
        settings.iter().find(|(s, k, _)| s == section && k == key).map(|(_, _, v)| v.as_str())
    };
    let command = value("Service", "ExecStart").unwrap();
    assert_eq!(command, "/usr/local/bin/gslb-node --config /etc/gslb/node.toml");
    // A check before the start would keep down a node that can run without its GeoIP data.
    assert_eq!(value("Service", "ExecStartPre"), None);
    assert_eq!(value("Service", "User"), Some("gslb"));
    assert_eq!(value("Service", "AmbientCapabilities"), Some("CAP_NET_BIND_SERVICE"));
    assert_eq!(value("Service", "NoNewPrivileges"), Some("true"));
    assert_eq!(value("Service", "RestartPreventExitStatus"), Some("2"));
    assert_eq!(value("Install", "WantedBy"), Some("multi-user.target"));
    verify_by_systemd(&path);
}

/// Verifies a unit file with `systemd-analyze`, if that tool is installed.
pub(crate) fn verify_by_systemd(path: &Path) {
    let Some(analyze) = programs::find("systemd-analyze") else { return };
    let out = Command::new(analyze).args(["verify", "--man=no"]).arg(path).output().unwrap();
    let said = String::from_utf8_lossy(&out.stderr);
    for word in ["Unknown", "Failed to parse", "Invalid"] {
        assert!(!said.contains(word), "{said}");
    }
}
