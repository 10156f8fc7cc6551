//! Installs the third-party programs that tests need.

use gslb_tools::{programs, tree};
use std::process::Command;

/// The third-party programs that tests run, each with its Debian package and its purpose.
const NEEDED: &[(&str, &str, &str)] = &[
    ("dig", "dnsutils", "the commands that the demo prints"),
    ("curl", "curl", "the commands that the demo prints"),
    ("jq", "jq", "the samples for pipelines"),
    ("chromium", "chromium", "the console in a browser"),
    ("chromedriver", "chromium-driver", "the console in a browser"),
    ("nginx", "nginx-light", "the console behind a proxy"),
    ("haproxy", "haproxy", "RTT reports from load balancers"),
    ("logrotate", "logrotate", "the rotation of a load balancer's log"),
    ("unbound", "unbound", "the resolver that follows a delegation to three nodes"),
    ("kresd", "knot-resolver", "DNSSEC validation by other software"),
    ("ldns-verify-zone", "ldnsutils", "DNSSEC validation by other software"),
    ("delv", "bind9-dnsutils", "DNSSEC validation by other software"),
    ("nsupdate", "bind9-dnsutils", "DNS updates"),
    ("knsupdate", "knot-dnsutils", "DNS updates"),
    ("certbot", "python3-certbot-dns-rfc2136", "a certificate by DNS updates"),
    ("pebble", "pebble", "the ACME CA for certbot"),
    ("nsd", "nsd", "a parent zone, and how NSD parses zone files"),
    ("named-compilezone", "bind9-utils", "how BIND reads zone files"),
    ("dnssec-keygen", "bind9-utils", "keys of another signer"),
    ("knotd", "knot", "how Knot reads zone files"),
    ("keymgr", "knot", "keys of Knot"),
    ("dnsdist", "dnsdist", "a proxy in front of a node"),
    ("named", "bind9", "zone transfers with BIND"),
    ("pdns_server", "pdns-backend-bind", "zone transfers with PowerDNS"),
    ("gdnsd", "gdnsd", "comparing imports with gdnsd"),
    (programs::KNOT_GEOIP, "knot-module-geoip", "comparing imports with Knot"),
    (programs::POWERDNS_GEOIP, "pdns-backend-geoip", "comparing imports with PowerDNS"),
    ("fstrm_capture", "fstrm-bin", "reading dnstap logs"),
    ("dnstap-read", "bind9-dnsutils", "reading dnstap logs"),
    ("tcpdump", "tcpdump", "captures of queries, which are replayed"),
    ("strace", "strace", "tracing the system calls of a DNS worker"),
    ("valgrind", "valgrind", "instruction counts per answer"),
    ("ip", "iproute2", "nodes in network namespaces"),
    ("ethtool", "ethtool", "the receive queues of AF_XDP"),
    ("nft", "nftables", "network partitions between nodes"),
    ("faketime", "faketime", "nodes whose clocks are wrong"),
    ("xz", "xz-utils", "the stored data of released versions"),
    ("prometheus", "prometheus", "alerts and dashboards"),
    ("bird", "bird2", "anycast routes of three sites"),
    ("vtysh", "frr", "anycast routes with FRR"),
    ("gobgpd", "gobgpd", "anycast routes with GoBGP"),
    ("exabgp", "exabgp", "anycast routes with ExaBGP"),
    ("dh", "debhelper", "the Debian package, which is installed on a copy of the machine"),
];

/// Installs the missing programs if that is allowed. Otherwise prints which tests will be skipped.
pub(crate) fn set_up(install: bool) {
    set_up_debian(install);
    set_up_python(install);
    set_up_axe(install);
}

/// Installs axe-core from its npm package, because Debian does not package it.
fn set_up_axe(install: bool) {
    let is_missing = || programs::find(&programs::axe_script()).is_none();
    let (package, directory) =
        (format!("axe-core@{}", programs::AXE_VERSION), programs::axe_directory());
    if install && is_missing() {
        println!("installing {package} in {}", directory.display());
        if programs::find("npm").is_none() && may_install() {
            install_packages(&["npm"]);
        }
        let options = ["--loglevel=error", "--ignore-scripts", "--no-audit", "--no-fund"];
        let mut npm = Command::new("npm");
        let _ =
            npm.args(["install", &package]).args(options).arg("--prefix").arg(&directory).status();
    }
    if is_missing() {
        println!("axe-core is missing: its tests are SKIPPED (the accessibility of the console)");
        println!("  to run them: npm install {package} --prefix {}", directory.display());
    }
}

/// The test programs that are installed from PyPI.
const PYTHON_PROGRAMS: [&str; 3] = ["octodns-sync", "check-jsonschema", "kubernetes-validate"];

fn set_up_python(install: bool) {
    let is_missing = || programs::missing(&PYTHON_PROGRAMS).is_some();
    let (directory, pinned) =
        (programs::python_environment(), tree::data("python-requirements.txt"));
    let runs = |command: &mut Command| command.status().is_ok_and(|status| status.success());
    let create = || runs(Command::new("python3").args(["-m", "venv", "--clear"]).arg(&directory));
    if install && is_missing() {
        println!("installing {} in {}", PYTHON_PROGRAMS.join(", "), directory.display());
        if !create() && may_install() {
            install_packages(&["python3-venv"]);
            create();
        }
        let options =
            ["--quiet", "--disable-pip-version-check", "--retries=2", "--only-binary=:all:"];
        let mut pip = Command::new(directory.join("bin/pip"));
        runs(pip.arg("install").args(options).arg("--requirement").arg(&pinned));
    }
    if let Some(reason) = programs::missing(&PYTHON_PROGRAMS) {
        println!("{reason}: their tests are SKIPPED (octoDNS, the schemas of the samples)");
        println!("  to run them: pip install --requirement {}", tree::relative_path(&pinned));
    }
}

fn set_up_debian(install: bool) {
    let missing = |(program, _, _): &&(&str, &str, &str)| programs::find(program).is_none();
    let wanted: Vec<_> = NEEDED.iter().filter(missing).collect();
    if wanted.is_empty() {
        println!("all Debian packages that tests need are installed");
        return;
    }
    let packages: Vec<&str> = wanted.iter().map(|(_, package, _)| *package).collect();
    if install && may_install() {
        println!("installing {}", packages.join(", "));
        install_packages(&packages);
    }
    for (program, package, purpose) in NEEDED.iter().filter(missing) {
        println!("{program} is missing: its tests are SKIPPED ({purpose})");
        println!("  to run them, as root: apt-get install {package}");
    }
}

fn may_install() -> bool {
    let root = Command::new("id").arg("-u").output();
    let root = root.is_ok_and(|out| out.stdout.trim_ascii() == b"0");
    root && programs::find("apt-get").is_some()
}

/// Packages that start a system service on installation. These services are disabled, because they would occupy ports
/// that tests need.
const SERVICES: &[&str] = &[
    "bind9",
    "dnsdist",
    "gdnsd",
    "pdns-backend-bind",
    "nginx-light",
    "haproxy",
    "unbound",
    "nsd",
    "knot",
    "prometheus",
    "bird2",
    "frr",
    "gobgpd",
    "exabgp",
];

fn install_packages(packages: &[&str]) {
    let apt = |arguments: &[&str]| {
        let mut command = Command::new("apt-get");
        command.env("DEBIAN_FRONTEND", "noninteractive").args(["-qq", "-o", "Dpkg::Use-Pty=0"]);
        command.args(arguments).status().is_ok_and(|status| status.success())
    };
    let arguments = [&["install", "-y", "--no-install-recommends"], packages].concat();
    let done = apt(&arguments) || (apt(&["update"]) && apt(&arguments));
    if !done {
        println!("the packages could not be installed");
        return;
    }
    // Disable the system services, because tests start their own instances.
    for service in packages.iter().filter(|p| SERVICES.contains(p)) {
        if programs::find("systemctl").is_some() {
            // Derive the unit name by removing the package's version or variant suffix.
            let unit = service.trim_end_matches('2').trim_end_matches("-light");
            let unit =
                if unit == "bind9" { "named" } else { unit.trim_end_matches("-backend-bind") };
            let _ = Command::new("systemctl").args(["disable", "--now", unit]).output();
        }
    }
}
