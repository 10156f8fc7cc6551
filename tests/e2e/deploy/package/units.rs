//! Starts every systemd unit from the installed package as the manual describes, and checks that it does its job.

use super::{CONTEXT, HOME, documented_line, gslbctl, run_documented_steps, wait_for_answer};
use crate::dns::xdp::need_xdp;
use crate::traffic;
use gslb_test_traffic::TrafficFile;
use gslb_tests::machine::Machine;
use gslb_tests::wire::Wire;
use gslb_tests::{loopback, tree, wait};
use serde_json::Value;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::Path;

/// A check of some units. Its second argument is the DNS address of the running node.
type Check = fn(&Machine, SocketAddr);

/// Every unit in `deploy/`, with the check that starts it.
const UNITS: [(&[&str], Check); 3] = [
    (&["gslb-node.service"], node_is_confined_and_supervised),
    (&["gslb-geoip.timer", "gslb-geoip.service"], timer_rolls_out_geoip_data),
    (&["gslb-latency.service"], reporter_sends_rtts),
];

/// The file name extensions of systemd.unit(5).
const UNIT_TYPES: [&str; 9] =
    ["service", "socket", "timer", "path", "target", "mount", "automount", "swap", "slice"];

fn names() -> impl Iterator<Item = &'static str> {
    UNITS.into_iter().flat_map(|(names, _)| names.iter().copied())
}

#[test]
fn every_unit_has_a_check() {
    let files = UNIT_TYPES.iter().flat_map(|kind| tree::files("deploy", &format!(".{kind}")));
    let shipped: BTreeSet<String> =
        files.map(|path| path.file_name().unwrap().to_string_lossy().into_owned()).collect();
    assert_eq!(shipped, names().map(str::to_owned).collect::<BTreeSet<_>>());
}

/// Checks that systemd loads each unit from the package, and that the installation has started or enabled none.
pub(super) fn are_installed_but_not_started(machine: &Machine) {
    let files = machine.run("dpkg --listfiles gslb");
    for unit in names() {
        let path = format!("/lib/systemd/system/{unit}");
        assert!(files.contains(&path), "the package lacks {unit}");
        let loaded = property(machine, unit, "FragmentPath");
        assert_eq!(loaded.trim_start_matches("/usr"), path);
        assert_eq!(property(machine, unit, "ActiveState"), "inactive", "{unit}");
        assert_ne!(property(machine, unit, "UnitFileState"), "enabled", "{unit}");
    }
}

pub(super) fn check(machine: &Machine, server: SocketAddr) {
    for (units, check) in UNITS {
        check(machine, server);
        for unit in units {
            let started = property(machine, unit, "InactiveExitTimestampMonotonic");
            assert_ne!(started, "0", "the check has not started {unit}");
            assert_eq!(property(machine, unit, "Result"), "success", "{}", log(machine, unit));
        }
    }
}

fn property(machine: &Machine, unit: &str, name: &str) -> String {
    machine.run(&format!("systemctl show --value --property={name} {unit}")).trim().to_owned()
}

fn log(machine: &Machine, unit: &str) -> String {
    machine.run(&format!("journalctl --unit={unit} --lines=30"))
}

/// Adds settings to a section of a unit, as `systemctl edit` does.
fn edit(machine: &Machine, unit: &str, section: &str, lines: &[&str]) {
    let dir = machine.path(&format!("/etc/systemd/system/{unit}.d"));
    std::fs::create_dir_all(&dir).unwrap();
    let text = format!("[{section}]\n{}\n", lines.join("\n"));
    std::fs::write(dir.join("override.conf"), text).unwrap();
    machine.run("systemctl daemon-reload");
}

fn node_is_confined_and_supervised(machine: &Machine, server: SocketAddr) {
    let unit = "gslb-node.service";
    let process = || property(machine, unit, "MainPID");
    let first = process();
    assert_eq!(machine.run(&format!("stat -c %U /proc/{first}")), "gslb\n");
    machine.run("systemctl reload gslb-node");
    icmp_monitor_gets_a_verdict(machine);
    assert_eq!(process(), first, "a reload must not end the node");

    machine.run("mkdir /srv/gslb && chown gslb: /srv/gslb");
    let can_write = |dir: &str| {
        let enter = format!("nsenter --target {} --mount --root", process());
        machine.attempt(&format!("{enter} test -w {dir}")).code == 0
    };
    assert_eq!(["/etc/gslb", "/var/lib/gslb", "/srv/gslb"].map(can_write), [true, true, false]);
    edit(machine, unit, "Service", &["ReadWritePaths=/srv/gslb"]);
    machine.run("systemctl kill --signal=KILL gslb-node");
    wait::until_matches("systemd to restart the node", process, |id| *id != first && id != "0");
    wait_for_answer(server);
    assert!(can_write("/srv/gslb"));
    wait::until_matches("the node's log", || log(machine, unit), |log| log.contains("INFO"));
    drop_in_grants_the_privileges_for_xdp(machine);
    node_starts_from_a_backup_with_a_valid_configuration(machine, server);
}

/// Turns AF_XDP on, first without and then with `deploy/systemd/xdp.conf`.
fn drop_in_grants_the_privileges_for_xdp(machine: &Machine) {
    need_xdp();
    let (wire, path) = (Wire::new(0, 2), machine.path("/etc/gslb/node.toml"));
    let (server, original) =
        (SocketAddr::from((wire.server.v4, 53)), std::fs::read_to_string(&path).unwrap());
    let settings = format!("\nxdp = ['wire0']\nlisten = ['{server}', ");
    std::fs::write(&path, original.replacen("\nlisten = [", &settings, 1)).unwrap();
    let answers_with_status = |text: &str| {
        let status = || machine.attempt(&format!("gslbctl --context {CONTEXT} status --wide")).out;
        wait::until_matches(text, status, |status| status.contains(text));
        wire.as_client(|| wait_for_answer(server));
    };
    machine.run("systemctl restart gslb-node");
    answers_with_status("the node needs CAP_BPF");
    run_documented_steps(machine, "docs/xdp.md", ".", &["install -D", "systemctl daemon-reload"]);
    answers_with_status("AF_XDP, copy mode");
    std::fs::write(&path, original).unwrap();
}

fn node_starts_from_a_backup_with_a_valid_configuration(machine: &Machine, server: SocketAddr) {
    let save = format!("gslbctl --context {CONTEXT} snapshot save {HOME}/prod.gslb");
    wait::until_matches("a backup", || machine.attempt(&save), |output| output.code == 0);
    machine.run("systemctl stop gslb-node");
    let restore = "snapshot restore prod.gslb --config /etc/gslb/node.toml --confirm prod";
    gslbctl(machine, &format!("{restore} --reason test"));
    machine.run("chown -R gslb: /etc/gslb /var/lib/gslb");
    // A restart cannot repair the configuration, so the unit must fail instead.
    machine.run("echo invalid >> /etc/gslb/node.toml && systemctl start --no-block gslb-node");
    let state = || property(machine, "gslb-node.service", "ActiveState");
    wait::until_matches("the unit to fail", state, |state| state == "failed");
    machine.run("sed -i '$d' /etc/gslb/node.toml && systemctl start gslb-node");
    wait_for_answer(server);
    let status = || json(machine, "status");
    wait::until_matches("a leader after the restore", status, |status| !status["leader"].is_null());
}

fn icmp_monitor_gets_a_verdict(machine: &Machine) {
    let mut file = TrafficFile::extending(traffic::file(&[]));
    file.monitor("ping", "icmp");
    file.pool("pinged").monitor("ping");
    file.endpoint("pinged-1", "fra").address(loopback::fresh());
    std::fs::write(machine.path(HOME).join("traffic.toml"), file.finish()).unwrap();
    gslbctl(machine, "apply --wait -f traffic.toml");
    let health = || json(machine, "health --pool pinged");
    wait::until_matches("a ping to succeed", health, |health| {
        health["endpoints"][0]["votes"][0]["up"] == true
    });
}

fn json(machine: &Machine, command: &str) -> Value {
    serde_json::from_str(&gslbctl(machine, &format!("{command} --json 2>/dev/null"))).unwrap()
}

fn timer_rolls_out_geoip_data(machine: &Machine, _: SocketAddr) {
    let script = machine.path("/usr/local/bin/geoipupdate");
    crate::steering::geoip_updates::write_geoipupdate(&script, Path::new(HOME));
    let file = machine.path(HOME).join("GeoLite2-City.mmdb");
    std::fs::copy(tree::data("place/lab/lab-city.mmdb"), file).unwrap();
    // Lift the limit on the share of addresses whose location a rollout may change, because the test database covers
    // almost none of the Internet.
    let service = "gslb-geoip.service";
    edit(machine, service, "Service", &["Environment=MAX_MOVED=100%%"]);
    // Let the timer also elapse as soon as it is started.
    let at_once = ["OnActiveSec=1ms", "AccuracySec=1ms", "RandomizedDelaySec=0"];
    edit(machine, "gslb-geoip.timer", "Timer", &at_once);
    let steps = ["gslbctl token add geoip", "chown -R gslb", "systemctl enable --now gslb-geoip"];
    run_documented_steps(machine, "docs/geoip.md", "", &steps);
    wait::until("the timer's service to finish", || {
        let state = property(machine, service, "ActiveState");
        assert_ne!(state, "failed", "{}", log(machine, service));
        let is_done = machine.path("/var/lib/gslb-geoip/handed-over").exists();
        if is_done && state == "inactive" { Ok(()) } else { Err(state) }
    });
    let status = gslbctl(machine, "geo status");
    assert!(status.contains("all nodes use GeoLite2-City.mmdb"), "{status}");
    assert_ne!(property(machine, "gslb-geoip.timer", "NextElapseUSecRealtime"), "");
}

fn reporter_sends_rtts(machine: &Machine, _: SocketAddr) {
    let (unit, page) = ("gslb-latency.service", "docs/install.md");
    // The log has the owner and the mode that Debian's logrotate configuration for NGINX gives it.
    let rtts = "/var/log/nginx/rtt.log";
    machine.run(&format!("install -D -o www-data -g adm -m 640 /dev/null {rtts}"));
    let settings = documented_line(page, "Environment=REGION");
    edit(machine, unit, "Service", &[&settings, "Environment=\"OPTIONS=--every 1s\""]);
    let steps = ["gslbctl token add lb", "cp -r lb", "systemctl enable --now gslb-latency"];
    run_documented_steps(machine, page, "", &steps);
    wait::until("the cluster to receive RTTs", || {
        // The reporter starts at the end of the log, so each poll adds lines.
        machine.run(&format!("yes '10.2.7.1 10.2.7.1 90000' | head -n 40 >> {rtts}"));
        let status = gslbctl(machine, "latency status");
        if status.contains("reporting now: iad") {
            Ok(())
        } else {
            Err(status + &log(machine, unit))
        }
    });
    assert_eq!(property(machine, unit, "NRestarts"), "0", "{}", log(machine, unit));
}
