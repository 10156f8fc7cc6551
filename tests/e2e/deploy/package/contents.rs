//! Checks the installed files that the manual promises, other than the systemd units.

use gslb_tests::machine::Machine;
use std::path::Path;

const MANUAL: &str = "/usr/share/doc/gslb";

pub(super) fn check(machine: &Machine) {
    assert_eq!(machine.run("stat -c '%U %a' /etc/gslb /var/lib/gslb"), "gslb 700\ngslb 700\n");
    assert_eq!(machine.run("readlink /etc/gslb/data"), "/var/lib/gslb\n");
    machine.run("test -s /usr/lib/sysctl.d/50-gslb.conf");
    machine.run("man --where gslb-node gslbctl gslbctl-node-add gslbctl-latency-report");
    machine.run("man --where 5 gslb-node.toml gslb-traffic.toml");
    for program in ["gslb-node", "gslbctl"] {
        machine.run(&format!(
            "cd /usr/share && bash -n bash-completion/completions/{program} && \
             test -s zsh/vendor-completions/_{program} && \
             test -s fish/vendor_completions.d/{program}.fish"
        ));
    }
    machine.run(&format!("grep 'RIR extended' {MANUAL}/copyright"));
    package_shows_version_and_commit(machine);
    needrestart_skips_the_node(machine);
    links_of_the_manual_resolve(machine);
}

fn package_shows_version_and_commit(machine: &Machine) {
    let printed = machine.run("gslb-node --version");
    assert_eq!(machine.run(&format!("cat {MANUAL}/VERSION")), printed);
    let status = machine.run("dpkg --status gslb");
    assert!(status.contains(concat!("Version: ", env!("CARGO_PKG_VERSION"), "-")), "{status}");
    if let Some((_, commit)) = printed.trim_end().trim_end_matches(')').split_once(" (") {
        assert!(status.contains(&format!("Built from commit {commit}.")), "{status}");
    }
}

/// Evaluates the configuration as needrestart does: it is Perl, and maps patterns of unit names to a decision.
fn needrestart_skips_the_node(machine: &Machine) {
    let script = r#"do "/etc/needrestart/conf.d/gslb.conf"; $rules = $nrconf{override_rc};
        print map { $rules->{$_} } grep { "gslb-node.service" =~ /$_/ } keys %$rules"#;
    assert_eq!(machine.run(&format!("perl -e '{script}'")), "0");
}

fn links_of_the_manual_resolve(machine: &Machine) {
    let pages = machine.run(&format!("find {MANUAL} -name '*.md'"));
    assert!(pages.contains("docs/install.md"), "{pages}");
    let mut broken = Vec::new();
    for page in pages.lines() {
        let text = std::fs::read_to_string(machine.path(page)).unwrap();
        let targets = text.split("](").skip(1).filter_map(|rest| rest.split([')', '#']).next());
        for target in targets.filter(|target| !target.contains(':')) {
            let path = Path::new(page).parent().unwrap().join(target);
            if !machine.path(path.to_str().unwrap()).exists() {
                broken.push(format!("{page}: {target}"));
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}
