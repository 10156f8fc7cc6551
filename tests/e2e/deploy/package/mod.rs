//! Tests the tarball and the Debian package in a container that is a copy of this machine and runs systemd.
//!
//! One test takes the package from installation to removal. While its node runs, `units` starts every systemd unit, and
//! `contents` checks the other files.

mod contents;
mod units;

use crate::failures::crashes::Load;
use crate::traffic;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::hosts::Hosts;
use gslb_tests::machine::Machine;
use gslb_tests::node::Node;
use gslb_tests::{loopback, programs, tree, wait};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The directory in the container that holds the packages and the operator's files.
const HOME: &str = "/srv/desk";

/// The context file of the cluster's admin.
const CONTEXT: &str = "/srv/desk/prod/ctl.toml";

/// The groups that may send pings. A new network namespace starts with `NO_GROUPS`.
const PING_GROUPS: &str = "/proc/sys/net/ipv4/ping_group_range";
const NO_GROUPS: &str = "1\t0\n";

/// Packages the binary under test with `cargo dist`, with minimal compression to save time.
pub(super) fn pack(out: &Path) {
    // Strip the binary, because its symbols double its size.
    let dir = tempfile::tempdir().unwrap();
    let binary = dir.path().join("gslb-node");
    let strip = Command::new("strip").arg(programs::gslb_node()).arg("-o").arg(&binary).status();
    assert!(strip.unwrap().success());
    let mut dist = Command::new(programs::gslb_node().with_file_name("dist"));
    dist.arg("--program").arg(binary).arg("--out").arg(out).args(["--revision", "2"]);
    dist.env("DEB_BUILD_OPTIONS", "noautodbgsym").env("DPKG_DEB_COMPRESSOR_TYPE", "none");
    dist.env("GZIP", "-1");
    let done = dist.output().unwrap();
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
}

/// Returns a copy of the package with the next Debian revision number. It edits the existing package, because building
/// a new one would take as long as the rest of the test.
fn raise_revision(machine: &Machine, package: &str) -> String {
    let (dir, newer) = (format!("{HOME}/newer"), format!("{HOME}/newer.deb"));
    machine.run(&format!(
        "dpkg-deb --raw-extract {package} {dir} && grep '^Version: .*-2$' {dir}/DEBIAN/control && \
         sed -i '/^Version:/s/2$/3/' {dir}/DEBIAN/control && dpkg-deb -Znone --build {dir} {newer}"
    ));
    newer
}

/// Returns the sorted paths of the packages in `out` that have the given suffix.
pub(super) fn packed(out: &Path, suffix: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(out).unwrap().map(|entry| entry.unwrap().path());
    let mut packages: Vec<PathBuf> =
        entries.filter(|path| path.to_string_lossy().ends_with(suffix)).collect();
    packages.sort();
    packages
}

/// Runs the lines of a manual page that start with the given prefixes, unchanged, in one of the operator's directories.
fn run_documented_steps(machine: &Machine, page: &str, dir: &str, prefixes: &[&str]) {
    for prefix in prefixes {
        let line = documented_line(page, prefix);
        machine.run(&format!("cd {HOME}/{dir} && export GSLBCTL_CONTEXT={CONTEXT} && {line}"));
    }
}

/// Returns the first line of a manual page that starts with `prefix`, ignoring its indentation.
fn documented_line(page: &str, prefix: &str) -> String {
    let text = std::fs::read_to_string(tree::root().join(page)).unwrap();
    let line = text.lines().map(str::trim_start).find(|line| line.starts_with(prefix));
    line.unwrap_or_else(|| panic!("{page} has no line {prefix}")).to_owned()
}

/// Runs `gslbctl` in the container as the cluster's admin, and returns its output.
fn gslbctl(machine: &Machine, arguments: &str) -> String {
    machine.run(&format!("cd {HOME} && gslbctl --context {CONTEXT} {arguments}"))
}

#[test]
fn package_is_installed_upgraded_and_removed() {
    let Some(()) = Hosts::enter(&["dpkg-buildpackage", "dh"]) else { return };
    let machine = Machine::start().unwrap_or_else(|reason| programs::lacking(&reason));
    let out = tempfile::tempdir().unwrap();
    pack(out.path());
    // Disable the automatic updates of man-db, which would reindex all manual pages for each installed package.
    machine.run(&format!("mkdir {HOME} && rm -f /var/lib/man-db/auto-update"));
    let copy_in = |file: &PathBuf| {
        let inside = format!("{HOME}/{}", file.file_name().unwrap().to_string_lossy());
        std::fs::copy(file, machine.path(&inside)).unwrap();
        inside
    };
    let tarball: Vec<String> = packed(out.path(), ".tar.gz").iter().map(copy_in).collect();
    let package = copy_in(&packed(out.path(), ".deb")[0]);
    let newer = raise_revision(&machine, &package);
    let install = |package: &str| machine.run(&format!("dpkg --install {package}"));

    tarball_installs_as_documented(&machine, &tarball[0]);
    package_warns_about_shadowing_files(&machine, &install(&package));
    contents::check(&machine);
    assert_ne!(machine.run(&format!("cat {PING_GROUPS}")), NO_GROUPS);
    let server = configure_node(&machine);
    // Upgrade a node that has never been allowed to send pings.
    machine.run(&format!("echo '{NO_GROUPS}' > {PING_GROUPS}"));
    let process = || machine.run("systemctl show --property=MainPID gslb-node");
    let before = process();
    let load = Load::start(&[server]);
    let output = install(&newer);
    let (sent, wrong) = load.finish();
    assert!(sent > 50 && wrong.is_empty(), "{sent} queries sent, {wrong:?}");
    assert_eq!(process(), before, "the upgrade must not restart the node");
    assert!(output.contains("\n  systemctl restart gslb-node\n"), "{output}");
    assert_eq!(machine.run(&format!("cat {PING_GROUPS}")), NO_GROUPS, "pings could move traffic");
    machine.run(output.lines().find(|line| line.contains("systemd-sysctl")).unwrap());
    machine.run("systemctl restart gslb-node");
    assert_ne!(process(), before);
    wait_for_answer(server);
    demo_runs_unprivileged(&machine);
    units::check(&machine, server);
    keys_and_data_survive_package_removal(&machine, server);
    machine.run("! ls /var/lib/gslb-geoip");
    machine.run("rm -r /etc/gslb /var/lib/gslb");
    install(&newer);
    machine.run("dpkg --purge gslb && ! ls -d /etc/gslb /var/lib/gslb /usr/bin/gslb*");
    install(&newer);
    node_joins_as_service(&machine);
}

/// Joins a node to a running cluster with the commands from the manual, and runs it as the systemd service.
fn node_joins_as_service(machine: &Machine) {
    let mut cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let node = Node::new("fra-2", cluster.directory().join("fra-2"), loopback::fresh(), 53);
    let token = cluster.token(&node, "1h");
    std::fs::copy(token, machine.path(HOME).join("fra-2.token")).unwrap();
    let page = std::fs::read_to_string(tree::root().join("docs/nodes.md")).unwrap();
    let join = page.lines().find(|line| line.ends_with("--no-start")).unwrap();
    let join = join.replace("192.0.2.53:8053", &cluster.nodes[0].api());
    let output = machine.run(&format!("cd {HOME} && {join}"));
    assert!(output.contains("joined"), "{output}");
    run_documented_steps(machine, "docs/nodes.md", "", &["chown -R", "systemctl enable"]);
    cluster.nodes.push(node);
    cluster.wait_for_voters();
    machine.run("systemctl stop gslb-node");
}

fn tarball_installs_as_documented(machine: &Machine, tarball: &str) {
    machine.run(&format!("cd {HOME} && tar -xzf {tarball} && mv gslb-*-linux unpacked"));
    run_documented_steps(
        machine,
        "deploy/tarball.md",
        "unpacked",
        &["cp -r --", "systemd-sys", "systemctl dae", "/lib/systemd/"],
    );
    let command = machine.run("systemctl show --property=ExecStart gslb-node");
    assert!(command.contains("path=/usr/local/bin/gslb-node "), "{command}");
    machine.run("gslbctl --version && gslb-node --version");
    assert_ne!(machine.run(&format!("cat {PING_GROUPS}")), NO_GROUPS);
    machine.run(&format!("echo '{NO_GROUPS}' > {PING_GROUPS}"));
}

fn package_warns_about_shadowing_files(machine: &Machine, output: &str) {
    let hidden = machine.run(&format!("cd {HOME}/unpacked && find bin lib ! -type d"));
    for path in hidden.lines().map(|path| format!("/usr/local/{path}")) {
        assert!(output.contains(&path), "{output}");
        machine.run(&format!("rm {path}"));
    }
    machine.run("rm -r /usr/local/share && systemctl daemon-reload");
    let command = machine.run("systemctl show --property=ExecStart gslb-node");
    assert!(command.contains("path=/usr/bin/gslb-node "), "{command}");
    units::are_installed_but_not_started(machine);
}

/// Configures and starts a node as the manual describes. Returns its DNS address.
fn configure_node(machine: &Machine) -> SocketAddr {
    let address = loopback::fresh();
    machine.run(&format!(
        "cd {HOME} && gslbctl cluster init --dir prod --name prod --node fra-1={address}"
    ));
    let steps = ["cp -r fra-1", "chown -R", "systemctl enable"];
    run_documented_steps(machine, "docs/install.md", "prod", &steps);
    std::fs::write(machine.path(HOME).join("traffic.toml"), traffic::file(&[])).unwrap();
    let apply = format!("cd {HOME} && gslbctl --context {CONTEXT} apply --wait -f traffic.toml");
    wait::until("the traffic file to be applied", || {
        let output = machine.attempt(&apply);
        let log = || machine.run("journalctl --unit=gslb-node --lines=20");
        if output.code == 0 { Ok(()) } else { Err(format!("{output:?}\n{}", log())) }
    });
    machine.run("test -s /var/lib/gslb/data.toml");
    let server = SocketAddr::new(address, 53);
    wait_for_answer(server);
    server
}

fn wait_for_answer(server: SocketAddr) {
    wait::until("an answer", || Query::new("www.shop.example.", "A").send(server));
}

fn demo_runs_unprivileged(machine: &Machine) {
    let dir = format!("{HOME}/empty");
    machine.run(&format!("mkdir {dir} && chown nobody {dir}"));
    let demo = format!("systemd-run --unit=demo --uid=nobody --working-directory={dir}");
    machine.run(&format!("{demo} gslb-node demo"));
    let log = || machine.run("journalctl --unit=demo");
    wait::until_matches("the demo to be ready", log, |log| log.contains("Ctrl-C ends the demo."));
    machine.run(&format!("systemctl stop demo && rmdir {dir}"));
    assert_eq!(machine.attempt("systemctl is-failed demo").out, "inactive\n");
}

fn keys_and_data_survive_package_removal(machine: &Machine, server: SocketAddr) {
    machine.run("dpkg --remove gslb && ! ls /usr/bin/gslb-node");
    assert_eq!(machine.run("systemctl list-units --state=active --no-legend 'gslb-*'"), "");
    assert!(
        Query::new("www.shop.example.", "A").send(server).is_err(),
        "the node is still running"
    );
    let output = machine.run("dpkg --purge gslb");
    assert!(output.contains("\n  rm -r /etc/gslb /var/lib/gslb\n"), "{output}");
    machine.run("test -s /etc/gslb/node.key && test -s /var/lib/gslb/data.toml");
}

#[test]
fn binary_above_the_size_limit_is_not_packaged() {
    programs::need(&["strip"]);
    let error_with = |limit: u64| {
        let mut dist = Command::new(programs::gslb_node().with_file_name("dist"));
        dist.args(["--no-deb", "--program", "/bin/true", "--max-size", &limit.to_string()]);
        String::from_utf8(dist.output().unwrap().stderr).unwrap()
    };
    let size: u64 = error_with(0).split(' ').find_map(|word| word.parse().ok()).unwrap();
    assert!(error_with(size - 1).contains("but the limit is"));
    assert!(error_with(size).contains("is not a gslb-node binary"));
}
