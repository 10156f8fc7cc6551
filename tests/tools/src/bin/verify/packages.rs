//! Installs the third-party programs that tests need.

use gslb_tools::{programs, tree};
use std::collections::BTreeMap;
use std::io::{IsTerminal as _, stdin};
use std::process::Command;

/// The third-party programs that tests run, each with its Debian package and its purpose.
const NEEDED: &[(&str, &str, &str)] = &[
    ("dig", "dnsutils", "the commands that the demo prints"),
    ("curl", "curl", "the commands that the demo prints"),
    ("jq", "jq", "the samples for pipelines"),
    ("chromium", "chromium", "the console in a browser"),
    ("chromedriver", "chromium-driver", "the console in a browser"),
    ("nginx", "nginx-light", "the console behind a proxy"),
    ("tinyproxy", "tinyproxy-bin", "webhooks and identity providers behind a proxy"),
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
    ("xz", "xz-utils", "the packed binaries of released versions"),
    ("prometheus", "prometheus", "alerts and dashboards"),
    ("prometheus-alertmanager", "prometheus-alertmanager", "the route for paging"),
    ("bird", "bird2", "anycast routes of three sites"),
    ("vtysh", "frr", "anycast routes with FRR"),
    ("gobgpd", "gobgpd", "anycast routes with GoBGP"),
    ("exabgp", "exabgp", "anycast routes with ExaBGP"),
    ("groff", "groff-base", "the man pages"),
    ("dh", "debhelper", "the Debian package, which is installed on a copy of the machine"),
];

/// The test programs that are installed from PyPI.
const PYTHON_PROGRAMS: [&str; 5] = [
    "octodns-sync",
    "ansible-playbook",
    "openapi-python-client",
    "check-jsonschema",
    "kubernetes-validate",
];

/// The test software that is not installed.
pub(crate) struct Missing {
    /// The Debian packages, each with its purpose.
    debian: BTreeMap<&'static str, &'static str>,
    python: bool,
    /// Whether the packages from npm are missing, which Debian does not package.
    npm: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Setup {
    Install,
    Skip,
    Declined,
}

impl Missing {
    pub(crate) fn find() -> Self {
        let lacks = |program: &str| programs::find(program).is_none();
        let missing = NEEDED.iter().filter(|(program, ..)| lacks(program));
        let mut debian = BTreeMap::from_iter(missing.map(|(_, name, purpose)| (*name, *purpose)));
        let (python, npm) = (
            PYTHON_PROGRAMS.into_iter().any(lacks)
                || lacks(&programs::python_package("standardwebhooks")),
            lacks(&programs::axe_script()) || lacks(&programs::oidc_provider()),
        );
        if python && !succeeds(Command::new("python3").args(["-c", "import ensurepip"])) {
            debian.insert("python3-venv", "the programs from PyPI");
        }
        Self { debian, python, npm }
    }

    /// Returns only the Debian packages that are missing for these programs.
    pub(crate) fn among(wanted: &[&str]) -> Self {
        let lacks = |program| wanted.contains(&program) && programs::find(program).is_none();
        let missing = NEEDED.iter().filter(|(program, ..)| lacks(*program));
        let debian = missing.map(|(_, name, purpose)| (*name, *purpose)).collect();
        Self { debian, python: false, npm: false }
    }

    /// Lists the missing software, and decides whether to install it. On a terminal, the user decides.
    pub(crate) fn announce(&self, wants_install: bool) -> Setup {
        if !is_root() {
            println!("many tests need root, so this run will fail");
        }
        if self.debian.is_empty() && !self.python && !self.npm {
            return Setup::Skip;
        }
        println!("the tests need this software, which is missing:");
        self.debian.iter().for_each(|(name, purpose)| println!("  {name} (Debian): {purpose}"));
        let target = tree::relative_path(&programs::target().0);
        if self.python {
            println!(
                "  {} (PyPI, into {target}/): running and validating the files in deploy/",
                PYTHON_PROGRAMS.join(", ")
            );
        }
        if self.npm {
            println!(
                "  axe-core, oidc-provider (npm, into {target}/): the accessibility of the console, and sign-ins"
            );
        }
        if !self.debian.is_empty() && !may_install() {
            println!("only root can install the Debian packages:");
            println!("  apt-get install {}", self.debian_packages().join(" "));
        }
        if !wants_install {
            println!("--no-setup installs none of it, so this run will fail");
            return Setup::Skip;
        }
        if is_declined() {
            return Setup::Declined;
        }
        println!("installing it");
        Setup::Install
    }

    fn debian_packages(&self) -> Vec<&'static str> {
        self.debian.keys().copied().collect()
    }

    /// Installs the software. A failure shows later, as a failed test.
    pub(crate) fn install(self) {
        if !self.debian.is_empty() && may_install() {
            install_packages(&self.debian_packages());
        }
        if self.python {
            let directory = programs::python_environment();
            succeeds(Command::new("python3").args(["-m", "venv", "--clear"]).arg(&directory));
            let mut pip = Command::new(directory.join("bin/pip"));
            pip.args(["install", "--quiet", "--disable-pip-version-check", "--only-binary=:all:"]);
            succeeds(pip.arg("--requirement").arg(tree::data("python-requirements.txt")));
        }
        if self.npm {
            let mut npm = Command::new("npm");
            npm.args(["install", &format!("axe-core@{}", programs::AXE_VERSION)]);
            npm.arg(format!("oidc-provider@{}", programs::OIDC_PROVIDER_VERSION));
            npm.args(["--loglevel=error", "--ignore-scripts", "--no-audit", "--no-fund"]);
            succeeds(npm.arg("--prefix").arg(programs::npm_directory()));
        }
    }
}

/// Fails unless Node.js 26 or later is installed with npm. Debian's version is too old, so no setup installs it.
pub(crate) fn require_node_js() -> Result<(), &'static str> {
    const HAS_VERSION: &str = "process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)";
    let is_current = succeeds(Command::new("node").args(["--eval", HAS_VERSION]));
    (is_current && programs::find("npm").is_some())
        .ok_or("install Node.js 26 or later with npm; to run the other tests, add --no-setup")
}

/// Prompts for the installation on a terminal, and returns whether the user declines it.
pub(crate) fn is_declined() -> bool {
    if !stdin().is_terminal() {
        return false;
    }
    println!("install it? [y/N]");
    let answer = stdin().lines().next().and_then(Result::ok).unwrap_or_default();
    !["y", "yes"].contains(&answer.trim().to_lowercase().as_str())
}

fn succeeds(command: &mut Command) -> bool {
    command.status().is_ok_and(|status| status.success())
}

fn is_root() -> bool {
    Command::new("id").arg("-u").output().is_ok_and(|out| out.stdout.trim_ascii() == b"0")
}

fn may_install() -> bool {
    is_root() && programs::find("apt-get").is_some()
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
    "prometheus-alertmanager",
    "bird2",
    "frr",
    "gobgpd",
    "exabgp",
];

fn install_packages(packages: &[&str]) {
    let apt = |arguments: &[&str]| {
        let mut command = Command::new("apt-get");
        command.env("DEBIAN_FRONTEND", "noninteractive").args(["-qq", "-o", "Dpkg::Use-Pty=0"]);
        succeeds(command.args(arguments))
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
