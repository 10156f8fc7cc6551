//! Installs the test programs that only conda-forge packages.

use super::packages::{Missing, Setup, is_declined};
use gslb_tools::{programs, tree};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The packages, each with its version.
const PACKAGES: [(&str, &str); 9] = [
    ("actionlint", "1.7"),
    ("etcd", "3.4"),
    ("kubernetes-client", "1.34"),
    ("kubernetes-helm", "4.2"),
    ("kubernetes-server", "1.34"),
    ("mdbook", "0.5"),
    ("opentofu", "1.11"),
    ("shellcheck", "0.11"),
    ("terraform-provider-restapi", "3.0"),
];

/// The programs from Debian that these tests need too.
const DEBIAN_PROGRAMS: [&str; 6] = ["chromium", "chromedriver", "curl", "dh", "ip", "nft"];

/// Installs the missing programs of `cargo verify --conda`. Returns whether the tests can run.
pub(crate) fn set_up(wants_install: bool) -> bool {
    let missing = Missing::among(&DEBIAN_PROGRAMS);
    match missing.announce(wants_install) {
        Setup::Install => missing.install(),
        Setup::Skip => {}
        Setup::Declined => return false,
    }
    install(&programs::conda_environment(), &PACKAGES, wants_install)
}

/// Creates a conda environment unless it has all `packages`. Returns whether it has them afterwards.
pub(crate) fn install(environment: &Path, packages: &[(&str, &str)], wants_install: bool) -> bool {
    if is_complete(environment, packages) {
        return true;
    }
    let prefix = tree::relative_path(environment);
    let packages =
        Vec::from_iter(packages.iter().map(|(name, version)| format!("{name}={version}")));
    let options =
        ["create", "--yes", "--override-channels", "--channel", "conda-forge", "--prefix", &prefix];
    println!("the tests need software from conda-forge, which this command installs:");
    println!("  micromamba {} {}", options.join(" "), packages.join(" "));
    let Some(installer) = installer() else {
        println!("stopped; install micromamba, mamba or conda first");
        return false;
    };
    if !wants_install || is_declined() {
        println!("stopped, because that software is missing");
        return false;
    }
    let mut command = Command::new(installer);
    command.current_dir(tree::root()).args(options).args(packages);
    command.status().is_ok_and(|status| status.success())
}

pub(crate) fn installer() -> Option<PathBuf> {
    ["micromamba", "mamba", "conda"].into_iter().find_map(programs::find)
}

fn is_complete(environment: &Path, packages: &[(&str, &str)]) -> bool {
    // The environment has a file `NAME-VERSION-BUILD.json` for each installed package.
    let Ok(entries) = std::fs::read_dir(environment.join("conda-meta")) else {
        return false;
    };
    let files =
        Vec::from_iter(entries.flatten().filter_map(|entry| entry.file_name().into_string().ok()));
    packages.iter().all(|(name, version)| {
        files.iter().any(|file| file.starts_with(&format!("{name}-{version}.")))
    })
}
