//! Checks the dependency graph that cargo resolves for disallowed licences and banned packages.

use cargo_metadata::{Metadata, MetadataCommand, Package};
use gslb_tests::{programs, tree};
use std::collections::BTreeSet;
use std::process::Command;

/// The licences that shipped dependencies may have. An SPDX expression passes if one of its alternatives uses only
/// these licences.
const ALLOWED: &[&str] = &[
    "0BSD",
    "Apache-2.0",
    "Apache-2.0 WITH LLVM-exception",
    "BSD-2-Clause",
    "BSD-3-Clause",
    "BSL-1.0",
    "CC0-1.0",
    "CDLA-Permissive-2.0",
    "ISC",
    "MIT",
    "MIT-0",
    "OpenSSL",
    "Unicode-3.0",
    "Unlicense",
    "Zlib",
];

/// Packages that must not be built into the product, each with the reason.
const BANNED: &[(&str, &str)] = &[
    ("ring", "one crypto provider: aws-lc-rs"),
    ("openssl", "one crypto provider: aws-lc-rs"),
    ("openssl-sys", "one crypto provider: aws-lc-rs"),
    ("native-tls", "TLS is rustls"),
    ("anyhow", "one error enum per operation"),
    ("eyre", "one error enum per operation"),
];

fn metadata() -> Metadata {
    let mut command = MetadataCommand::new();
    command.manifest_path(tree::root().join("Cargo.toml"));
    let options = ["--locked", "--offline", "--filter-platform", &programs::platform()];
    command.other_options(options.map(str::to_owned).to_vec());
    command.exec().unwrap()
}

/// Returns the normal and build dependencies of the shipped binaries, as `NAME vVERSION`.
///
/// Uses `cargo tree`, because the graph from `cargo metadata` also contains the dependencies of disabled features.
fn shipped() -> BTreeSet<String> {
    let cargo = std::env::var_os("CARGO").unwrap_or("cargo".into());
    let mut command = Command::new(cargo);
    command.current_dir(tree::root()).args(["tree", "--locked", "--workspace"]);
    for package in ["gslb-test*", "gslb-harness", "gslb-tools"] {
        command.args(["--exclude", package]);
    }
    command.args(["--edges", "normal,build", "--prefix", "none"]);
    let words = |line: &str| line.split(' ').take(2).collect::<Vec<_>>().join(" ");
    output(command.args(["--format", "{p}"])).lines().map(words).collect()
}

fn output(command: &mut Command) -> String {
    let out = command.output().unwrap();
    assert!(out.status.success(), "{}", String::from_utf8_lossy(&out.stderr));
    String::from_utf8(out.stdout).unwrap()
}

fn packages(metadata: &Metadata) -> Vec<&Package> {
    let shipped = shipped();
    let ships = |p: &&Package| shipped.contains(&format!("{} v{}", p.name, p.version));
    let packages: Vec<&Package> = metadata.packages.iter().filter(ships).collect();
    assert!(packages.len() > 50, "the graph was read");
    packages
}

/// Returns whether one of the alternatives of an SPDX expression consists only of allowed licences.
fn allows(expression: &str) -> bool {
    let plain = expression.replace(['(', ')'], " ").replace('/', " OR ");
    plain
        .split(" OR ")
        .any(|choice| choice.split(" AND ").all(|licence| ALLOWED.contains(&licence.trim())))
}

#[test]
fn every_licence_is_allowed() {
    let metadata = metadata();
    let mut wrong = Vec::new();
    for package in packages(&metadata) {
        let licence = package.license.as_deref().unwrap_or("none");
        if !allows(licence) {
            wrong.push(format!("{} {}: {licence}", package.name, package.version));
        }
    }
    assert!(wrong.is_empty(), "licences that need review:\n{}", wrong.join("\n"));
}

#[test]
fn no_banned_package_is_built() {
    let metadata = metadata();
    let mut wrong = Vec::new();
    for package in packages(&metadata) {
        for (name, reason) in BANNED.iter().filter(|(name, _)| package.name.as_str() == *name) {
            wrong.push(format!("{name} {} is built: {reason}", package.version));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn gslbctl_has_no_daemon_dependencies() {
    let cargo = std::env::var_os("CARGO").unwrap_or("cargo".into());
    for (package, target) in [
        ("gslbctl", "x86_64-unknown-linux-gnu"),
        ("gslb-node", "aarch64-apple-darwin"),
        ("gslb-node", "x86_64-pc-windows-msvc"),
    ] {
        let mut command = Command::new(&cargo);
        command.current_dir(tree::root()).args(["tree", "--locked", "-p", package]);
        command.args(["--edges", "normal,build", "--prefix", "none", "--target", target]);
        let tree = output(&mut command);
        assert!(tree.contains("\nclap v"), "{tree}");
        // The data path crate is not in this list of banned dependencies, because `gslbctl replay` uses it. That crate
        // does no I/O; the sockets are in gslb-serve.
        for node in ["gslb-consensus v", "gslb-serve v", "openraft", "redb", "hickory-server"] {
            assert!(!tree.lines().any(|line| line.starts_with(node)), "{target}: {node}");
        }
    }
}

/// `cargo verify TEST` would otherwise build the crates with other features a second time.
#[test]
fn tests_use_every_feature_of_the_workspace() {
    let features = |selection: &str| {
        let arguments = ["tree", "--locked", "--prefix", "none", "--format", "{p} {f}", selection];
        let text = output(programs::cargo().args(arguments));
        BTreeSet::from_iter(text.lines().map(|line| line.trim_end_matches(" (*)").to_owned()))
    };
    let differing = &features("--package=gslb-tests") - &features("--workspace");
    assert!(differing.is_empty(), "enable their other features in tests/Cargo.toml: {differing:?}");
}

#[test]
fn everything_comes_from_one_registry() {
    let metadata = metadata();
    for package in &metadata.packages {
        let source = package.source.as_ref().map(|s| s.repr.clone());
        let known = source
            .as_deref()
            .is_none_or(|s| s.starts_with("registry+") || s.starts_with("sparse+"));
        assert!(known, "{} comes from {source:?}", package.name);
    }
}

#[test]
fn spdx_alternatives_are_evaluated() {
    assert!(allows("MIT OR Apache-2.0") && allows("GPL-3.0 OR MIT") && allows("MIT/Apache-2.0"));
    assert!(!allows("GPL-3.0") && !allows("MIT AND GPL-3.0") && !allows("none"));
}
