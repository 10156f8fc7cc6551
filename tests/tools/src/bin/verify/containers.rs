//! Installs Docker and Kubernetes into `target/containers`, and runs the tests in `tests/containers`.

use super::conda;
use super::packages::is_declined;
use gslb_tools::{programs, tree};
use std::process::Command;

const CONDA_PACKAGES: [(&str, &str); 7] = [
    ("coredns", "1.8"),
    ("docker-compose", "5.5"),
    ("etcd", "3.4"),
    ("kubernetes-client", "1.34"),
    ("kubernetes-helm", "4.2"),
    ("kubernetes-node", "1.34"),
    ("kubernetes-server", "1.34"),
];

const DEBIAN_PACKAGES: &str = "bind9-dnsutils busybox-static catatonit conntrack containerd \
                               containernetworking-plugins docker.io iptables runc tini";

/// Downloads the packages in its arguments, with the dependencies that the host lacks, and unpacks them into `debian`.
/// An installation would start Docker on the host.
const UNPACK: &str = r#"
rm -rf archives unpacked; mkdir -p archives/partial
apt-get -qq update
apt-get -qq install --download-only --reinstall --no-install-recommends -o "Dir::Cache::archives=$PWD/archives" "$@"
for package in archives/*.deb; do dpkg -x "$package" unpacked; done
mv unpacked debian; rm -r archives
"#;

/// Installs the missing programs. Returns whether the tests can run.
pub(crate) fn set_up(wants_install: bool) -> bool {
    let directory = programs::target().0.join("containers");
    if !conda::install(&directory.join("conda"), &CONDA_PACKAGES, wants_install) {
        return false;
    }
    if directory.join("debian").is_dir() {
        return true;
    }
    let path = tree::relative_path(&directory);
    println!("the tests need these Debian packages, unpacked into {path}: {DEBIAN_PACKAGES}");
    if !wants_install || is_declined() {
        println!("stopped, because that software is missing");
        return false;
    }
    let mut command = Command::new("sh");
    command.current_dir(directory).args(["-ec", UNPACK, "-"]).args(DEBIAN_PACKAGES.split(' '));
    command.status().is_ok_and(|status| status.success())
}

/// Runs all scenarios with the debug binaries. Returns whether they passed.
pub(crate) fn run() -> bool {
    let target = programs::target().0;
    let mut command = Command::new("python3");
    command.arg("-B").arg(tree::root().join("tests/containers/main.py")).arg(target.join("debug"));
    command.env("CARGO_TARGET_DIR", target);
    let status = command.status().inspect_err(|error| println!("cannot start python3: {error}"));
    status.is_ok_and(|status| status.success())
}
